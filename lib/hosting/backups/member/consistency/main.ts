/**
 * The entry point of the subprocess that makes a volume's backup consistent (see `mod.ts`). It
 * prints JSON lines: questions, which the node answers on standard input, and at last `{report}`.
 */
import { linesOf } from "./files.ts";
import { merge } from "./merge.ts";
import { type Overlays, type Programs, stageMoment } from "./moment.ts";
import { measure, type Measured, prepare } from "./survey.ts";

/** What each mode reports. `ROOM` is the free disk space in bytes. */
export interface ConsistencyReports {
  /** `prepare ROOM`, before restic reads a volume. */
  prepare: Measured;
  /** `stage ROOM IS_ISOLATED HOME…`, after it has read all those of an application. */
  stage: Overlays;
  /** Instead of both, for the output of a `backup` command. */
  measure: Measured;
  /** After a restore: moves the overlay into the volume. */
  merge: void;
}

/** What the program asks of the node: the methods of `Programs`. */
export type Question = { ask: "mapped" | "resume" } | { ask: "pause"; limitMs: number };

/** Runs one mode, prints its report or its error on one line, and exits. */
export function main([mode, room, isIsolated, ...homes]: readonly string[]): never {
  const answers = linesOf(Deno.stdin);
  const ask = (question: Question) => {
    console.log(JSON.stringify(question));
    return JSON.parse(String(answers.next().value));
  };
  const programs: Programs = {
    isIsolated: isIsolated === "true",
    mapped: () => ask({ ask: "mapped" }),
    pause: (limitMs) => ask({ ask: "pause", limitMs }),
    resume: () => ask({ ask: "resume" }),
  };
  const modes = {
    prepare: () => prepare(Number(room), { since: Date.now(), mapped: programs.mapped() }),
    stage: () => stageMoment(homes, Number(room), programs),
    measure,
    merge,
  };
  try {
    console.log(JSON.stringify({ report: modes[mode as keyof ConsistencyReports]() }));
    Deno.exit(0);
  } catch (error) {
    // If the cleanup of a `using` has failed too, the original error is the suppressed one.
    const cause: Error = error instanceof SuppressedError ? error.suppressed : error;
    console.error(cause.message.replaceAll("\n", " "));
    Deno.exit(1);
  }
}
