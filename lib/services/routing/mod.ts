/**
 * Which member serves a call, and what happens when it does not: pure decisions, of which the time
 * and the chance come in.
 *
 *     policy ──► who offers it? ──► less open breakers ──► balance, or the call's key ──► a member
 *                     ▲                    ▲                                                │
 *                     └── once more? ◄── Retry, RetryBudget ◄────────────────── it failed ──┘
 *
 * | owns                                      | file                 |
 * |-------------------------------------------|----------------------|
 * | how a service is called, cluster-wide     | `policy.ts`          |
 * | one of several members, by load or by key | `balancer.ts`        |
 * | which variant of a service is called      | `route.ts`           |
 * | members at which calls fail               | `circuit_breaker.ts` |
 * | whether a call is made again, and when    | `retry.ts`           |
 * | bounds                                    | `limits.ts`          |
 *
 * Where we depart from others: a breaker judges handlers that throw only beside those of other
 * members, and the budget of retries is spent when they are decided, not when they are sent.
 *
 * @module
 */
export * from "./balancer.ts";
export * from "./circuit_breaker.ts";
export * from "./policy.ts";
export * from "./retry.ts";
export * from "./route.ts";
export { REPEATS, RETURN_MS } from "./limits.ts";
