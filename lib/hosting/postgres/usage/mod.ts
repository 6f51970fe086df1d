/**
 * Reports the databases' sizes, connections and slowest queries. A member runs it for
 * `muster postgres status` and the console: see `lib/hosting/apps/database_usage`.
 *
 * | owns                         | file          |
 * | ---------------------------- | ------------- |
 * | the Python package           | `__init__.py` |
 * | the report                   | `commands.py` |
 * | reading `pg_stat_statements` | `queries.py`  |
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import commands from "./commands.py" with { type: "text" };
import queries from "./queries.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = { __init__: init, commands, queries };
