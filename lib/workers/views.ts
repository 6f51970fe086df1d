import type { Millis } from "../core/mod.ts";

/** A group of programs at one member, as `groups` shows it. */
export interface GroupView {
  /** What it is called. */
  readonly group: string;
  /** Its fencing token, while it runs here; `null`: another member runs it, or none. */
  readonly token: number | null;
  /** Milliseconds for which it has run here; `null` likewise. */
  readonly sinceMs: Millis | null;
  /** Its programs that are to run here, when it does. */
  readonly programs: readonly string[];
}

/** One line that a worker wrote, as `logs` shows it. */
export interface LogLine {
  /** Grows by one from line to line of the node's programs: where to read on. */
  readonly seq: number;
  /** Milliseconds since 1970 at which it was read. */
  readonly at: Millis;
  /** Whose it is. */
  readonly program: string;
  /** Its worker's number for people. */
  readonly worker: number;
  /** Of a `log` message of the worker; absent for what it just wrote. */
  readonly level?: string;
  /** The line. */
  readonly text: string;
  /** The id of the trace that the call belongs to about which it is, if the worker said which. */
  readonly trace?: string;
}

/** What the system service `muster.serving` is asked. */
export type ServingRequest =
  /** Answered with `{ programs: ProgramView[], groups: GroupView[] }`; in pages with `after`. */
  | { op: "ps"; after?: string }
  /**
   * Lines behind `after`, or the last `lines` (default 20); waits for one for up to `waitMs`.
   * Answered with `{ lines: LogLine[], next: number }`: `next` is the `after` to go on with.
   */
  | {
    op: "logs";
    program?: string;
    worker?: number;
    after?: number;
    lines?: number;
    waitMs?: Millis;
  }
  /** Each is answered with `{ program: ProgramView }` when it is done. */
  | { op: "start" | "stop" | "restart" | "reload"; program: string }
  /** All programs of a group, in their order; answered with `{ programs: ProgramView[] }`. */
  | { op: "start" | "stop" | "restart"; group: string }
  /** As one program is. */
  | { op: "scale"; program: string; workers: readonly [fewest: number, most: number] };
