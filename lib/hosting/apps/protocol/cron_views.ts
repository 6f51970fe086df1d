/**
 * A `waiting` run is due, and no member has started it. A `failed` one exited with an error, or was
 * stopped by its time limit or with its node. An `unknown` one lost its member, and may have done
 * any part of its work. A `cancelled` one was stopped or withdrawn by an operator.
 */
export type CronRunState = "waiting" | "running" | "succeeded" | "failed" | "unknown" | "cancelled";

/** A run of a program with `cron`. */
export interface CronRunView {
  /** The id of its job. */
  readonly id: string;
  /** How far it is, or how it ended. */
  readonly state: CronRunState;
  /** Its occurrence, or when it was requested by hand, in Unix milliseconds. */
  readonly dueAt: number;
  /** The name of the member that started it. */
  readonly member?: string;
  /** The release that it ran in. */
  readonly release?: number;
  /** When it started, in Unix milliseconds. */
  readonly startedAt?: number;
  /** How long it ran, if its end was seen. */
  readonly durationMs?: number;
  /** Absent unless it exited by itself. */
  readonly exitCode?: number;
  /** Why it is `failed` or `unknown`, such as `it exited with status 3`. */
  readonly reason?: string;
  /**
   * Its last lines, with secrets masked. Only the latest run that has ended and the latest failed
   * one have them, only in `show`, and only with the right `operate`.
   */
  readonly output?: readonly string[] | undefined;
}

/** A program with `cron` in an application's live release. */
export interface CronView {
  /** The program's name. */
  readonly program: string;
  /** The name of its schedule, and of its queue. */
  readonly schedule: string;
  /** Its cron expression. */
  readonly cron: string;
  /** The expression's time zone. */
  readonly timeZone: string;
  /** The next occurrence, in Unix milliseconds; `null` while it is paused or unknown. */
  readonly next: number | null;
  /** Its recent runs, newest first. `list` gives none before `last`. */
  readonly runs: readonly CronRunView[];
  /** The latest run that has succeeded, failed or become unknown, without its output. */
  readonly last: CronRunView | null;
  /** Set if `last` did not succeed, but the run before it did, or there was none. */
  readonly isFirstFailure?: true;
  /** Set instead of `isFirstFailure` if `last` was ended by a clean stop of its node. */
  readonly isInterrupted?: true;
  /** The occurrences that started no run, with the time and reason of the latest. */
  readonly skipped: { readonly count: number; readonly at: number; readonly reason: string } | null;
  /** Why it does not run, or why its runs cannot be read, in one line. */
  readonly problem?: string;
}
