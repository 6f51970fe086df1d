/**
 * Loads a dump into a new database, and exchanges that with the current one.
 *
 * | owns                                     | file                          |
 * | ---------------------------------------- | ----------------------------- |
 * | the commands                             | `commands.py`, `drop.py`      |
 * | the steps of a load, in order            | `load.py`                     |
 * | what it replaces, and the checks         | `plan.py`                     |
 * | fetching the dump                        | `sources.py`, `unpacking.py`  |
 * | pg_restore, and the entries that it gets | `dump.py`, `contents.py`      |
 * | a dump in plain SQL                      | `plain.py`, `statements.py`   |
 * | the new database                         | `staging.py`, `extensions.py` |
 * | filling that                             | `loader.py`, `search_path.py` |
 * | its GRANTs and REVOKEs                   | `privileges.py`               |
 * | putting it in place                      | `exchange.py`                 |
 * | temporary roles, and cleanup             | `temporary.py`                |
 * | the superuser's sessions and locks       | `control.py`                  |
 * | progress, programs and free disk space   | `progress.py`                 |
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import commands from "./commands.py" with { type: "text" };
import contents from "./contents.py" with { type: "text" };
import control from "./control.py" with { type: "text" };
import drop from "./drop.py" with { type: "text" };
import dump from "./dump.py" with { type: "text" };
import exchange from "./exchange.py" with { type: "text" };
import extensions from "./extensions.py" with { type: "text" };
import load from "./load.py" with { type: "text" };
import loader from "./loader.py" with { type: "text" };
import plain from "./plain.py" with { type: "text" };
import plan from "./plan.py" with { type: "text" };
import privileges from "./privileges.py" with { type: "text" };
import progress from "./progress.py" with { type: "text" };
import searchPath from "./search_path.py" with { type: "text" };
import sources from "./sources.py" with { type: "text" };
import staging from "./staging.py" with { type: "text" };
import statements from "./statements.py" with { type: "text" };
import temporary from "./temporary.py" with { type: "text" };
import unpacking from "./unpacking.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = {
  __init__: init,
  commands,
  contents,
  control,
  drop,
  dump,
  exchange,
  extensions,
  load,
  loader,
  plain,
  plan,
  privileges,
  progress,
  search_path: searchPath,
  sources,
  staging,
  statements,
  temporary,
  unpacking,
};
