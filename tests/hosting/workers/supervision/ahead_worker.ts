import type { Millis } from "../../../../lib/base/core/mod.ts";
import type { CallNumber } from "../../../../lib/hosting/workers/supervision/mod.ts";
import { fail } from "../../../support/violation.ts";

/**
 * When a worker acts on a recall. A `late` one blocks its event loop, and so reads the recall only
 * after its current call.
 */
export const RECALL_TIMES = ["at-once", "late", "never"] as const;

/** The simulated process around an `AheadWorker`. */
interface AheadProcess {
  /** Starts a handler, and returns how long it takes. */
  start(call: CallNumber): Millis;
  after(delayMs: Millis, run: () => void): void;
  answer(call: CallNumber): void;
  giveBack(calls: CallNumber[]): void;
}

/** The time that a message takes to reach a worker, so that it can cross a reply. */
const PIPE_MS = 0.2;

/** The worker's side of the protocol for calls sent ahead. */
export class AheadWorker {
  readonly #concurrency: number;
  readonly #recallTime: typeof RECALL_TIMES[number];
  readonly #process: AheadProcess;
  readonly #waiting: CallNumber[] = [];
  #running = 0;
  #isRecalled = false;

  constructor(concurrency: number, recallTime: typeof RECALL_TIMES[number], process: AheadProcess) {
    this.#concurrency = concurrency;
    this.#recallTime = recallTime;
    this.#process = process;
  }

  dispatch(call: CallNumber, isAhead: boolean): void {
    this.#process.after(PIPE_MS, () => {
      if (isAhead && this.#running > 0) this.#waiting.push(call);
      else this.#run(call);
    });
  }

  recall(): void {
    this.#process.after(PIPE_MS, () => {
      if (this.#recallTime === "at-once") this.#giveBack();
      else this.#isRecalled = this.#recallTime === "late" && this.#running > 0;
    });
  }

  #giveBack(): void {
    this.#isRecalled = false;
    this.#process.giveBack(this.#waiting.splice(0));
  }

  #run(call: CallNumber): void {
    if (++this.#running > this.#concurrency) fail(`call ${call} exceeds its worker's concurrency`);
    this.#process.after(this.#process.start(call), () => {
      this.#running--;
      this.#process.answer(call);
      if (this.#isRecalled) this.#giveBack();
      const next = this.#waiting.shift();
      if (next !== undefined) this.#run(next);
    });
  }
}
