import type { ErrorData } from "../../../base/core/mod.ts";
import type { Deletion } from "./key_history.ts";
import type { Command } from "./command.ts";
import type { KeyEvent, KeyValue } from "./key_value.ts";

/** A key was put. */
export interface PutResult {
  /** The result type. */
  type: "put";
  /** The revision that created the key. */
  createRevision: number;
  /** The number of puts since the key was created. */
  version: number;
}

/** Keys were deleted. */
export interface DeleteResult {
  /** The result type. */
  type: "delete";
  /** The number of keys deleted. */
  deleted: number;
}

/** A key was read. */
export interface GetResult {
  /** The result type. */
  type: "get";
  /** The entry; `null` if the key does not exist. */
  entry: KeyValue | null;
}

/** A prefix was listed. */
export interface ListResult {
  /** The result type. */
  type: "list";
  /** A page of keys, in order. */
  entries: KeyValue[];
  /** Whether more keys follow. To get them, pass the last key as `after`. */
  more: boolean;
}

/** The result of a compare-and-set. */
export interface CompareAndSetResult {
  /** The result type. */
  type: "cas";
  /** Whether the key matched, and was written. */
  succeeded: boolean;
  /** The entry after the command; `null` if the key does not exist. */
  entry: KeyValue | null;
}

/** The result of a transaction. */
export interface TransactionResult {
  /** The result type. */
  type: "transaction";
  /** Whether all conditions held, so that `then` ran rather than `else`. */
  succeeded: boolean;
  /** One result for each operation of the branch that ran. */
  results: OperationResult[];
}

/** The result of one operation of a transaction. */
export type OperationResult = PutResult | DeleteResult | GetResult | ListResult;

/** A session was opened. */
export interface SessionResult {
  /** The result type. */
  type: "session";
  /** The session id. */
  session: number;
  /** Idle milliseconds until the session expires. */
  ttlMs: number;
}

/** A lease was granted. */
export interface LeaseResult {
  /** The result type. */
  type: "lease";
  /** The lease id. */
  lease: number;
  /** Milliseconds without a keep-alive until the lease expires. */
  ttlMs: number;
}

/** The result of a keep-alive. */
export interface KeepAliveResult {
  /** The result type. */
  type: "keep-alive";
  /** The ids that had already ended, and were not renewed. */
  lost: { leases: number[]; sessions: number[] };
}

/** A lease's position in the queue of a lock. */
export interface LockResult {
  /** The result type. */
  type: "lock";
  /** The lock's name. */
  name: string;
  /** The key of the lease's claim. Watch it to see the waiter become the holder. */
  key: string;
  /** `none`: the lock is held and `wait` was false, so the lease was not queued. */
  state: "held" | "waiting" | "none";
  /** The fencing token, when held: the revision at which this lease got the lock. */
  token?: number;
  /** The number of leases ahead of this one; 0 for the holder. */
  ahead: number;
  /** The lease that holds it. */
  holder: number;
}

/** The result of a command that returns no data. */
export interface DoneResult {
  /** The result type. */
  type: "done";
  /** Whether the command changed anything. */
  changed: boolean;
}

/** The result type of each command. */
export interface CommandResults {
  /** A key was put. */
  put: PutResult;
  /** Keys were deleted. */
  delete: DeleteResult;
  /** A key was compared, and perhaps put. */
  cas: CompareAndSetResult;
  /** One of two branches ran. */
  transaction: TransactionResult;
  /** A session was opened. */
  "session-open": SessionResult;
  /** A session was ended. */
  "session-close": DoneResult;
  /** A lease was granted. */
  "lease-grant": LeaseResult;
  /** A lease was ended. */
  "lease-revoke": DoneResult;
  /** Leases and sessions were kept alive. */
  "keep-alive": KeepAliveResult;
  /** A lock was requested. */
  "lock-acquire": LockResult;
  /** A lock was released. */
  "lock-release": DoneResult;
  /** History was discarded. */
  compact: DoneResult;
  /** The revision was raised. */
  advance: DoneResult;
  /** Expired leases and sessions were ended. */
  expire: DoneResult;
}

/** The result of any command. */
export type CommandResult = CommandResults[keyof CommandResults];

/** A command's result or error. A command that fails changes nothing. */
export type Outcome<Result = CommandResult> =
  | {
    ok: true;
    /** The revision right after the command: that of its writes, if it made any. */
    revision: number;
    result: Result;
  }
  | { ok: false; revision: number; error: ErrorData };

/** The outcome type of a command. */
export type OutcomeOf<C extends Command> = Outcome<CommandResults[C["type"]]>;

/** An input for the leader's {@linkcode Lessor}. Followers ignore it. */
export type ExpiryChange =
  | { type: "alive"; kind: "lease" | "session"; id: number; ttlMs: number; counter: number }
  | { type: "ended"; kind: "lease" | "session"; id: number };

/** The effects of one applied command. */
export interface ApplyResult {
  /** The index of the log entry. */
  index: number;
  /** The command's result or error. */
  outcome: Outcome;
  /** Whether this was a retry, answered from the session without changing anything. */
  isReplay: boolean;
  /** The changes of keys, all at one revision, each key once: feed them to {@linkcode Watches}. */
  events: KeyEvent[];
  /** Deletions at that revision that are too large to be listed in `events`: feed them too. */
  bulkDeletes: readonly Deletion[];
  /** Feed them to {@linkcode Lessor}, in order. */
  expiry: ExpiryChange[];
  /** Whether all earlier history was discarded: {@linkcode Watches} must be rebased. */
  hasAdvanced: boolean;
}

/** Whether the id drawn for a lease or session is in use, so that another must be drawn. */
export function isIdTaken(outcome: Outcome): boolean {
  return !outcome.ok && outcome.error.code === "ID_TAKEN";
}
