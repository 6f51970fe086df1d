/**
 * `muster postgres`: deploys and operates an ordinary application with `copies`, in which Patroni
 * runs PostgreSQL. The node only recognizes its releases, to say when one needs an update.
 * The application's file and scripts are in `lib/hosting/postgres`.
 *
 * | owns                                          | file                        |
 * |-----------------------------------------------|-----------------------------|
 * | the commands and their help                   | `command.ts`                |
 * | finding a database, and running its scripts   | `database.ts`               |
 * | `create` and `update`                         | `deploy.ts`                 |
 * | `link`                                        | `link.ts`                   |
 * | `set`                                         | `set.ts`                    |
 *
 * @module
 */
export { postgresCommand } from "./command.ts";
