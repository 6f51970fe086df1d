import { ClusterError, REGAINED_REVISIONS, REGAINED_TERMS } from "../../base/core/mod.ts";
import { HIGHEST_REVISION } from "../state/store/mod.ts";

/**
 * The term at which a recovered or restored cluster continues, far above any lost term.
 *
 * @throws {ClusterError} `BAD_REQUEST` if it would come too close to the largest safe integer.
 */
export function regainedTerm(term: number): number {
  if (term <= Number.MAX_SAFE_INTEGER - 2 * REGAINED_TERMS) return term + REGAINED_TERMS;
  throw new ClusterError(
    "BAD_REQUEST",
    `Its term, ${term}, is too large to advance by ${REGAINED_TERMS}: copy its keys into a new cluster`,
  );
}

/**
 * Checks that the revision has room to jump above any lost write.
 *
 * @throws {ClusterError} `BAD_REQUEST` if it would exceed `HIGHEST_REVISION`.
 */
export function checkRegainable(revision: number): void {
  if (revision <= HIGHEST_REVISION - REGAINED_REVISIONS) return;
  throw new ClusterError(
    "BAD_REQUEST",
    `Its revision, ${revision}, is too large to advance by ${REGAINED_REVISIONS}: copy its keys ` +
      "into a new cluster",
  );
}
