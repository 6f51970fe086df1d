import { isNonEmptyString } from "./json.ts";
import { ERROR_CHARACTERS, ERROR_CODE_CHARACTERS } from "./limits.ts";

/**
 * Every condition of a cluster that a program may meet, with whether trying again can help.
 *
 * The codes are stable: programs match on them, never on the text of a message.
 */
export const CODES = {
  /** No such service on the node or nodes asked. */
  UNKNOWN_SERVICE: false,
  /** No rule of the service's route matches the call. */
  NO_ROUTE: false,
  /** No member of that id or name. */
  UNKNOWN_MEMBER: false,
  /** A `type` that this version does not know. */
  UNKNOWN_TYPE: false,
  /** A message that is not what the protocol says. */
  BAD_MESSAGE: false,
  /** An argument of a request that makes no sense. */
  BAD_REQUEST: false,
  /** A frame, body or value over its limit. */
  TOO_LARGE: false,
  /** The two sides share no protocol version. */
  PROTOCOL_MISMATCH: false,
  /** The other side belongs to another cluster. */
  OTHER_CLUSTER: false,
  /** The other side's cluster keeps its state or its queues elsewhere. */
  ENGINE_MISMATCH: false,
  /** The state backend, or an older member, client or worker, lacks that feature. */
  NOT_SUPPORTED: false,
  /** The name is another member's. */
  NAME_TAKEN: false,
  /** The address is another member's. */
  ADDRESS_TAKEN: false,
  /** A node reached itself. */
  SELF: false,
  /** The node is not a member of a cluster (yet, or any more). */
  NOT_A_MEMBER: true,
  /** The node was removed from the cluster by an operator. */
  REMOVED: false,
  /** None of the addresses led to a cluster. */
  NO_CLUSTER: true,
  /** The other side could not be reached, or its link broke. */
  UNREACHABLE: true,
  /** The deadline passed first. */
  TIMEOUT: true,
  /** The caller gave the call up. */
  CANCELLED: false,
  /** A queue is at its high-water mark. */
  OVERLOADED: true,
  /** The node is leaving or has left. */
  SHUTTING_DOWN: true,
  /** The handler of a service threw. */
  HANDLER_FAILED: false,
  /** No program that serves it runs at present: one is being started, or waits to be. */
  UNAVAILABLE: true,
  /** The program that served the call ended before it answered: it may have been done. */
  WORKER_LOST: true,
  /** The new workers of a program are no good: the old ones go on. */
  RELOAD_FAILED: false,
  /** Every member that offers the service failed too often lately to be asked now. */
  CIRCUIT_OPEN: true,
  /** A permission or resource of this machine is missing. */
  NOT_PERMITTED: false,
  /** The cluster is secured, and the client spoke plain. */
  SECURED: false,
  /** The other side speaks plain, and this one is to be secured. */
  NOT_SECURED: false,
  /** The other side has not shown who it is: only strangers' requests are answered. */
  UNAUTHENTICATED: false,
  /** The caller is known, and may not do that; the details name what. */
  FORBIDDEN: false,
  /** The token is unknown, wrong or revoked: which of them is not said. */
  TOKEN_INVALID: false,
  /** The token's time is over. */
  TOKEN_EXPIRED: false,
  /** The token has let in as many as it may. */
  TOKEN_USED_UP: false,
  /** The other side's certificate is not of the authority that is trusted. */
  WRONG_AUTHORITY: false,
  /** The certificate's time is over. */
  CERTIFICATE_EXPIRED: false,
  /** The certificate's time has not begun: a clock is wrong. */
  CERTIFICATE_NOT_YET_VALID: true,
  /** The other side is not whom its certificate, or our address book, says. */
  IDENTITY_MISMATCH: false,
  /** The id was issued to another key. */
  IDENTITY_TAKEN: false,
  /** This voter has not been given the authority's key yet: another can sign. */
  AUTHORITY_LOCKED: true,
  /** This node is not the master; the details name it. */
  NOT_MASTER: true,
  /** This very node runs in another process too, from a copy of its data folder. */
  RUNS_ELSEWHERE: false,
  /** What this node holds for agreed on, and what its cluster does, cannot both be right. */
  DIVERGED: false,
  /**
   * The cluster has agreed on what this node's version does not know: it must be of a later one.
   */
  NEWER_CLUSTER: false,
  /**
   * That node's copy of the state may not be read yet without a majority: it cannot tell what was
   * agreed on.
   */
  NOT_READY: true,
  /** The data folder cannot be read or written. */
  STORE_FAILED: false,
  /** No majority of the voters answers. */
  NO_QUORUM: true,
  /** History up to the revision asked for is gone; the details name the lowest that is left. */
  COMPACTED: false,
  /** The revision asked for has not been reached here (yet). */
  FUTURE_REVISION: true,
  /** Another holds the lock; the details name its lease. */
  LOCKED: true,
  /** The id that was drawn for a lease or session is another's: it is drawn anew. */
  ID_TAKEN: true,
  /** The lease expired, was revoked, or never was. */
  LEASE_NOT_FOUND: false,
  /** The session expired, was closed, or never was: its commands are not applied. */
  SESSION_EXPIRED: false,
  /**
   * The session's sequence number is so old that its result is forgotten: it is not applied
   * (again).
   */
  STALE_SEQUENCE: false,
  /** One transaction would write the same key twice. */
  DUPLICATE_KEY: false,
  /** The shared state is full: delete something, or compact. */
  NO_SPACE: false,
  /** No queue has that name. */
  QUEUE_NOT_FOUND: false,
  /** The queue exists with other options. */
  QUEUE_EXISTS: false,
  /** The queue has jobs or a schedule, and the deletion was not forced. */
  QUEUE_IN_USE: false,
  /** The queue is at one of its limits; nothing was enqueued. */
  QUEUE_FULL: false,
  /** The queue has no such job, or no longer keeps its result. */
  JOB_NOT_FOUND: false,
  /** The job whose result was awaited is dead or was cancelled. */
  JOB_FAILED: false,
  /** No schedule has that name. */
  SCHEDULE_NOT_FOUND: false,
  /** The delivery token is stale; nothing was changed. */
  NOT_HELD: false,
  /** A condition on a key does not hold; nothing was changed. */
  COMPARE_FAILED: false,
  /** Thrown by a handler: the job can never succeed, and is dead at once. */
  REJECT: false,
  /** The transaction did not commit, and never will; `details.reason` has the cause's code. */
  TX_ABORTED: false,
  /** The transaction may or may not have committed. */
  TX_UNKNOWN: false,
  /** As many leases, sessions, waiters or watches as there may be. */
  TOO_MANY: true,
} as const;

/**
 * What somebody hears who may not come into a secured cluster, or do there what was asked: no other
 * address of that cluster will answer otherwise.
 */
export const ACCESS_CODES: ReadonlySet<string> = new Set([
  "SECURED",
  "NOT_SECURED",
  "UNAUTHENTICATED",
  "FORBIDDEN",
  "TOKEN_INVALID",
  "TOKEN_EXPIRED",
  "TOKEN_USED_UP",
  "WRONG_AUTHORITY",
  "CERTIFICATE_EXPIRED",
  "CERTIFICATE_NOT_YET_VALID",
  "IDENTITY_MISMATCH",
  "IDENTITY_TAKEN",
]);

/** A stable name of a condition of the cluster. */
export type ErrorCode = keyof typeof CODES;

/** An error as it crosses the wire and as `--json` prints it. */
export interface ErrorData {
  /** An {@linkcode ErrorCode}, or a later version's code that this one does not know. */
  code: string;
  /** What failed, with what, and what to do. */
  message: string;
  /** Whether the same request may succeed later or elsewhere. */
  retryable: boolean;
  /** Facts that a program can use. */
  details?: Record<string, unknown>;
}

/** A condition of the cluster: it crosses the wire as data and arrives as the same class. */
export class ClusterError extends Error {
  /** Tells it apart where classes do not reach. */
  override readonly name = "ClusterError";
  /** The stable name of the condition. */
  readonly code: string;
  /** Whether the same request may succeed later or elsewhere. */
  readonly retryable: boolean;
  /** Facts that a program can use, when there are any. */
  readonly details: Record<string, unknown> | undefined;

  /** Makes one; it is `retryable` as its code is, unless that is given. */
  constructor(
    code: ErrorCode,
    message: string,
    options: { cause?: unknown; retryable?: boolean; details?: Record<string, unknown> } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retryable = options.retryable ?? CODES[code] ?? false;
    this.details = options.details;
  }

  /** The error as data: what crosses the wire. */
  toJSON(): ErrorData {
    const data: ErrorData = { code: this.code, message: this.message, retryable: this.retryable };
    if (this.details !== undefined) data.details = this.details;
    return data;
  }

  /**
   * The error that some data of the wire stands for; what is missing or malformed gets a default.
   */
  static from(data: unknown): ClusterError {
    const given = (typeof data === "object" && data !== null ? data : {}) as Partial<ErrorData>;
    const code = isNonEmptyString(given.code, ERROR_CODE_CHARACTERS) ? given.code : "BAD_MESSAGE";
    const message = typeof given.message === "string"
      ? given.message.slice(0, ERROR_CHARACTERS)
      : "An error without a message";
    const details = typeof given.details === "object" && given.details !== null
      ? { details: given.details }
      : {};
    return new ClusterError(code as ErrorCode, message, {
      retryable: given.retryable === true,
      ...details,
    });
  }
}

/** `instanceof ClusterError` for what a handler threw: on a proxy, that operator can throw too. */
export function isClusterError(thrown: unknown): thrown is ClusterError {
  try {
    return thrown instanceof ClusterError;
  } catch {
    return false;
  }
}

/** What any thrown thing says of itself, for a log line or an error's text. */
export function messageOf(thrown: unknown): string {
  try {
    return String(thrown instanceof Error ? thrown.message : thrown);
  } catch {
    // An object without a prototype, or whose text throws: a handler may throw anything.
    return "an error without a message";
  }
}

/** The message of any thrown value, with its stack if it has one. */
export function stackOf(thrown: unknown): string {
  const message = messageOf(thrown);
  try {
    const { stack } = thrown as Error;
    if (typeof stack === "string") return stack.includes(message) ? stack : `${message}\n${stack}`;
  } catch {
    // It is null, or has a getter that throws.
  }
  return message;
}

/** SQLite's own code for a disk that is full. */
const SQLITE_FULL = 13;

/** What the system's codes mean for a user who named a file or a folder. */
const DISK_MESSAGES: ReadonlyMap<unknown, string> = new Map([
  ["ENOSPC", "the disk is full: free some space on it, and try again"],
  ["EDQUOT", "disk quota exceeded: free some space first"],
  ["EROFS", "the disk is mounted read-only"],
  ["EACCES", "permission denied for this user"],
  ["ELOOP", "too many levels of symbolic links"],
  ["EISDIR", "it is a directory, not a file"],
  ["ENOTDIR", "it is not a directory, or its parent is not one"],
  ["EEXIST", "the path already exists"],
]);

/**
 * Why a file could not be used, for a person: in the system's words, except where a person would
 * not know what to do about them.
 *
 * @param thrown by the system, or by SQLite.
 */
export function diskMessageOf(thrown: unknown): string {
  const { code, errcode } = (thrown ?? {}) as { code?: unknown; errcode?: unknown };
  return DISK_MESSAGES.get(errcode === SQLITE_FULL ? "ENOSPC" : code) ?? messageOf(thrown);
}

/** A broken invariant: a bug of ours, never something that remote input can cause. */
export class InvariantError extends Error {
  /** Tells it from other errors. */
  override readonly name = "InvariantError";
}

/**
 * Checks what must hold whatever the outside does.
 *
 * @throws {InvariantError} when `condition` does not hold.
 */
export function invariant(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}
