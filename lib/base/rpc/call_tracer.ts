import type { NodeId } from "../core/mod.ts";
import type { ServiceHandler } from "./call_context.ts";
import type { OutgoingRequest } from "./outgoing_call.ts";
import type { ServedCall } from "./served_call.ts";

/**
 * A W3C `traceparent`: version, trace, parent, flags. All-zero ids and version `ff` are invalid.
 */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}$/;

/** Whether a value is a well-formed `traceparent`. */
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

/** Records calls as trace spans. A node without a tracer propagates `traceparent` unchanged. */
export interface CallTracer {
  /** Returns the `traceparent`, if any, for a new call. `given` is the caller's option. */
  begin(service: string, given: string | undefined): string | undefined;
  /** Records one attempt of a call, and returns the request to send. */
  send(member: NodeId, request: OutgoingRequest): OutgoingRequest;
  /**
   * Whether to record an incoming call; for most calls this check is the only cost. Sampling is
   * random, so it is checked only once where a client's call arrives.
   */
  takes(context: ServedCall): boolean;
  /** Serves a recorded call, or proxies it for a client, in a new span that is set on `context`. */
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
  /** Records an operation on the replicated state, such as `put`. */
  operate<Answer extends object>(
    operation: string,
    traceparent: string | undefined,
    run: () => Promise<Answer>,
  ): Promise<Answer>;
}
