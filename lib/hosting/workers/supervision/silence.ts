import type { Millis } from "../../../base/core/mod.ts";
import { IDLE_PING_MS, SILENCE_MS } from "./limits.ts";

/**
 * Distinguishes a hung worker from a busy one. Many runtimes neither read nor reply while they
 * compute, so silence does not count while any of the worker's calls is within its deadline.
 */
export class Silence {
  /** Whether the worker said that it answers a `ping`. */
  isPinged = false;
  /** The time of the next ping, unless it sends something first. */
  #askAt: Millis = -Infinity;
  #answeredAt: Millis = -Infinity;
  #pingedAt: Millis | undefined;
  #stalledAt: Millis | undefined;

  /** Whether too much of its input is unread. */
  get isStalled(): boolean {
    return this.#stalledAt !== undefined;
  }

  /** Whether it has an unanswered ping or stalled input. */
  get isOpen(): boolean {
    return this.#pingedAt !== undefined || this.#stalledAt !== undefined;
  }

  /** Records any output. */
  heard(now: Millis): void {
    this.#askAt = now + (this.#pingedAt === undefined ? SILENCE_MS : IDLE_PING_MS);
    this.#pingedAt = undefined;
  }

  called(now: Millis): void {
    this.#askAt = Math.min(this.#askAt, now + SILENCE_MS);
  }

  /** Records a reply. The worker was busy until now, so a stall counts only from here. */
  answered(now: Millis): void {
    this.heard(now);
    this.called(now);
    this.#answeredAt = now;
  }

  setStalled(now: Millis, isStalled: boolean): void {
    if (isStalled) this.#stalledAt ??= now;
    else this.#stalledAt = undefined;
  }

  pinged(now: Millis): void {
    this.#pingedAt = now;
  }

  /** See `Program.excuse`. */
  excuse(stalledMs: Millis): void {
    this.#answeredAt += stalledMs;
    if (this.#pingedAt !== undefined) this.#pingedAt += stalledMs;
    if (this.#stalledAt !== undefined) this.#stalledAt += stalledMs;
  }

  get pingAt(): Millis {
    return this.isPinged && this.#pingedAt === undefined ? this.#askAt : Infinity;
  }

  /** When it counts as hung unless it reacts. `busyUntil` is the latest deadline of its calls. */
  hungAt(busyUntil: Millis): Millis {
    const pingedAt = this.#pingedAt ?? Infinity;
    const stalledAt = Math.max(this.#stalledAt ?? Infinity, this.#answeredAt);
    return Math.max(Math.min(pingedAt, stalledAt), busyUntil) + SILENCE_MS;
  }

  get reason(): string {
    return this.isStalled ? "it does not read its input" : "it does not answer a ping";
  }
}
