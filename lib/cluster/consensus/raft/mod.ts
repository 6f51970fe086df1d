/**
 * Leader election and log replication: Raft as a pure state machine. "D" cites Ongaro's
 * dissertation. The *driver* (`../raft_node.ts`) does all I/O. A *durable* node has a data
 * directory; an *in-memory* node has none.
 *
 * ```text
 *            driver: ticks, messages, connections, proposals, reads
 *                             │ ConsensusInput
 *   ┌─────────────────────────▼──────────────────────────┐
 *   │ Consensus    routes inputs, answers queries        │
 *   │   ├─ Replica      term, vote, log, config, commit; │
 *   │   │               gathers effects, one persist     │
 *   │   ├─ Election     campaigns and votes              │
 *   │   ├─ follower.ts  append, snapshot                 │
 *   │   └─ Leader       one per term led: Progress per   │
 *   │                   node, reads, changes, transfer   │
 *   └─────────────────────────┬──────────────────────────┘
 *                             │ ConsensusEffect, in order
 *            driver: disk, connections, state, snapshots
 *
 *   autopilot: (config, progress, members) → next Change | transfer | nothing
 * ```
 *
 * ### Roles
 * ```text
 *   learner ──promoted──▶ follower ──timeout, disconnect───▶ pre-candidate ──majority──▶ candidate
 *                            ▲  ▲                                 │   ▲                      │
 *                            │  └───── append from a leader ──────┘   └─── split vote ───────┤
 *                            └── higher term, or quorum lost ◀───── leader ◀──majority───────┘
 * ```
 * `timeout-now` makes a follower a candidate at once. A node that is not a voter in its latest
 * configuration never campaigns, but it votes when asked, since it may be a voter without knowing.
 *
 * ### Messages
 * | type | from → to | reply |
 * |---|---|---|
 * | `vote-request` (`pre`) | (pre-)candidate → voters | `vote` |
 * | `append` | leader → voters and learners | `appended` (none for a matching commit update) |
 * | `timeout-now` | leader → transfer target | an election |
 * | `read-request` | follower → leader | `read-reply` |
 *
 * Followers get a new commit index with the next entries, or 2 ms later in an empty `append`.
 * Replies to clients do not wait for that. The driver carries snapshots over the data connection
 * (`send-snapshot`, `snapshot-received`), and the receiver replies with `appended`.
 *
 * ### The driver's obligations
 * - Perform effects in order, and all of them before the next input. `persist`, `install` and
 *   `compact` must become durable in that order: at once, or as described under "Slow disks". A
 *   failed one must stop the node.
 * - Group the inputs of one turn in a `batch`: one `persist`, one `append` per follower.
 * - Flush connections before syncing. A leader's appends precede its `persist` when that is safe (D
 *   §10.2.1): the term is durable, this write commits nothing, and no entry is a configuration.
 * - Flush connections before `apply`, which may be slow and would delay replies to the leader.
 *
 * ### Slow disks
 * After `syncInBackground`, the driver reports each durable `persist` and `install` with `synced`,
 * and inputs go on meanwhile. Only these wait for the disk:
 * - acknowledgements, votes and vote requests (`unsynced.ts`). A follower answers each heartbeat
 *   with a *receipt* instead, which keeps the leader in office and the entries coming;
 * - a leader's own share of a majority (D §10.2.1). The other voters can commit without it, and it
 *   hands over if that lasts (`leader_disk.ts`);
 * - becoming leader, and a node's part in any further election while its vote is unsynced.
 *
 * So a node may apply a committed entry before its own disk has it. The store records that commit
 * index only afterwards.
 *
 * ### Timing
 * With `E = electionTimeoutMs`, `J = electionJitterMs` (default E; at least half of a raised E)
 * and `H = heartbeatMs`:
 * - A follower campaigns `E + random·J` after the leader's last message. While the leader is known
 *   to be lost, it repeats a pre-vote every E/20 to E/10, and starts one as soon as it has refused
 *   a voter whose log is behind. Of two simultaneous pre-votes, the one with the greater id yields.
 * - A voter refuses votes and pre-votes for `E` after the leader's last message (D §4.2.3), unless
 *   the leader requested the election, announced that it stepped down, or was disconnected from it.
 * - Replies echo an append's `sentAt`. A leader serves while a majority has acknowledged an append
 *   sent in the last `0.9·E`, and otherwise steps down. It checks this before every input.
 *
 * So the old leader stops before a new one is elected. A voter that acknowledged an append sent at
 * `s` neither campaigns nor votes before `s + E`. Every majority includes such a voter, and the old
 * leader refuses writes from `s + 0.9·E`; the margin covers clock drift and late timers. When
 * connections *break*, voters do not wait, but the old leader also sees the breaks and steps down
 * once it has lost a majority. Safety never depends on this timing: reads are confirmed by a round
 * of messages, and writes by a majority's logs.
 *
 * *Distant voters.* A leader's first replies arrive two round trips after its campaign began, so no
 * leader would last if a round trip took over E/3. The leader therefore raises E to three round
 * trips of its nearest majority (the median of recent heartbeats; at first, its election), up to
 * `electionTimeoutMostMs`. Appends carry a non-default E, and followers adopt it. While E changes,
 * the leader assumes the shortest value that a voter may still use.
 *
 * *Stable latency.* After a majority has acknowledged every heartbeat on time for 20 s, the leader
 * lowers E to `electionTimeoutLeastMs`, and J is E/5. The first late reply ends that.
 *
 * *Busy hosts.* E rises after a stall of the leader, its disk or a majority, and after repeated
 * elections (`backoff.ts`); the next leader inherits that. A follower's own stall (`stalled`) does
 * not count towards its timeout. A leader's does, since the others may have elected another.
 *
 * With the `lan` profile (H 150, E 500 to 700), a silent partition costs 0.4 to 0.6 s plus two
 * round trips at stable latency, and otherwise 0.7 to 1.4 s, usually under 1 s (see `FIGURES.md`).
 * A crash that closes connections costs two round trips, plus E/{@linkcode CANDIDATES_A_TIMEOUT}
 * for each dead voter that is earlier in the campaign order.
 *
 * ### Rolled-back data directories
 * Raft assumes that disks keep their data. If a data directory is rolled back, two nodes may commit
 * different entries at one index. A node emits `contradicted` and stops when:
 * - a leader's append or snapshot has a different term at an index that is committed here. A
 *   rolled-back single voter can repeat a term, so each no-op and append carries the leader's
 *   `life` (its process), and the same term from another life counts as different;
 * - an append's `held` shows that this node acknowledged more than its log has;
 * - a reply shows that a follower committed more than the leader's log has.
 *
 * The commit index is stored after each `apply`, without a sync. Otherwise a restarted node would
 * silently truncate contradicting entries, and could read nothing until it found a leader. Not
 * detected: conflicts inside both nodes' snapshots, or past a commit index lost in a power failure.
 * A rolled-back follower that returns under a new leader just catches up. What it had acknowledged
 * is then lost if the rest of that majority is gone, which shows only if one of them returns.
 *
 * ### Newer tables
 * An entry whose command belongs to a state table newer than protocol 1 names it in `table`.
 * Clients cannot set that field, so data accepted by an older leader is never taken for such a
 * command. Nodes list the newer tables that they support in `appended`, once per round. The leader
 * appends such a command only if every voter and learner has reported support on its current
 * connection, or if one was applied before. The driver stops a node that must apply a command of an
 * unknown table.
 *
 * ### The voter floor and the second copy
 * A configuration lists its in-memory nodes (`memory`). A durable voter can return with its log, so
 * a dead one of three is kept until another durable node has caught up. Two consecutive entries
 * then remove it (`vacant`) and promote the other. In the opposite order there would be four voters
 * that need all three live ones. `autopilot.ts` has the full rules.
 *
 * A single voter's **commit index** waits for a durable learner that is in sync (`second_copy.ts`):
 * `commit = min(own last index, highest match of such learners)`. A new leader treats existing
 * durable learners as in sync, since earlier acknowledgements may have relied on them. The second
 * of two voters is demoted and stays in sync. A leader of two voters does not remove itself.
 *
 * The `copies` effect reports in how many logs and on how many disks an acknowledged entry is (see
 * `countsOf`).
 *
 * ### Departures from the dissertation
 * - Heartbeats are appends (as in D §3.5, unlike etcd), so one path detects lost messages and lost
 *   connections.
 * - A broken connection to the leader starts a pre-vote at once. Connected voters still refuse.
 * - The initial configuration is a snapshot at index 0, not an entry.
 * - Check-quorum counts from the *send* time, so it needs no bound on message delay.
 * - A refused candidate retries after E/10 to E/4. Its pre-vote showed that there is no leader, so
 *   the vote was split, which is common with two voters left.
 * - A learner is promoted when its lag is small (D §4.2.1 counts rounds).
 * - A leader that removes itself serves until that commits, and then transfers leadership.
 *
 * @module
 */
export * from "./autopilot.ts";
export * from "./consensus.ts";
export type * from "./effect.ts";
export * from "./entry.ts";
export type * from "./input.ts";
export { TRAILING_ENTRIES } from "./limits.ts";
export * from "./messages.ts";
export type * from "./options.ts";
export * from "./parse.ts";
export * from "./quorum.ts";
export * from "./rules.ts";
export * from "./second_copy.ts";
export type * from "./status.ts";
