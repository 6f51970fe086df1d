import { withoutHint } from "../queues/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import type { TxDetails, TxOutcome, TxReply, TxRequest } from "./protocol/mod.ts";

/** The statuses of a branch that quote no error. */
const PLAIN_STATUSES = ["finished", "prepared", "not seen prepared", "committed"];
const HIDDEN = "the details need the right operate";

/**
 * A reply without what a client may not read. Errors of handlers and databases may contain any
 * data, so they are for operators and the transaction's owner; names of queues need `see`. The
 * `rights` of a client that another member proxies are unknown here, so it counts as having none.
 */
export function disclosed(
  op: TxRequest["op"],
  reply: TxReply<TxRequest>,
  { principal, rights }: Pick<ServedCall, "principal" | "rights">,
): TxReply<TxRequest> {
  if (principal === undefined) return reply;
  const { reason, owner, branches } = reply as Partial<TxOutcome> & Partial<TxDetails>;
  const changes: Partial<TxDetails> = {};
  if (op === "show" && owner !== principal && !rights?.allows({ action: "operate" })) {
    if (reason) changes.reason = { code: reason.code, message: `${reason.code}; ${HIDDEN}` };
    changes.branches = (branches ?? []).map((branch) =>
      PLAIN_STATUSES.includes(branch.status)
        ? branch
        : { ...branch, status: `unfinished; ${HIDDEN}` }
    );
  } else if (reason && !rights?.allows({ action: "see" })) {
    changes.reason = { ...reason, message: withoutHint(reason) };
  } else return reply;
  return { ...reply as TxDetails, ...changes };
}
