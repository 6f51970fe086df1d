/**
 * The scripts that back up a running database. Each writes a data directory on which the server can
 * start, so a restore needs no further step. A release stores its script, so a changed one takes
 * effect at the next deploy. That restarts nothing, because `backup` changes in place. Only
 * `mysql_login.sh` is in a variable of the server, which a change to it therefore restarts.
 *
 * | owns                                              | file              |
 * |---------------------------------------------------|-------------------|
 * | the arguments, other files, and a stopped server  | `prelude.sh`      |
 * | PostgreSQL                                        | `postgres.sh`     |
 * | logging in to MariaDB or MySQL                    | `mysql_start.sh`  |
 * | creating a login there, if root's is not known    | `mysql_login.sh`  |
 * | MariaDB                                           | `mariadb.sh`      |
 * | MySQL                                             | `mysql.sh`        |
 * | Redis and Valkey                                  | `redis.sh`        |
 *
 * @module
 */
import { withoutComments } from "../../../../base/core/mod.ts";
import mariadb from "./mariadb.sh" with { type: "text" };
import mysql from "./mysql.sh" with { type: "text" };
import mysqlStart from "./mysql_start.sh" with { type: "text" };
import mysqlLogin from "./mysql_login.sh" with { type: "text" };
import postgres from "./postgres.sh" with { type: "text" };
import prelude from "./prelude.sh" with { type: "text" };
import redis from "./redis.sh" with { type: "text" };

const SCRIPTS = {
  postgres: prelude + postgres,
  // Only MariaDB has the Aria engine.
  mysql: `${prelude}${mysqlStart}if [ -e "$data/aria_log_control" ]; then\n` +
    `${mariadb}else\n${mysql}fi\n`,
  mysqlLogin,
  redis,
};

/** A whole script. It has no comments, so that editing those changes no release. */
export function backupScript(name: keyof typeof SCRIPTS): string {
  return withoutComments(SCRIPTS[name]);
}
