/** etcd's requests, as far as they are supported. Any other field is refused, never ignored. */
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

/** One key, or all up to `range_end`, which is excluded. A zero byte there means no end. */
export interface KeyRange {
  readonly key: string;
  readonly range_end?: string;
}

/** A put without a lease detaches the key from its previous one. */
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

/** Has exactly one of its fields. */
export interface Operation {
  readonly request_put?: Put;
  readonly request_delete_range?: KeyRange;
  readonly request_txn?: Txn;
}

/** Each branch has at most one operation. */
export interface Txn {
  readonly compare?: readonly Comparison[];
  readonly success?: readonly Operation[];
  readonly failure?: readonly Operation[];
}

/** Without `start_revision`, it starts after the current revision. */
export interface Watch extends KeyRange {
  readonly start_revision?: Int64;
}

/** Only the canonical encoding, so that equal bytes are equal strings. */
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

/** `kv/range`. Even a `serializable` read needs a quorum. */
export const RANGE: Shape<KeyRange> = object({ key }, { range_end: bytes, serializable: boolean });
/** `kv/put`. */
export const PUT: Shape<Put> = object({ key }, { value: bytes, lease: int64 });
/** `kv/deleterange`. */
export const DELETE: Shape<KeyRange> = object({ key }, { range_end: bytes });
/** `kv/txn`, nested at most once. */
export const TXN: Shape<Txn> = txn({ request_txn: txn({}) });
/** `lease/grant`, in seconds. */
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
