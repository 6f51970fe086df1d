/**
 * `muster postgres`: deploys and operates databases. A database is an ordinary application with a
 * replicated volume, in which Patroni runs PostgreSQL. Nodes treat it like any other, except that
 * they report when its scripts need an update. Those scripts are in `lib/hosting/postgres`.
 *
 * | owns                                        | file                                 |
 * |---------------------------------------------|--------------------------------------|
 * | the commands and their help                 | `command.ts`                         |
 * | the warning before a switchover             | `database.ts`                        |
 * | `create` and `update`                       | `deploy.ts`                          |
 * | what they adapt to the members              | `cluster_fit.ts`                     |
 * | `link` and `unlink`                         | `link.ts`, `unlink.ts`               |
 * | the secrets that hold a link's URLs         | `link_secrets.ts`                    |
 * | `status`                                    | `status.ts`                          |
 * | what it gathers, and how it prints that     | `status_report.ts`, `status_text.ts` |
 * | `detach`                                    | `detach.ts`                          |
 * | `import`, `copy` and `drop`                 | `import.ts`, `copy.ts`, `drop.ts`    |
 * | loading a database                          | `load.ts`                            |
 * | planning the move of a service's data       | `moving/`                            |
 * | `set`                                       | `set.ts`                             |
 * | `switchover`                                | `switchover.ts`                      |
 * | `restore`                                   | `restore.ts`                         |
 * | a server that replaces a Compose service    | `service/`                           |
 * | the flags that most commands share          | `flags.ts`                           |
 *
 * @module
 */
export { postgresCommand } from "./command.ts";
export { reportLoad } from "./load.ts";
export * from "./service/mod.ts";
export * from "./moving/mod.ts";
