import type { Millis } from "../../../base/core/mod.ts";
import type { Replica } from "./replica.ts";

/** Round trips per median: about a second of heartbeats, so that one stall has no effect. */
const SAMPLES = 8;
/** Election timeouts are rounded up to this step, so that noise does not change them. */
const STEP_MS = 50;
/** Round trips per election timeout: enough to acknowledge a heartbeat, with a wide margin. */
const ROUND_TRIPS = 3;

/** Heartbeat intervals without a majority's reply before it is late: one in flight, plus half. */
const EVEN_HEARTBEATS = 1.5;
/**
 * Milliseconds without a late reply before latency counts as stable. Long enough to see most stalls
 * of an intermittently busy machine.
 */
export const EVEN_MS = 20_000;
/** Bytes appended between two heartbeats that count as heavy writing: about 2 MB/s on a LAN. */
export const HEAVY_BYTES = 262_144;
/** Heartbeats' worth of bulk writes that may be outstanding before they count: 4 MiB. */
const BULK_BURST = 16;
/** The most that may be outstanding, which limits the effect of one huge snapshot: 64 MiB. */
const BULK_MOST = 256;

/** One node's recent round-trip times. */
export class RoundTrips {
  readonly #samples: Millis[] = [];

  add(roundTripMs: Millis): void {
    this.#samples.push(roundTripMs);
    if (this.#samples.length > SAMPLES) this.#samples.shift();
  }

  /** The median; `Infinity` while there is none. */
  get median(): Millis {
    const sorted = this.#samples.toSorted((a, b) => a - b);
    return sorted[Math.floor((sorted.length - 1) / 2)] ?? Infinity;
  }
}

/** The election timeout that a round-trip time requires; 0 if it is unknown. */
export function timeoutFor(roundTripMs: Millis): Millis {
  if (roundTripMs === Infinity) return 0;
  return Math.max(0, Math.ceil(ROUND_TRIPS * roundTripMs / STEP_MS) * STEP_MS);
}

/**
 * Adapts the leader's election timeout to its voters' latency.
 *
 * When no reply has been late for a while, silence is stronger evidence of failure, and the timeout
 * drops to `electionTimeoutLeastMs`. The first late reply ends that, so recurring delays cause no
 * extra elections.
 *
 * Heavy writing doubles the timeout for the same period: a saturated disk can block a write, and
 * with it the whole node, for half a second without warning. Snapshots and blobs count too. They
 * may be far larger than the entries that cause them, and all voters write them at the same time.
 *
 * `Backoff` sets a lower bound after stalls and repeated elections.
 */
export class Pace {
  readonly #replica: Replica;
  /** When a majority's reply was last late, or this node became leader. */
  #unevenAt: Millis;
  /** `waitedMs` at the last heartbeat. */
  #waitedMs: Millis = 0;
  /** When heavy writing ended, or is expected to. */
  #heavyAt: Millis = -Infinity;
  /** When the bulk writes so far would be done at `HEAVY_BYTES` per heartbeat: a leaky bucket. */
  #bulkDoneAt: Millis = -Infinity;
  /** Bytes appended since the last heartbeat. */
  appendedBytes = 0;
  /** The election timeouts sent to voters, each with the time it was first sent, oldest first. */
  #told: { at: Millis; timeoutMs: Millis }[] = [];

  constructor(replica: Replica) {
    this.#replica = replica;
    this.#unevenAt = replica.now;
    // What made the last leader raise the timeout probably goes on.
    const { backoff, electionTimeoutMs, now, usualTimeoutMs } = replica;
    if (electionTimeoutMs > usualTimeoutMs) backoff.keep(now, electionTimeoutMs);
  }

  /** Counts bytes written outside the log. Returns whether heavy writing has just begun. */
  countBulk(bytes: number): boolean {
    const { now, heartbeatMs } = this.#replica;
    this.#bulkDoneAt = Math.min(
      Math.max(this.#bulkDoneAt, now) + bytes / HEAVY_BYTES * heartbeatMs,
      now + BULK_MOST * heartbeatMs,
    );
    if (this.#bulkDoneAt <= now + BULK_BURST * heartbeatMs) return false;
    const wasHeavy = now - this.#heavyAt < EVEN_MS;
    this.#heavyAt = this.#bulkDoneAt;
    return !wasHeavy;
  }

  /**
   * Updates the election timeout.
   *
   * @param roundTripMs the nearest majority's round-trip time; `-Infinity` for a single voter.
   * @param waitedMs the age of the latest append that a majority acknowledged.
   */
  follow(roundTripMs: Millis, waitedMs: Millis): void {
    const replica = this.#replica;
    if (waitedMs > EVEN_HEARTBEATS * replica.heartbeatMs) this.#unevenAt = replica.now;
    this.#noteWait(roundTripMs, waitedMs);
    const isAlone = roundTripMs === -Infinity;
    const isEven = !isAlone && replica.now - this.#unevenAt >= EVEN_MS;
    const shortestMs = isEven ? replica.evenTimeoutMs : replica.usualTimeoutMs;
    if (this.appendedBytes >= HEAVY_BYTES) this.#heavyAt = Math.max(this.#heavyAt, replica.now);
    this.appendedBytes = 0;
    const isHeavy = !isAlone && replica.now - this.#heavyAt < EVEN_MS;
    // A leader's first timeout gets no backoff: it also stands for the timeout that voters use
    // until they have heard from this leader.
    const backoffMs = isAlone || this.#told.length === 0
      ? 0
      : replica.backoff.timeoutAt(replica.now);
    replica.pace(
      Math.max(
        backoffMs,
        isHeavy ? 2 * replica.usualTimeoutMs : shortestMs,
        timeoutFor(roundTripMs),
      ),
    );
    const timeoutMs = replica.electionTimeoutMs;
    if (timeoutMs === this.#told.at(-1)?.timeoutMs) return;
    const { now, longestTimeoutMs } = replica;
    // Drop values that were replaced longer ago than the longest timeout.
    const first = this.#told.findLastIndex(({ at }) => at <= now - longestTimeoutMs);
    this.#told = [...this.#told.slice(Math.max(0, first)), { at: now, timeoutMs }];
  }

  /** A majority that missed two heartbeats and then answered was stalled, and may be again. */
  #noteWait(roundTripMs: Millis, waitedMs: Millis): void {
    const { backoff, heartbeatMs, now } = this.#replica;
    const lateMs = this.#waitedMs - roundTripMs - heartbeatMs;
    const hasAnswered = waitedMs < this.#waitedMs;
    // `lateMs` is infinite after a change of the voters, which is no stall.
    const wasLate = Number.isFinite(lateMs) && lateMs > EVEN_HEARTBEATS * heartbeatMs;
    if (hasAnswered && wasLate) backoff.stalled(now, lateMs);
    this.#waitedMs = waitedMs;
  }

  /** The shortest timeout that a voter may use if it acknowledged an append sent at `at`. */
  shortestSince(at: Millis): Millis {
    let shortestMs = Infinity;
    for (let last = this.#told.length - 1; last >= 0; last--) {
      const told = this.#told[last] as { at: Millis; timeoutMs: Millis };
      shortestMs = Math.min(shortestMs, told.timeoutMs);
      if (told.at <= at) break;
    }
    return shortestMs;
  }
}
