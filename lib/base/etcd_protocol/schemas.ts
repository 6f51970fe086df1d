import type {
  EtcdAuthenticateRequest,
  EtcdAuthenticateResponse,
  EtcdBareResponse,
  EtcdCompactionRequest,
  EtcdCompare,
  EtcdDeleteRangeResponse,
  EtcdEvent,
  EtcdHeader,
  EtcdKeys,
  EtcdKeyValue,
  EtcdLeaseGrantRequest,
  EtcdLeaseRequest,
  EtcdLeaseResponse,
  EtcdLeaseTimeToLiveRequest,
  EtcdLeaseTimeToLiveResponse,
  EtcdPutRequest,
  EtcdRangeRequest,
  EtcdRangeResponse,
  EtcdRequestOp,
  EtcdResponseOp,
  EtcdStatusResponse,
  EtcdTxnRequest,
  EtcdTxnResponse,
  EtcdWatchCreateRequest,
  EtcdWatchRequest,
  EtcdWatchResponse,
} from "./messages.ts";
import type { EtcdCalls, EtcdStreams } from "./client.ts";
import { type Field, type FieldType, type Schema, schemaOf } from "./protobuf.ts";

const one = (number: number, type: FieldType): Field => ({ number, type });
const many = (number: number, type: FieldType): Field => ({ number, type, isRepeated: true });
const maybe = (number: number, type: FieldType): Field => ({ number, type, isOptional: true });

const KEY_VALUE = schemaOf<EtcdKeyValue>({
  key: one(1, "bytes"),
  createRevision: one(2, "whole"),
  modRevision: one(3, "whole"),
  version: one(4, "whole"),
  value: one(5, "bytes"),
  lease: one(6, "lease"),
});
const header = one(
  1,
  schemaOf<EtcdHeader>({
    clusterId: one(1, "id"),
    memberId: one(2, "id"),
    revision: one(3, "whole"),
  }),
);
const BARE_RESPONSE = schemaOf<EtcdBareResponse>({ header });

const RANGE_REQUEST = schemaOf<EtcdRangeRequest>({
  key: one(1, "bytes"),
  rangeEnd: maybe(2, "bytes"),
  limit: maybe(3, "whole"),
  revision: maybe(4, "whole"),
  sortOrder: maybe(5, ["NONE", "ASCEND", "DESCEND"]),
  sortTarget: maybe(6, ["KEY", "VERSION", "CREATE", "MOD", "VALUE"]),
  serializable: maybe(7, "flag"),
  keysOnly: maybe(8, "flag"),
  countOnly: maybe(9, "flag"),
});
const RANGE_RESPONSE = schemaOf<EtcdRangeResponse>({
  header,
  kvs: many(2, KEY_VALUE),
  more: one(3, "flag"),
  count: one(4, "whole"),
});
const PUT_REQUEST = schemaOf<EtcdPutRequest>({
  key: one(1, "bytes"),
  value: maybe(2, "bytes"),
  lease: maybe(3, "lease"),
  ignoreValue: maybe(5, "flag"),
});
const DELETE_REQUEST = schemaOf<EtcdKeys>({
  key: one(1, "bytes"),
  rangeEnd: maybe(2, "bytes"),
});
const DELETE_RESPONSE = schemaOf<EtcdDeleteRangeResponse>({
  header,
  deleted: one(2, "whole"),
});

const COMPARE = schemaOf<EtcdCompare>({
  result: one(1, ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]),
  target: one(2, ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"]),
  key: one(3, "bytes"),
  version: maybe(4, "whole"),
  createRevision: maybe(5, "whole"),
  modRevision: maybe(6, "whole"),
  value: maybe(7, "bytes"),
  lease: maybe(8, "lease"),
  rangeEnd: maybe(64, "bytes"),
});
/** Transactions nest, so these two schemas are filled in below. */
const REQUEST_OPERATION: Schema = schemaOf<object>({});
const RESPONSE_OPERATION: Schema = schemaOf<object>({});

const TXN_REQUEST = schemaOf<EtcdTxnRequest>({
  compare: { ...many(1, COMPARE), isOptional: true },
  success: { ...many(2, REQUEST_OPERATION), isOptional: true },
  failure: { ...many(3, REQUEST_OPERATION), isOptional: true },
});
const TXN_RESPONSE = schemaOf<EtcdTxnResponse>({
  header,
  succeeded: one(2, "flag"),
  responses: many(3, RESPONSE_OPERATION),
});
Object.assign(
  REQUEST_OPERATION,
  schemaOf<EtcdRequestOp>({
    requestRange: maybe(1, RANGE_REQUEST),
    requestPut: maybe(2, PUT_REQUEST),
    requestDeleteRange: maybe(3, DELETE_REQUEST),
    requestTxn: maybe(4, TXN_REQUEST),
  }),
);
Object.assign(
  RESPONSE_OPERATION,
  schemaOf<EtcdResponseOp>({
    responseRange: maybe(1, RANGE_RESPONSE),
    responsePut: maybe(2, BARE_RESPONSE),
    responseDeleteRange: maybe(3, DELETE_RESPONSE),
    responseTxn: maybe(4, TXN_RESPONSE),
  }),
);

const LEASE_REQUEST = schemaOf<EtcdLeaseRequest>({ id: one(1, "lease") });
const LEASE_RESPONSE = schemaOf<EtcdLeaseResponse>({
  header,
  id: one(2, "lease"),
  ttl: one(3, "whole"),
});

const EVENT = schemaOf<EtcdEvent>({
  type: one(1, ["PUT", "DELETE"]),
  kv: one(2, KEY_VALUE),
});
const WATCH_CREATE_REQUEST = schemaOf<EtcdWatchCreateRequest>({
  key: one(1, "bytes"),
  rangeEnd: maybe(2, "bytes"),
  startRevision: maybe(3, "whole"),
  progressNotify: maybe(4, "flag"),
  watchId: maybe(7, "whole"),
  fragment: maybe(8, "flag"),
});
const WATCH_REQUEST = schemaOf<EtcdWatchRequest>({
  createRequest: maybe(1, WATCH_CREATE_REQUEST),
  cancelRequest: maybe(2, schemaOf<{ watchId: number }>({ watchId: one(1, "whole") })),
});
const WATCH_RESPONSE = schemaOf<EtcdWatchResponse>({
  header,
  watchId: one(2, "whole"),
  created: one(3, "flag"),
  canceled: one(4, "flag"),
  compactRevision: one(5, "whole"),
  cancelReason: one(6, "text"),
  fragment: one(7, "flag"),
  events: many(11, EVENT),
});

/** A gRPC method. */
export interface Method {
  /** Its HTTP/2 path. */
  readonly path: string;
  /** The request. */
  readonly request: Schema;
  /** The response, or each message of a stream. */
  readonly response: Schema;
}

function method(path: string, request: Schema, response: Schema): Method {
  return { path: `/etcdserverpb.${path}`, request, response };
}

/** The etcd methods that we use. */
export const METHODS: Readonly<Record<keyof EtcdCalls | keyof EtcdStreams, Method>> = {
  range: method("KV/Range", RANGE_REQUEST, RANGE_RESPONSE),
  put: method("KV/Put", PUT_REQUEST, BARE_RESPONSE),
  deleteRange: method("KV/DeleteRange", DELETE_REQUEST, DELETE_RESPONSE),
  txn: method("KV/Txn", TXN_REQUEST, TXN_RESPONSE),
  compact: method(
    "KV/Compact",
    schemaOf<EtcdCompactionRequest>({ revision: one(1, "whole") }),
    BARE_RESPONSE,
  ),
  leaseGrant: method(
    "Lease/LeaseGrant",
    schemaOf<EtcdLeaseGrantRequest>({ ttl: one(1, "whole"), id: maybe(2, "lease") }),
    LEASE_RESPONSE,
  ),
  leaseRevoke: method("Lease/LeaseRevoke", LEASE_REQUEST, BARE_RESPONSE),
  leaseTimeToLive: method(
    "Lease/LeaseTimeToLive",
    schemaOf<EtcdLeaseTimeToLiveRequest>({ id: one(1, "lease"), keys: maybe(2, "flag") }),
    schemaOf<EtcdLeaseTimeToLiveResponse>({
      header,
      id: one(2, "lease"),
      ttl: one(3, "whole"),
      grantedTtl: one(4, "whole"),
      keys: many(5, "bytes"),
    }),
  ),
  authenticate: method(
    "Auth/Authenticate",
    schemaOf<EtcdAuthenticateRequest>({ name: one(1, "text"), password: one(2, "text") }),
    schemaOf<EtcdAuthenticateResponse>({ header, token: one(2, "text") }),
  ),
  status: method(
    "Maintenance/Status",
    schemaOf<object>({}),
    schemaOf<EtcdStatusResponse>({
      header,
      version: one(2, "text"),
      leader: one(4, "id"),
      raftIndex: one(5, "whole"),
      raftTerm: one(6, "whole"),
      errors: many(8, "text"),
    }),
  ),
  watch: method("Watch/Watch", WATCH_REQUEST, WATCH_RESPONSE),
  leaseKeepAlive: method("Lease/LeaseKeepAlive", LEASE_REQUEST, LEASE_RESPONSE),
};
