import type { Json } from "../../../base/core/mod.ts";

/** Identifies a command for deduplication: a session and sequence are never applied twice. */
export interface RequestId {
  /** The id that `session-open` returned. */
  session: number;
  /** Unique within the session, from 1. Gaps and reordering are allowed. */
  sequence: number;
  /** The client has the results of all lower sequences, so they may be discarded. */
  acknowledged: number;
}

/**
 * The sender of a command in a secured cluster. A client's leases and sessions are invisible to
 * other clients.
 */
export interface Owned {
  /** `client:TOKEN-ID`, set by the client's member. Absent for members; ignored if unsecured. */
  principal?: string;
}

/** Writes a key. Without `lease`, the key is detached from its current lease. */
export interface Put {
  /** The command type. */
  type: "put";
  /** The key: a well-formed string of at most 1,024 bytes in UTF-8. */
  key: string;
  /** The new value: at most 512 KiB of JSON. */
  value: Json;
  /** A lease id: the key is deleted when that lease ends. Default: none. */
  lease?: number;
}

/** Deletes either one `key` or all keys with a `prefix`. `""` matches all but reserved keys. */
export interface Delete {
  /** The command type. */
  type: "delete";
  /** The key to delete. */
  key?: string;
  /** The prefix of the keys to delete. */
  prefix?: string;
}

/** Reads a key in a transaction, seeing the earlier operations. */
export interface Get {
  /** The operation type. */
  type: "get";
  /** The key to read. */
  key: string;
}

/** Lists keys in a transaction, seeing the earlier operations. */
export interface List {
  /** The operation type. */
  type: "list";
  /** The key prefix. */
  prefix: string;
  /** The maximum number of keys. Default and maximum: 1,000. */
  limit?: number;
}

/** Writes a key if it matches an expectation. */
export interface CompareAndSet {
  /** The command type. */
  type: "cas";
  /** The key: a well-formed string of at most 1,024 bytes in UTF-8. */
  key: string;
  /** Exactly one of: the key's `modRevision` (0 if absent), its value, or its absence. */
  expect: { revision: number } | { value: Json } | { absent: true };
  /** The new value: at most 512 KiB of JSON. */
  value: Json;
  /** A lease id: the key is deleted when that lease ends. Default: none. */
  lease?: number;
}

/** The field that a comparison tests. For a missing key, all but `value` are 0. */
export type CompareTarget = "version" | "createRevision" | "modRevision" | "lease" | "value";

/**
 * A condition of a transaction. Comparing the value of a missing key is always false. `<` and `>`
 * compare two numbers, or two strings by code point, and are false for other values.
 */
export interface Compare {
  /** The key to test. */
  key: string;
  /** The field to test. */
  target: CompareTarget;
  /** The comparison operator. */
  operator: "=" | "!=" | "<" | ">";
  /** The right-hand side. */
  operand: Json;
}

/** One operation of a transaction. */
export type Operation = Put | Delete | Get | List;

/** Runs `then` if all conditions hold and `else` otherwise, atomically and in one revision. */
export interface Transaction {
  /** The command type. */
  type: "transaction";
  /** The conditions. Without any, `then` runs. */
  if?: Compare[];
  /** The operations to run if all conditions hold. Default: none. */
  then?: Operation[];
  /** The operations to run otherwise. Default: none. */
  else?: Operation[];
}

/** Opens a session. */
export interface SessionOpen {
  /** The command type. */
  type: "session-open";
  /** Idle milliseconds until the session expires. */
  ttlMs: number;
  /** The session id, drawn by the leader when it proposes. Default: the log index. */
  drawnId?: number;
}

/** Closes a session and discards its results. */
export interface SessionClose {
  /** The command type. */
  type: "session-close";
  /** The id of the session. */
  session: number;
}

/** Grants a lease. */
export interface LeaseGrant {
  /** The command type. */
  type: "lease-grant";
  /** Milliseconds without a keep-alive until the lease expires. */
  ttlMs: number;
  /** The lease id, drawn by the leader when it proposes. Default: the log index. */
  drawnId?: number;
}

/** Ends a lease. Its keys are deleted, all at one revision. */
export interface LeaseRevoke {
  /** The command type. */
  type: "lease-revoke";
  /** The id of the lease. */
  lease: number;
}

/** Renews leases and sessions for their full TTL. */
export interface KeepAlive {
  /** The command type. */
  type: "keep-alive";
  /** Leases, by id. */
  leases?: number[];
  /** Sessions, by id. */
  sessions?: number[];
}

/** Acquires a lock for a lease, or queues for it. Repeating it returns the lease's position. */
export interface LockAcquire {
  /** The command type. */
  type: "lock-acquire";
  /** The lock's name. */
  name: string;
  /** The id of the lease. */
  lease: number;
  /** Whether to queue when another lease holds the lock. Default: false. */
  wait?: boolean;
}

/** Releases a lock, or leaves its queue. */
export interface LockRelease {
  /** The command type. */
  type: "lock-release";
  /** The lock's name. */
  name: string;
  /** The id of the lease. */
  lease: number;
}

/** Discards the history before a revision. */
export interface Compact {
  /** The command type. */
  type: "compact";
  /** The lowest revision that can still be read. */
  revision: number;
}

/**
 * Jumps the revision far ahead and discards all history, so that new writes cannot be mistaken for
 * acknowledged ones that were lost. Only a restore or a forced cluster proposes it.
 */
export interface Advance {
  /** The command type. */
  type: "advance";
  /** The size of the jump. */
  revisions: number;
}

/**
 * A lease or session that has expired by the leader's clock. A keep-alive committed in the meantime
 * raises its counter, which voids the expiry.
 */
export interface Expired {
  /** The lease's or session's id. */
  id: number;
  /** Its counter when the leader saw it expire. */
  counter: number;
}

/** Ends expired leases and sessions. Only the leader proposes it. */
export interface Expire {
  /** The command type. */
  type: "expire";
  /** Leases, by id. */
  leases?: Expired[];
  /** Sessions, by id. */
  sessions?: Expired[];
}

/** A command without its request id and sender. */
export type CommandBody =
  | Put
  | Delete
  | CompareAndSet
  | Transaction
  | SessionOpen
  | SessionClose
  | LeaseGrant
  | LeaseRevoke
  | KeepAlive
  | LockAcquire
  | LockRelease
  | Compact
  | Advance
  | Expire;

/**
 * The data of a log entry. It must be plain JSON (no `undefined`, no class instances), so that all
 * replicas see the same command.
 *
 * A numbered command has both `session` and `sequence`. `session-open`, `session-close`,
 * `keep-alive`, `compact`, `advance` and `expire` are safe to repeat, and are not numbered.
 */
export type Command = CommandBody & Partial<RequestId> & Owned;
