import type { Millis } from "../../base/core/mod.ts";

/** A singleton group on one member, as `groups` shows it. */
export interface GroupView {
  /** The group's name. */
  readonly group: string;
  /** Its fencing token; `null` unless this member runs it. */
  readonly token: number | null;
  /** Milliseconds for which it has run here, or `null`. */
  readonly sinceMs: Millis | null;
  /** The programs that run while this member holds it. */
  readonly programs: readonly string[];
}

/** One line that a worker wrote, as `logs` shows it. */
export interface LogLine {
  /** A sequence number over all of the node's programs, for use as `after`. */
  readonly seq: number;
  /** When it was read, in Unix milliseconds. */
  readonly at: Millis;
  /** The program's name. */
  readonly program: string;
  /** The worker's number. */
  readonly worker: number;
  /** The level of a `log` message or a note by the node; absent for raw output. */
  readonly level?: string;
  /** The line. */
  readonly text: string;
  /** The trace id of the call that it concerns, if the worker named that call. */
  readonly trace?: string;
}

/** A request to the system service `muster.serving`. */
export type ServingRequest =
  /** Answered with `{ programs: ProgramView[], groups: GroupView[] }`; in pages with `after`. */
  | { op: "ps"; after?: string }
  /**
   * The lines after `after`, or the last `lines` (default 20), waiting up to `waitMs` for one.
   * Answered with `{ lines: LogLine[], next: number }`, where `next` is the next `after`.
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
  /** Answered with `{ program: ProgramView }`. */
  | { op: "scale"; program: string; workers: readonly [fewest: number, most: number] };
