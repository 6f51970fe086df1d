/**
 * Brings a *round* (a copy of the volumes) to one moment. As in the live migration of a virtual
 * machine, *passes* send what has changed while the programs run, until one sees no further change.
 * If that does not happen, the programs pause for the last.
 */
import {
  type Clock,
  formatMebibytes,
  messageOf,
  type Millis,
  type ProcessFence,
} from "../../../../base/core/mod.ts";
import {
  CAPTURE_ATTEMPTS,
  FITTING_PASS_PERCENT,
  FUTILE_PASSES_MS,
  HOPEFUL_PASS_PERCENT,
  PAUSE_RETRY_FACTOR,
  PAUSE_RETRY_MAX_MS,
  PAUSE_RETRY_MS,
} from "./limits.ts";
import { type LargeFile, type PassReport, shownPath } from "./program/mod.ts";
import type { RoundOrder, SentRound } from "./round.ts";

/** What a capture needs of its round. */
export interface Passes {
  /** Makes one pass. With `isPaused`, it first looks at the programs' memory mappings. */
  pass(isPaused: boolean): Promise<PassReport>;
  /** See `Reader.confirmGrowth`. */
  confirmGrowth(): Promise<boolean>;
  /** The largest file that the round has read, if it is large. */
  largest(): LargeFile | undefined;
}

/** The changing files cannot be read within a pause. What the round has sent stays valid. */
export class PauseTooShort extends Error {
  constructor(pauseMs: Millis, largest: LargeFile | undefined) {
    const file = largest &&
      `${JSON.stringify(shownPath(largest.path))} (${formatMebibytes(largest.bytes)})`;
    super(
      `a pause of ${pauseMs} ms is too short to copy the changing files` +
        (file ? `, of which the largest is ${file}` : "") +
        `: raise "standby.pauseMs"${file ? ", or keep changing files smaller" : ""}`,
    );
  }
}

/** Captures the rounds of one sender, and spaces out pauses that fail. */
export class Captures {
  readonly #clock: Clock;
  /** The pauses that have failed in a row. */
  #failures = 0;
  #retryAt: Millis = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Makes passes until one moment is reached. Without `order.fence`, nothing can be paused. */
  async capture(order: RoundOrder, passes: Passes): Promise<SentRound> {
    for (let attempt = 0; attempt < CAPTURE_ATTEMPTS; attempt++) {
      const round = await this.#attempt(order, passes);
      if (await passes.confirmGrowth()) return round;
    }
    throw new Error("large files keep changing just after they were read");
  }

  async #attempt({ fence, pauseMs, isFinal }: RoundOrder, passes: Passes): Promise<SentRound> {
    let lastMs = Infinity;
    let futileMs = 0;
    while (true) {
      const startedAt = this.#clock.now();
      const { isMoment, readMs, round } = await this.#pass(passes, false);
      if (isMoment) return round;
      // A pass is futile unless it takes at most half as long as the one before.
      if (readMs > lastMs / 2) futileMs += this.#clock.now() - startedAt;
      lastMs = readMs;
      if (futileMs < FUTILE_PASSES_MS) continue;
      if (fence === undefined && isFinal) throw new Error("something is still writing the files");
      if (fence === undefined) return round;
      if (!this.#isWorthPausing(100 * readMs / pauseMs)) {
        throw new PauseTooShort(pauseMs, passes.largest());
      }
      return await this.#pause(fence, pauseMs, passes);
    }
  }

  async #pass(passes: Passes, isPaused: boolean): Promise<PassReport & { round: SentRound }> {
    const capturedAt = Math.floor(this.#clock.wallTime());
    const capturedAtMonotonic = this.#clock.now();
    const report = await passes.pass(isPaused);
    const round = { capturedAt, capturedAtMonotonic, hasChanges: report.hasPatches, pausedMs: 0 };
    return { ...report, round };
  }

  /** `percent` is the last pass's time, relative to the pause. Failures lower the threshold. */
  #isWorthPausing(percent: number): boolean {
    if (this.#clock.now() >= this.#retryAt) return percent <= HOPEFUL_PASS_PERCENT;
    return percent <= FITTING_PASS_PERCENT / 2 ** (this.#failures - 1);
  }

  async #pause(fence: ProcessFence, pauseMs: Millis, passes: Passes): Promise<SentRound> {
    const startedAt = this.#clock.now();
    const waitMs = PAUSE_RETRY_MS * PAUSE_RETRY_FACTOR ** this.#failures++;
    this.#retryAt = startedAt + Math.min(waitMs, PAUSE_RETRY_MAX_MS);
    const pause = await fence.pause(pauseMs).catch((cause) => {
      // An early failure has another cause than the limit.
      if (this.#clock.now() - startedAt < pauseMs / 2) throw cause;
      throw new Error(`${messageOf(cause)}: raise "standby.pauseMs"`, { cause });
    });
    let last;
    try {
      // The files may change even now: a backup keeps running, and may checkpoint a database.
      do last = await this.#pass(passes, true); while (
        !last.isMoment && this.#clock.now() - startedAt < pauseMs
      );
    } finally {
      await pause.resume();
    }
    if (!last.isMoment || !await pause.resume()) throw new PauseTooShort(pauseMs, passes.largest());
    this.#failures = 0;
    this.#retryAt = -Infinity;
    return { ...last.round, pausedMs: Math.ceil(this.#clock.now() - startedAt) };
  }
}
