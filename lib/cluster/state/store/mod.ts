/**
 * The replicated state machine, modelled on etcd v3: keys with revisions, transactions, leases,
 * locks, sessions and watches. It is pure: replicas that apply the same log have the same state.
 *
 *     a log entry ─► State.apply ─► TableRegistry: which table? ─► its `apply`, with a CommandExecutor
 *                        │
 *                        └─► ApplyResult ─┬─ outcome ─► the client that sent the command
 *                                         ├─ events ──► Watches ─► the clients that watch
 *                                         └─ expiry ──► Lessor: the leader's clock ─► proposes `expire`
 *
 *     State.get, State.list ─► KeySpace          State.snapshot, State.restore ─► every table
 *
 * `State.apply` looks up the command's rule in the registry and validates it (`parse`). A retry
 * gets the outcome stored in its session. Otherwise the command's table applies it, staging key
 * changes in a `Batch` that is committed in one revision or not at all.
 *
 * `State` owns all replicated data and changes only in `apply`; equal replicas have the same
 * `digest()`. `Watches` and `Lessor` are local to a node and are rebuilt from the state.
 *
 * ## To add a command
 *
 * If older nodes rejected a command that newer ones applied, the replicas would diverge for good.
 * So a new command, or a new field of a command, is proposed only once `ClusterVersion.require` has
 * passed. Stored logs must replay as they did, so the meaning of a released command never changes.
 * To add an extension table (`further` in the code):
 * 1. Write a {@linkcode TableKind}: its name, its command rules (`NAME-…`), at least one snapshot
 *    section, and `make`, which returns a {@linkcode ReplicatedTable}. To change keys, use
 *    `executor.batch`, `checkLease`, `checkSpace` and `commit`, as `replicated_keys.ts` does.
 * 2. If it belongs in this directory, add the command to `CommandBody` and its result to
 *    `CommandResults`, so that `KvClient.apply` accepts it, and export both from
 *    `lib/cluster/state`.
 * 3. Add the table to the `tables` that the node is composed with.
 * 4. Clients send the command with `KvClient.apply`, or as `{"op":"apply","command":…}` to
 *    `muster.kv`. `TALLY` in the tests is a complete example.
 *
 * Its log entries name the table, and every snapshot after its first command has a section for it.
 * The leader replies `NOT_READY` until every node in the configuration has confirmed that it has
 * the table. A node without the table stops when it encounters it.
 *
 * ## Semantics
 *
 * **Revisions.** An empty state is at revision 1. A command that changes keys increments it once,
 * for all its changes. Other commands (an empty delete, a failed comparison, a lease grant) do not.
 * A key has `createRevision <= modRevision <= revision`, and `version` counts its puts since
 * creation. Any revision from `compactedRevision` on can be read.
 *
 * **Order.** Keys are well-formed Unicode, ordered by code point, which is UTF-8 byte order.
 * JavaScript's `<` differs: it puts emoji before U+FF5E.
 *
 * **Errors** are data, and equal on every replica. A failed command changes nothing, but its
 * session stores the error.
 *
 * **Exactly once** (Raft dissertation, 6.3). A command with a session and a sequence is applied
 * once, and a retry gets the first outcome, even an error. A session retains its latest
 * `SESSION_RESULTS` outcomes, or fewer if they are large or all sessions together hold too many. If
 * the outcome was dropped or `acknowledged`, a retry fails with `STALE_SEQUENCE`: it is not applied
 * now, but may have been before. A client that keeps no more commands in flight than are retained
 * never sees this. A command of an ended session fails with `SESSION_EXPIRED` and is not applied.
 *
 * **Ids** of leases and sessions are 53 random bits, so an id from another cluster or from before a
 * restore does not match by chance. Applying must be deterministic, so the leader draws the id into
 * the command, and draws again on `ID_TAKEN`. Older logs use the log index instead.
 *
 * **Leases.** Each keep-alive increments the lease's counter. When a TTL runs out, the leader's
 * `Lessor` proposes `expire` with the counter that it saw, and the lease ends only if the counter
 * still matches. So a concurrent keep-alive saves it, and a deposed leader expires nothing. A new
 * leader restarts every TTL, so a lease may outlive its TTL. It ends early only if the leader's
 * clock jumps, by at most `LEASE_STEP_MS`, which holders allow for. The keys of all leases that one
 * command ends are deleted in one revision.
 *
 * **Locks** have their own commands, but their state is ordinary keys: `$lock/NAME/LEASE` holds
 * `{"state": "held" | "waiting"}` and is attached to the lease. So locks appear in lists, watches
 * and snapshots, and end with the lease. Unlike with etcd's client-side recipe, the next waiter
 * gets the lock in the revision that releases it, even if it is not watching, and a client needs
 * only one request. The queue is ordered by `createRevision`. The fencing token is the
 * `modRevision` of the holder's key, so it grows with each holder. Clients may read keys that start
 * with `$`, but not write them.
 *
 * **Watches** deliver every change once and in order. A watch is only a cursor into the shared
 * history, so a slow reader costs no memory. Each `take` returns the revision to resume from. If
 * that was compacted, the watch ends with `COMPACTED`, with the lowest remaining revision in its
 * details. A revision too large for one frame (a prefix delete, a lease's end) is split, and `skip`
 * counts the events already delivered, like etcd's fragments. A change finds its watches by looking
 * up its key, and its key's prefix of each watched length.
 *
 * **Advance.** A restore or a forced cluster may lose writes that clients have seen. `advance` then
 * raises the revision by `REGAINED_REVISIONS` and discards all history. Fencing tokens keep
 * growing, and older watches end with `COMPACTED` rather than skip the gap (as with `etcdutl
 * snapshot restore --bump-revision --mark-compacted`).
 *
 * **Snapshots** are point-in-time, but copy no values: versions are immutable, so a snapshot
 * collects references and is written in chunks while later commands are applied. It contains the
 * keys, their history since the compaction, leases, sessions and their results.
 *
 * ## As in etcd v3
 * - one revision for all keys; create revision, mod revision, version and lease of each key;
 * - the first write is at revision 2; empty deletes and failed comparisons add none;
 * - transactions: comparisons, then/else, reads that see earlier writes, no key changed twice;
 * - reads at old revisions; `COMPACTED` below the compaction; future revisions are refused;
 * - a put without a lease detaches the key; revoking a lease deletes its keys in one revision;
 * - watches from a given revision; `COMPACTED` names the lowest one left;
 * - keep-alives do not change revisions;
 * - locks: FIFO, bound to a lease, visible as keys;
 * - a quota for the size of the state.
 *
 * ## Differences from etcd
 * - keys are strings and values JSON; `<` and `>` compare only two numbers or two strings;
 * - ranges are one key or a prefix: no `range_end`, no sort orders, no counts;
 * - no nested transactions; no `prevKv`, `ignore_value`, `ignore_lease`;
 * - a transaction reads only the latest revision;
 * - one `expire` may end several leases in one revision; clients cannot choose ids;
 * - watches have no filters, and `nextRevision` replaces progress events;
 * - keep-alives are committed, in batches, so that new leaders and expiries agree on them;
 * - the state machine hands locks over, and sessions make commands exactly-once;
 * - the leader proposes compactions automatically ({@linkcode proposeCompaction}).
 *
 * | owns                                         | file                                       |
 * |----------------------------------------------|--------------------------------------------|
 * | the state: apply, read, snapshot             | `state.ts`                                 |
 * | commands and their results                   | `command.ts`, `command_result.ts`          |
 * | the table interface and registry             | `replicated_table.ts`, `table_registry.ts` |
 * | the built-in tables' commands                | `replicated_keys.ts`, `replicated_leases.ts`, `replicated_locks.ts`, `replicated_sessions.ts` |
 * | the built-in tables' data                    | `key_space.ts`, `lease_table.ts`, `lock_table.ts`, `session_table.ts` |
 * | the rights to read and write keys | `key_rights.ts` |
 * | listings of locks and leases                 | `lock_standings.ts`                        |
 * | applying one command atomically              | `command_executor.ts`, `batch.ts`          |
 * | transactions                                 | `transaction.ts`                           |
 * | a command's effect on keys stored in etcd    | `evaluate.ts`                              |
 * | versions of keys, their order and history    | `key_value.ts`, `ordered_keys.ts`, `key_history.ts`, `change_log.ts` |
 * | what is refused before the log               | `admission.ts`                             |
 * | validation of keys and values                | `checks.ts`, `json_value.ts`               |
 * | large values that stay unparsed              | `carried_places.ts`, `stored_value.ts`     |
 * | watches                                      | `watches.ts`                               |
 * | expiry of leases and sessions                | `lessor.ts`                                |
 * | when to compact                              | `compaction.ts`                            |
 * | writing and reading snapshots                | `snapshot.ts`, `snapshot_chunk.ts`         |
 * | strings that tables keep outside their index | `blobs.ts`                                 |
 * | key changes within another table's command   | `staged_keys.ts`                           |
 * | the hold of a restored cluster               | `hold_table.ts`                            |
 * | the cluster's epoch; version gates           | `epoch_table.ts`, `feature_gate.ts`        |
 * | the cluster version                          | `version_table.ts`                         |
 * | limits                                       | `limits.ts`                                |
 *
 * @module
 */
export type * from "./command.ts";
export type * from "./command_result.ts";
export { isIdTaken } from "./command_result.ts";
export {
  type DeleteEvent,
  entryOf,
  type KeyEvent,
  type KeyValue,
  type PutEvent,
  type PutVersion,
  type Selector,
  type Version,
} from "./key_value.ts";
export type { Blobs } from "./blobs.ts";
export { proposeCompaction } from "./compaction.ts";
export { evaluate, type Evaluation, leasesOf } from "./evaluate.ts";
export { needOfOperation, needOfReading } from "./key_rights.ts";
export type { Deletion, KeyChange, StoredPut } from "./key_history.ts";
export { type CapturedVersions, type History, KeySpace, type Page, pageOf } from "./key_space.ts";
export { type ExpiryAlive, Lessor, type LessorInput, type ProposeExpire } from "./lessor.ts";
export { LOCK_PREFIX, lockKey, lockOf } from "./lock_table.ts";
export { refusalOf } from "./admission.ts";
export { bad, checkKey, checkPut, CommandError, RESERVED_PREFIX } from "./checks.ts";
export { HIGHEST_REVISION } from "./replicated_keys.ts";
export type { CommandRule, ReplicatedTable, TableKind } from "./replicated_table.ts";
export {
  malformed,
  sectionOf,
  type SnapshotChunk,
  type SnapshotContents,
  type SnapshotEnd,
  type SnapshotHeader,
  type SnapshotItem,
  type SnapshotItems,
  type SnapshotSection,
} from "./snapshot_chunk.ts";
export {
  type KnownCommand,
  PROTOCOL_1_TABLES,
  type StateTables,
  TableRegistry,
} from "./table_registry.ts";
export { type Batch, versionOf } from "./batch.ts";
export type { Lease, LeaseTable } from "./lease_table.ts";
export {
  holderKey,
  type LeaseKeysStanding,
  type LeaseStanding,
  type LockStanding,
} from "./lock_standings.ts";
export type { LockTable } from "./lock_table.ts";
export type { RememberedOutcome, Session, SessionTable } from "./session_table.ts";
export { type CommandExecutor, leaseNotFound, type Tables } from "./command_executor.ts";
export { holds } from "./transaction.ts";
export { EPOCH_TABLE, epochOf } from "./epoch_table.ts";
export { featureGate } from "./feature_gate.ts";
export { type KeyChanges, stageKeys } from "./staged_keys.ts";
export { jsonBytes, jsonEquals, withValues } from "./json_value.ts";
export { VALUE_DEPTH } from "./limits.ts";
export { storedIfValid } from "./stored_value.ts";
export {
  type LeaseInfo,
  type ListOptions,
  type OwnedLease,
  type ReadOptions,
  type ReadOutcome,
  State,
  type StateStatus,
} from "./state.ts";
export { type Snapshot, SnapshotReader } from "./snapshot.ts";
export {
  compacted,
  type WatchAdded,
  Watches,
  type WatchNews,
  type WatchSource,
  type WatchStart,
} from "./watches.ts";
export { compareKeys, type Keyed } from "./ordered_keys.ts";
export * from "./hold_table.ts";
export * from "./version_table.ts";
