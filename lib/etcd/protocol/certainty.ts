import { ETCD_CODES, type EtcdCalls } from "./client.ts";
import type { EtcdRequestOp, EtcdTxnRequest } from "./messages.ts";

const READS: ReadonlySet<keyof EtcdCalls> = new Set([
  "authenticate",
  "leaseTimeToLive",
  "range",
  "status",
]);

/** Codes by which etcd refuses: it looked at the request, and did nothing. */
const REFUSALS: ReadonlySet<number> = new Set([
  ETCD_CODES.INVALID_ARGUMENT,
  ETCD_CODES.NOT_FOUND,
  ETCD_CODES.PERMISSION_DENIED,
  ETCD_CODES.RESOURCE_EXHAUSTED,
  ETCD_CODES.FAILED_PRECONDITION,
  ETCD_CODES.OUT_OF_RANGE,
  ETCD_CODES.UNIMPLEMENTED,
  ETCD_CODES.UNAUTHENTICATED,
]);

/** Whether a request changes nothing, so that it may be made as often as one likes. */
export function isEtcdRead<Name extends keyof EtcdCalls>(
  name: Name,
  request: EtcdCalls[Name]["request"],
): boolean {
  return READS.has(name) || (name === "txn" && isReadOnly(request as EtcdTxnRequest));
}

/** Whether etcd answers so when it has certainly not done what it was asked. */
export function isEtcdRefusal(code: number): boolean {
  return REFUSALS.has(code);
}

function isReadOnly({ success = [], failure = [] }: EtcdTxnRequest): boolean {
  const isRead = (operation: EtcdRequestOp) =>
    "requestRange" in operation ||
    ("requestTxn" in operation && isReadOnly(operation.requestTxn));
  return success.every(isRead) && failure.every(isRead);
}
