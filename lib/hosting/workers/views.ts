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

/** A page of log lines. */
export interface LinesRead {
  /** Oldest first. */
  readonly lines: LogLine[];
  /** The `after` for the next page. */
  readonly next: number;
}
