/**
 * Pauses sandboxes, so that their files can be copied as of one moment. It uses signals, because
 * the cgroup freezer needs a delegated cgroup, which many nodes do not have.
 *
 * | owns                                                 | file               |
 * |------------------------------------------------------|--------------------|
 * | the order of the stops, and the proof that none ran  | `pause.ts`         |
 * | the shells that stop processes and resume them       | `pause_shell.ts`   |
 * | listing the processes and threads of sandboxes       | `process_trees.ts` |
 * | the files that they can write through shared memory  | `mapped_inodes.ts` |
 *
 * @module
 */
export { mappedInodes } from "./mapped_inodes.ts";
export { Pause } from "./pause.ts";
export type { SandboxGroup } from "./process_trees.ts";
