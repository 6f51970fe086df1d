/**
 * The cluster's shared state: keys, watches, leases and locks. `store/` is the replicated state
 * machine. This directory routes commands and reads to it from any member or client.
 *
 *     programs ─► KvClient, HeldLeases ─┐                    ┌─► on the leader: StateService
 *     clients ──► service muster.kv ────┴─► EmbeddedEngine ──┤
 *                                                            └─► elsewhere: service muster.state
 *
 *     StateService ─┬─ a command ─► the log (lib/cluster/consensus) ─► StateReplica ─► State (store/)
 *                   └─ a read ────► confirm leadership ──────► StateReplica ─► State (store/)
 *
 * **A put.** `KvClient.put` builds a command, and `EmbeddedEngine` gives it a sequence number
 * (`RequestIds`) so that retries are applied once. The leader's `StateService` proposes it. Once it
 * is committed, every `StateReplica` applies it to its `State`, and the leader replies with the
 * outcome. The engine retries until then. An error with `outcome: "unknown"` means that the command
 * may have been applied.
 *
 * **A watch** is a long poll, repeated from the next revision. It leaves no state on the server
 * between polls, and so survives leader changes.
 *
 * **Leases and locks** are renewed by their holder (`HeldLease`), which considers them lost
 * slightly before the cluster would expire them.
 *
 * | owns                                       | file                                 |
 * |--------------------------------------------|--------------------------------------|
 * | the client side: API, requests, retries    | `access/`                            |
 * | a member's route to the leader             | `member_route.ts`, `leader_path.ts`  |
 * | serving requests on a leader or replica    | `state_service.ts`, `reply_pacer.ts` |
 * | this node's replica                        | `state_replica.ts`                   |
 * | the table of `muster.kv`, `muster.state`   | `state_operations.ts`                |
 * | required rights, and filtering of keys     | `access_needs.ts`                    |
 * | errors that name voters and members        | `state_errors.ts`                    |
 * | backups                                    | `backups.ts`                         |
 * | extension tables, and calls to the leader  | `part_table.ts`, `leader_calls.ts`   |
 * | the hold of a restored cluster             | `hold.ts`                            |
 * | the cluster version                        | `cluster_version.ts`                 |
 * | keys cached on every member                | `key_mirror.ts`                      |
 * | listings of locks and leases               | `lock_report.ts`, `lease_holders.ts` |
 * | the interface of both backends             | `shared_state.ts`                    |
 * | the embedded backend                       | `embedded_state.ts`                  |
 * | tracing                                    | `traced_engine.ts`                   |
 * | the epoch and disk space, on the master    | `master_log.ts`                      |
 * | limits                                     | `limits.ts`                          |
 *
 * To add a command or a table, see `store/`.
 *
 * @module
 */
export * from "./access/mod.ts";
export * from "./backups.ts";
export * from "./cluster_version.ts";
export * from "./state_operations.ts";
export { LEASE_KEYS_SHOWN } from "./limits.ts";
export * from "./lock_report.ts";
export { TracedEngine } from "./traced_engine.ts";
export { LeaderCalls, type ReroutedCalls } from "./leader_calls.ts";
export { KeyMirror } from "./key_mirror.ts";
export { type AgreedTable, PartTable } from "./part_table.ts";
export { noQuorum } from "./state_errors.ts";
export {
  type Engine,
  type EngineDependencies,
  type EngineParts,
  servedBy,
  type SharedState,
  type StateHandler,
} from "./shared_state.ts";
export { embeddedEngine } from "./embedded_state.ts";
export { MasterLog } from "./master_log.ts";
export { EPOCH_TABLE, type TableKind } from "./store/mod.ts";
export * from "./lease_holders.ts";
export { heldError, Hold } from "./hold.ts";
