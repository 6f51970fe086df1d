import { type Millis, type NodeId, RollingCounts } from "../../../base/core/mod.ts";
import {
  BREAKER_CALLS,
  BREAKER_OPEN_LONGEST_MS,
  BREAKER_OPEN_MS,
  BREAKER_TRIAL_MS,
  OUTLIER_LOOK_MS,
  TIMEOUT_COUNTED_MS,
} from "./limits.ts";
import type { FailedTry } from "./retry.ts";

/**
 * What a call's outcome shows about the member that served it.
 *
 * - `well`: it works, whatever it answered.
 * - `lost`: the member, its connection or its program is gone.
 * - `failed`: its handler threw, which might happen on any member.
 * - `late`: it timed out, which might happen on any member.
 * - `nothing`: the cause was the request, the caller or a transient condition.
 */
export type Evidence = "well" | "lost" | "failed" | "late" | "nothing";

/** The tolerance for a call's send time, which is derived from its deadline with rounding error. */
const ROUNDING_MS: Millis = 0.001;

/** Indexes into the counts. `POOR` outcomes matter only in comparison with other members. */
const [CALLS, LOST, POOR] = [0, 1, 2];

/** Error codes that say nothing about the member's health. */
const SAYING_NOTHING: ReadonlySet<string> = new Set([
  "BAD_REQUEST",
  "CANCELLED",
  "OVERLOADED",
  "SHUTTING_DOWN",
]);

/** Classifies a failed attempt. `timeoutMs` is the call's timeout, and `usualMs` the policy's. */
export function evidenceOf(
  { code, isUnstarted, isAnswered, hasTries }: FailedTry,
  timeoutMs: Millis,
  usualMs: Millis | undefined,
): Evidence {
  if (SAYING_NOTHING.has(code)) return "nothing";
  if (code === "UNAVAILABLE" || code === "WORKER_LOST") return hasTries ? "failed" : "lost";
  if (code === "UNREACHABLE" && !isAnswered) return "lost";
  if (isUnstarted) return "nothing";
  if (code === "HANDLER_FAILED") return "failed";
  if (code !== "TIMEOUT" || isAnswered) return "well";
  return timeoutMs >= Math.min(usualMs ?? Infinity, TIMEOUT_COUNTED_MS) ? "late" : "nothing";
}

/** A breaker's state. While it is `half-open`, one trial call at a time is allowed. */
export type BreakerState = "closed" | "open" | "half-open";

/** A service's breakers that are not closed. While it is empty, calls skip all breaker checks. */
export type Tripped = Set<CircuitBreaker>;

/** The state of a breaker that is not closed. */
interface Opening {
  /** When it allows the first trial. */
  readonly until: Millis;
  /** The length of this open period. */
  readonly lastingMs: Millis;
  /** Whether it opened because the member did worse than others, rather than being unreachable. */
  readonly isOutlier: boolean;
  /** When the running trial was sent, if there is one. */
  trialAt?: Millis | undefined;
}

/**
 * Keeps one service's calls away from a member where they fail (Nygard, "Release It!", 2007), based
 * on this caller's last ten seconds.
 *
 *     closed ── half of at least 20 calls were lost, or the member is an outlier ──► open
 *        ▲                                                                            │ 5 s
 *        └── success ── half-open: the next call is a trial ◄─────────────────────────┘
 *                          └── failure: open for 5 s longer than before, up to 60 s
 */
export class CircuitBreaker {
  #tripped: Tripped;
  readonly #counts = new RollingCounts(3);
  /** `undefined` while it is closed. */
  #opening: Opening | undefined;
  /** Calls sent before the breaker last closed are ignored. */
  #countsFrom: Millis = -Infinity;

  /** Starts closed. It is in `tripped` whenever it is not closed. */
  constructor(tripped: Tripped) {
    this.#tripped = tripped;
  }

  /** Whether calls pass freely. */
  get isClosed(): boolean {
    return this.#opening === undefined;
  }

  /** Its state at a given time. */
  stateAt(now: Millis): BreakerState {
    if (this.#opening === undefined) return "closed";
    return now >= this.#opening.until ? "half-open" : "open";
  }

  /** Milliseconds until a call is allowed; 0 if one is allowed now. */
  waitMs(now: Millis): Millis {
    if (this.#opening === undefined) return 0;
    const { until, trialAt = -Infinity } = this.#opening;
    return Math.max(0, until - now, trialAt + BREAKER_TRIAL_MS - now);
  }

  /** Records that a call was sent. Unless the breaker is closed, it is the trial. */
  sent(now: Millis): void {
    if (this.#opening !== undefined) this.#opening.trialAt = now;
  }

  /** Records a successful call. */
  answered(sentAt: Millis): void {
    if (this.#opening === undefined) {
      if (sentAt >= this.#countsFrom) this.#counts.add(CALLS, sentAt);
    } else if (isTrial(this.#opening, sentAt)) this.#close(sentAt);
  }

  /** Records a failed call. */
  failed(evidence: Evidence, sentAt: Millis, now: Millis): void {
    if (this.#opening !== undefined) {
      if (isTrial(this.#opening, sentAt)) this.#endTrial(this.#opening, evidence, now);
      return;
    }
    if (evidence === "nothing" || sentAt < this.#countsFrom) return;
    this.#counts.add(CALLS, now);
    if (evidence === "well") return;
    this.#counts.add(evidence === "lost" ? LOST : POOR, now);
    const calls = this.#counts.total(CALLS, now);
    const lost = this.#counts.total(LOST, now);
    if (calls >= BREAKER_CALLS && lost * 2 >= calls) this.#open(now, false);
  }

  /** The calls and failures of the last ten seconds. */
  recent(now: Millis): { calls: number; failed: number } {
    const counts = this.#counts;
    return {
      calls: counts.total(CALLS, now),
      failed: counts.total(LOST, now) + counts.total(POOR, now),
    };
  }

  /** Opens it because the member is an outlier. */
  trip(now: Millis): void {
    this.#open(now, true);
  }

  /** Detaches it from its service, so that late outcomes have no effect. */
  retire(): void {
    this.#tripped.delete(this);
    this.#tripped = new Set();
  }

  #endTrial(opening: Opening, evidence: Evidence, now: Millis): void {
    // A member that was unreachable has recovered, even if its handler throws.
    const isWell = evidence === "well" || (evidence === "failed" && !opening.isOutlier);
    if (evidence === "nothing") opening.trialAt = undefined;
    else if (isWell) this.#close(now);
    else this.#open(now, opening.isOutlier);
  }

  #open(now: Millis, isOutlier: boolean): void {
    const lastedMs = this.#opening?.lastingMs ?? 0;
    const lastingMs = Math.min(BREAKER_OPEN_LONGEST_MS, lastedMs + BREAKER_OPEN_MS);
    this.#opening = { until: now + lastingMs, lastingMs, isOutlier };
    this.#tripped.add(this);
  }

  #close(now: Millis): void {
    this.#opening = undefined;
    this.#tripped.delete(this);
    this.#countsFrom = now;
    this.#counts.clear();
  }
}

/** Whether a call is the trial, rather than one that was sent earlier. */
function isTrial({ trialAt = Infinity }: Opening, sentAt: Millis): boolean {
  return sentAt >= trialAt - ROUNDING_MS;
}

/** The status of one member's breaker. */
export interface BreakerView {
  /** The member. */
  readonly node: NodeId;
  /** The breaker's state. */
  readonly state: BreakerState;
  /** Milliseconds until the next call is allowed. */
  readonly retryAfterMs: Millis;
}

/**
 * One service's breakers, one for each member that this node has called.
 *
 * Handler errors and timeouts open a breaker only if other members do better. Otherwise a bad
 * caller or a shared database could shut off a healthy service. Outliers must be detected because a
 * member that fails fast has the fewest calls in flight, and would attract all the others.
 */
export class ServiceBreakers {
  readonly #breakers = new Map<NodeId, CircuitBreaker>();
  readonly #tripped: Tripped = new Set();
  #lookedAt: Millis = -Infinity;

  /** Whether all of them are closed. */
  get areClosed(): boolean {
    return this.#tripped.size === 0;
  }

  /** A member's breaker, created closed on first use. */
  of(node: NodeId): CircuitBreaker {
    let breaker = this.#breakers.get(node);
    if (breaker === undefined) {
      this.#breakers.set(node, breaker = new CircuitBreaker(this.#tripped));
    }
    return breaker;
  }

  /** Forgets a member that is gone, so that it starts afresh if it returns. */
  forget(node: NodeId): void {
    this.#breakers.get(node)?.retire();
    this.#breakers.delete(node);
  }

  /** The candidates whose breakers allow a call now. */
  passable(candidates: readonly NodeId[], now: Millis): readonly NodeId[] {
    return candidates.filter((node) => this.waitMs(node, now) === 0);
  }

  /** Milliseconds until a call may go to a member. */
  waitMs(node: NodeId, now: Millis): Millis {
    return this.#breakers.get(node)?.waitMs(now) ?? 0;
  }

  /** Records a failed call. At most half of the `candidates` are ever excluded as outliers. */
  failed(
    node: NodeId,
    evidence: Evidence,
    sentAt: Millis,
    now: Millis,
    candidates: readonly NodeId[],
  ): void {
    // Late failures must not recreate the breaker of a member that is gone.
    if (!this.#breakers.has(node) && !candidates.includes(node)) return;
    const breaker = this.of(node);
    breaker.failed(evidence, sentAt, now);
    const isPoor = evidence === "failed" || evidence === "late";
    if (!isPoor || !breaker.isClosed || now < this.#lookedAt + OUTLIER_LOOK_MS) return;
    this.#lookedAt = now;
    const isMany = (this.#tripped.size + 1) * 2 > candidates.length;
    if (!isMany && this.#isOutlier(node, now, candidates)) breaker.trip(now);
  }

  /** The status of the breakers that are not closed. */
  views(now: Millis): BreakerView[] {
    return [...this.#breakers].filter(([, breaker]) => !breaker.isClosed)
      .map(([node, breaker]) => ({
        node,
        state: breaker.stateAt(now),
        retryAfterMs: Math.ceil(breaker.waitMs(now)),
      }));
  }

  #isOutlier(node: NodeId, now: Millis, candidates: readonly NodeId[]): boolean {
    const own = this.of(node).recent(now);
    if (own.calls < BREAKER_CALLS || own.failed * 2 < own.calls) return false;
    const others = { calls: 0, failed: 0 };
    for (const other of candidates) {
      const breaker = other === node ? undefined : this.#breakers.get(other);
      const recent = breaker?.recent(now);
      others.calls += recent?.calls ?? 0;
      others.failed += recent?.failed ?? 0;
    }
    // own.failed / own.calls >= 2 · others.failed / others.calls
    return others.calls >= BREAKER_CALLS &&
      own.failed * others.calls >= 2 * others.failed * own.calls;
  }
}
