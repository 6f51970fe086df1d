import {
  ClusterError,
  type ErrorCode,
  isInDoubt,
  OUTCOME_UNKNOWN,
} from "../../../base/core/mod.ts";
import type { Outcome } from "../store/mod.ts";

/** Error codes of a command that was refused before entering the log, or reached no node. */
const REFUSALS: ReadonlySet<string> = new Set([
  "NO_CLUSTER",
  "NOT_A_MEMBER",
  "NOT_MASTER",
  "NO_QUORUM",
  "NOT_READY",
  "OVERLOADED",
]);

/** Whether a command that failed with `error` may have been applied. */
export function mayBeDone(error: ClusterError): boolean {
  return !REFUSALS.has(error.code) || isInDoubt(error);
}

/**
 * Tracks one command across retries, and decides what its caller is told: applied, never applied,
 * or unknown (`outcome: "unknown"` in the error's details). The error's message says only why there
 * was no reply, so code that displays it must add that the outcome is unknown.
 *
 * A refusal covers only the last attempt, so it is final only if no earlier attempt is in doubt. A
 * result under the command's own sequence number is always final, since each is applied once.
 */
export class Doubt {
  /** Whether an attempt may have applied the command and lost the reply. */
  isUnknown = false;

  /**
   * Whether `outcome` is the command's own. If not, its session or sequence number had expired, the
   * command was not applied, and it may be resent under a new number.
   *
   * @throws {ClusterError} with `outcome: "unknown"` if an earlier attempt may have applied it.
   */
  judge(outcome: Outcome): boolean {
    if (outcome.ok) return true;
    const { code } = outcome.error;
    if (code !== "SESSION_EXPIRED" && code !== "STALE_SEQUENCE") return true;
    if (!this.isUnknown) return false;
    const why = code === "SESSION_EXPIRED"
      ? "The command's session ended before a reply arrived"
      : "No reply arrived before the command's result was discarded";
    throw new ClusterError("UNREACHABLE", why, OUTCOME_UNKNOWN);
  }

  /** The error for the caller: `thrown`, marked `outcome: "unknown"` if an attempt is in doubt. */
  explain(thrown: unknown): unknown {
    if (!this.isUnknown || !(thrown instanceof ClusterError)) return thrown;
    const { details } = thrown;
    // Some errors know that the command was applied, and lack only its result.
    if (details?.["outcome"] !== undefined) return thrown;
    return withDetails(thrown, { ...details, ...OUTCOME_UNKNOWN.details });
  }
}

/**
 * Sends commands that the caller has numbered, or an idempotent one.
 *
 * @param send retries until there is a reply, and records lost replies in `doubt`.
 * @throws {ClusterError} with `outcome: "unknown"` if a command may have been applied.
 */
export async function sendInDoubt<
  Answer extends Outcome | { readonly outcomes: readonly Outcome[] },
>(
  send: (doubt: Doubt) => Promise<Answer>,
): Promise<Answer> {
  const doubt = new Doubt();
  try {
    const answer = await send(doubt);
    const outcomes = "outcomes" in answer ? answer.outcomes : [answer as Outcome];
    for (const outcome of outcomes) doubt.judge(outcome);
    if (!outcomes.some(isForgotten)) return answer;
    const marked = outcomes.map(markForgotten);
    return "outcomes" in answer ? { ...answer, outcomes: marked } : marked[0] as Answer;
  } catch (error) {
    throw doubt.explain(error);
  }
}

/** Whether the session no longer has the result for the command's sequence number. */
export function isForgotten(outcome: Outcome): boolean {
  return !outcome.ok && outcome.error.code === "STALE_SEQUENCE";
}

/**
 * A forgotten sequence is not a refusal: its caller may have sent the command before, through
 * another member, and then it was probably applied.
 */
function markForgotten(outcome: Outcome): Outcome {
  if (outcome.ok || !isForgotten(outcome)) return outcome;
  const details = { ...outcome.error.details, ...OUTCOME_UNKNOWN.details };
  return { ...outcome, error: { ...outcome.error, details } };
}

/**
 * The outcomes of commands that share one reply. They fail together, and all are in doubt if any
 * may have been applied.
 *
 * @throws {ClusterError} one of their errors, preferably one that is not retryable.
 */
export async function outcomesOfAll(asked: readonly Promise<Outcome>[]): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  const failures: unknown[] = [];
  for (const each of await Promise.allSettled(asked)) {
    if (each.status === "fulfilled") outcomes.push(each.value);
    else failures.push(each.reason);
  }
  if (failures.length === 0) return outcomes;
  const doubt = new Doubt();
  doubt.isUnknown = outcomes.length > 0 ||
    failures.some((error) => isRetryable(error) ? mayBeDone(error) : isInDoubt(error));
  throw doubt.explain(failures.find((error) => !isRetryable(error)) ?? failures[0]);
}

function isRetryable(error: unknown): error is ClusterError {
  return error instanceof ClusterError && error.retryable;
}

/**
 * Removes `outcome: "unknown"` from an error that needs no follow-up, because the command is
 * retried or whatever it created expires.
 */
export function withoutDoubt(thrown: unknown): unknown {
  if (!(thrown instanceof ClusterError) || !isInDoubt(thrown)) return thrown;
  const { outcome: _, ...details } = thrown.details ?? {};
  return withDetails(thrown, details);
}

function withDetails(error: ClusterError, details: Record<string, unknown>): ClusterError {
  const { code, message, retryable, cause } = error;
  return new ClusterError(code as ErrorCode, message, { cause, retryable, details });
}
