import {
  CALL_TIMEOUT_MS,
  type Capability,
  ClusterError,
  type Json,
  type Millis,
  OUTCOME_UNKNOWN,
} from "../core/mod.ts";
import type { CallFate } from "./call_context.ts";
import type { PendingCall } from "./pending_calls.ts";
import type { Pipe } from "../streams/mod.ts";
import type { Forward } from "./forward.ts";

/** How a call failed. */
export interface CallFailure {
  /** Why. */
  readonly error: ClusterError;
  /** Whether certainly nothing of its handler ran. */
  readonly isUnstarted: boolean;
  /** Whether the member answered, with that error. */
  readonly isAnswered: boolean;
  /** When it was sent; when it failed, if it never was. */
  readonly sentAt: Millis;
  /** When its caller gives it up. */
  readonly deadline: Millis;
}

/** Follows a call for the part that chose its member, and that may choose another. */
export interface CallFollower {
  /** It was answered with a reply. */
  answered(sentAt: Millis): void;
  /** It failed: its caller gets what this resolves to, or fails with. */
  failed(request: OutgoingRequest, failure: CallFailure): Promise<Json>;
}

/** A call that we made and that waits for its answer. */
export interface OutgoingCall extends PendingCall {
  /** What is called. */
  readonly service: string;
  /** How long its caller waits: it was sent so much before its deadline. */
  readonly timeoutMs: Millis;
  /** A node that passes the call on learns from it what to tell its own caller. */
  readonly fate: CallFate | undefined;
  /** What was asked, if somebody follows it. */
  readonly followed: FollowedRequest | undefined;
  /** What was asked, if this node would follow a forward. */
  readonly forwardable?: OutgoingRequest | undefined;
  /** Present if it is a stream. */
  readonly pipe?: Pipe | undefined;
  /** The answer is there. */
  resolve(body: Json): void;
  /** There is no answer, or it is an error. */
  reject(error: ClusterError): void;
  /** Stops listening to the caller's signal. */
  release?: () => void;
}

/** A served call that is passed on, one attempt at a time. */
export interface ParentCall {
  /** Created on first use. */
  readonly signal: AbortSignal;
  /** Whether its caller has stopped waiting. */
  readonly isAbandoned: boolean;
  /** Called when that happens. */
  onAbandoned: ((reason: ClusterError) => void) | undefined;
  /** If set, only an answer or the end of the connection ends the call, even once cancelled. */
  readonly waitsForHandler?: true;
}

/** What a caller asks of a link. */
export interface OutgoingRequest {
  /** What is called. */
  service: string;
  /** What it is given. */
  body: Json;
  /** The member that is to serve it, when the other side is to pass it on. */
  node?: string | undefined;
  /** Likewise, what chooses that member: see {@linkcode CallOptions}. */
  key?: string | undefined;
  /** Likewise, whether it may be done twice. */
  idempotent?: boolean | undefined;
  /** What its handler finds in its context. */
  trace?: string | undefined;
  /** The trace that it belongs to: see {@linkcode CallOptions}. */
  traceparent?: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  tracestate?: string | undefined;
  /** A protocol extension without which the next hop would misread the call. */
  requires?: Capability | undefined;
  /** The call that this one serves. It cancels this one as `signal` does, but costs less. */
  parent?: ParentCall | undefined;
  /** Makes the call a stream. */
  pipe?: Pipe | undefined;
  /** Becomes the handler's `context.client`. */
  inbox?: string | undefined;
  /** How often the call has been forwarded. */
  forwards?: number | undefined;
  /** The token of the transaction that it is in. */
  tx?: string | null | undefined;
  /** To a participant: its branch in that transaction. */
  branch?: string | undefined;
  /** To a participant: the time until that transaction times out. */
  branchTimeoutMs?: Millis | undefined;
  /** Which try of the call it is. Default: the first. */
  attempt?: number | undefined;
  /** For whom a member passes it on: see {@linkcode CallContext}. */
  principal?: string | undefined;
  /** How long the caller waits. Default `CALL_TIMEOUT_MS`. */
  timeoutMs?: Millis | undefined;
  /** Gives it up. */
  signal?: AbortSignal | undefined;
  /** Told what became of the call, before its promise is rejected. */
  fate?: CallFate | undefined;
  /** Told how it ends, and asked what its caller is to hear of a failure. */
  follower?: CallFollower | undefined;
}

/** Makes the call that a handler has forwarded a request to. */
export type FollowForward = (
  request: OutgoingRequest,
  forward: Forward,
  deadline: Millis,
) => Promise<Json>;

/** A request that somebody follows. */
export interface FollowedRequest extends OutgoingRequest {
  /** Who follows it. */
  follower: CallFollower;
}

/** Whether somebody follows it. */
export function isFollowed(request: OutgoingRequest): request is FollowedRequest {
  return request.follower !== undefined;
}

/** What the caller of a request hears that failed before it was sent. */
export function unsent(request: OutgoingRequest, error: ClusterError, now: Millis): Promise<Json> {
  if (!isFollowed(request)) return Promise.reject(error);
  const deadline = now + (request.timeoutMs ?? CALL_TIMEOUT_MS);
  const how = { isUnstarted: true, isAnswered: false, sentAt: now, deadline };
  return request.follower.failed(request, { error, ...how });
}

/** Ends a call that was sent: its caller hears of it, or its follower says what instead. */
export function failCall(
  call: OutgoingCall,
  error: ClusterError,
  isUnstarted = false,
  isAnswered = false,
): void {
  const { fate, followed, deadline } = call;
  if (fate !== undefined) fate.isUnstarted = isUnstarted;
  if (followed === undefined) return call.reject(error);
  const sentAt = deadline - call.timeoutMs;
  const failure = { error, isUnstarted, isAnswered, sentAt, deadline };
  settleWith(call, followed.follower.failed(followed, failure));
}

/**
 * Settles a call with another promise, which is waited for at once.
 *
 * A promise that is resolved with another waits for that one only a moment later. Deno lists each
 * that fails before anybody waits for it, and looks through the list when somebody does: of the
 * thousands of calls that end with one link it would take half a minute.
 */
export function settleWith(
  { resolve, reject }: Pick<OutgoingCall, "resolve" | "reject">,
  outcome: Promise<Json>,
): void {
  outcome.then(resolve, reject);
}

/**
 * The error for a call that its caller cancelled.
 *
 * @param isSent whether it was on its way already, so that it may be done all the same.
 */
export function cancelled(
  service: string,
  signal: AbortSignal | undefined,
  isSent: boolean,
): ClusterError {
  const cause = signal?.reason;
  return new ClusterError("CANCELLED", `The call to "${service}" was cancelled`, {
    cause,
    ...(isSent ? OUTCOME_UNKNOWN : {}),
  });
}

/**
 * The error for a call whose deadline passed.
 *
 * @param sentTo the member that has it, or may have it; `undefined` while it was not sent.
 */
export function timedOut(
  service: string,
  timeoutMs: Millis,
  sentTo: { name: string | undefined } | undefined,
): ClusterError {
  const where = sentTo?.name === undefined ? "" : ` of ${sentTo.name}`;
  const reason = `No answer from "${service}"${where} in ${timeoutMs} ms`;
  return new ClusterError("TIMEOUT", reason, sentTo === undefined ? {} : OUTCOME_UNKNOWN);
}
