import type { Clock, Millis, Timer } from "../core/mod.ts";
import { SWEPT_CALLS_PER_MS } from "./limits.ts";

/** The calls of one connection in one direction. */
export interface Swept {
  /** The number of calls. */
  readonly size: number;
}

/** Expires the calls of all connections with a single timer. */
export class DeadlineSweep<T extends Swept> {
  readonly #clock: Clock;
  readonly #expire: (calls: T, now: Millis) => Millis;
  readonly #watched = new Set<T>();
  /** The last set added. Most calls use the same connection, so this saves a lookup. */
  #latest: T | undefined;
  #timer: Timer | undefined;
  #armedFor: Millis = Infinity;
  /** Rate-limits sweeps, which scan many calls and may expire only one. */
  #notBefore: Millis = -Infinity;

  /** `expire` ends the expired calls of a set, and returns its next deadline. */
  constructor(clock: Clock, expire: (calls: T, now: Millis) => Millis) {
    this.#clock = clock;
    this.#expire = expire;
  }

  /** The sets that have calls, or had some until recently. */
  get watched(): Iterable<T> {
    return this.#watched;
  }

  /** Schedules a sweep for a call with this deadline. */
  watch(calls: T, deadline: Millis): void {
    if (calls !== this.#latest) this.#watched.add(this.#latest = calls);
    const due = Math.max(deadline, this.#notBefore);
    if (due >= this.#armedFor) return;
    this.#timer?.cancel();
    this.#armedFor = due;
    this.#timer = this.#clock.setTimer(due - this.#clock.now(), () => this.#sweep());
  }

  /** Stops watching a set. */
  forget(calls: T): void {
    this.#watched.delete(calls);
    this.#latest = undefined;
  }

  /** Stops the timer for good. */
  stop(): void {
    this.#timer?.cancel();
    this.#armedFor = -Infinity;
  }

  #sweep(): void {
    const now = this.#clock.now();
    this.#armedFor = Infinity;
    let looked = 0;
    for (const { size } of this.#watched) looked += size;
    this.#notBefore = now + looked / SWEPT_CALLS_PER_MS;
    for (const calls of this.#watched) {
      const earliest = this.#expire(calls, now);
      if (earliest < Infinity) this.watch(calls, earliest);
      else this.forget(calls);
    }
  }
}
