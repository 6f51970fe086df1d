/**
 * The Bash scripts that back up a running database from inside its image. A script is part of its
 * application's release, so a change to one restarts those databases at their next deploy.
 *
 * | owns                                              | file          |
 * |---------------------------------------------------|---------------|
 * | the arguments, other files, and a stopped server  | `prelude.sh`  |
 * | PostgreSQL                                        | `postgres.sh` |
 * | MariaDB                                           | `mariadb.sh`  |
 * | MySQL                                             | `mysql.sh`    |
 *
 * @module
 */
import mariadb from "./mariadb.sh" with { type: "text" };
import mysql from "./mysql.sh" with { type: "text" };
import postgres from "./postgres.sh" with { type: "text" };
import prelude from "./prelude.sh" with { type: "text" };

/** A server's whole script. It has no comments, so that editing those restarts nothing. */
export function backupScript(server: "postgres" | "mariadb" | "mysql"): string {
  const scripts = { postgres, mariadb, mysql };
  return (prelude + scripts[server]).replace(/^ *(#.*)?\n/gm, "");
}
