import { type Millis, type NodeId, type Random, randomBetween } from "../../../base/core/mod.ts";
import { CALLS_PER_RETRY, RETRY_PAUSE_MS, RETRY_TOKENS, RETURN_MS, TRIES } from "./limits.ts";

/** A failed attempt, as the routing node sees it. */
export interface FailedTry {
  /** The member that was called. */
  readonly node: NodeId;
  /** The error code. */
  readonly code: string;
  /** Whether the handler certainly never started. */
  readonly isUnstarted: boolean;
  /** Whether the error is the member's response. */
  readonly isAnswered: boolean;
  /**
   * Whether the error has `details.tries`: it comes from a nested call that has used up its
   * retries.
   */
  readonly hasTries: boolean;
}

/**
 * What a failed attempt means for the next.
 *
 * - `gone`: nothing ran, and the member cannot serve the call. Trying another costs no token.
 * - `busy`: nothing ran. Another member, or the same one later, may have capacity.
 * - `unknown`: the call may have run, so it is retried only if it is idempotent.
 * - `final`: a retry would fail in the same way, or there is no time left.
 */
export type Verdict = "gone" | "busy" | "unknown" | "final";

/** The verdicts for errors that occur before the handler starts. */
const REFUSALS: Readonly<Record<string, Verdict>> = {
  NOT_A_MEMBER: "gone",
  NOT_SUPPORTED: "gone",
  OVERLOADED: "busy",
  SHUTTING_DOWN: "gone",
  UNAVAILABLE: "busy",
  UNKNOWN_MEMBER: "gone",
  UNKNOWN_SERVICE: "gone",
  UNREACHABLE: "gone",
};

/** Classifies a failed attempt. */
export function judgeFailure(failure: FailedTry): Verdict {
  const { code, isUnstarted, isAnswered, hasTries } = failure;
  if (hasTries) return "final";
  if (isUnstarted) return REFUSALS[code] ?? "final";
  if (code === "NOT_SUPPORTED") return "final";
  if (code === "WORKER_LOST") return "unknown";
  // In a response, it comes from the handler's nested call. Only our own broken connection counts.
  if (code === "UNREACHABLE") return isAnswered ? "final" : "unknown";
  // The handler had started, and was then abandoned or threw this error itself.
  return Object.hasOwn(REFUSALS, code) ? "unknown" : "final";
}

/** Which retries a call may have. */
export interface RetryRules {
  /** Whether the call is safe to repeat. */
  readonly isIdempotent: boolean;
  /** How often it is retried after attempts that may have run. */
  readonly repeats: number;
}

/**
 * Decides whether and when one failed call is retried.
 *
 * | verdict   | retry                                                         | token |
 * |-----------|---------------------------------------------------------------|-------|
 * | `gone`    | on another member, as soon as there is one                    | no    |
 * | `busy`    | on another; once all were tried, on any after a pause         | yes   |
 * | `unknown` | likewise if idempotent, up to `repeats` times; only once      | yes   |
 * |           | after `WORKER_LOST`, since the request may be killing workers |       |
 * | `final`   | never                                                         |       |
 */
export class Retry {
  readonly #rules: RetryRules;
  readonly #budget: RetryBudget;
  readonly #random: Random;
  readonly #tries: FailedTry[] = [];
  /** Members that cannot serve the call, and are not tried again. */
  readonly #gone = new Set<NodeId>();
  /** Members tried since the last pause. */
  readonly #asked = new Set<NodeId>();
  /** The limit on attempts. */
  #most = TRIES;
  #repeats = 0;
  #pauses = 0;
  /** The time before the deadline at which waiting for a member ends; set by the first wait. */
  #leftAfterWait: Millis | undefined;

  /** `budget` is shared by all of this node's calls to the service. */
  constructor(rules: RetryRules, budget: RetryBudget, random: Random) {
    this.#rules = rules;
    this.#budget = budget;
    this.#random = random;
  }

  /** The failed attempts, in order. */
  get tries(): readonly FailedTry[] {
    return this.#tries;
  }

  /** Whether no attempt started a handler. */
  get isUnstarted(): boolean {
    return this.#tries.every((failure) => failure.isUnstarted);
  }

  /** Whether some attempt's outcome is unknown. */
  get isUnknown(): boolean {
    return this.#tries.some((failure) =>
      !failure.isUnstarted && (!failure.isAnswered || judgeFailure(failure) === "unknown")
    );
  }

  /** The candidates that may be tried next. */
  others(candidates: readonly NodeId[]): NodeId[] {
    return candidates.filter((node) => !this.#gone.has(node) && !this.#asked.has(node));
  }

  /**
   * Records a failed attempt, and returns the milliseconds to wait before the next, or `undefined`
   * to give up. `leftMs` is the time until the deadline.
   */
  failed(
    failure: FailedTry,
    candidates: readonly NodeId[],
    leftMs: Millis,
  ): Millis | undefined {
    const verdict = judgeFailure(failure);
    this.#tries.push(failure);
    // A member that has withdrawn the service may offer it again after its program restarts.
    const isGone = verdict === "gone" && failure.code !== "UNKNOWN_SERVICE";
    (isGone ? this.#gone : this.#asked).add(failure.node);
    if (failure.code === "WORKER_LOST") this.#most = Math.min(this.#most, this.#tries.length + 1);
    if (verdict === "final" || this.#tries.length >= this.#most || leftMs <= 0) return undefined;
    if (verdict === "unknown" && !this.#mayRepeat()) return undefined;
    const hasOther = this.others(candidates).length > 0;
    if (verdict === "gone" && hasOther) return 0;
    if (hasOther) return this.#atOnce();
    if (failure.code === "NOT_SUPPORTED") return undefined;
    const isMissed = failure.isUnstarted && candidates.every((node) => this.#gone.has(node));
    return isMissed ? this.missed(leftMs) : this.#afterPause(candidates, leftMs);
  }

  /**
   * For a call that no member can serve now: returns how many milliseconds to wait for one at most,
   * or `undefined` to give up. `leftMs` is the time until the deadline. The wait goes on while
   * the service `isStarting` on this node.
   */
  missed(leftMs: Millis, isStarting = false): Millis | undefined {
    // Stop before the deadline, so that the caller gets the real reason instead of a timeout.
    this.#leftAfterWait ??= leftMs - Math.min(RETURN_MS, 0.9 * leftMs);
    if (isStarting) {
      const leastMs = Math.max(leftMs - RETURN_MS, 0.1 * RETURN_MS);
      this.#leftAfterWait = Math.min(this.#leftAfterWait, leastMs);
    }
    const waitMs = leftMs - this.#leftAfterWait;
    if (waitMs < 1) return undefined;
    this.#asked.clear();
    return waitMs;
  }

  #mayRepeat(): boolean {
    const { isIdempotent, repeats } = this.#rules;
    return isIdempotent && this.#repeats++ < repeats;
  }

  #atOnce(): Millis | undefined {
    return this.#budget.take() ? 0 : undefined;
  }

  /** Once all members were tried, allows those that are not gone again after a backoff. */
  #afterPause(candidates: readonly NodeId[], leftMs: Millis): Millis | undefined {
    const pauseMs = RETRY_PAUSE_MS * 2 ** this.#pauses * randomBetween(this.#random, 0.5, 1);
    const isWorthIt = pauseMs < leftMs && candidates.some((node) => !this.#gone.has(node));
    // Take the token now, or waiting retries would arrive as a storm.
    if (!isWorthIt || !this.#budget.take()) return undefined;
    this.#pauses++;
    this.#asked.clear();
    return pauseMs;
  }
}

/** A full budget, in successful calls. */
const FULL = RETRY_TOKENS * CALLS_PER_RETRY;

/**
 * A token bucket for one service's retries on one node, like gRPC's retry throttling. A retry takes
 * a token, and ten successful calls earn one, so a failing service gets no retry storm.
 */
export class RetryBudget {
  /** In successful calls, `CALLS_PER_RETRY` per token. Invariant: 0 <= #earned <= FULL. */
  #earned = FULL;

  /** How many retries are left. */
  get tokens(): number {
    return this.#earned / CALLS_PER_RETRY;
  }

  /** Takes a token, and returns whether there was one. */
  take(): boolean {
    if (this.#earned < CALLS_PER_RETRY) return false;
    this.#earned -= CALLS_PER_RETRY;
    return true;
  }

  /** Credits a successful call. */
  refund(): void {
    if (this.#earned < FULL) this.#earned++;
  }
}
