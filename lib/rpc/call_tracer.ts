import type { NodeId } from "../core/mod.ts";
import type { ServiceHandler } from "./call_context.ts";
import type { OutgoingRequest } from "./outgoing_call.ts";
import type { ServedCall } from "./served_call.ts";

/**
 * A `traceparent` of the W3C's Trace Context: version, trace, parent and flags, 55 characters. Ids
 * of zeros alone and the version `ff` are invalid.
 */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}$/;

/** Whether a text is a well-formed `traceparent`. */
export function isTraceparent(text: unknown): text is string {
  return typeof text === "string" && text.length === 55 && TRACEPARENT.test(text);
}

/** Characters of a `tracestate` that are forwarded: what W3C Trace Context asks for (3.3.1.5). */
const TRACESTATE_CHARACTERS = 512;

/** The `tracestate` to forward: none without a valid `traceparent`, and only whole entries. */
export function tracestateOf(traceparent: unknown, state: unknown): string | undefined {
  if (typeof state !== "string" || !isTraceparent(traceparent)) return undefined;
  const entries = state.substring(0, `${state},`.lastIndexOf(",", TRACESTATE_CHARACTERS));
  return /^[\t -~]+$/.test(entries) ? entries : undefined;
}

/** The `tracestate` of a nested call: that of its parent, if both are in the same trace. */
export function inheritedTracestate(
  parent: Pick<OutgoingRequest, "traceparent" | "tracestate">,
  traceparent: string | undefined,
): string | undefined {
  if (parent.tracestate === undefined) return undefined;
  const isSameTrace = traceparent?.slice(3, 35) === parent.traceparent?.slice(3, 35);
  return isSameTrace ? parent.tracestate : undefined;
}

/**
 * Records what becomes of calls, as spans of a trace; set by the part that does. A node without one
 * passes a call's `traceparent` on as it is.
 */
export interface CallTracer {
  /**
   * A program makes a call.
   *
   * @param given the trace that it belongs to, as the program says.
   * @returns the `traceparent` that the call has, if it has one.
   */
  begin(service: string, given: string | undefined): string | undefined;
  /**
   * One try of a call goes to a member.
   *
   * @returns the request as it is to be sent.
   */
  send(member: NodeId, request: OutgoingRequest): OutgoingRequest;
  /**
   * Whether a call that has come is recorded. Most are not, and cost no more than this question; it
   * is asked once where a client's call arrives, since the answer may be by chance.
   */
  takes(context: ServedCall): boolean;
  /**
   * Serves a recorded call here, or passes it on for a client, within a new span that its context
   * names.
   */
  serve(
    how: "serve" | "pass",
    context: ServedCall,
    run: () => ReturnType<ServiceHandler>,
  ): ReturnType<ServiceHandler>;
  /** Records sending or handling a job or an event. `run` gets the new span's trace context. */
  job<Result>(
    how: "enqueue" | "run" | "publish" | "receive",
    queue: string,
    traceparent: string | undefined,
    run: (traceparent: string | undefined) => Promise<Result>,
  ): Promise<Result>;
  /** Records a transaction, or one of its steps. `run` gets the new span's trace context. */
  transaction<Result>(
    step: string,
    given: string | undefined,
    run: (traceparent: string | undefined) => Promise<Result>,
  ): Promise<Result>;
  /** Records an operation of the shared state: `put`, for one. */
  operate<Answer extends object>(
    operation: string,
    traceparent: string | undefined,
    run: () => Promise<Answer>,
  ): Promise<Answer>;
}
