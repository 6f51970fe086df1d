/**
 * Creating, joining, rejoining and restoring a cluster.
 *
 *     start ──► Bootstrap.enter ─┬─ the data directory has an identity ──► rejoin, at any address
 *                                ├─ --expect N ──► one of N creates the cluster, the others join
 *                                ├─ an address leads to a member ──► join ──► joined
 *                                ├─ no member there, but a cluster dials this address ──► join it
 *                                ├─ no member at all, --makeMasterOnError ──► create a cluster
 *                                └─ no member at all ──► NO_CLUSTER
 *
 *     incoming ─ hello ──► Acceptor (transport) ──► Reception: are members accepted now?
 *              ─ join ───► Admission: are the name and address free, and can it be dialled?
 *
 * `join` carries the node's description. The reply is `joined` or an `error` (`NAME_TAKEN`,
 * `ADDRESS_TAKEN`, `REMOVED`, `NEWER_CLUSTER`, `NOT_A_MEMBER`). Each attempt emits a
 * `join-attempt` event. The node's identity is on disk before it votes or acknowledges anything.
 *
 * | owns                                            | file                                       |
 * |-------------------------------------------------|--------------------------------------------|
 * | choosing the way in; its options                | `bootstrap.ts`, `bootstrap_plan.ts`        |
 * | the rules of joining: read this first           | `join_machine.ts`                          |
 * | running them: all rounds, and one round         | `join.ts`, `join_round.ts`                 |
 * | one cluster from N nodes that start together    | `expect_bootstrap.ts`                      |
 * | former fellow members that dial this address    | `seekers.ts`                               |
 * | the stored identity, and rejoining with it      | `kept_identity.ts`, `rejoin.ts`            |
 * | absent and removed members, after the first day | `former_members.ts`                        |
 * | duplicates started from a copied data directory | `twin.ts`                                  |
 * | ownership of an external backend's state        | `claim_state.ts`                           |
 * | forced recovery: its checks, and the log change | `forced_return.ts`, `force_new_cluster.ts` |
 * | restoring a backup                              | `restore_state.ts`                         |
 * | advancing term and revision after either        | `regain.ts`                                |
 * | accepting connections; logging refusals         | `reception.ts`                             |
 * | answering join requests                         | `admission.ts`                             |
 * | checking which node listens at an address       | `ask_address.ts`, `address_check.ts`       |
 * | warning of two clusters that share an address   | `other_clusters.ts`                        |
 * | limits                                          | `limits.ts`                                |
 *
 * @module
 */
export { AddressCheck, type AddressFinding } from "./address_check.ts";
export * from "./admission.ts";
export * from "./seekers.ts";
export * from "./bootstrap.ts";
export type * from "./bootstrap_plan.ts";
export * from "./expect_bootstrap.ts";
export * from "./former_members.ts";
export { checkJoining } from "./join.ts";
export * from "./kept_identity.ts";
export * from "./other_clusters.ts";
export * from "./reception.ts";
export * from "./restore_state.ts";
export * from "./twin.ts";
export { EXPECTED_NODES, GIVE_UP_MS } from "./limits.ts";
