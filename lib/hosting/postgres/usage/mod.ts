/**
 * Reports the databases' sizes, connections and slowest queries.
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = { __init__: init };
