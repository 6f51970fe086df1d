/**
 * Makes the server stand in for the official PostgreSQL image of a Compose service.
 *
 * | owns                                      | file          |
 * | ----------------------------------------- | ------------- |
 * | the package                               | `__init__.py` |
 * | the commands, and the service's settings  | `commands.py` |
 * | the user, its databases and extensions    | `setup.py`    |
 * | whether the data is complete, and a lock  | `progress.py` |
 * | init scripts                              | `scripts.py`  |
 * | the collation for the image's locale      | `locales.py`  |
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import commands from "./commands.py" with { type: "text" };
import locales from "./locales.py" with { type: "text" };
import progress from "./progress.py" with { type: "text" };
import scripts from "./scripts.py" with { type: "text" };
import setup from "./setup.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = {
  __init__: init,
  commands,
  locales,
  progress,
  scripts,
  setup,
};
