/**
 * The replicated state, in the model of etcd v3: keys with revisions, transactions, leases, locks,
 * sessions and watches. It is pure: consensus gives it committed log entries, and every replica
 * that applies the same entries is in the same state.
 *
 *     a log entry ─► State.apply ─► TableRegistry: which table? ─► its `apply`, with a CommandExecutor
 *                        │
 *                        └─► ApplyResult ─┬─ outcome ─► the client that sent the command
 *                                         ├─ events ──► Watches ─► the clients that watch
 *                                         └─ expiry ──► Lessor: the leader's clock ─► proposes `expire`
 *
 *     State.get, State.list ─► KeySpace          State.snapshot, State.restore ─► every table
 *
 * **How a command travels.** `State.apply` gets the data of a log entry. The registry finds the
 * command's rule, which checks it (`parse`). If the command is numbered and was applied before, its
 * session has the outcome. Otherwise its table applies it: changes of keys are collected in a
 * `Batch`, and committed at one revision, or not at all.
 *
 * **Who owns what.** `State` owns everything that is replicated, and changes only in `apply`.
 * `Watches` and `Lessor` belong to one node and are made anew from the state. Replicas that applied
 * the same commands at the same indexes have the same `digest()`.
 *
 * ## To add a command
 *
 * A command that older versions do not know must not reach them as one of theirs: they would refuse
 * it, newer nodes would do it, and the copies would differ for good. So the commands of the first
 * four tables never change, and neither do those of a table that was released. A new command
 * belongs to a new table, even if it only changes keys:
 * 1. Write a {@linkcode TableKind}: its name, the rules of its commands (`NAME-…`), at least one
 *    section, and `make`, which gives a {@linkcode ReplicatedTable}. To change keys, its `apply`
 *    uses `executor.batch`, `checkLease`, `checkSpace` and `commit`, as `replicated_keys.ts` does.
 * 2. If it belongs to this folder, add the command to `CommandBody` and its result to
 *    `CommandResults`, so that `KvClient.apply` takes it, and export both at the door of
 *    `lib/state`.
 * 3. Give the table to the constructor of `SharedState`, in the list of parts of `lib/node`.
 * 4. Clients send the command with `KvClient.apply`, or as `{"op":"apply","command":…}` to the
 *    service `muster.kv`. The tests of further tables have a complete one, `TALLY`, to begin from.
 *
 * Its log entries name the table, and every snapshot since its first command has a section of it.
 * The leader proposes such a command only when every node of the configuration has said that it has
 * the table; until then it answers `NOT_READY`. A node without the table stops when it meets it.
 *
 * ## What it does
 *
 * **Revisions.** An empty state is at revision 1, as in etcd. A command that changes keys adds one,
 * and all its changes have that revision. A command that changes none (a delete that finds nothing,
 * a compare that fails, a lease) adds none. A key has `createRevision <= modRevision <= revision`,
 * and a `version` that counts the puts since it was created. A read at a revision sees the keys as
 * they were then; `compactedRevision` is the lowest one that can be read.
 *
 * **Order.** Keys are listed in the order of their Unicode code points, which is that of their
 * UTF-8 bytes. JavaScript's `<` has another order: it puts emoji before U+FF5E. Keys must be
 * well-formed Unicode.
 *
 * **Errors** are data, and the same on every replica. A command that ends in one has changed
 * nothing, but its session remembers the error.
 *
 * **Exactly once** (Raft dissertation, 6.3). `session-open` gives a session. A command with the id
 * of a session and a sequence is applied once: a retry gets the first outcome, errors included. The
 * latest `SESSION_RESULTS` outcomes are kept, or fewer when they are large, or when all sessions
 * together have too many. A command whose outcome was dropped or `acknowledged` ends in
 * `STALE_SEQUENCE`: it is not applied now, and nobody knows any more whether it was before. A
 * client that has no more commands than that under way never sees this error. A command of a
 * session that has ended is `SESSION_EXPIRED`, and is not applied.
 *
 * **Ids** of leases and sessions are 53 random bits. The leader draws them and writes them into the
 * command, since applying must not draw anything. So an id from another cluster, or from before a
 * restore, does not mean a lease of now by chance. If an id is in use, the outcome is `ID_TAKEN`,
 * and the leader draws another one. Commands of older logs have no such id: there it is the log
 * index.
 *
 * **Leases.** Each keep-alive adds one to the counter of a lease. The leader's `Lessor` has a clock
 * of its own. When the TTL of a lease is over, it proposes `expire` with the counter that it saw.
 * The committed command ends the lease only if the counter is still the same: so a keep-alive that
 * came in between saves it, and a deposed leader ends nothing. A new leader gives every lease its
 * full TTL again, so a lease may live longer than its TTL. It lives shorter only if the leader's
 * clock leaps, and then by `LEASE_STEP_MS` at most, for which its holder is prepared. All keys of
 * the leases that one command ends are deleted at one revision.
 *
 * **Locks** are commands of their own, but their whole state is in ordinary keys:
 * `$lock/NAME/LEASE` has the value `{"state": "held" | "waiting"}` and is bound to the lease. So
 * locks show in lists, watches and snapshots, and go with the lease. In etcd a lock is a recipe of
 * client-side transactions. Here the next waiter gets the lock at the same revision at which it is
 * released, without being alive and watching, and a client in any language needs one request. The
 * queue is in the order of `createRevision`. The fencing token is the `modRevision` of the holder's
 * key: the revision at which it got the lock, greater than that of every holder before. Keys that
 * begin with `$` are reserved: clients may read them, and not write them.
 *
 * **Watches** tell each change once, in order and without a gap, from a revision on or from now. A
 * watch holds no changes but only the revision from which it has to read on in the common history,
 * so a slow reader costs no memory. Every `take` names the revision to resume from. When history is
 * compacted past it, the watch ends with `COMPACTED`, whose details name the lowest revision left.
 * An answer has to fit a frame: if one revision has more changes (a prefix was deleted, a lease
 * ended), it comes in parts, and `skip` says how many changes of it were told (etcd has fragments).
 * A change finds its watches by its key, and by the beginning of its key of each length that a
 * watched prefix has.
 *
 * **Advance.** After a restore from a backup, and when an operator forces a cluster on without its
 * majority, writes may be lost that others have seen. `advance` then raises the revision by
 * `REGAINED_REVISIONS` and forgets all history. So tokens still only grow, and an earlier watch
 * ends with `COMPACTED` instead of going on over the gap (as with `etcdutl snapshot restore
 * --bump-revision --mark-compacted`).
 *
 * **Snapshots** are of one moment, and yet copy no values. Versions never change, so a snapshot
 * only gathers references at once; it is written chunk by chunk while later commands are applied.
 * It has the keys, their history since the compaction, leases, sessions and their results.
 *
 * ## As in etcd v3
 * - one revision for all keys; create revision, mod revision, version and lease of each key;
 * - the first write is at revision 2; deletes that find nothing and compares that fail add none;
 * - transactions: compares, then/else, reads that see earlier writes, no key changed twice;
 * - reads at old revisions; `COMPACTED` below the compaction; future revisions are refused;
 * - a put without a lease detaches the key; revoking a lease deletes its keys at one revision;
 * - watches from a revision on; `COMPACTED` names the lowest one left;
 * - keep-alives do not change revisions;
 * - locks: first come, first served, bound to a lease, visible as keys;
 * - a quota for the size of the state.
 *
 * ## Other than in etcd, or left out
 * - keys are text and values JSON; `<` and `>` compare only two numbers or two texts;
 * - ranges are one key or a prefix: no `range_end`, no sort orders, no counts;
 * - no nested transactions; no `prevKv`, `ignore_value`, `ignore_lease`;
 * - a transaction reads only the present;
 * - one `expire` may end several leases at one revision; clients cannot choose ids;
 * - watches have no filters and no progress events, since `nextRevision` says the same;
 * - keep-alives are committed, many in one command, so that a new leader and an expiry agree on
 *   them;
 * - the state itself hands locks over; sessions do each command exactly once, which etcd does not;
 * - the leader proposes compactions by itself ({@linkcode proposeCompaction}).
 *
 * | owns                                                | file                                      |
 * |-----------------------------------------------------|-------------------------------------------|
 * | the state: applies, reads, snapshots                | `state.ts`                                |
 * | commands, their results, and why one is refused     | `command.ts`, `command_result.ts`, `checks.ts` |
 * | what a table is; which tables there are             | `replicated_table.ts`, `table_registry.ts` |
 * | the first four tables: their commands               | `replicated_keys.ts`, `replicated_leases.ts`, `replicated_locks.ts`, `replicated_sessions.ts` |
 * | the first four tables: their data                   | `key_space.ts`, `lease_table.ts`, `lock_table.ts`, `session_table.ts` |
 * | locks and leases, for whoever looks at all of them  | `lock_standings.ts` |
 * | applying one command, as a whole or not at all      | `command_executor.ts`, `batch.ts`         |
 * | transactions: checked, and done                     | `transaction.ts`                          |
 * | what a command does to keys that another store keeps | `evaluate.ts`                            |
 * | keys, values and versions; their order and history  | `key_value.ts`, `ordered_keys.ts`, `key_space.ts`, `key_history.ts`, `change_log.ts` |
 * | what keys and values may be, and how large          | `checks.ts`, `json_value.ts`              |
 * | watches                                             | `watches.ts`                              |
 * | the time of leases and sessions                     | `lessor.ts`                               |
 * | old history, forgotten                              | `compaction.ts`                           |
 * | snapshots: written and read; their chunks           | `snapshot.ts`, `snapshot_chunk.ts`        |
 * | strings that tables keep outside their index        | `blobs.ts`                                |
 * | key changes within another table's command          | `staged_keys.ts`                          |
 * | the cluster's epoch; version gates                  | `epoch_table.ts`, `feature_gate.ts`       |
 * | bounds                                              | `limits.ts`                               |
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
export type { BulkDelete, KeyChange, KeyHistory } from "./key_history.ts";
export { type CapturedVersions, type History, KeySpace, type Page, pageOf } from "./key_space.ts";
export { type ExpiryAlive, Lessor, type LessorInput, type ProposeExpire } from "./lessor.ts";
export { LOCK_PREFIX, lockKey, lockOf } from "./lock_table.ts";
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
export { featureGate, INTERRUPTED_ROTATION_GATE, ROLE_ACTIONS_GATE } from "./feature_gate.ts";
export { type KeyChanges, stageKeys } from "./staged_keys.ts";
export { jsonBytes, jsonEquals } from "./json_value.ts";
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
  type WatchAdded,
  Watches,
  type WatchNews,
  type WatchSource,
  type WatchStart,
} from "./watches.ts";
export { compareKeys, type Keyed } from "./ordered_keys.ts";
