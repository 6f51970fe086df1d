import type { Clock, Millis } from "../../../base/core/mod.ts";

/** Milliseconds of waiting after which a handler may have kept a `recall` unread. */
const STALE_MS = 25;
/** Milliseconds to read it. Calls returned unasked would be overtaken by those in the pipe. */
const PAUSE_MS = 2;

/** Runs the calls that a node has sent ahead, one at a time and only while no other runs. */
export class CallsAhead {
  readonly #clock: Clock;
  readonly #isIdle: () => boolean;
  readonly #giveBack: (ids: number[]) => void;
  readonly #waiting: { id: number; cameAt: Millis; start: () => void }[] = [];
  /** When the last pause ended; `Infinity` during one. */
  #resumedAt: Millis = -Infinity;

  /** `giveBack` returns calls that have not started to the node. */
  constructor(clock: Clock, isIdle: () => boolean, giveBack: (ids: number[]) => void) {
    this.#clock = clock;
    this.#isIdle = isIdle;
    this.#giveBack = giveBack;
  }

  add(id: number, start: () => void): void {
    if (this.#waiting.push({ id, cameAt: this.#clock.now(), start }) === 1) this.advance();
  }

  /** Starts the next call, after the last reply is written and the rest of the input is read. */
  advance(): void {
    if (this.#waiting.length === 0) return;
    queueMicrotask(() => {
      const [next] = this.#waiting;
      if (next === undefined || !this.#isIdle() || this.#resumedAt === Infinity) return;
      if (this.#clock.now() > Math.max(next.cameAt, this.#resumedAt) + STALE_MS) this.#pause();
      else this.#waiting.shift()?.start();
    });
  }

  #pause(): void {
    this.#resumedAt = Infinity;
    this.#clock.setTimer(PAUSE_MS, () => {
      this.#resumedAt = this.#clock.now();
      this.advance();
    });
  }

  recall(): void {
    if (this.#waiting.length > 0) this.#giveBack(this.#waiting.splice(0).map(({ id }) => id));
  }
}
