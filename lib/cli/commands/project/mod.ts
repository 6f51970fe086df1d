/**
 * `--project` of `stop`, `start`, `restart`, `rollback` and `volume restore`. Each command holds
 * the project's lock, and takes one application at a time.
 *
 *     volume restore:  plan ─► confirm ─► pause all ─► volumes ─► databases ─► unpause, in order
 *
 * | owns                                          | file              |
 * |-----------------------------------------------|-------------------|
 * | `--project` in `rollback` and `volume restore` | `commands.ts`    |
 * | the lock, the order and the report of a run   | `project_run.ts`  |
 * | `stop`, `start` and `restart`                 | `operate.ts`      |
 * | `rollback`                                    | `rollback.ts`     |
 * | what a restore would do, and whether it can   | `restore_plan.ts` |
 * | carrying that out, continuing or giving it up | `restore.ts`      |
 *
 * @module
 */
export { rollbackCommand, volumeCommand } from "./commands.ts";
export { operateProject } from "./operate.ts";
