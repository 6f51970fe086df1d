/**
 * The state that the members of a cluster share: keys, watches, leases and locks. What is
 * replicated, and how a command changes it, is in `store/`; this folder brings commands and reads
 * there from any member or client, and keeps leases and locks alive.
 *
 *     programs ─► KvClient, HeldLeases ─┐                    ┌─► this node leads: StateService
 *     clients ──► service muster.kv ────┴─► EmbeddedEngine ──┤
 *                                                            └─► another does: service muster.state
 *
 *     StateService ─┬─ a command ─► the log (lib/consensus) ─► StateReplica ─► State (store/)
 *                   └─ a read ────► does it still lead? ─────► StateReplica ─► State (store/)
 *
 * **How a put travels.** `KvClient.put` makes a command of it, and `EmbeddedEngine` adds an id from
 * its session (`RequestIds`), so that the command is done once however often it is sent. The route
 * takes it to the leader's `StateService`, which proposes it to the log. When a majority has the
 * entry, every node's `StateReplica` applies it to its `State`, and the leader's outcome goes back.
 * Until a leader has answered, the engine tries again. An error with `outcome: "unknown"` means
 * that the command may have been done, and nobody could say so.
 *
 * **How a watch travels.** It is a request that the leader answers when there are changes, and that
 * is asked again from the next revision on. So it needs no state on the way, and outlives any
 * leader.
 *
 * **Leases and locks** are kept alive here (`HeldLease`), and given up a little before the cluster
 * would end them.
 *
 * | owns                                              | file                                        |
 * |---------------------------------------------------|---------------------------------------------|
 * | what programs hold of the state, and its requests | `access/`                                   |
 * | a member's way to the leader                      | `member_route.ts`, `leader_path.ts`         |
 * | what the leader, or any node with a copy, answers | `state_service.ts`                          |
 * | this node's copy                                  | `state_replica.ts`                          |
 * | what a request takes in a secured cluster         | `access_needs.ts`                           |
 * | errors that name voters and members               | `state_errors.ts`                           |
 * | the whole state, read as of one moment            | `backups.ts`                                |
 * | a further table, and services of the leader, for the part that brings them | `part_table.ts`, `leader_calls.ts` |
 * | keys that every member has a copy of | `key_mirror.ts` |
 * | what a program may ask, and which keys it is shown | `access_needs.ts`                          |
 * | who holds which lock, and which leases live      | `lock_report.ts`, `lease_holders.ts`                            |
 * | all of it, as a part of a node, whoever keeps it  | `shared_state.ts`                           |
 * | the same where the members keep it themselves     | `embedded_state.ts`                         |
 * | what programs ask, recorded where the node traces | `traced_engine.ts`                          |
 * | the epoch and version gates, on the master        | `master_log.ts`                             |
 * | bounds                                            | `limits.ts`                                 |
 *
 * To add a command or a table, see `store/`.
 *
 * @module
 */
export * from "./access/mod.ts";
export * from "./backups.ts";
export { needsOf } from "./access_needs.ts";
export { LEASE_KEYS_SHOWN } from "./limits.ts";
export * from "./lock_report.ts";
export { TracedEngine } from "./traced_engine.ts";
export { LeaderCalls, type ReroutedCalls } from "./leader_calls.ts";
export { KeyMirror } from "./key_mirror.ts";
export { type AgreedTable, PartTable } from "./part_table.ts";
export { noQuorum } from "./state_errors.ts";
export {
  type Engine,
  type EngineGround,
  type EngineParts,
  servedBy,
  type SharedState,
} from "./shared_state.ts";
export { embeddedEngine } from "./embedded_state.ts";
export { MasterLog } from "./master_log.ts";
export {
  EPOCH_TABLE,
  INTERRUPTED_ROTATION_GATE,
  ROLE_ACTIONS_GATE,
  type TableKind,
} from "./store/mod.ts";
export * from "./lease_holders.ts";
