/**
 * Makes the backup of an application's volumes one moment, although restic reads them while they
 * change. restic's read is the *bulk*. Afterwards this program *stages* (copies locally) whatever
 * differs from it at one moment, as the *overlay*. It works in each volume's home directory:
 *
 *     data/                the volume, which it only reads
 *     copies/files/PATH    what replaces data/PATH after a restore
 *     copies/deleted.json  the paths that a restore deletes first
 *     copies/sparse.json   the files with holes
 *     copies/work/         what the steps pass on, which is not stored
 *
 * | Job                                      | Files                    |
 * | ---------------------------------------- | ------------------------ |
 * | starting it, and asking the node         | `main.ts`, `source.ts`   |
 * | before restic's read                     | `survey.ts`              |
 * | what that read can be trusted with       | `bulk.ts`                |
 * | staging the rest                         | `stage.ts`, `copies.ts`  |
 * | when to pause, and what proves a moment  | `moment.ts`              |
 * | after a restore                          | `merge.ts`               |
 * | shared                                   | `files.ts`, `limits.ts`  |
 *
 * It is a program of its own, because it blocks, and must run in the sandbox. It imports only the
 * files that `source.ts` lists.
 *
 * @module
 */
export { type ConsistencyReports, main, type Question } from "./main.ts";
export type { Tear } from "./stage.ts";
export { CONSISTENCY_PROGRAM } from "./source.ts";
