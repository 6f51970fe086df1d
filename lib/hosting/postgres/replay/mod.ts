/**
 * Dumps a database as it was at an earlier time.
 *
 * | owns                                     | file        |
 * | ---------------------------------------- | ----------- |
 * | the archive's `replay` command           | `main.py`   |
 * | unpacking the archived WAL               | `wal.py`    |
 * | the record at which a recovery must stop | `target.py` |
 * | the temporary server                     | `server.py` |
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import main from "./main.py" with { type: "text" };
import server from "./server.py" with { type: "text" };
import target from "./target.py" with { type: "text" };
import wal from "./wal.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = {
  __init__: init,
  main,
  server,
  target,
  wal,
};
