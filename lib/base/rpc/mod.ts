/**
 * Calls to a specific member, in both directions. Each has an id, a deadline and one response, and
 * can be cancelled. Responses may arrive in any order. `services` chooses the member.
 *
 *     RpcClient ─┬─ a member ──► PeerPool ──► ConnectionCalls ─ call ──►
 *                │                            ConnectionCalls ◄── reply, error ─
 *                └─ this node ──► InProcessCalls ──► ServiceRegistry ──► handler
 *
 *     ─ call ──► RpcServer ─┬─ from a member ──► ServiceRegistry ──► handler
 *                           └─ from a client ──► ServiceChooser picks a member
 *
 * A response is a `reply`, or a typed `error` that always fits a frame. A caller that gives up
 * sends `cancel`; the call counts against its connection's limits until the handler ends.
 *
 * A node that only passes a call on leaves a large body as `EncodedJson`, and likewise the reply if
 * the call says so in `carried`. Both are parsed before middleware or a handler sees them.
 *
 * The serving node sets `started: false` on an error if the handler never ran. A call that was sent
 * but not answered fails with `outcome: "unknown"` in its details. A leaving node refuses new calls
 * and drains those in flight, proxied ones included.
 *
 * | owns                               | file                                      |
 * |------------------------------------|-------------------------------------------|
 * | the node component                 | `rpc.ts`                                  |
 * | outgoing calls on connections      | `connection_calls.ts`, `outgoing_call.ts` |
 * | calls waiting for a reply or room  | `pending_calls.ts`, `queued_call.ts`      |
 * | long polls and reserved capacity   | `waiting_calls.ts`                        |
 * | calls to a member or to this node  | `rpc_client.ts`, `in_process_calls.ts`    |
 * | incoming calls                     | `rpc_server.ts`, `reply_queue.ts`         |
 * | calls in distributed transactions  | `participation.ts`, `call_tracker.ts`     |
 * | system calls relayed by a member   | `relay.ts`                                |
 * | a node's services and access rules | `service_registry.ts`, `call_access.ts`   |
 * | what it asks of the parts above    | `hooks.ts`                                |
 * | call options and handler context   | `call_context.ts`, `served_call.ts`       |
 * | results that JSON would empty      | `results.ts`                              |
 * | fields beside the body             | `meta.ts`                                 |
 * | where a caller is notified         | `inbox.ts`                                |
 * | calls that outlive their callers   | `handoffs.ts`                             |
 * | forwarding to another service      | `forward.ts`                              |
 * | middleware; calls to every member  | `middleware.ts`, `query.ts`               |
 * | options for serving                | `handle_options.ts`                       |
 * | per-service concurrency limits     | `bulkhead.ts`                             |
 * | the tracing interface              | `call_tracer.ts`                          |
 * | call counters                      | `incoming_call.ts`, `service_counts.ts`   |
 * | deadlines; draining                | `deadline_sweep.ts`, `draining_calls.ts`  |
 * | limits                             | `limits.ts`                               |
 *
 * @module
 */
export {
  type CallContext,
  type CallFate,
  type CallOptions,
  checkBody,
  checkCall,
  checkCallOptions,
  type ClientCallOptions,
  type EnlistOptions,
  type InternalCallOptions,
  isClusterService,
  type IsolationLevel,
  lateForward,
  longestTimeoutMs,
  PUBLISH_SERVICE,
  resultOfHandler,
  runHandler,
  type ServiceHandler,
  type StreamOptions,
  SUBSCRIBE_SERVICE,
  unsendable,
  WHOLE_BODY,
} from "./call_context.ts";
export * from "./call_tracer.ts";
export * from "./draining_calls.ts";
export * from "./connection_calls.ts";
export * from "./handle_options.ts";
export { endHere, IncomingCall } from "./incoming_call.ts";
export * from "./forward.ts";
export type { CallAccess } from "./call_access.ts";
export type { RpcHooks, ServiceAccess } from "./hooks.ts";
export * from "./middleware.ts";
export * from "./query.ts";
export * from "./outgoing_call.ts";
export * from "./rpc.ts";
export * from "./rpc_client.ts";
export * from "./rpc_server.ts";
export * from "./served_call.ts";
export * from "./service_counts.ts";
export * from "./service_registry.ts";
export { travelled } from "./in_process_calls.ts";
export { DeadlineSweep, type Swept } from "./deadline_sweep.ts";
export { type PendingCall, PendingCalls } from "./pending_calls.ts";
export { QueuedCall } from "./queued_call.ts";
export type { ReplyBudget, ReplyQueue } from "./reply_queue.ts";
export { relayedTo } from "./relay.ts";
export * from "./participation.ts";
export { CallTracker } from "./call_tracker.ts";
export { sendableJobResult, sendableReply, sendableResult } from "./results.ts";
export type { HandoffAttempt, Handoffs, WarningSink } from "./handoffs.ts";
export { isHandoff, metaOf, needsMeta, priorityOf } from "./meta.ts";
export { inboxTopic, trustedInbox } from "./inbox.ts";
