/**
 * Calls to a given member, in both directions: a number for each, a deadline, a cancellation, one
 * answer in any order. The member that serves a call is chosen above, in `services`.
 *
 *     RpcClient ─┬─ a member ──► PeerPool ──► ConnectionCalls ─ call ──►
 *                │                            ConnectionCalls ◄── reply, error ─
 *                └─ this node ──► InProcessCalls ──► ServiceRegistry ──► handler
 *
 *     ─ call ──► RpcServer ─┬─ of a member ──► ServiceRegistry ──► handler
 *                           └─ of a client ──► chooser: says which member serves
 *
 * An answer is a `reply` or a typed `error` that always fits a frame. A caller that gave up sends
 * `cancel`; its call counts against the bounds of its link until its handler has ended.
 *
 * An error says `started: false` when none of the handler has run, which only the node that refused
 * knows. A call that was sent and not answered fails with `outcome: "unknown"` in its details. A
 * node that leaves takes no new calls, and waits for the `CallsUnderWay`, those it passes on too.
 *
 * | owns                                                 | file                                   |
 * |------------------------------------------------------|----------------------------------------|
 * | all of it, as one part of a node                     | `rpc.ts`                               |
 * | calls over connections: asked, answered, given up    | `connection_calls.ts`, `outgoing_call.ts` |
 * | those that wait for an answer, or for room           | `pending_calls.ts`, `queued_call.ts`   |
 * | long polls, and the room reserved for other calls    | `waiting_calls.ts`                     |
 * | calls to a member, be it this node itself            | `rpc_client.ts`, `in_process_calls.ts` |
 * | calls of others, served                              | `rpc_server.ts`, `reply_queue.ts`                        |
 * | calls in distributed transactions                    | `participation.ts`, `call_tracker.ts`  |
 * | system calls forwarded by a third member             | `relay.ts`                             |
 * | which services a node has, and who may call them     | `service_registry.ts`                  |
 * | how a call is made, and what its handler knows of it | `call_context.ts`, `served_call.ts`    |
 * | a result that hands the call to another service      | `forward.ts`                           |
 * | code around calls; a call to every member | `middleware.ts`, `query.ts` |
 * | how a service is served                              | `handle_options.ts`                    |
 * | how many calls of a service run, and wait            | `bulkhead.ts`                          |
 * | whoever records traces of all that                   | `call_tracer.ts`                       |
 * | what is counted of the calls that are served         | `incoming_call.ts`, `service_counts.ts` |
 * | deadlines; what a node that leaves waits for         | `deadline_sweep.ts`, `calls_under_way.ts` |
 * | bounds                                               | `limits.ts`                            |
 *
 * @module
 */
export {
  type CallContext,
  type CallFate,
  type CallOptions,
  checkBody,
  checkCall,
  type ClientWish,
  type InternalCallOptions,
  isClusterService,
  lateForward,
  longestTimeoutMs,
  PUBLISH_SERVICE,
  resultOfHandler,
  type ServiceHandler,
  type StreamOptions,
  SUBSCRIBE_SERVICE,
  unsendable,
} from "./call_context.ts";
export * from "./call_tracer.ts";
export * from "./calls_under_way.ts";
export * from "./connection_calls.ts";
export type * from "./handle_options.ts";
export { endHere, IncomingCall } from "./incoming_call.ts";
export * from "./forward.ts";
export * from "./middleware.ts";
export * from "./query.ts";
export * from "./outgoing_call.ts";
export * from "./rpc.ts";
export * from "./rpc_client.ts";
export * from "./rpc_server.ts";
export * from "./served_call.ts";
export * from "./service_counts.ts";
export * from "./service_registry.ts";
export { DeadlineSweep, type Swept } from "./deadline_sweep.ts";
export { type PendingCall, PendingCalls } from "./pending_calls.ts";
export { QueuedCall } from "./queued_call.ts";
export type { ReplyBudget, ReplyQueue } from "./reply_queue.ts";
export { relayedTo } from "./relay.ts";
export * from "./participation.ts";
export { CallTracker } from "./call_tracker.ts";
