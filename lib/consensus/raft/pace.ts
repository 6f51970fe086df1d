import type { Millis } from "../../core/mod.ts";
import type { Replica } from "./replica.ts";

/**
 * Round trips of one node whose median counts: a second of heartbeats, so that one stall does not.
 */
const SAMPLES = 8;
/** Election timeouts follow in steps, so that they rest when nothing but chance changes. */
const STEP_MS = 50;
/**
 * An election timeout is so many round trips: time for a heartbeat to be answered, and as much
 * again to spare.
 */
const ROUND_TRIPS = 3;

/**
 * Heartbeats for which a majority may answer nothing newer, and still be even: the one under way,
 * and half of one to spare.
 */
const EVEN_HEARTBEATS = 1.5;
/**
 * Milliseconds for which all answers were even before a leader counts on that: on a machine that is
 * busy now and then, most stalls fall into them.
 */
export const EVEN_MS = 20_000;
/** Bytes appended between two heartbeats that count as heavy writing: about 2 MB/s on a LAN. */
export const HEAVY_BYTES = 262_144;

/** How long one node's answers took lately. */
export class RoundTrips {
  readonly #samples: Millis[] = [];

  /** Takes the time from a heartbeat to its answer. */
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

/** The election timeout that round trips ask for; 0 when any will do. */
export function timeoutFor(roundTripMs: Millis): Millis {
  if (roundTripMs === Infinity) return 0;
  return Math.max(0, Math.ceil(ROUND_TRIPS * roundTripMs / STEP_MS) * STEP_MS);
}

/**
 * Takes the election timeout by how fast and how evenly a leader's voters answer.
 *
 * Where nothing was late for a while, silence means more: voters wait for `electionTimeoutLeastMs`
 * only. The first late answer ends that, so that whatever delays messages again and again causes no
 * election that there would not have been anyway.
 *
 * Heavy writing doubles the timeout for as long: a saturated disk can block a sync, and with it a
 * whole node, for half a second without warning.
 */
export class Pace {
  readonly #replica: Replica;
  /** When a majority's answer was last late, or this node began to lead. */
  #unevenAt: Millis;
  #heavyAt: Millis = -Infinity;
  /** Bytes appended since the last heartbeat. */
  appendedBytes = 0;
  /** The election timeouts that voters were told, each with when it was first; the latest last. */
  #told: { at: Millis; timeoutMs: Millis }[] = [];

  constructor(replica: Replica) {
    this.#replica = replica;
    this.#unevenAt = replica.now;
  }

  /**
   * Takes the election timeout that the nearest majority asks for.
   *
   * @param roundTripMs how long its answers take; `-Infinity` when there is no other voter.
   * @param waitedMs since when it has answered nothing newer: a heartbeat, where answers are even.
   */
  follow(roundTripMs: Millis, waitedMs: Millis): void {
    const replica = this.#replica;
    if (waitedMs > EVEN_HEARTBEATS * replica.heartbeatMs) this.#unevenAt = replica.now;
    const isAlone = roundTripMs === -Infinity;
    const isEven = !isAlone && replica.now - this.#unevenAt >= EVEN_MS;
    const shortestMs = isEven ? replica.evenTimeoutMs : replica.usualTimeoutMs;
    if (this.appendedBytes >= HEAVY_BYTES) this.#heavyAt = replica.now;
    this.appendedBytes = 0;
    const isHeavy = !isAlone && replica.now - this.#heavyAt < EVEN_MS;
    replica.pace(
      Math.max(isHeavy ? 2 * replica.usualTimeoutMs : shortestMs, timeoutFor(roundTripMs)),
    );
    const timeoutMs = replica.electionTimeoutMs;
    if (timeoutMs === this.#told.at(-1)?.timeoutMs) return;
    const { now, longestTimeoutMs } = replica;
    // Nobody asks for what was told before the last one that is older than any timeout.
    const first = this.#told.findLastIndex(({ at }) => at <= now - longestTimeoutMs);
    this.#told = [...this.#told.slice(Math.max(0, first)), { at: now, timeoutMs }];
  }

  /**
   * The shortest election timeout that a voter may go by which has answered what was sent at a
   * moment: it was told that one then, or another since.
   */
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
