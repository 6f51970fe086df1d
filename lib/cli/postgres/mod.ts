/**
 * `muster postgres`: deploys and operates an ordinary application with `copies`, in which Patroni
 * runs PostgreSQL. The node knows nothing of either.
 *
 * | owns                                          | file                        |
 * |-----------------------------------------------|-----------------------------|
 * | the commands and their help                   | `command.ts`                |
 * | finding a database, and running its scripts   | `database.ts`               |
 * | `create` and `update`                         | `deploy.ts`                 |
 * | `link`                                        | `link.ts`                   |
 * | the application's file and scripts            | `template.ts`               |
 * | a copy's program                              | `template/serve.py`         |
 * | its answers to the node                       | `template/monitor.py`       |
 * | creating, cloning and backing up its files    | `template/files.py`         |
 * | the settings that it starts with              | `template/configuration.py` |
 * | the commands' side on a member                | `template/admin.py`, `template/settings.py` |
 * | the packages that a host needs                | `template/requirements.py`  |
 * | paths, connections and the store              | `template/layout.py`, `template/store.py` |
 *
 * @module
 */
export { postgresCommand } from "./command.ts";
