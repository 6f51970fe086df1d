import { checkOptions, type ErrorData, type Json, type NodeId } from "../core/mod.ts";
import type { CallContext, CallOptions } from "./call_context.ts";

/** The system service that calls a service on every member that offers it. */
export const QUERY_SERVICE = "muster.query";

/** How a query is made. */
export type QueryOptions = Pick<CallOptions, "timeoutMs" | "signal" | "traceparent">;

/** One member's answer to a query: a reply or an error. */
export interface QueryAnswer<Reply = Json> {
  /** The member's id. */
  readonly node: NodeId;
  /** Its name. */
  readonly name: string;
  /** Its reply. */
  readonly reply?: Reply;
  /** The error, if there is no reply: `TIMEOUT` if the member did not answer. */
  readonly error?: ErrorData;
}

/** Starts a query through a node or a client. */
export function openQuery<Reply>(
  caller: Pick<CallContext, "stream">,
  service: string,
  body: unknown,
  given: QueryOptions = {},
): AsyncIterable<QueryAnswer<Reply>> {
  checkOptions("query", given, { timeoutMs: true, signal: true, traceparent: true });
  const { timeoutMs, ...options } = given;
  return caller.stream(QUERY_SERVICE, { service, body, timeoutMs }, { ...options, idleMs: 0 });
}
