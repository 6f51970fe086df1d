/**
 * Calls by service name: load balancing, retries and circuit breakers.
 *
 *     node.call, context.call ──► ServiceCalls ─ chooses ─► RpcClient ──► a member, or this node
 *     a client's call ─ RpcServer ──┘  ▲   │
 *                                      │   └─ success: CalledMember counts it
 *                                      └───── failure: RepeatedCall retries elsewhere, or later
 *
 * A member's gossip record lists its services, so they disappear when it dies. Only the node that
 * makes a call, or receives it from a client, routes and retries it. A call from another member is
 * served locally or rejected.
 *
 * | owns                                     | file                             |
 * |------------------------------------------|----------------------------------|
 * | pure routing logic                       | `routing/`                       |
 * | calls of this node, handlers and clients | `service_calls.ts`               |
 * | choosing a member                        | `member_chooser.ts`              |
 * | a call's variant and policy              | `service_routes.ts`              |
 * | per-service routing state                | `called_service.ts`              |
 * | the bounded table of that state          | `called_services.ts`             |
 * | sending to the chosen member             | `call_sender.ts`                 |
 * | retries, and waiting for a service       | `repeated_call.ts`               |
 * | recently withdrawn services              | `lately_offered.ts`              |
 * | policies and routes, cluster-wide        | `policies.ts`, `policy_table.ts` |
 * | a call to every member                   | `queries.ts`                     |
 * | statistics and metrics                   | `service_stats.ts`               |
 * | limits                                   | `limits.ts`                      |
 *
 * @module
 */
export * from "./called_service.ts";
export * from "./call_sender.ts";
export * from "./member_chooser.ts";
export * from "./repeated_call.ts";
export * from "./policies.ts";
export * from "./policy_table.ts";
export * from "./queries.ts";
export * from "./routing/mod.ts";
export * from "./service_calls.ts";
export * from "./service_stats.ts";
