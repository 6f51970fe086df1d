import { isNonEmptyString } from "./json/json.ts";
import { ERROR_CHARACTERS, ERROR_CODE_CHARACTERS } from "./limits.ts";

/**
 * Every error code, and whether a retry can help. The codes are stable: match on them, never on the
 * message.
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
  /** A message violates the protocol. */
  BAD_MESSAGE: false,
  /** A request has an invalid argument. */
  BAD_REQUEST: false,
  /** A frame, body or value over its limit. */
  TOO_LARGE: false,
  /** The two sides share no protocol version. */
  PROTOCOL_MISMATCH: false,
  /** The other side belongs to another cluster. */
  OTHER_CLUSTER: false,
  /** The other side's cluster keeps its state or its queues elsewhere. */
  ENGINE_MISMATCH: false,
  /** The state backend, or a client or worker, lacks that feature. */
  NOT_SUPPORTED: false,
  /** The name is another member's. */
  NAME_TAKEN: false,
  /** The address is another member's. */
  ADDRESS_TAKEN: false,
  /** A node reached itself. */
  SELF: false,
  /** The node has not joined a cluster yet, or has left. */
  NOT_A_MEMBER: true,
  /** The node was removed from the cluster by an operator. */
  REMOVED: false,
  /** None of the addresses led to a cluster. */
  NO_CLUSTER: true,
  /** The other side could not be reached, or the connection broke. */
  UNREACHABLE: true,
  /** The deadline passed first. */
  TIMEOUT: true,
  /** The caller cancelled the call. */
  CANCELLED: false,
  /** Too many requests are waiting, for a service, a connection or the master. */
  OVERLOADED: true,
  /** The node is leaving or has left. */
  SHUTTING_DOWN: true,
  /** The handler of a service threw. */
  HANDLER_FAILED: false,
  /** No worker for the service is running: one is starting, or waiting to restart. */
  UNAVAILABLE: true,
  /** The worker exited before it replied; the call may have taken effect. */
  WORKER_LOST: true,
  /** A program's new workers failed; the old ones keep running. */
  RELOAD_FAILED: false,
  /** The circuit breaker is open for every member that offers the service. */
  CIRCUIT_OPEN: true,
  /** A permission or resource of this machine is missing. */
  NOT_PERMITTED: false,
  /** The cluster is secured, and the client connected without TLS. */
  SECURED: false,
  /** This side requires TLS, and the other side does not use it. */
  NOT_SECURED: false,
  /** The request requires authentication. */
  UNAUTHENTICATED: false,
  /** The caller lacks a permission, which the details name. */
  FORBIDDEN: false,
  /** The token is unknown, wrong or revoked; the error does not reveal which. */
  TOKEN_INVALID: false,
  /** The token has expired. */
  TOKEN_EXPIRED: false,
  /** The token has no uses left. */
  TOKEN_USED_UP: false,
  /** The other side's certificate is not from a trusted CA. */
  WRONG_AUTHORITY: false,
  /** The certificate has expired. */
  CERTIFICATE_EXPIRED: false,
  /** The certificate is not valid yet: a clock is wrong. */
  CERTIFICATE_NOT_YET_VALID: true,
  /** The other side's identity does not match its certificate, or the expected member. */
  IDENTITY_MISMATCH: false,
  /** The id was issued to another key. */
  IDENTITY_TAKEN: false,
  /** This voter does not have the CA key yet; another can sign. */
  AUTHORITY_LOCKED: true,
  /** This node is not the master; the details name it. */
  NOT_MASTER: true,
  /** The same node is also running in another process, from a copy of its data directory. */
  RUNS_ELSEWHERE: false,
  /** This node's committed state conflicts with the cluster's. */
  DIVERGED: false,
  /** The cluster has committed something that this version does not support: upgrade the node. */
  NEWER_CLUSTER: false,
  /** The node cannot serve local reads yet, because it does not know what is committed. */
  NOT_READY: true,
  /** The data directory cannot be read or written. */
  STORE_FAILED: false,
  /** No majority of the voters answers. */
  NO_QUORUM: true,
  /** The requested revision was compacted; the details name the lowest that remains. */
  COMPACTED: false,
  /** This node has not reached the requested revision. */
  FUTURE_REVISION: true,
  /** The lock is held; the details name the holder's lease. */
  LOCKED: true,
  /** The random id for a lease or session is in use; another is generated. */
  ID_TAKEN: true,
  /** The lease expired, was revoked, or never existed. */
  LEASE_NOT_FOUND: false,
  /** The session expired, was closed, or never existed; its commands are not applied. */
  SESSION_EXPIRED: false,
  /** The result for this sequence number is no longer kept; the command is not applied again. */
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
  /** No application has that name, or it has no such release or rollout. */
  APP_NOT_FOUND: false,
  /** Another rollout of the application is in progress, or came first; the message names it. */
  ROLLOUT_CONFLICT: false,
  /** A deploy, rollback or undeploy failed; the details name the step and the member. */
  ROLLOUT_FAILED: false,
  /** A command failed with an error that has no code of its own. */
  FAILED: false,
  /** The limit on leases, sessions, waiters or watches is reached. */
  TOO_MANY: true,
} as const;

/** Authentication and authorization failures, which every member would answer alike. */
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

/** A stable error code. */
export type ErrorCode = keyof typeof CODES;

/** An error as it crosses the wire and as `--json` prints it. */
export interface ErrorData {
  /** An {@linkcode ErrorCode}, or a later version's code that this one does not know. */
  code: string;
  /** What failed, with what, and what to do. */
  message: string;
  /** Whether the same request may succeed later or elsewhere. */
  retryable: boolean;
  /** Machine-readable details. */
  details?: Record<string, unknown>;
}

/** An error with a stable code. It is sent as data and arrives as the same class. */
export class ClusterError extends Error {
  /** Identifies the error where `instanceof` does not work. */
  override readonly name = "ClusterError";
  /** The stable error code. */
  readonly code: string;
  /** Whether the same request may succeed later or elsewhere. */
  readonly retryable: boolean;
  /** Machine-readable details, if any. */
  readonly details: Record<string, unknown> | undefined;

  /** `retryable` defaults to the code's entry in {@linkcode CODES}. */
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

  /** The wire form. */
  toJSON(): ErrorData {
    const data: ErrorData = { code: this.code, message: this.message, retryable: this.retryable };
    if (this.details !== undefined) data.details = this.details;
    return data;
  }

  /** Rebuilds an error from its wire form, with defaults for missing or malformed fields. */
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

/** The error for a request that is invalid, or that cannot be served as things stand. */
export function badRequest(reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", reason);
}

/** The error for a request that only the master serves. It names the master, if one is known. */
export function otherMaster(leader: string | null = null): ClusterError {
  return new ClusterError("NOT_MASTER", "Another member is the master", { details: { leader } });
}

/** The error for a lazy module that cannot be imported. `restart` says that a restart helps. */
export function loadFailure(feature: string, cause: unknown): ClusterError {
  const advice = "if an upgrade has replaced the files, restart this process";
  const message = `Cannot load the code for ${feature}; ${advice}: ${messageOf(cause)}`;
  return new ClusterError("NOT_PERMITTED", message, { cause, details: { restart: true } });
}

/** The message of any thrown value. If a disposal failed after an error, it is that error's. */
export function messageOf(thrown: unknown): string {
  try {
    const isSuppressing = thrown instanceof Error && thrown.name === "SuppressedError";
    if (isSuppressing && "suppressed" in thrown) return messageOf(thrown.suppressed);
    return String(thrown instanceof Error ? thrown.message : thrown);
  } catch {
    // A handler may throw anything, such as an object whose `toString` throws or is missing.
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

/** User-facing messages for file system error codes. */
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

/** A user-facing message for a file system or SQLite error. */
export function diskMessageOf(thrown: unknown): string {
  const { code, errcode } = (thrown ?? {}) as { code?: unknown; errcode?: unknown };
  return DISK_MESSAGES.get(errcode === SQLITE_FULL ? "ENOSPC" : code) ?? messageOf(thrown);
}

/** A broken invariant: a bug of ours, never something that remote input can cause. */
export class InvariantError extends Error {
  /** The error's name. */
  override readonly name = "InvariantError";
}

/** Throws an {@linkcode InvariantError} unless `condition` holds. */
export function invariant(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}

/** The last lines that fit an error's details as `{log}`. Longer details are not sent at all. */
export function fittingLog(lines: readonly string[]): string[] {
  const log = [...lines];
  while (JSON.stringify({ log }).length > ERROR_CHARACTERS) log.shift();
  return log;
}
