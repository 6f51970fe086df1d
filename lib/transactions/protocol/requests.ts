import { ClusterError } from "../../core/mod.ts";
import { boolean, expect, integer, object, oneOf, string, tagged } from "../../core/shapes/mod.ts";
import { EFFECT_FIELDS, SHAPES } from "../../queues/protocol/mod.ts";
import { isResourceName, isTransactionId } from "./ids.ts";
import { DECISION_OPERATIONS, TX_TIMEOUT_MAX_MS, TX_TIMEOUT_MIN_MS } from "./limits.ts";
import type { AbortReason, TxEffects, TxRequest } from "./model.ts";

/** The system service that takes a {@linkcode TxRequest} at any member. */
export const TX_SERVICE = "muster.tx";
/** The service by which a node sends a `BranchRequest` to one of its participants. */
export const BRANCH_SERVICE = "muster.branch";

const { batch } = SHAPES;
const id = expect("a transaction id, as muster tx list prints it", isTransactionId);
const done = batch(object({ queue: SHAPES.name, token: SHAPES.id }, { result: SHAPES.result }));

const request = tagged("op", {
  begin: object({}, {
    timeoutMs: integer(TX_TIMEOUT_MIN_MS, TX_TIMEOUT_MAX_MS),
    idempotencyId: SHAPES.id,
    acknowledged: batch(id),
  }),
  commit: object({ id }, { effects: object({}, { ...EFFECT_FIELDS, done }) }),
  abort: object({ id }, { reason: string }),
  list: object({}, { inDoubt: boolean, resource: expect("a resource name", isResourceName) }),
  show: object({ id }),
  resolve: object({ id, decision: oneOf("commit", "abort") }),
  forget: object({ id }),
});

/**
 * Validates a request that came as JSON.
 *
 * @throws {ClusterError} `BAD_REQUEST` or `TOO_LARGE`.
 */
export function parseTxRequest(data: unknown): TxRequest {
  request(data, TX_SERVICE);
  const { effects = {} } = data as { effects?: TxEffects };
  if (Object.values(effects).flat().length > DECISION_OPERATIONS) {
    throw new ClusterError(
      "TOO_LARGE",
      `A transaction has at most ${DECISION_OPERATIONS} compares, key writes and job operations`,
    );
  }
  if (effects.keys?.some((operation) => "lease" in operation)) {
    throw new ClusterError(
      "BAD_REQUEST",
      "A distributed transaction cannot attach a key to a lease",
    );
  }
  return data as TxRequest;
}

/** The error for a transaction that did not commit, and never will. */
export function txAborted(id: string, { code, message }: AbortReason): ClusterError {
  return new ClusterError("TX_ABORTED", `Transaction ${id} was aborted: ${message}`, {
    details: { transaction: id, reason: code },
  });
}
