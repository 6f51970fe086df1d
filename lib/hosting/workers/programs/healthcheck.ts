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

type Schedule = Pick<NonNullable<ProgramPlan["healthcheck"]>, "intervalMs" | "retries">;

/** The `healthcheck` of a worker that was started with `start`, if it has one. */
export function healthcheckOf(
  { clock, processes }: { clock: Clock; processes: Processes },
  { healthcheck }: ProgramPlan,
  { startCheck }: RunningProcess,
  start: ProgramStart,
  log: (line: string) => void,
): WorkerCheck | undefined {
  if (healthcheck === undefined || startCheck === undefined) return undefined;
  const starter: Starter = {
    spawn: (_start, handler) => startCheck(handler),
    pausedMs: (isolation) => processes.pausedMs?.(isolation) ?? 0,
  };
  const command = new CheckCommand(clock, starter, start, log, healthcheck.timeoutMs);
  return new Healthcheck(clock, command, healthcheck);
}

/**
 * Answers each of the supervision machine's checks. After the first pass, the command runs in the
 * background at its own interval, so that it delays no check of the worker's port.
 */
export class Healthcheck implements WorkerCheck {
  readonly #clock: Pick<Clock, "now">;
  readonly #command: WorkerCheck;
  readonly #schedule: Schedule;
  #running: Promise<void> | undefined;
  #dueAt: Millis = -Infinity;
  /** Failures in a row. A worker that has never passed has used up its retries. */
  #failures = Infinity;
  #lastFailure: string | undefined;

  constructor(clock: Pick<Clock, "now">, command: WorkerCheck, schedule: Schedule) {
    this.#clock = clock;
    this.#command = command;
    this.#schedule = schedule;
  }

  async run(): Promise<string | undefined> {
    // A worker without traffic should get it as soon as it passes, however long the interval is.
    if (this.#isUnhealthy || this.#clock.now() >= this.#dueAt) this.#running ??= this.#runCommand();
    const hasNeverPassed = this.#failures === Infinity;
    if (hasNeverPassed) await this.#running;
    return this.#isUnhealthy ? this.#lastFailure : undefined;
  }

  close(): Promise<unknown> | undefined {
    return this.#command.close();
  }

  get #isUnhealthy(): boolean {
    return this.#failures >= this.#schedule.retries;
  }

  async #runCommand(): Promise<void> {
    this.#lastFailure = await this.#command.run();
    this.#failures = this.#lastFailure === undefined ? 0 : this.#failures + 1;
    this.#dueAt = this.#clock.now() + this.#schedule.intervalMs;
    this.#running = undefined;
  }
}
