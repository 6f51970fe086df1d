import {
  CALL_TIMEOUT_MS,
  type CarriedPaths,
  ClusterError,
  type Json,
  type JsonObject,
  type Millis,
  OUTCOME_UNKNOWN,
  type Rights,
  type Sendable,
} from "../core/mod.ts";
import type { CallFate } from "./call_context.ts";
import type { PendingCall } from "./pending_calls.ts";
import type { Pipe } from "../streams/mod.ts";
import type { Forward } from "./forward.ts";

/** How a call failed. */
export interface CallFailure {
  /** The error. */
  readonly error: ClusterError;
  /** Whether the handler certainly never started. */
  readonly isUnstarted: boolean;
  /** Whether the error is the member's response. */
  readonly isAnswered: boolean;
  /** When it was sent, or when it failed if it was never sent. */
  readonly sentAt: Millis;
  /** When the call times out. */
  readonly deadline: Millis;
}

/** Observes a call's outcome for the component that routed it, and may retry it. */
export interface CallFollower {
  /** Called on a successful reply. */
  answered(sentAt: Millis): void;
  /** Called on failure. The returned promise becomes the call's outcome. */
  failed(request: OutgoingRequest, failure: CallFailure): Promise<Json>;
}

/** A sent call that awaits its response. */
export interface OutgoingCall extends PendingCall {
  /** The service called. */
  readonly service: string;
  /** The timeout; the call was sent at `deadline - timeoutMs`. */
  readonly timeoutMs: Millis;
  /** Records whether the handler started, for a node that proxies the call. */
  readonly fate: CallFate | undefined;
  /** The request, if it has a follower. */
  readonly followed: FollowedRequest | undefined;
  /** The request, if this node would follow a forward. */
  readonly forwardable?: OutgoingRequest | undefined;
  /** Present if it is a stream. */
  readonly pipe?: Pipe | undefined;
  /** See {@linkcode OutgoingRequest.carried}. */
  readonly carried?: CarriedPaths | undefined;
  /** Completes the call with a reply. */
  resolve(body: Json): void;
  /** Fails the call. */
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

/** A call to send. */
export interface OutgoingRequest {
  /** The service to call. */
  service: string;
  /** The request body. */
  body: Sendable;
  /** The target member, if the receiver is to route the call. */
  node?: string | undefined;
  /** The routing key, for the same case: see {@linkcode CallOptions}. */
  key?: string | undefined;
  /** Whether the call is safe to repeat, for the same case. */
  idempotent?: boolean | undefined;
  /** Becomes the handler's `context.trace`. */
  trace?: string | undefined;
  /** See {@linkcode CallOptions}. */
  traceparent?: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  tracestate?: string | undefined;
  /** The call that this one serves. It cancels this one as `signal` does, but costs less. */
  parent?: ParentCall | undefined;
  /** Makes the call a stream. */
  pipe?: Pipe | undefined;
  /** Becomes the handler's `context.client`. */
  inbox?: string | undefined;
  /** Passed to the handler beside the body. */
  meta?: JsonObject | undefined;
  /** How often the call has been forwarded. */
  forwards?: number | undefined;
  /** The token of the transaction that it is in. */
  tx?: string | null | undefined;
  /** To a participant: its branch in that transaction. */
  branch?: string | undefined;
  /** To a participant: the time until that transaction times out. */
  branchTimeoutMs?: Millis | undefined;
  /** The attempt number. Default: the first. */
  attempt?: number | undefined;
  /** The client for which a member proxies the call: see {@linkcode CallContext}. */
  principal?: string | undefined;
  /** That client's rights, for a system service of this node. They are never sent. */
  rights?: Rights | undefined;
  /** Default: `CALL_TIMEOUT_MS`. */
  timeoutMs?: Millis | undefined;
  /** Cancels the call. */
  signal?: AbortSignal | undefined;
  /** Updated before the call's promise is rejected. */
  fate?: CallFate | undefined;
  /** Where the reply may have `EncodedJson`, such as `body`. Default: nowhere. */
  carried?: CarriedPaths | undefined;
  /** Observes the outcome, and may retry a failure. */
  follower?: CallFollower | undefined;
}

/** Makes the call that a handler has forwarded a request to. */
export type FollowForward = (
  request: OutgoingRequest,
  forward: Forward,
  deadline: Millis,
) => Promise<Json>;

/** A request that has a follower. */
export interface FollowedRequest extends OutgoingRequest {
  /** Observes the outcome. */
  follower: CallFollower;
}

/** Whether a request has a follower. */
export function isFollowed(request: OutgoingRequest): request is FollowedRequest {
  return request.follower !== undefined;
}

/** Fails a request that was never sent, through its follower if it has one. */
export function unsent(request: OutgoingRequest, error: ClusterError, now: Millis): Promise<Json> {
  if (!isFollowed(request)) return Promise.reject(error);
  const deadline = now + (request.timeoutMs ?? CALL_TIMEOUT_MS);
  const how = { isUnstarted: true, isAnswered: false, sentAt: now, deadline };
  return request.follower.failed(request, { error, ...how });
}

/** Fails a sent call, through its follower if it has one. */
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
 * Settles a call with another promise's outcome, attaching the handlers synchronously.
 *
 * `resolve(promise)` would attach them a microtask later. Deno lists every rejection that has no
 * handler yet, and searches the list when one is attached. That takes half a minute when a
 * connection with thousands of calls closes.
 */
export function settleWith(
  { resolve, reject }: Pick<OutgoingCall, "resolve" | "reject">,
  outcome: Promise<Json>,
): void {
  outcome.then(resolve, reject);
}

/** The error for a cancelled call. If `isSent`, the call may still run. */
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

/** The error for a call that timed out. `sentTo` is `undefined` if it was never sent. */
export function timedOut(
  service: string,
  timeoutMs: Millis,
  sentTo: { name: string | undefined } | undefined,
): ClusterError {
  const where = sentTo?.name === undefined ? "" : ` of ${sentTo.name}`;
  const reason = `No answer from "${service}"${where} in ${timeoutMs} ms`;
  return new ClusterError("TIMEOUT", reason, sentTo === undefined ? {} : OUTCOME_UNKNOWN);
}
