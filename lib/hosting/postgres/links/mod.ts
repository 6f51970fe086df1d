/**
 * Gives applications their roles and databases.
 *
 * | owns                                       | file            |
 * | ------------------------------------------ | --------------- |
 * | the package                                | `__init__.py`   |
 * | the commands, and their output             | `commands.py`   |
 * | the checks and steps of a link and unlink  | `linking.py`    |
 * | what each database is for, and who uses it | `catalog.py`    |
 * | what outlasts an application's undeploy    | `leftovers.py`  |
 * | roles, passwords and sessions              | `logins.py`     |
 * | extensions that need a superuser           | `extensions.py` |
 * | links that have no record                  | `migrations.py` |
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import catalog from "./catalog.py" with { type: "text" };
import commands from "./commands.py" with { type: "text" };
import extensions from "./extensions.py" with { type: "text" };
import leftovers from "./leftovers.py" with { type: "text" };
import linking from "./linking.py" with { type: "text" };
import logins from "./logins.py" with { type: "text" };
import migrations from "./migrations.py" with { type: "text" };

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = {
  __init__: init,
  catalog,
  commands,
  extensions,
  leftovers,
  linking,
  logins,
  migrations,
};
