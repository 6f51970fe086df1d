import type { Clock, Millis, Timer } from "../../base/core/mod.ts";

/** Holds log writes back, so that they start in one turn of the event loop and share a sync. */
export class GroupCommit {
  readonly #clock: Clock;
  #group: PromiseWithResolvers<void> | undefined;
  #timer: Timer | undefined;
  #dueAt: Millis = Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves within `delayMs`, together with all others that are waiting, in their order. */
  join(delayMs: Millis): Promise<void> {
    const { promise } = this.#group ??= Promise.withResolvers();
    const dueAt = this.#clock.now() + delayMs;
    if (delayMs === 0) this.release();
    else if (dueAt < this.#dueAt) {
      this.#dueAt = dueAt;
      this.#timer?.cancel();
      this.#timer = this.#clock.setTimer(delayMs, () => this.release());
    }
    return promise;
  }

  /** Ends the wait now. */
  release(): void {
    this.#timer?.cancel();
    this.#group?.resolve();
    this.#group = this.#timer = undefined;
    this.#dueAt = Infinity;
  }
}
