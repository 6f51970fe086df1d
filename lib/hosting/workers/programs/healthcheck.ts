/** Decides when a worker's `healthcheck` runs, and when its failures count. */
import type {
  Clock,
  Millis,
  Processes,
  ProgramStart,
  RunningProcess,
} from "../../../base/core/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import { CheckCommand, type Starter, type WorkerCheck } from "./check_command.ts";

type Policy = Omit<NonNullable<ProgramPlan["healthcheck"]>, "command" | "timeoutMs">;
/**
 * Called after each run of a check that is not enforced, with the reason if the worker is
 * unhealthy.
 */
type Report = (failure: string | undefined) => void;

/** The `healthcheck` of a worker that was started with `start`, if it has one. */
export function healthcheckOf(
  { clock, processes }: { clock: Clock; processes: Processes },
  { healthcheck }: ProgramPlan,
  { startCheck }: RunningProcess,
  start: ProgramStart,
  { log, report }: { log: (line: string) => void; report: Report },
): WorkerCheck | undefined {
  if (healthcheck === undefined || startCheck === undefined) return undefined;
  const starter: Starter = {
    spawn: (_start, handler) => startCheck(handler),
    pausedMs: (start) => processes.pausedMs?.(start) ?? 0,
  };
  const command = new CheckCommand(clock, starter, start, log, healthcheck.timeoutMs);
  return new Healthcheck(clock, command, healthcheck, report);
}

/**
 * Answers each of the supervisor's periodic checks of a worker. After the first pass, the command
 * runs in the background at its own interval, so that it delays no check of the worker's port.
 *
 * Unless it is *enforced* (the program has `checkRestartMs`), later failures are only reported, as
 * in Docker. Such checks often test other services too, so one database's failover would otherwise
 * take all its clients down.
 */
export class Healthcheck implements WorkerCheck {
  readonly #clock: Pick<Clock, "now">;
  readonly #command: WorkerCheck;
  readonly #policy: Policy;
  readonly #report: Report;
  #running: Promise<void> | undefined;
  #dueAt: Millis = -Infinity;
  /** Failures in a row; `Infinity` until the first pass, so a new worker counts as unhealthy. */
  #failures = Infinity;
  #lastFailure: string | undefined;

  constructor(clock: Pick<Clock, "now">, command: WorkerCheck, policy: Policy, report: Report) {
    this.#clock = clock;
    this.#command = command;
    this.#policy = policy;
    this.#report = report;
  }

  async run(): Promise<string | undefined> {
    // A worker without traffic should get it as soon as it passes, however long the interval is.
    if (this.#isUnready || this.#clock.now() >= this.#dueAt) this.#running ??= this.#runCommand();
    if (this.#hasNeverPassed) await this.#running;
    return this.#isUnready ? this.#lastFailure : undefined;
  }

  close(): Promise<unknown> | undefined {
    return this.#command.close();
  }

  get #hasNeverPassed(): boolean {
    return this.#failures === Infinity;
  }

  get #isUnready(): boolean {
    return this.#policy.isEnforced ? this.#isUnhealthy : this.#hasNeverPassed;
  }

  get #isUnhealthy(): boolean {
    return this.#failures >= this.#policy.retries;
  }

  async #runCommand(): Promise<void> {
    this.#lastFailure = await this.#command.run();
    this.#failures = this.#lastFailure === undefined ? 0 : this.#failures + 1;
    this.#dueAt = this.#clock.now() + this.#policy.intervalMs;
    this.#running = undefined;
    if (this.#policy.isEnforced || this.#hasNeverPassed) return;
    this.#report(this.#isUnhealthy ? this.#lastFailure : undefined);
  }
}
