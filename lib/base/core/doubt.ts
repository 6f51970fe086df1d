import { ClusterError } from "./errors.ts";

/**
 * Error options for an operation that may have taken effect, or still may. Error messages must not
 * say so themselves, because the text shown to users adds it.
 */
export const OUTCOME_UNKNOWN = { details: { outcome: "unknown" } } as const;

/** Whether the failed operation may have taken effect anyway. */
export function isInDoubt(thrown: unknown): boolean {
  return thrown instanceof ClusterError &&
    thrown.details?.["outcome"] === OUTCOME_UNKNOWN.details.outcome;
}
