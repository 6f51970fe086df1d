/**
 * Calls of services wherever they are offered: who serves each, and what happens when that fails.
 *
 *     node.call, context.call ──► ServiceCalls ── whom? ──► RpcClient ──► the member, or this node
 *     a client's call ─ RpcServer ──┘  ▲   │
 *                                      │   └─ went well: CalledMember counts it
 *                                      └───── failed: RepeatedCall tries elsewhere, or later
 *
 * Membership knows who offers what: a member's record names its services, so that a dead member's
 * services are gone with it. Only the node where a call begins, or that a client asked, chooses its
 * member and makes it again: a call that arrives from another member is served or refused.
 *
 * | owns                                        | file                             |
 * |---------------------------------------------|----------------------------------|
 * | the decisions, as pure machines             | `routing/`                       |
 * | calls of this node, of handlers, of clients | `service_calls.ts`               |
 * | which members there are, and one of them    | `member_chooser.ts`              |
 * | what is known of a service that was called  | `called_service.ts`              |
 * | calls to the members that were chosen       | `call_sender.ts`                 |
 * | a call that is made again, or waits         | `repeated_call.ts`               |
 * | services that may be back in a moment       | `lately_offered.ts`              |
 * | policies and routes, cluster-wide           | `policies.ts`, `policy_table.ts` |
 * | a call to every member                      | `queries.ts`                     |
 * | what is counted of all that                 | `service_stats.ts`               |
 * | bounds                                      | `limits.ts`                      |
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
