import type { Millis, NodeId } from "../../../base/core/mod.ts";

/** Clocks that differ by more than this disagree; a larger change of the median is a jump. */
export const CLOCK_TOLERANCE_MS = 5_000;
/** How long expiry and schedules stay suspended after a jump: longer than clients retry a put. */
export const CLOCK_SETTLE_MS = 60_000;

/** The cluster's time at one moment. */
export interface TimeReading {
  /** Milliseconds since 1970. */
  readonly now: Millis;
  /** The last trusted time, present only while the clocks are in doubt. */
  readonly frozenAt?: Millis;
  /** The later time that it may be, while the clocks are in doubt. */
  readonly trustedAt?: Millis;
}

/**
 * The median of the voters' wall clocks, as the master estimates it. It goes back only in a jump:
 * otherwise one leap forward would freeze every delay. While the median is in doubt, the last
 * trusted time runs on, so a jump has no effect unless it lasts.
 */
export class ClusterTime {
  /** Each other voter's wall clock minus this node's monotonic clock. */
  readonly offsets: Map<NodeId, Millis> = new Map();
  /** What an operator should know about the clocks at the last reading. */
  problem: "skew" | "disagreement" | "jump" | undefined;
  #median: Millis | undefined;
  #settledAt: Millis = -Infinity;
  #trusted: Millis;
  /** The time of the last reading. */
  #previous: Millis;
  /** The median at the last trusted reading. */
  #steady: Millis | undefined;

  /** Starts from the last trusted time in the log. */
  constructor(trusted: Millis) {
    this.#trusted = trusted;
    this.#previous = trusted;
  }

  /** Reads the time, given this node's two clocks and the number of voters. */
  read(monotonic: Millis, wall: Millis, voters: number): TimeReading {
    const offsets = [wall - monotonic, ...this.offsets.values()].sort((a, b) => a - b);
    const low = offsets[(offsets.length - 1) >> 1] as Millis;
    const high = offsets[offsets.length >> 1] as Millis;
    // Of two middle clocks that disagree, believe the one that continues the time so far.
    const expected = this.#median ?? this.#trusted - monotonic;
    const median = agree(low, high) || expected - low <= high - expected ? low : high;
    if (!agree(median, this.#median ?? median)) this.#settledAt = monotonic + CLOCK_SETTLE_MS;
    this.#median = median;
    const now = this.#inOrder(Math.max(0, monotonic + median));
    const agreeing = offsets.filter((offset) => agree(offset, median)).length;
    const hasMajority = agreeing > voters / 2;
    if (monotonic < this.#settledAt) this.problem = "jump";
    else if (agreeing === offsets.length) this.problem = undefined;
    else this.problem = hasMajority ? "skew" : "disagreement";
    if (!hasMajority || this.problem === "jump") {
      const isSteady = agree(median, this.#steady ?? median);
      const steady = isSteady ? now : this.#inOrder(monotonic + (this.#steady as Millis));
      const latest = Math.max(now, this.#trusted);
      const frozenAt = Math.min(steady, this.#trusted);
      this.#previous = steady;
      return { now: steady, frozenAt, ...latest > steady && { trustedAt: latest } };
    }
    this.#steady = median;
    this.#trusted = now;
    this.#previous = now;
    return { now };
  }

  /** A new sample or master may lower the estimate a little. Time then waits for it to catch up. */
  #inOrder(estimate: Millis): Millis {
    const time = Math.round(estimate);
    return agree(time, this.#previous) ? Math.max(time, this.#previous) : time;
  }
}

/** Whether a delay that begins now may still run when a jump is accepted. */
export function isLongDelay(ms: Millis | undefined): ms is Millis {
  return ms !== undefined && ms > CLOCK_SETTLE_MS;
}

/**
 * Makes the long delays and waits in a command count from the later of the two times that it may
 * be. They may then end late, but never early.
 */
export function withSafeDelays<Fields extends object>(
  fields: Fields,
  { now, trustedAt }: TimeReading,
): Fields {
  if (trustedAt === undefined) return fields;
  const extend = <Item extends object>(item: Item): Item => {
    const copy = { ...item } as Record<string, unknown>;
    for (const name of ["delayMs", "ms", "timeoutMs"]) {
      const ms = copy[name] as Millis | undefined;
      if (isLongDelay(ms)) copy[name] = ms + trustedAt - now;
    }
    for (const name of ["jobs", "settle", "waits"]) {
      if (Array.isArray(copy[name])) copy[name] = copy[name].map(extend);
    }
    return copy as Item;
  };
  return extend(fields);
}

function agree(a: Millis, b: Millis): boolean {
  return Math.abs(a - b) <= CLOCK_TOLERANCE_MS;
}
