/**
 * Pure routing logic: which member serves a call, and what happens when it fails. Time and
 * randomness are passed in.
 *
 *     policy ──► offering members ──► minus open breakers ──► balancer, or key ──► a member
 *                     ▲                    ▲                                          │
 *                     └───── retry? ◄── Retry, RetryBudget ◄─────────────── failure ──┘
 *
 * | owns                                  | file                 |
 * |---------------------------------------|----------------------|
 * | cluster-wide call policies            | `policy.ts`          |
 * | choosing a member, by load or by key  | `balancer.ts`        |
 * | choosing a service's variant          | `route.ts`           |
 * | avoiding members where calls fail     | `circuit_breaker.ts` |
 * | whether and when a call is retried    | `retry.ts`           |
 * | limits                                | `limits.ts`          |
 *
 * Two departures from common designs: handler errors open a breaker only in comparison with other
 * members, and a retry spends its token when it is decided, not when it is sent.
 *
 * @module
 */
export * from "./balancer.ts";
export * from "./circuit_breaker.ts";
export * from "./policy.ts";
export * from "./retry.ts";
export * from "./route.ts";
export { REPEATS, RETURN_MS } from "./limits.ts";
