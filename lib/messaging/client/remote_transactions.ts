import type { InitiatorChannel } from "../transactions/client/mod.ts";
import { PHASE_TWO_MS, TRANSACTIONS } from "../transactions/protocol/mod.ts";
import type { FailoverClient } from "./failover_client.ts";

/** Milliseconds to wait for one member before trying another. */
const TRY_MS = 2 * PHASE_TWO_MS;

/** Sends transaction requests to the master through any member. */
export function remoteTransactions(client: FailoverClient): InitiatorChannel["ask"] {
  return (request, timeoutMs, traceparent) =>
    TRANSACTIONS.call(
      request,
      (service, body) => client.askMaster(service, body, { timeoutMs, tryMs: TRY_MS, traceparent }),
    );
}
