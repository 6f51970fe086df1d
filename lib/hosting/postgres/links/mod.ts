/**
 * Gives applications their roles and databases.
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import catalog from "./catalog.py" with { type: "text" };
import logins from "./logins.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = { __init__: init, catalog, logins };
