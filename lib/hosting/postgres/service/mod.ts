/**
 * Makes the server stand in for a *service*: an entry of a Compose file that uses the official
 * PostgreSQL image. A project's deploy runs `admin.py service COMMAND`:
 *
 * - `describe` prints the major version, and the user, database and phase of the setup.
 * - `initialize` sets up an empty server as the image would, with the init scripts.
 * - `receive` prepares it for the data of the service's old container instead.
 * - `update` declares the data complete, sets the password, and adds what is missing.
 * - `settings` applies the file's PostgreSQL settings.
 *
 * A call that completes the data replies `isJustComplete: true`, and the master starts a backup.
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
