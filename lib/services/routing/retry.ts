import { type Millis, type NodeId, type Random, randomBetween } from "../../core/mod.ts";
import { CALLS_PER_RETRY, RETRY_PAUSE_MS, RETRY_TOKENS, RETURN_MS, TRIES } from "./limits.ts";

/** How one try of a call failed, as the node that chose the member knows it. */
export interface FailedTry {
  /** The member that was to serve it. */
  readonly node: NodeId;
  /** The code of the error. */
  readonly code: string;
  /** Whether certainly nothing of the handler ran. */
  readonly isUnstarted: boolean;
  /** Whether the member answered, with that error; else there was no answer. */
  readonly isAnswered: boolean;
  /**
   * Whether the error tells of tries already: it is that of a call which the handler made itself,
   * and which was made again as often as it may be.
   */
  readonly hasTries: boolean;
}

/**
 * What a failed try means for the next.
 *
 * - `gone`: the member cannot serve it, and nothing ran; another may, and it costs nothing.
 * - `busy`: nothing ran; another may be less busy, and the same one later.
 * - `unknown`: it may have been done, so that only a call which is harmless when repeated is.
 * - `final`: the next member would say the same, or there is no time left.
 */
export type Verdict = "gone" | "busy" | "unknown" | "final";

/** What a member refuses before any of the handler runs, and what that means. */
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

/** What a failed try means for the next. */
export function judgeFailure(failure: FailedTry): Verdict {
  const { code, isUnstarted, isAnswered, hasTries } = failure;
  if (hasTries) return "final";
  if (isUnstarted) return REFUSALS[code] ?? "final";
  if (code === "NOT_SUPPORTED") return "final";
  if (code === "WORKER_LOST") return "unknown";
  // A handler that could not reach somebody says so too: only a link of ours that broke counts.
  if (code === "UNREACHABLE") return isAnswered ? "final" : "unknown";
  // Members of an older version do not say whether what they refuse was started.
  return Object.hasOwn(REFUSALS, code) ? "unknown" : "final";
}

/** Which retries a call may have. */
export interface RetryRules {
  /** Whether it is harmless when it is done twice. */
  readonly isIdempotent: boolean;
  /** How often it is made again when it may have been done. */
  readonly repeats: number;
}

/**
 * Decides whether a call that failed is made again, and when: a machine for one call, from its
 * first failure on.
 *
 * | what became of the try | made again                                              | token |
 * |------------------------|---------------------------------------------------------|-------|
 * | `gone`                 | at another member, as soon as there is one              | no    |
 * | `busy`                 | at another; when all were tried, at any, after a pause  | yes   |
 * | `unknown`              | likewise, if idempotent, `repeats` times; after         | yes   |
 * |                        | `WORKER_LOST` once at the most: a body may kill workers |       |
 * | `final`                | never                                                   |       |
 */
export class Retry {
  readonly #rules: RetryRules;
  readonly #budget: RetryBudget;
  readonly #random: Random;
  readonly #tries: FailedTry[] = [];
  /** Members that cannot serve it, and are not asked again. */
  readonly #gone = new Set<NodeId>();
  /** Members that were asked since the last pause. */
  readonly #asked = new Set<NodeId>();
  /** How many tries there may be in all. */
  #most = TRIES;
  #repeats = 0;
  #pauses = 0;
  /** What is left until the deadline when nobody is waited for any more; set by the first wait. */
  #leftAfterWait: Millis | undefined;

  /**
   * Waits for a call's first failure.
   *
   * @param budget that of the service at this node.
   */
  constructor(rules: RetryRules, budget: RetryBudget, random: Random) {
    this.#rules = rules;
    this.#budget = budget;
    this.#random = random;
  }

  /** The tries that failed, in their order. */
  get tries(): readonly FailedTry[] {
    return this.#tries;
  }

  /** Whether nothing of a handler ran in any of them. */
  get isUnstarted(): boolean {
    return this.#tries.every((failure) => failure.isUnstarted);
  }

  /** Whether the call may have been done in one of them, or may still be. */
  get isUnknown(): boolean {
    return this.#tries.some((failure) =>
      !failure.isUnstarted && (!failure.isAnswered || judgeFailure(failure) === "unknown")
    );
  }

  /** Those of the members that may be asked next. */
  others(candidates: readonly NodeId[]): NodeId[] {
    return candidates.filter((node) => !this.#gone.has(node) && !this.#asked.has(node));
  }

  /**
   * A try has failed.
   *
   * @param candidates the members that may serve the call now.
   * @param leftMs until its deadline.
   * @returns milliseconds to wait before the next try; `undefined`: there is none.
   */
  failed(
    failure: FailedTry,
    candidates: readonly NodeId[],
    leftMs: Millis,
  ): Millis | undefined {
    const verdict = judgeFailure(failure);
    this.#tries.push(failure);
    // Who does not offer it any more may do so again, when its program has come back.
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
   * Nobody can serve the call at present: its program may be on the way to another member.
   *
   * @param leftMs until the call's deadline.
   * @returns milliseconds to wait for somebody at most; `undefined`: nobody is expected any more.
   */
  missed(leftMs: Millis): Millis | undefined {
    // The wait is over before the deadline, so that the caller hears why.
    this.#leftAfterWait ??= leftMs - Math.min(RETURN_MS, 0.9 * leftMs);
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

  /** Everybody was asked: those that are not gone may be asked again after a while. */
  #afterPause(candidates: readonly NodeId[], leftMs: Millis): Millis | undefined {
    const pauseMs = RETRY_PAUSE_MS * 2 ** this.#pauses * randomBetween(this.#random, 0.5, 1);
    const isWorthIt = pauseMs < leftMs && candidates.some((node) => !this.#gone.has(node));
    // The token is taken now: retries that wait would come in a storm otherwise.
    if (!isWorthIt || !this.#budget.take()) return undefined;
    this.#pauses++;
    this.#asked.clear();
    return pauseMs;
  }
}

/** What a full budget holds, in calls that ended well. */
const FULL = RETRY_TOKENS * CALLS_PER_RETRY;

/**
 * How many retries a service may have at one node: each takes a token when it is decided, and ten
 * calls that ended well give one back. So a service that fails as a whole gets no storm of retries
 * on top (as gRPC's retry throttling sees to).
 */
export class RetryBudget {
  /** In calls that ended well, `CALLS_PER_RETRY` to a token. Invariant: 0 <= #earned <= FULL. */
  #earned = FULL;

  /** How many retries are left. */
  get tokens(): number {
    return this.#earned / CALLS_PER_RETRY;
  }

  /** Takes a token for a retry that is decided; whether there was one. */
  take(): boolean {
    if (this.#earned < CALLS_PER_RETRY) return false;
    this.#earned -= CALLS_PER_RETRY;
    return true;
  }

  /** A call ended well. */
  refund(): void {
    if (this.#earned < FULL) this.#earned++;
  }
}
