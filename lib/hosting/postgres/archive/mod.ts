/**
 * Archives the WAL between base backups.
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import segments from "./segments.py" with { type: "text" };
import zstd from "./zstd.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = { __init__: init, segments, zstd };
