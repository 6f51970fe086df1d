import type { Millis } from "../../../base/core/mod.ts";
import { ELECTION_REPEAT_MS, ELECTIONS_REMEMBERED_MS, STALL_BACKOFF_MS } from "./limits.ts";

/** After a stall, the timeout is this multiple of the stall, since the next may be longer. */
const STALLS_PER_TIMEOUT = 4;

/**
 * Raises Raft's election timeout for a while after stalls or repeated elections, so that an
 * overloaded cluster does not keep replacing its leader. A new term does not reset the timeout.
 */
export class Backoff {
  readonly #usualMs: Millis;
  #stalls = { timeoutMs: 0, until: -Infinity };
  #elections = { count: 0, until: -Infinity };

  /** @param usualMs the default election timeout. */
  constructor(usualMs: Millis) {
    this.#usualMs = usualMs;
  }

  /**
   * The lower bound on the timeout; 0 if there is none. It is not capped at the configured maximum.
   */
  timeoutAt(now: Millis): Millis {
    const { count, until } = this.#elections;
    const afterElections = now < until && count > 1 ? this.#usualMs * count : 0;
    return Math.max(afterElections, now < this.#stalls.until ? this.#stalls.timeoutMs : 0);
  }

  /** Records that this process, its disk or the replies of a quorum were delayed by `stalledMs`. */
  stalled(now: Millis, stalledMs: Millis): void {
    const factor = Math.max(2, Math.ceil(STALLS_PER_TIMEOUT * stalledMs / this.#usualMs));
    this.keep(now, factor * this.#usualMs);
  }

  /** Keeps the lower bound at `timeoutMs` or more for the next `STALL_BACKOFF_MS`. */
  keep(now: Millis, timeoutMs: Millis): void {
    const keptMs = now < this.#stalls.until ? this.#stalls.timeoutMs : 0;
    this.#stalls = { timeoutMs: Math.max(keptMs, timeoutMs), until: now + STALL_BACKOFF_MS };
  }

  /** Records an election that a timeout has caused. Only repeated elections raise the bound. */
  timedOut(now: Millis): void {
    const earlier = now < this.#elections.until ? this.#elections.count : 0;
    const keptMs = earlier === 0 ? ELECTION_REPEAT_MS : ELECTIONS_REMEMBERED_MS;
    this.#elections = { count: earlier + 1, until: now + keptMs };
  }
}
