import { ClusterError, type ErrorCode, isInDoubt, OUTCOME_UNKNOWN } from "../../core/mod.ts";
import type { Outcome } from "../store/mod.ts";

/**
 * Errors of a node that has refused a command before it was in its log, and of a command that
 * reached no node at all: it will never be done.
 */
const REFUSALS: ReadonlySet<string> = new Set([
  "NO_CLUSTER",
  "NOT_A_MEMBER",
  "NOT_MASTER",
  "NO_QUORUM",
  "NOT_READY",
  "OVERLOADED",
]);

/** Whether a command may have been done that a node answered so: what it says of that counts. */
export function mayBeDone(error: ClusterError): boolean {
  return !REFUSALS.has(error.code) || isInDoubt(error);
}

/**
 * What is known of one command while it is sent, perhaps several times: here it is decided what its
 * caller hears.
 *
 * That is one of three things: it was done; it was not, and never will be; nobody knows, which an
 * error says with `outcome: "unknown"` in its details. Its message is about why there is no answer:
 * code that shows it to a person says that in words. A refusal is about the last try alone, so it
 * counts only while no earlier try is in doubt. The result of a command that was sent under its own
 * number is certain whatever was before, since the state does each number once.
 */
export class Doubt {
  /** Whether a try may have done the command, and its answer was lost. */
  isUnknown = false;

  /**
   * What an answer of the state means for the command.
   *
   * @returns whether the answer is about the command itself. Otherwise the state has forgotten its
   * number or its session, and the command was not done: it may be sent again under another.
   * @throws {ClusterError} with `outcome: "unknown"` when an earlier try may have done it.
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

  /** What the caller hears when the tries end with that error. */
  explain(thrown: unknown): unknown {
    if (!this.isUnknown || !(thrown instanceof ClusterError)) return thrown;
    const { details } = thrown;
    // Some know that it was done, and not what it gave.
    if (details?.["outcome"] !== undefined) return thrown;
    return withDetails(thrown, { ...details, ...OUTCOME_UNKNOWN.details });
  }
}

/**
 * Sends commands whose caller has numbered them, or one that may be done twice.
 *
 * @param send sends it until there is an answer, and keeps what it learns of its tries in `doubt`.
 * @throws {ClusterError} with `outcome: "unknown"` when it may have been done: see `Doubt`.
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

function isForgotten(outcome: Outcome): boolean {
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
 * What came of commands that share one answer. They fail together, and each of them is in doubt as
 * soon as one may have been done.
 *
 * @throws {ClusterError} what one of them failed with: the one that fails however often it is sent,
 * if there is one.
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
 * What a command failed with that nobody has to look after: it is sent again, or what it may have
 * made ends by itself. Whether it was done helps nobody then.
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
