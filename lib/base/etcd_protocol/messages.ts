/**
 * The messages of etcd v3 with the fields that we use, named as in its `rpc.proto` but in
 * camelCase. Requests may omit fields with default values; responses have all fields.
 *
 * Revisions and versions are safe integers. Cluster and member ids are larger, so they are strings.
 */

/** A lease id: a number if exact, as ours always are, and otherwise a decimal string. */
export type EtcdLeaseId = number | string;

/** A bytes field of a request. Strings are encoded as UTF-8. */
export type EtcdBytes = Uint8Array | string;

/** The header of every response. */
export interface EtcdHeader {
  /** The cluster that answered. */
  readonly clusterId: string;
  /** The member that answered. */
  readonly memberId: string;
  /** The latest revision when it answered; 0 where the request does not reach the keys. */
  readonly revision: number;
}

/** A response with only a header. */
export interface EtcdBareResponse {
  /** The responder and its revision. */
  readonly header: EtcdHeader;
}

/** A key as it was at some revision. */
export interface EtcdKeyValue {
  /** The key. */
  readonly key: Uint8Array;
  /** The revision that created it, since it was last deleted. */
  readonly createRevision: number;
  /** The revision that last changed it. */
  readonly modRevision: number;
  /** How often it was put since it was created, and 0 for a deletion. */
  readonly version: number;
  /** Its value; empty where only keys were asked for. */
  readonly value: Uint8Array;
  /** Its lease; 0 for none. */
  readonly lease: EtcdLeaseId;
}

/** One key, or the range from `key` to before `rangeEnd`. A `rangeEnd` of `"\0"` is unbounded. */
export interface EtcdKeys {
  /** The only key, or the first one. */
  readonly key: EtcdBytes;
  /** The exclusive end of the range. */
  readonly rangeEnd?: Uint8Array | undefined;
}

/** Reads keys. */
export interface EtcdRangeRequest extends EtcdKeys {
  /** How many keys at most. Default: all. */
  readonly limit?: number | undefined;
  /** The revision to read at. Default: the latest. */
  readonly revision?: number | undefined;
  /** The sort order. Default: by key, ascending. */
  readonly sortOrder?: "NONE" | "ASCEND" | "DESCEND" | undefined;
  /** The field to sort by. */
  readonly sortTarget?: "KEY" | "VERSION" | "CREATE" | "MOD" | "VALUE" | undefined;
  /** Allows a possibly stale read from the member's own copy. */
  readonly serializable?: boolean | undefined;
  /** Whether values are left out. */
  readonly keysOnly?: boolean | undefined;
  /** Whether only `count` is wanted. */
  readonly countOnly?: boolean | undefined;
}

/** The keys that were read. */
export interface EtcdRangeResponse extends EtcdBareResponse {
  /** The keys. */
  readonly kvs: readonly EtcdKeyValue[];
  /** Whether `limit` left some out. */
  readonly more: boolean;
  /** How many there are in the range, whatever the limits. */
  readonly count: number;
}

/** Writes a key. */
export interface EtcdPutRequest {
  /** The key. */
  readonly key: EtcdBytes;
  /** Its value. Default: empty. */
  readonly value?: EtcdBytes | undefined;
  /** The lease to attach. Default: none. */
  readonly lease?: EtcdLeaseId | undefined;
  /** Whether the key, which must exist, keeps its value. */
  readonly ignoreValue?: boolean | undefined;
}

/** Keys were deleted. */
export interface EtcdDeleteRangeResponse extends EtcdBareResponse {
  /** How many. */
  readonly deleted: number;
}

/** A comparison's field and operand. For a missing key, numbers are 0 and values never match. */
export type EtcdCompareTarget =
  | { readonly target: "VERSION"; readonly version: number }
  | { readonly target: "CREATE"; readonly createRevision: number }
  | { readonly target: "MOD"; readonly modRevision: number }
  | { readonly target: "VALUE"; readonly value: EtcdBytes }
  | { readonly target: "LEASE"; readonly lease: EtcdLeaseId };

/** A condition of a transaction: it must hold of each key in the range. */
export type EtcdCompare = EtcdKeys & EtcdCompareTarget & {
  /** The operator, with the key's field on the left. */
  readonly result: "EQUAL" | "GREATER" | "LESS" | "NOT_EQUAL";
};

/** One operation of a transaction. */
export type EtcdRequestOp =
  | { readonly requestRange: EtcdRangeRequest }
  | { readonly requestPut: EtcdPutRequest }
  | { readonly requestDeleteRange: EtcdKeys }
  | { readonly requestTxn: EtcdTxnRequest };

/** The response to one operation. */
export type EtcdResponseOp =
  | { readonly responseRange: EtcdRangeResponse }
  | { readonly responsePut: EtcdBareResponse }
  | { readonly responseDeleteRange: EtcdDeleteRangeResponse }
  | { readonly responseTxn: EtcdTxnResponse };

/** Runs `success` if all conditions hold and `failure` otherwise, in one revision. */
export interface EtcdTxnRequest {
  /** The conditions. Default: none. */
  readonly compare?: readonly EtcdCompare[] | undefined;
  /** The operations to run if they hold. */
  readonly success?: readonly EtcdRequestOp[] | undefined;
  /** The operations to run otherwise. */
  readonly failure?: readonly EtcdRequestOp[] | undefined;
}

/** The result of a transaction. */
export interface EtcdTxnResponse extends EtcdBareResponse {
  /** Whether the conditions held. */
  readonly succeeded: boolean;
  /** One response for each operation that ran. */
  readonly responses: readonly EtcdResponseOp[];
}

/** Discards the history before a revision. */
export interface EtcdCompactionRequest {
  /** The oldest revision that can still be read. */
  readonly revision: number;
}

/** Creates a lease. */
export interface EtcdLeaseGrantRequest {
  /** Its TTL in seconds. */
  readonly ttl: number;
  /** Its id. Default: etcd chooses one. */
  readonly id?: EtcdLeaseId | undefined;
}

/** A lease that was granted or renewed. */
export interface EtcdLeaseResponse extends EtcdBareResponse {
  /** Its id. */
  readonly id: EtcdLeaseId;
  /** Its remaining seconds; 0 after a keep-alive if it does not exist. */
  readonly ttl: number;
}

/** Names a lease: to revoke it, or to keep it alive. */
export interface EtcdLeaseRequest {
  /** Its id. */
  readonly id: EtcdLeaseId;
}

/** Requests a lease's remaining time. */
export interface EtcdLeaseTimeToLiveRequest extends EtcdLeaseRequest {
  /** Whether the answer names its keys. */
  readonly keys?: boolean | undefined;
}

/** A lease's remaining time. */
export interface EtcdLeaseTimeToLiveResponse extends EtcdLeaseResponse {
  /** Seconds that it was granted; `ttl` is -1 if there is no such lease. */
  readonly grantedTtl: number;
  /** Its keys, if they were asked for. */
  readonly keys: readonly Uint8Array[];
}

/** A login request. */
export interface EtcdAuthenticateRequest {
  /** The user. */
  readonly name: string;
  /** The password. */
  readonly password: string;
}

/** A successful login. */
export interface EtcdAuthenticateResponse extends EtcdBareResponse {
  /** The token for later requests. */
  readonly token: string;
}

/** A member's status. */
export interface EtcdStatusResponse extends EtcdBareResponse {
  /** Its version, such as `3.4.23`. */
  readonly version: string;
  /** The member that leads; `"0"` if none does. */
  readonly leader: string;
  /** The index of its last committed log entry. */
  readonly raftIndex: number;
  /** The term of that leader. */
  readonly raftTerm: number;
  /** Problems such as an alarm, or the lack of a leader. */
  readonly errors: readonly string[];
}

/** Begins a watch. */
export interface EtcdWatchCreateRequest extends EtcdKeys {
  /** The first revision whose changes are wanted. Default: the next one. */
  readonly startRevision?: number | undefined;
  /** Whether etcd sends periodic progress notifications while idle. */
  readonly progressNotify?: boolean | undefined;
  /** The watch's number on this stream. Default: etcd chooses one. */
  readonly watchId?: number | undefined;
  /** Whether a large revision may come in several messages. */
  readonly fragment?: boolean | undefined;
}

/** A request on the watch stream. */
export type EtcdWatchRequest =
  | { readonly createRequest: EtcdWatchCreateRequest }
  | { readonly cancelRequest: { readonly watchId: number } };

/** A change of a key. */
export interface EtcdEvent {
  /** What happened. */
  readonly type: "PUT" | "DELETE";
  /** The new entry; for a deletion, only `key` and `modRevision`. */
  readonly kv: EtcdKeyValue;
}

/**
 * A response on the watch stream. Resume after the last event's revision, since `header.revision`
 * may be ahead of pending events. It marks progress only in a response without events or flags.
 */
export interface EtcdWatchResponse extends EtcdBareResponse {
  /** The watch's id; -1 for all watches of the stream. */
  readonly watchId: number;
  /** Whether the watch has just begun. */
  readonly created: boolean;
  /** Whether the watch has ended. */
  readonly canceled: boolean;
  /** The oldest revision that is left, if the watch asked for an older one; else 0. */
  readonly compactRevision: number;
  /** Why it ended. */
  readonly cancelReason: string;
  /** Whether more of the same revision follows. */
  readonly fragment: boolean;
  /** The changes, in order. */
  readonly events: readonly EtcdEvent[];
}
