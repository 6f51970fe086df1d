/**
 * The subprocess that copies volumes from their *holder* (the member that runs the application) to
 * its standby: a `Reader` on the first and a `Writer` on the second, started by
 * `../program_process.ts`. A *round* brings the standby up to date, with *patches* (changes of one
 * path) from one or more *passes* over the paths that the inotify *feed* has reported.
 *
 * It runs in a sandbox, since applications control the files' names and links, and the files of an
 * image's users can be read only in a user namespace with the host's subordinate user IDs.
 *
 *     volumes ─► feed ─► pass ─► patches ─► both nodes ─► journal ─► tree
 *
 * | Job                                      | Files                    |
 * | ---------------------------------------- | ------------------------ |
 * | starting it; its calls and frames        | `main.ts`, `messages.ts` |
 * | the holder's rounds, and their passes    | `reader.ts`, `pass.ts`   |
 * | what has changed                         | `feed.ts`                |
 * | what may have changed without an event   | `silent_writes.ts`       |
 * | which blocks of a file differ            | `blocks.ts`              |
 * | the standby's rounds                     | `writer.ts`              |
 * | making them durable, and applying them   | `journal.ts`, `tree.ts`  |
 * | shared                                   | `libc.ts`, `limits.ts`   |
 *
 * It gets its source from the node, so it imports only the files of `ROUND_PROGRAM`.
 *
 * @module
 */
import type { OwnProgram } from "../../../volumes/mod.ts";
import blocks from "./blocks.ts" with { type: "text" };
import feed from "./feed.ts" with { type: "text" };
import journal from "./journal.ts" with { type: "text" };
import libc from "./libc.ts" with { type: "text" };
import limits from "./limits.ts" with { type: "text" };
import main from "./main.ts" with { type: "text" };
import messages from "./messages.ts" with { type: "text" };
import pass from "./pass.ts" with { type: "text" };
import reader from "./reader.ts" with { type: "text" };
import silent_writes from "./silent_writes.ts" with { type: "text" };
import tree from "./tree.ts" with { type: "text" };
import writer from "./writer.ts" with { type: "text" };

export { EMPTIED_FILES } from "./limits.ts";
export * from "./messages.ts";
export type { Reader } from "./reader.ts";
export type { Writer } from "./writer.ts";

/** Runs it in this process, which a compiled binary has started for that. */
export async function runRoundProgram(args: readonly string[]): Promise<never> {
  return await (await import("./main.ts")).main(args);
}

/** The program's source. Each module must come after those that it imports. */
export const ROUND_PROGRAM: OwnProgram = {
  argument: "internal-rounds",
  modules: {
    limits,
    messages,
    libc,
    blocks,
    feed,
    silent_writes,
    pass,
    reader,
    journal,
    tree,
    writer,
    main,
  },
};
