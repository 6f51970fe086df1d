import type { Clock, Millis } from "../../../../base/core/mod.ts";
import { DEPLOY_TICK_MS, RESTART_GRACE_MS } from "../../limits.ts";

/** Milliseconds between two readings beyond which the master was stalled: it reads at each tick. */
const GAP_MS: Millis = 2 * DEPLOY_TICK_MS;
/** Stalls that are remembered. The time between this many exceeds any limit on silence. */
const STALLS = RESTART_GRACE_MS / GAP_MS + 1;

/** Measures time without the master's own stalls, during which it could hear no member. */
export class AwakeTime {
  readonly #clock: Clock;
  readonly #stalls: { readonly from: Millis; readonly to: Millis }[] = [];
  #readAt: Millis;

  /** Starts without stalls. */
  constructor(clock: Clock) {
    this.#clock = clock;
    this.#readAt = clock.now();
  }

  /** Reads the clock, and records that the master runs. */
  now(): Millis {
    const now = this.#clock.now();
    const from = this.#readAt + GAP_MS;
    if (now > from) this.#stalls.push({ from, to: now });
    if (this.#stalls.length > STALLS) this.#stalls.shift();
    return this.#readAt = now;
  }

  /** How long the master has run since that time. */
  since(start: Millis): Millis {
    let awakeMs = this.now() - start;
    for (const { from, to } of this.#stalls) awakeMs -= Math.max(0, to - Math.max(from, start));
    return awakeMs;
  }
}
