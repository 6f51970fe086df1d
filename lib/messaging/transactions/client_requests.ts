/** Serves the transaction requests that clients and workers send to this node. */
import type { Clock } from "../../base/core/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import { checkNotCron } from "../queues/protocol/mod.ts";
import type { Coordination } from "./coordination.ts";
import { disclosed } from "./disclosure.ts";
import type { LazyRoles } from "./lazy_roles.ts";
import type { TxReply, TxRequest } from "./protocol/mod.ts";

interface Dependencies {
  readonly clock: Clock;
  readonly roles: LazyRoles;
  readonly coordination: Coordination;
}

/**
 * Forwards a request to the master, and removes from the reply what the caller may not read. Only
 * `stage` is served on this node, which keeps the staged queue operations until the master asks for
 * votes in the first phase of the commit.
 */
export function serveClient(
  { clock, roles, coordination }: Dependencies,
  request: TxRequest,
  { principal, rights, deadline, traceparent }: ServedCall,
): Promise<TxReply<TxRequest>> {
  if (request.op === "stage") {
    const { tx, effects } = request;
    checkNotCron({ op: "commit", effects });
    return roles.load().then(({ host }) => host.stage(tx, { ...effects, principal }));
  }
  // A tenth of the time is kept back, so that the reply can reach the caller before its deadline.
  const timeoutMs = Math.max(1, 0.9 * (deadline - clock.now()));
  return coordination.sendTraced({ request, principal }, timeoutMs, traceparent).catch(
    (error) => {
      // `isOperator` allows aborting another client's transaction, but the master accepts it only
      // from voters. So an abort is first tried without it, which lets a transaction's owner abort
      // through any member.
      const mayAbortAsOperator = request.op === "abort" && error.code === "FORBIDDEN" &&
        rights?.allows({ action: "operate" }) === true;
      if (!mayAbortAsOperator) throw error;
      return coordination.send({ request, isOperator: true }, timeoutMs);
    },
  ).then((reply) => disclosed(request.op, reply as TxReply<TxRequest>, { principal, rights }));
}
