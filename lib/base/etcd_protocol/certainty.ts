import { ETCD_CODES, type EtcdCalls } from "./client.ts";
import type { EtcdRequestOp, EtcdTxnRequest } from "./messages.ts";

const READS: ReadonlySet<keyof EtcdCalls> = new Set([
  "authenticate",
  "leaseTimeToLive",
  "range",
  "status",
]);

/** Status codes with which etcd rejects a request without applying it. */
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

/** Whether a request is read-only, and so safe to retry. */
export function isEtcdRead<Name extends keyof EtcdCalls>(
  name: Name,
  request: EtcdCalls[Name]["request"],
): boolean {
  return READS.has(name) || (name === "txn" && isReadOnly(request as EtcdTxnRequest));
}

/** Whether a status code means that the request was certainly not applied. */
export function isEtcdRefusal(code: number): boolean {
  return REFUSALS.has(code);
}

function isReadOnly({ success = [], failure = [] }: EtcdTxnRequest): boolean {
  const isRead = (operation: EtcdRequestOp) =>
    "requestRange" in operation ||
    ("requestTxn" in operation && isReadOnly(operation.requestTxn));
  return success.every(isRead) && failure.every(isRead);
}
