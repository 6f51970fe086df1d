import {
  type Clock,
  messageOf,
  type Millis,
  type Processes,
  type ProgramStart,
  type RunningProcess,
  setAwakeTimer,
  type Timer,
} from "../../../base/core/mod.ts";
import { CHECK_OUTPUT_LINES, CHECK_OUTPUTS, CHECK_TIMEOUT_MS } from "../limits.ts";
import { describeEnd } from "../supervision/mod.ts";

/** A worker's `check` or `healthcheck`. */
export type WorkerCheck = Pick<CheckCommand, "run" | "close">;

/** What starts the command. */
export type Starter = Pick<Processes, "spawn" | "pausedMs">;

/** Runs one worker's `check`. The supervision machine decides when, and never asks for two. */
export class CheckCommand {
  readonly #clock: Clock;
  readonly #processes: Starter;
  readonly #timeoutMs: Millis;
  readonly #start: ProgramStart;
  readonly #log: (line: string) => void;
  #running: { readonly process: RunningProcess; readonly ended: Promise<unknown> } | undefined;
  #lastFailure: string | undefined;
  /** The outputs that were logged since that failure began. */
  readonly #logged = new Set<string>();
  #isClosed = false;

  /** `start` is the worker's own, with the check's command. */
  constructor(
    clock: Clock,
    processes: Starter,
    start: ProgramStart,
    log: (line: string) => void,
    timeoutMs: Millis = CHECK_TIMEOUT_MS,
  ) {
    this.#clock = clock;
    this.#processes = processes;
    this.#start = { ...start, stopTimeoutMs: 0, isProbe: true };
    this.#log = log;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Resolves with the reason if the check fails; never rejects. Viewers see that reason, so the
   * command's output goes only to the log. While the reason stays, only new outputs are logged.
   */
  async run(): Promise<string | undefined> {
    if (this.#isClosed) return "the worker has ended";
    const lines: string[] = [];
    const failure = await this.#attempt((line) => {
      lines.push(line);
      if (lines.length > CHECK_OUTPUT_LINES) lines.shift();
    }).catch((error) => {
      lines.push(messageOf(error));
      return "its check could not be started";
    });
    if (failure !== this.#lastFailure) this.#logged.clear();
    const output = lines.join("\n");
    if (failure !== undefined && !this.#logged.has(output) && this.#logged.size < CHECK_OUTPUTS) {
      this.#logged.add(output);
      for (const line of lines) this.#log(`check: ${line}`);
    }
    return this.#lastFailure = failure;
  }

  /** Kills the check that is running, if any, and returns its end. No further one starts. */
  close(): Promise<unknown> | undefined {
    this.#isClosed = true;
    this.#running?.process.kill("KILL");
    return this.#running?.ended;
  }

  async #attempt(line: (text: string) => void): Promise<string | undefined> {
    const { promise: ended, resolve } = Promise.withResolvers<string | undefined>();
    let timeout: string | undefined;
    const process = this.#processes.spawn(this.#start, {
      line,
      errorLine: line,
      tooLong() {},
      writable() {},
      ended: (how) =>
        resolve(how.code === 0 ? undefined : timeout ?? describeEnd(how, "its check")),
    });
    process.end();
    this.#running = { process, ended };
    const timer = this.#setRunningTimer(this.#timeoutMs, () => {
      timeout = `its check did not end within ${this.#timeoutMs / 1_000} s`;
      process.kill("KILL");
    });
    const failure = await ended;
    timer.cancel();
    this.#running = undefined;
    return failure;
  }

  /** Sets a timer that does not count the time for which the check's sandbox is paused. */
  #setRunningTimer(delayMs: Millis, callback: () => void): Timer {
    const pausedMs = () => this.#processes.pausedMs?.(this.#start) ?? 0;
    const before = pausedMs();
    let timer = setAwakeTimer(this.#clock, delayMs, () => {
      const lostMs = pausedMs() - before;
      if (lostMs > 0) timer = this.#setRunningTimer(lostMs, callback);
      else callback();
    });
    return { cancel: () => timer.cancel() };
  }
}
