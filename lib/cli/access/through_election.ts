import { CALL_TIMEOUT_MS, ClusterError, retry } from "../../base/core/mod.ts";
import { type Doubt, mayBeDone } from "../../cluster/state/access/mod.ts";
import { ELECTION_RETRY_MS } from "../limits.ts";
import { type ClusterAccess, type ClusterTarget, withConnection } from "./with_client.ts";

/** The errors of an election, or of a member that stops or fails. */
export const ELECTION_CODES: ReadonlySet<string> = new Set([
  "NO_QUORUM",
  "NOT_MASTER",
  "UNREACHABLE",
  "SHUTTING_DOWN",
]);

/** How a request is retried. */
export interface RetryTerms {
  /** Whether it may take effect twice. Otherwise it is sent again only after a certain refusal. */
  readonly isRepeatable: boolean;
  /** For all attempts together. Default: one call's timeout, after connecting. */
  readonly wholeMs?: number | undefined;
}

/**
 * Connects and runs `ask`, and does so again during an election.
 *
 * @param doubt is set if an attempt before the last may have taken effect.
 */
export async function askThroughElection<T>(
  target: ClusterTarget,
  terms: RetryTerms,
  doubt: Doubt,
  ask: (access: ClusterAccess) => Promise<T>,
): Promise<T> {
  const { clock } = target.ports;
  const deadline = clock.now() + (terms.wholeMs ?? CALL_TIMEOUT_MS);
  const attempt = (failures: number) => {
    const wholeMs = failures === 0 ? terms.wholeMs : Math.max(1, Math.ceil(deadline - clock.now()));
    return withConnection(target, ask, { wholeMs });
  };
  const shouldRetry = (thrown: unknown) => {
    const error = ClusterError.from(thrown);
    if (!ELECTION_CODES.has(error.code)) return false;
    if (!terms.isRepeatable) return !mayBeDone(error);
    doubt.isUnknown ||= mayBeDone(error);
    return true;
  };
  return await retry(clock, attempt, { pauseMs: ELECTION_RETRY_MS, deadline, shouldRetry });
}
