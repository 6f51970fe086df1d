/**
 * Moves all databases and roles of a running PostgreSQL service to this server, and compares them.
 * It loads each database as `loading/` does, but keeps the owners.
 *
 * A deploy token may have written everything that the source says. So only a temporary role runs
 * its SQL, and the superuser takes from it only names and values, which it quotes and checks.
 *
 * | owns                                           | file            |
 * | ---------------------------------------------- | --------------- |
 * | the commands, and their steps in order         | `commands.py`   |
 * | what a plan must refuse or mention             | `survey.sql`    |
 * | reading the source                             | `source.py`     |
 * | whether this server may be emptied, and that   | `target.py`     |
 * | roles, memberships and settings                | `roles.py`      |
 * | creating, filling and naming a database        | `databases.py`  |
 * | its encoding and collation                     | `collation.py`  |
 * | what must be equal afterwards                  | `comparison.py` |
 *
 * @module
 */
import init from "./__init__.py" with { type: "text" };
import collation from "./collation.py" with { type: "text" };
import commands from "./commands.py" with { type: "text" };
import comparison from "./comparison.py" with { type: "text" };
import databases from "./databases.py" with { type: "text" };
import roles from "./roles.py" with { type: "text" };
import source from "./source.py" with { type: "text" };
import survey from "./survey.sql" with { type: "text" };
import target from "./target.py" with { type: "text" };

/** A psql script that runs in the service, and prints what a move would lose or change. */
export const SURVEY_SCRIPT: string = survey;

/** The Python package's modules, by name. */
export const MODULES: Readonly<Record<string, string>> = {
  __init__: init,
  collation,
  commands,
  comparison,
  databases,
  roles,
  source,
  target,
};
