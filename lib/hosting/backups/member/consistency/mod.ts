/**
 * Makes consistent copies of the files in a volume that cannot be read piece by piece, and finds
 * what else has changed while restic read it. It changes no data in a volume that is in use. It
 * works in the current directory:
 *
 *     data/               the volume
 *     copies/files/PATH   what replaces data/PATH after a restore
 *     copies/paths.json   those paths; one without a copy is deleted
 *     copies/sparse.json  the files with holes
 *     copies/exclude      patterns by which restic skips the originals of databases
 *     copies/work/        what the steps of one read pass on, which is not stored
 *
 * | Job                                  | Files                               |
 * | ------------------------------------ | ----------------------------------- |
 * | starting it                          | `main.ts`, `source.ts`              |
 * | before restic's run                  | `make.ts`, `survey.ts`              |
 * | copying files that are being written | `sqlite.ts`, `git.ts`, `capture.ts` |
 * | after restic's run                   | `changes.ts`, `listing.ts`          |
 * | after a restore                      | `merge.ts`                          |
 * | shared                               | `files.ts`, `limits.ts`             |
 *
 * It is a program of its own, because it blocks, and must run in the sandbox. It gets its source
 * on standard input, so it imports only the files that `source.ts` lists.
 *
 * @module
 */
export { type ConsistencyReports, runConsistencyStep } from "./main.ts";
export { CONSISTENCY_SOURCE } from "./source.ts";
