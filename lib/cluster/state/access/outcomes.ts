import { ClusterError, type ErrorData, type JsonObject } from "../../../base/core/mod.ts";

/** Returns an outcome's result, or throws its error as a `ClusterError`. */
export function resultOf<Result>(
  outcome: { ok: true; result: Result } | { ok: false; error: ErrorData },
): Result {
  if (outcome.ok) return outcome.result;
  throw errorOf(outcome.error);
}

/** Converts a state error to a `ClusterError`. */
export function errorOf({ code, message, retryable, details }: ErrorData): ClusterError {
  return ClusterError.from({ code, message, retryable, details });
}

/** The error for a request that found no leader. `about` appends the reason and any advice. */
export function noLeader(
  cause: unknown,
  about = ": none is elected yet",
  details: JsonObject = { missing: [] },
): ClusterError {
  const reason = `No majority of the voters agrees on a master${about}`;
  return new ClusterError("NO_QUORUM", reason, { cause, details });
}

/** The error for a request that timed out at the leader. */
export function leaderIsSlow(cause: unknown): ClusterError {
  return new ClusterError("TIMEOUT", "The master did not answer in time", { cause });
}
