/**
 * `--project` of `stop`, `start`, `restart`, `rollback` and `volume restore`. The first three take
 * one application at a time. The others plan an operation, which the master runs.
 *
 * | owns                                          | file              |
 * |-----------------------------------------------|-------------------|
 * | `--project` in `rollback` and `volume restore` | `commands.ts`    |
 * | the order and the report of a run             | `project_run.ts`  |
 * | `stop`, `start` and `restart`                 | `operate.ts`      |
 * | `rollback`                                    | `rollback.ts`     |
 * | what a restore would do, and whether it can   | `restore_plan.ts` |
 * | starting, following or canceling that         | `restore.ts`      |
 *
 * @module
 */
export { rollbackCommand, volumeCommand } from "./commands.ts";
export { operateProject } from "./operate.ts";
