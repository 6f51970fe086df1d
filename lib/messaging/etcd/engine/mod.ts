/**
 * The shared state on an existing etcd, with the embedded backend's commands and guarantees.
 *
 *     programs ─► EtcdEngine ─┬─ KeyCommands ── a plan ─► StampedRequests ─┐
 *                             ├─ EtcdLocks ──── claims ─► StampedRequests ─┼─► EtcdRequests ─► EtcdClient
 *                             ├─ EtcdLeases ─── one stream of keep-alives ─┤                  (the port)
 *                             └─ EtcdWatches ── one stream of watches ─────┘
 *
 * **A put.** `EtcdEngine.apply` validates the command with the store's rules, and numbers it in
 * this node's session unless the client has. `planCommand` turns it into a transaction, `stamp`
 * makes that idempotent, and `EtcdRequests` retries it until etcd replies. The plan converts the
 * reply to a result. Under load, single-key commands are batched (`BatchedRequests`).
 *
 * **Exactly once.** A command's transaction first checks and then writes its *stamp*: its sequence
 * number, in a slot attached to the session's lease (see `stamp`). If the stamp shows that it was
 * already applied at revision R, `evaluate` recomputes its result from the keys at R - 1. Without
 * stamps, the retry of one put could undo a later one. The exception is a full etcd, which refuses
 * stamps: deletions then go without (`deleteFromFull`), since nothing else frees space.
 *
 * **Ordering comparisons.** `<` and `>` compare numbers and strings, but etcd compares bytes. So
 * those keys are read and compared here, and the rest runs only if they are unchanged; otherwise
 * the command starts over.
 *
 * **Leases** have ids that we draw, as etcd's own do not fit a JSON number. TTLs are rounded up to
 * seconds, at least 2, and the holder is told the granted TTL. A retried grant creates a second
 * lease, and the orphan expires. In a secured cluster a key records the owner (`LeaseOwners`).
 *
 * **Locks** are the keys `$lock/NAME/LEASE`, as in the embedded backend. See `EtcdLocks` for how
 * they are handed over, waking only one waiter.
 *
 * **Watches** share one stream. An etcd watch is kept briefly after a poll, since the next follows
 * at once. If the stream breaks or goes silent, each watch resumes on a new one after its last
 * complete revision.
 *
 * **The master** is the node that created the key `master` with its lease, and the term is the
 * key's create revision. All members watch the key and campaign when it disappears (`Election`). A
 * master steps down by its own clock before its lease can expire, so two never lead at once. After
 * a crash the next leads only once etcd expires the lease, since failure detection may be wrong.
 *
 * **One store, one cluster.** The first node writes its cluster id under the prefix, and other
 * clusters are refused (`claim`). If a different etcd responds, or its revision goes backwards, the
 * engine calls `onFailed` and the node must stop.
 *
 * ## Differences from the embedded backend
 * - Revisions have gaps: stamps, leases, failed comparisons and other users of etcd take some.
 *   Concurrent commands on different keys may share one.
 * - A transaction has at most 126 operations, and fewer if it compares the order of values.
 * - Only the leases of the branch that runs must be live.
 * - An acknowledged command's result may still be available, so `STALE_SEQUENCE` is rarer.
 * - Leases and their keys are not counted, and never cause `TOO_MANY`.
 * - Non-JSON values from other applications appear as `{"$bytes": …}`, and equal nothing.
 * - `compact` is refused unless this cluster owns all of etcd, since others may need the history.
 * - A long-idle watch may end with `COMPACTED` if its stream breaks and etcd keeps less history
 *   than its progress notification interval: ten minutes by default.
 *
 * | owns                                      | file                                             |
 * |-------------------------------------------|--------------------------------------------------|
 * | the engine, which dispatches requests     | `engine.ts`                                      |
 * | the key layout and value encoding         | `key_names.ts`, `values.ts`                      |
 * | ownership of the prefix                   | `owned_prefix.ts`                                |
 * | commands as etcd transactions             | `plans.ts`, `operations.ts`                      |
 * | `<` and `>` on values                     | `order_compares.ts`                              |
 * | exactly-once: stamps, recomputed results  | `stamps.ts`, `stamped_requests.ts`, `commands.ts`, `replay.ts` |
 * | numbering of commands                     | `sent_commands.ts`                               |
 * | batching                                  | `batched_requests.ts`                            |
 * | deletions from a full etcd                | `full_etcd.ts`                                   |
 * | retries, and checks of etcd's identity    | `requests.ts`                                    |
 * | reads                                     | `reads.ts`                                       |
 * | etcd's errors as ours                     | `errors.ts`                                      |
 * | leases and sessions                       | `leases.ts`, `lease_owners.ts`, `keep_alive_stream.ts` |
 * | locks                                     | `locks.ts`                                       |
 * | extension tables, as keys or as snapshots | `key_table.ts`, `table_copy.ts`                  |
 * | distributed transactions                  | `transaction_store.ts`                           |
 * | watches: buffer, polls, stream            | `watch_feed.ts`, `watches.ts`, `watch_stream.ts` |
 * | leader election: logic and I/O            | `election.ts`, `leader_key.ts`                   |
 * | limits                                    | `limits.ts`                                      |
 *
 * @module
 */
export type { LeaderView } from "./election.ts";
export { EtcdEngine, type EtcdEngineOptions } from "./engine.ts";
export type { TableCopy } from "./table_copy.ts";
export type { LeaderKey, LeaderKeyOptions } from "./leader_key.ts";
