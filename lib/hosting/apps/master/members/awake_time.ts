import type { Clock, Millis } from "../../../../base/core/mod.ts";
import { DEPLOY_TICK_MS, RESTART_GRACE_MS } from "../../limits.ts";

/**
 * Milliseconds between two readings of the clock beyond which the master counts as stalled. A
 * running master reads the clock at least every `DEPLOY_TICK_MS`.
 */
const GAP_MS: Millis = 2 * DEPLOY_TICK_MS;
/**
 * How many stalls are remembered. At least `GAP_MS` of awake time precedes each, so these cover
 * `RESTART_GRACE_MS`, the longest timeout for a silent member.
 */
const REMEMBERED_STALLS = RESTART_GRACE_MS / GAP_MS + 1;

/**
 * Measures elapsed time, minus the periods in which the master itself was stalled, as by SIGSTOP or
 * a paused VM. It receives no reports from the members then, so ordinary timeouts would declare all
 * members silent.
 */
export class AwakeTime {
  readonly #clock: Clock;
  readonly #stalls: { readonly from: Millis; readonly to: Millis }[] = [];
  #readAt: Millis;

  /** Starts without stalls. */
  constructor(clock: Clock) {
    this.#clock = clock;
    this.#readAt = clock.now();
  }

  /** Reads the clock, and records a stall if the previous reading was too long ago. */
  now(): Millis {
    const now = this.#clock.now();
    const from = this.#readAt + GAP_MS;
    if (now > from) this.#stalls.push({ from, to: now });
    if (this.#stalls.length > REMEMBERED_STALLS) this.#stalls.shift();
    this.#readAt = now;
    return now;
  }

  /** The time since `start`, without the stalls. */
  since(start: Millis): Millis {
    let awakeMs = this.now() - start;
    for (const { from, to } of this.#stalls) awakeMs -= Math.max(0, to - Math.max(from, start));
    return awakeMs;
  }
}
