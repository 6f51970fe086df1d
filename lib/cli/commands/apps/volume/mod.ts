/**
 * `muster volume`: the commands about applications' volumes.
 *
 *     arguments ─► request to the master ─► follow the move ─► wait for the programs ─► print
 *
 * | owns                              | file                               |
 * |-----------------------------------|------------------------------------|
 * | the subcommands                   | `command.ts`                       |
 * | `list`                            | `list_command.ts`                  |
 * | `move`                            | `move_command.ts`                  |
 * | `restore`                         | `restore_command.ts`               |
 * | `adopt`                           | `adopt_command.ts`                 |
 * | `compare`                         | `compare_command.ts`               |
 * | `convert`                         | `convert_command.ts`               |
 * | `delete`, and repeating it safely | `delete_command.ts`, `deletion.ts` |
 * | their shared arguments            | `arguments.ts`                     |
 * | following a move                  | `moving.ts`                        |
 * | what their steps share            | `run.ts`                           |
 * | saying where a volume is now      | `outcome.ts`                       |
 *
 * @module
 */
export { volumeCommand } from "./command.ts";
export { restoreCommand as volumeRestoreCommand } from "./restore_command.ts";
