/**
 * What etcd version 3 is asked and answers, by the names of its `rpc.proto` in camelCase. A request
 * may leave out whatever has its default there; an answer has all its fields.
 *
 * Revisions and versions are safe integers. Ids of clusters and members are larger, hence decimal
 * text.
 */

/**
 * A lease: a number where that is exact, else its decimal text. Leases that we choose are numbers.
 */
export type EtcdLeaseId = number | string;

/** What a request has where etcd has bytes: these, or the text whose UTF-8 they are. */
export type EtcdBytes = Uint8Array | string;

/** What every answer begins with. */
export interface EtcdHeader {
  /** The cluster that answered. */
  readonly clusterId: string;
  /** The member that answered. */
  readonly memberId: string;
  /** The latest revision when it answered; 0 where the request does not reach the keys. */
  readonly revision: number;
  /** The term of its leader. */
  readonly raftTerm: number;
}

/** An answer that says no more. */
export interface EtcdBareResponse {
  /** Who answered, as of when. */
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
  /** The lease that it lives by; 0 for none. */
  readonly lease: EtcdLeaseId;
}

/**
 * Some keys: one; with `rangeEnd` all from `key` to before it; with `"\0"` there, all from `key`.
 */
export interface EtcdKeys {
  /** The only key, or the first one. */
  readonly key: EtcdBytes;
  /** The key behind the last one. */
  readonly rangeEnd?: Uint8Array | undefined;
}

/** Reads keys. */
export interface EtcdRangeRequest extends EtcdKeys {
  /** How many keys at most. Default: all. */
  readonly limit?: number | undefined;
  /** As of which revision. Default: the latest. */
  readonly revision?: number | undefined;
  /** In which order. Default: by key, ascending. */
  readonly sortOrder?: "NONE" | "ASCEND" | "DESCEND" | undefined;
  /** By what they are ordered. */
  readonly sortTarget?: "KEY" | "VERSION" | "CREATE" | "MOD" | "VALUE" | undefined;
  /** Whether the member's own copy will do, though it may be old. */
  readonly serializable?: boolean | undefined;
  /** Whether values are left out. */
  readonly keysOnly?: boolean | undefined;
  /** Whether only `count` is wanted. */
  readonly countOnly?: boolean | undefined;
  /** Only keys changed at this revision or later. */
  readonly minModRevision?: number | undefined;
  /** Only keys changed at this revision or before. */
  readonly maxModRevision?: number | undefined;
  /** Only keys created at this revision or later. */
  readonly minCreateRevision?: number | undefined;
  /** Only keys created at this revision or before. */
  readonly maxCreateRevision?: number | undefined;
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
  /** The lease that it lives by from now on. Default: none. */
  readonly lease?: EtcdLeaseId | undefined;
  /** Whether the answer tells what was there before. */
  readonly prevKv?: boolean | undefined;
  /** Whether the key, which must exist, keeps its value. */
  readonly ignoreValue?: boolean | undefined;
  /** Whether the key, which must exist, keeps its lease. */
  readonly ignoreLease?: boolean | undefined;
}

/** A key was written. */
export interface EtcdPutResponse extends EtcdBareResponse {
  /** What was there before, if that was asked for and there was something. */
  readonly prevKv?: EtcdKeyValue;
}

/** Deletes keys. */
export interface EtcdDeleteRangeRequest extends EtcdKeys {
  /** Whether the answer tells what was there before. */
  readonly prevKv?: boolean | undefined;
}

/** Keys were deleted. */
export interface EtcdDeleteRangeResponse extends EtcdBareResponse {
  /** How many. */
  readonly deleted: number;
  /** What they were, if that was asked for. */
  readonly prevKvs: readonly EtcdKeyValue[];
}

/** What a key is compared with. For an absent key all numbers are 0, and no value compares. */
export type EtcdCompareTarget =
  | { readonly target: "VERSION"; readonly version: number }
  | { readonly target: "CREATE"; readonly createRevision: number }
  | { readonly target: "MOD"; readonly modRevision: number }
  | { readonly target: "VALUE"; readonly value: EtcdBytes }
  | { readonly target: "LEASE"; readonly lease: EtcdLeaseId };

/** A condition of a transaction: it must hold of each key in the range. */
export type EtcdCompare = EtcdKeys & EtcdCompareTarget & {
  /** How the key's own has to stand to what is given. */
  readonly result: "EQUAL" | "GREATER" | "LESS" | "NOT_EQUAL";
};

/** One operation of a transaction. */
export type EtcdRequestOp =
  | { readonly requestRange: EtcdRangeRequest }
  | { readonly requestPut: EtcdPutRequest }
  | { readonly requestDeleteRange: EtcdDeleteRangeRequest }
  | { readonly requestTxn: EtcdTxnRequest };

/** What came of one operation, in the place that it had. */
export type EtcdResponseOp =
  | { readonly responseRange: EtcdRangeResponse }
  | { readonly responsePut: EtcdPutResponse }
  | { readonly responseDeleteRange: EtcdDeleteRangeResponse }
  | { readonly responseTxn: EtcdTxnResponse };

/** Does `success` if all conditions hold, else `failure`, at one revision. */
export interface EtcdTxnRequest {
  /** The conditions. Default: none. */
  readonly compare?: readonly EtcdCompare[] | undefined;
  /** What is done if they hold. */
  readonly success?: readonly EtcdRequestOp[] | undefined;
  /** What is done if they do not. */
  readonly failure?: readonly EtcdRequestOp[] | undefined;
}

/** What came of a transaction. */
export interface EtcdTxnResponse extends EtcdBareResponse {
  /** Whether the conditions held. */
  readonly succeeded: boolean;
  /** What came of each operation that was done. */
  readonly responses: readonly EtcdResponseOp[];
}

/** Forgets what keys were before a revision. */
export interface EtcdCompactionRequest {
  /** The oldest revision that can still be read. */
  readonly revision: number;
  /** Whether the answer waits until the disk has forgotten, too. */
  readonly physical?: boolean | undefined;
}

/** Makes a lease. */
export interface EtcdLeaseGrantRequest {
  /** Seconds that it lives without being kept alive. */
  readonly ttl: number;
  /** Its id. Default: etcd chooses one. */
  readonly id?: EtcdLeaseId | undefined;
}

/** A lease, as it was made or kept alive. */
export interface EtcdLeaseResponse extends EtcdBareResponse {
  /** Its id. */
  readonly id: EtcdLeaseId;
  /** Seconds that it lives from now on; after a keep-alive 0 if there is no such lease. */
  readonly ttl: number;
}

/** Names a lease: to revoke it, or to keep it alive. */
export interface EtcdLeaseRequest {
  /** Its id. */
  readonly id: EtcdLeaseId;
}

/** Asks how long a lease still lives. */
export interface EtcdLeaseTimeToLiveRequest extends EtcdLeaseRequest {
  /** Whether the answer names its keys. */
  readonly keys?: boolean | undefined;
}

/** How long a lease still lives. */
export interface EtcdLeaseTimeToLiveResponse extends EtcdLeaseResponse {
  /** Seconds that it was granted; `ttl` is -1 if there is no such lease. */
  readonly grantedTtl: number;
  /** Its keys, if they were asked for. */
  readonly keys: readonly Uint8Array[];
}

/** Shows who asks. */
export interface EtcdAuthenticateRequest {
  /** The user. */
  readonly name: string;
  /** The password. */
  readonly password: string;
}

/** A user was recognised. */
export interface EtcdAuthenticateResponse extends EtcdBareResponse {
  /** What later requests show instead of the password. */
  readonly token: string;
}

/** How a member is. */
export interface EtcdStatusResponse extends EtcdBareResponse {
  /** Its version, such as `3.4.23`. */
  readonly version: string;
  /** Bytes of its database. */
  readonly dbSize: number;
  /** The member that leads; `"0"` if none does. */
  readonly leader: string;
  /** The index of its last committed log entry. */
  readonly raftIndex: number;
  /** The term of that leader. */
  readonly raftTerm: number;
  /** What is wrong, for people: an alarm, no leader. */
  readonly errors: readonly string[];
  /** Bytes of its database that are in use. */
  readonly dbSizeInUse: number;
  /** Whether it has no vote. */
  readonly isLearner: boolean;
}

/** Begins a watch. */
export interface EtcdWatchCreateRequest extends EtcdKeys {
  /** The first revision whose changes are wanted. Default: the next one. */
  readonly startRevision?: number | undefined;
  /** Whether etcd says now and then how far it is, when nothing happens. */
  readonly progressNotify?: boolean | undefined;
  /** Changes that are left out. */
  readonly filters?: readonly ("NOPUT" | "NODELETE")[] | undefined;
  /** Whether changes tell what was there before. */
  readonly prevKv?: boolean | undefined;
  /** The watch's number on this stream. Default: etcd chooses one. */
  readonly watchId?: number | undefined;
  /** Whether a large revision may come in several messages. */
  readonly fragment?: boolean | undefined;
}

/**
 * What is said on a stream of watches.
 *
 * Before 3.4.25 and 3.5.8 the answer to a `progressRequest` may be ahead of events that are still
 * to come.
 */
export type EtcdWatchRequest =
  | { readonly createRequest: EtcdWatchCreateRequest }
  | { readonly cancelRequest: { readonly watchId: number } }
  | { readonly progressRequest: Readonly<Record<string, never>> };

/** A change of a key. */
export interface EtcdEvent {
  /** What happened. */
  readonly type: "PUT" | "DELETE";
  /** The key as it is now; of a deleted one, `key` and `modRevision` alone. */
  readonly kv: EtcdKeyValue;
  /** What it was before, if that was asked for and is still known. */
  readonly prevKv?: EtcdKeyValue;
}

/**
 * What etcd says of a watch.
 *
 * To go on after a break, ask from the revision behind that of the last event: `header.revision`
 * may be ahead of events that are still to come. Only without events and flags does it say that all
 * up to there was told.
 */
export interface EtcdWatchResponse extends EtcdBareResponse {
  /** Which watch it is about; -1 for all of the stream. */
  readonly watchId: number;
  /** Whether the watch has just begun. */
  readonly created: boolean;
  /** Whether the watch is over. */
  readonly canceled: boolean;
  /** The oldest revision that is left, if the watch asked for an older one; else 0. */
  readonly compactRevision: number;
  /** Why the watch is over, for people. */
  readonly cancelReason: string;
  /** Whether more of the same revision follows. */
  readonly fragment: boolean;
  /** The changes, in order. */
  readonly events: readonly EtcdEvent[];
}
