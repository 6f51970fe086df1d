/**
 * Types and validators for the etcd v3 requests that Patroni sends. An unsupported field is
 * refused, never ignored.
 */
import { ClusterError, isInteger } from "../../../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  matching,
  object,
  oneOf,
  type Shape,
  shape,
} from "../../../../base/core/shapes/mod.ts";
import { APP_STORE_COMPARISONS } from "../limits.ts";

/** etcd's JSON has 64-bit integers as numbers or as strings. */
type Int64 = number | string;

/**
 * One key, or the keys from `key` up to but excluding `range_end`. A `range_end` of one zero byte
 * means that the range has no end.
 */
export interface KeyRange {
  readonly key: string;
  readonly range_end?: string;
}

/** Sets a key. Without `lease`, it detaches the key from its previous lease. */
export interface Put {
  readonly key: string;
  readonly value?: string;
  readonly lease?: Int64;
}

/** Tests the field that `target` names for equality. */
export interface Comparison {
  readonly key: string;
  readonly target: "CREATE" | "MOD" | "VALUE";
  readonly create_revision?: Int64;
  readonly mod_revision?: Int64;
  readonly value?: string;
}

/** An operation in a transaction. Exactly one of its fields is set. */
export interface Operation {
  readonly request_put?: Put;
  readonly request_delete_range?: KeyRange;
  readonly request_txn?: Txn;
}

/**
 * A transaction: `success` runs if all comparisons hold, and otherwise `failure`. Each of those
 * branches has at most one operation.
 */
export interface Txn {
  readonly compare?: readonly Comparison[];
  readonly success?: readonly Operation[];
  readonly failure?: readonly Operation[];
}

/** Watches a range of keys. Without `start_revision`, it starts after the current revision. */
export interface Watch extends KeyRange {
  readonly start_revision?: Int64;
}

/** Accepts only canonical base64, so that keys and values can be compared without decoding them. */
const bytes = matching(
  "base64 with padding",
  /^(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/][AQgw]==|[A-Za-z\d+/]{2}[AEIMQUYcgkosw048]=)?$/,
);
const key = shape<string>({}, (value, field) => {
  if (value === "") throw new ClusterError("BAD_REQUEST", "etcdserver: key is not provided");
  bytes(value, field);
});
const int64 = expect<Int64>(
  "an integer from 0",
  (value) => isInteger(value, 0) || (typeof value === "string" && /^\d{1,19}$/.test(value)),
);
const comparison = object({ key, target: oneOf("CREATE", "MOD", "VALUE") }, {
  result: oneOf("EQUAL"),
  create_revision: int64,
  mod_revision: int64,
  value: bytes,
});

/** `kv/range`. Unlike in etcd, even a `serializable` read needs a quorum. */
export const RANGE: Shape<KeyRange> = object({ key }, { range_end: bytes, serializable: boolean });
/** `kv/put`. */
export const PUT: Shape<Put> = object({ key }, { value: bytes, lease: int64 });
/** `kv/deleterange`. */
export const DELETE: Shape<KeyRange> = object({ key }, { range_end: bytes });
/** `kv/txn`, nested at most once. */
export const TXN: Shape<Txn> = txn({ request_txn: txn({}) });
/** `lease/grant`. The TTL is in seconds. */
export const GRANT: Shape<{ TTL: Int64 }> = object({ TTL: int64 });
/** `lease/keepalive`. */
export const KEEP_ALIVE: Shape<{ ID: Int64 }> = object({ ID: int64 });
/** `watch`. Patroni sends an empty array of filters. */
export const WATCH: Shape<{ create_request: Watch }> = object({
  create_request: object({ key }, {
    range_end: bytes,
    start_revision: int64,
    filters: array(int64, 0),
  }),
});

/** Returns a request with its type, or throws `BAD_REQUEST`. */
export function parse<Request>(check: Shape<Request>, request: unknown): Request {
  check(request, "request");
  return request as Request;
}

/** Builds the validator of a transaction whose operations may also be those in `nested`. */
function txn(nested: Record<string, Shape<Txn>>): Shape<Txn> {
  const fields = object({}, { request_put: PUT, request_delete_range: DELETE, ...nested });
  const operation = shape<Operation>({}, (value, field) => {
    fields(value, field);
    if (Object.keys(value as object).length !== 1) {
      throw new ClusterError("BAD_REQUEST", "An operation needs one field");
    }
  });
  const branch = array(operation, 1);
  const compare = array(comparison, APP_STORE_COMPARISONS);
  return object({}, { compare, success: branch, failure: branch });
}
