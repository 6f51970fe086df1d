/**
 * The shared state on an etcd that people run already: the same commands, answers and promises as
 * where the voters of the cluster keep it.
 *
 *     programs ─► EtcdEngine ─┬─ KeyCommands ── a plan ─► StampedRequests ─┐
 *                             ├─ EtcdLocks ──── claims ─► StampedRequests ─┼─► EtcdRequests ─► EtcdClient
 *                             ├─ EtcdLeases ─── one stream of keep-alives ─┤                  (the port)
 *                             └─ EtcdWatches ── one stream of watches ─────┘
 *
 * **How a put travels.** `EtcdEngine.apply` has the store's own rules check the command, and gives
 * it a number in the session of this node; a client brings a number of its own. `planCommand` makes
 * a transaction of it, `stamp` one that is done once, and `EtcdRequests` sends that until etcd
 * answers. The plan reads the answer as a result. While a few are under way, further ones on single
 * keys go together as parts of one transaction (`GatheredRequests`).
 *
 * **Exactly once.** A command leaves its sequence in a slot of its session, in the transaction that
 * does it, and the transaction looks there first: see `stamp`. A session is a lease, and the slots
 * live by it. When etcd says that a command was done before, at revision R, its result is reckoned
 * from the keys as they were at R - 1, by the code that does commands elsewhere (`evaluate`). Never
 * is a command sent without its stamp: of two puts, the retry of the first would undo the second.
 * An etcd that is full takes no stamps either. Then deletions go without one (`deleteFromFull`),
 * since nothing else makes room.
 *
 * **What etcd cannot compare.** `<` and `>` of values are about numbers and texts, and etcd orders
 * bytes. So the keys are read and judged here, and the rest is done on condition that they are as
 * they were; if not, all begins anew.
 *
 * **Leases** have ids that we draw, as etcd's own do not fit a JSON number. Their time is in whole
 * seconds, 2 at the least, rounded up; the holder is told what was granted. A grant that is sent
 * again makes another lease, and the one that nobody heard of ends by itself. In a secured cluster
 * a key says which program a lease is of (`LeaseOwners`), since etcd knows none.
 *
 * **Locks** are the keys `$lock/NAME/LEASE`, as everywhere. Nobody in etcd hands a lock over: see
 * `EtcdLocks` for who does it instead, and why only one waiter wakes.
 *
 * **Watches.** All questions for changes share one stream. A watch of etcd outlives its question
 * for a while, as the next one follows at once. When the stream breaks, or is silent, each watch
 * goes on over another from the revision behind the last one that it heard whole.
 *
 * **Who leads** is the node that put the key `master`, with a lease, while there was none; the term
 * is the revision that created it. Everybody watches the key, and stands when it is gone
 * (`Election`). A master stops leading by its own clock before its lease can end, so that never two
 * lead. When it dies, the next one leads as soon as etcd ends its lease, and not before, however
 * dead the others think it: they may be wrong.
 *
 * **One store, one cluster.** The first node writes its cluster's id below the prefix, and another
 * cluster that finds it there is refused (`claim`). If another etcd answers than at first, or this
 * one knows less than it did, the engine ends, and `onFailed` says why: the node has to stop.
 *
 * ## Other than where the voters keep the state
 * - Revisions have gaps: stamps, leases and other users of the same etcd take some, and so does a
 *   compare that fails. Commands on different keys that come at once may share one.
 * - A transaction has at most 126 operations, and fewer where it compares the order of values.
 * - Only the leases of the branch that is done have to live.
 * - The answer to a command that was acknowledged may still be known: `STALE_SEQUENCE` is rarer.
 * - etcd counts neither leases nor their keys: `TOO_MANY` is not said of them.
 * - Values that other programs put below the prefix and that are not JSON show as `{"$bytes": …}`,
 *   and equal nothing.
 * - `compact` is refused unless all of etcd is this cluster's, since others need its history.
 * - A watch that was quiet for long may end with `COMPACTED` if its stream breaks and etcd keeps
 *   less history than it takes to say that nothing happened: ten minutes by default.
 *
 * | owns                                                 | file                                     |
 * |------------------------------------------------------|------------------------------------------|
 * | the engine: which request goes where                 | `engine.ts`                              |
 * | what everything is called in etcd; values as bytes   | `key_names.ts`, `values.ts`              |
 * | whose prefix it is                                   | `owned_prefix.ts`                        |
 * | commands as transactions, and their answers          | `plans.ts`, `operations.ts`              |
 * | what etcd cannot compare                             | `order_compares.ts`                      |
 * | doing it once: the stamp, sending it, its late answer | `stamps.ts`, `stamped_requests.ts`, `commands.ts`, `replay.ts` |
 * | commands by their numbers, and what a refusal means  | `sent_commands.ts`                       |
 * | many commands at once, as one transaction            | `gathered_requests.ts`                   |
 * | deletions from an etcd that is full                  | `full_etcd.ts`                           |
 * | asking until there is an answer; whose etcd it is    | `requests.ts`, `reads.ts`                |
 * | what etcd's refusals mean                            | `errors.ts`                              |
 * | leases and sessions                                  | `leases.ts`, `lease_owners.ts`, `keep_alive_stream.ts` |
 * | locks                                                | `locks.ts`                               |
 * | further tables: whose contents are keys, and others  | `key_table.ts`, `table_copy.ts`          |
 * | distributed transactions                             | `transaction_store.ts`                   |
 * | watches: what one has heard, all of them, the stream | `watch_feed.ts`, `watches.ts`, `watch_stream.ts` |
 * | who leads: what a node does about it, and does it    | `election.ts`, `leader_key.ts`           |
 * | bounds                                               | `limits.ts`                              |
 *
 * @module
 */
export type { LeaderView } from "./election.ts";
export { EtcdEngine, type EtcdEngineOptions } from "./engine.ts";
export type { TableCopy } from "./table_copy.ts";
export type { LeaderKey, LeaderKeyOptions } from "./leader_key.ts";
