/**
 * The commands that show what uses the members' disks, and free space.
 *
 * | owns                                  | file         |
 * |---------------------------------------|--------------|
 * | `muster disk`                         | `command.ts` |
 * | its table                             | `text.ts`    |
 * | the command that frees each row       | `remedy.ts`  |
 * | `muster prune`                        | `prune.ts`   |
 * | sending a request to each member      | `members.ts` |
 * | bounds                                | `limits.ts`  |
 *
 * @module
 */
export { diskCommand } from "./command.ts";
export type { DiskAnswers } from "./members.ts";
export { pruneCommand } from "./prune.ts";
export { askDisks } from "./members.ts";
