import type { Millis } from "../../../base/core/mod.ts";
import { ELECTION_REPEAT_MS, ELECTIONS_REMEMBERED_MS, STALL_BACKOFF_MS } from "./limits.ts";

/** Stalls per election timeout: the next one may be longer. */
const STALLS_PER_TIMEOUT = 4;

/** The lower bound that recent stalls and elections put on the election timeout, across terms. */
export class Backoff {
  readonly #usualMs: Millis;
  #stalls = { timeoutMs: 0, until: -Infinity };
  #elections = { count: 0, until: -Infinity };

  /** @param usualMs the default election timeout. */
  constructor(usualMs: Millis) {
    this.#usualMs = usualMs;
  }

  /** The bound; 0 if there is none. It may exceed the longest timeout. */
  timeoutAt(now: Millis): Millis {
    const { count, until } = this.#elections;
    const afterElections = now < until && count > 1 ? this.#usualMs * count : 0;
    return Math.max(afterElections, now < this.#stalls.until ? this.#stalls.timeoutMs : 0);
  }

  /** Records that this node, its disk or a majority did nothing for that long. */
  stalled(now: Millis, stalledMs: Millis): void {
    const factor = Math.max(2, Math.ceil(STALLS_PER_TIMEOUT * stalledMs / this.#usualMs));
    this.keep(now, factor * this.#usualMs);
  }

  /** Keeps at least that timeout for a while. */
  keep(now: Millis, timeoutMs: Millis): void {
    const keptMs = now < this.#stalls.until ? this.#stalls.timeoutMs : 0;
    this.#stalls = { timeoutMs: Math.max(keptMs, timeoutMs), until: now + STALL_BACKOFF_MS };
  }

  /** Records an election that a timeout has caused. One alone changes nothing. */
  timedOut(now: Millis): void {
    const earlier = now < this.#elections.until ? this.#elections.count : 0;
    const keptMs = earlier === 0 ? ELECTION_REPEAT_MS : ELECTIONS_REMEMBERED_MS;
    this.#elections = { count: earlier + 1, until: now + keptMs };
  }
}
