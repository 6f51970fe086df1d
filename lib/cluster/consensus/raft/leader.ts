import type { Json, Millis, NodeId } from "../../../base/core/mod.ts";
import { APPEND_ENTRIES, PROMOTE_LAG } from "./limits.ts";
import { changeConfig } from "./config_history.ts";
import type { RefusalCode } from "./effect.ts";
import { hasFolder, type Index, type Term } from "./entry.ts";
import { backtrack, lastSendable, Replication } from "./replication.ts";
import type { Change, Proposal, RequestId } from "./input.ts";
import { LeaderDisk } from "./leader_disk.ts";
import type { Appended } from "./messages.ts";
import { Pace } from "./pace.ts";
import { Progress } from "./progress.ts";
import { majorityValue } from "./quorum.ts";
import { LeaderReads } from "./reads.ts";
import type { Replica } from "./replica.ts";
import { type Counts, SecondCopy } from "./second_copy.ts";
import type { ProgressStatus } from "./status.ts";
import { mostAdvancedVoter, Transfer } from "./transfer.ts";

/** The fraction of the election timeout for which a majority's reply lets the leader serve. */
const SERVING_PART = 0.9;

/** The leader's state for one term, from its initial no-op until it steps down. */
export class Leader {
  readonly term: Term;
  readonly reads: LeaderReads;
  readonly #replica: Replica;
  readonly #progress = new Map<NodeId, Progress>();
  readonly #replication: Replication;
  /** Removed nodes, with the index that removed them. They get appends until they commit it. */
  readonly #departing = new Map<NodeId, Index>();
  /** The index of this term's no-op. */
  readonly #firstIndex: Index;
  #round = 0;
  readonly #pace: Pace;
  #heartbeatAt: Millis;
  #uncommittedBytes = 0;
  #transfer: Transfer | undefined;
  readonly #second: SecondCopy;
  readonly #disk: LeaderDisk;
  /** Until when this node's own stall explains a lack of replies. */
  #excusedUntil: Millis = -Infinity;
  /** Until when, after a stall, replies are processed before the quorum is checked. */
  #readsRepliesUntil: Millis = -Infinity;
  /** The counts last reported in a `copies` effect. */
  #told: Counts | undefined;

  constructor(replica: Replica, electedSince: Millis) {
    this.#replica = replica;
    this.term = replica.term;
    this.reads = new LeaderReads(replica);
    this.#replication = new Replication(replica, this.#progress);
    this.#heartbeatAt = replica.now;
    const next = replica.log.lastIndex + 1;
    // The duration of the election is the first round-trip estimate.
    this.#pace = new Pace(replica);
    this.#pace.follow(replica.now - electedSince, 0);
    // The election confirmed a quorum as of `electedSince`.
    this.#trackConfig(next, electedSince);
    this.#second = new SecondCopy(replica, this.#progress);
    this.#disk = new LeaderDisk(replica);
    this.#firstIndex = this.#append("noop", replica.life ?? null);
  }

  get transferTarget(): NodeId | undefined {
    return this.#transfer?.to;
  }

  /** Whether a configuration change may be proposed now (D §4.1). */
  get canChange(): boolean {
    const { commitIndex, configs, rules } = this.#replica;
    const isPending = configs.latest.index > commitIndex;
    return rules.mayChangeConfig(commitIndex >= this.#firstIndex, isPending);
  }

  /** The replication level of every acknowledged entry. */
  get counts(): Counts {
    return this.#second.counts(this.#replica.commitIndex >= this.#firstIndex);
  }

  get deadline(): Millis {
    return Math.min(
      this.#heartbeatAt,
      this.#replication.commitUpdateAt,
      this.servesUntil(),
      this.#second.deadline,
      this.#transfer?.deadline ?? Infinity,
    );
  }

  get progress(): Record<NodeId, ProgressStatus> {
    const { lastIndex } = this.#replica.log;
    return Object.fromEntries(
      [...this.#progress].map(([node, { state, match, next, lastHeard, answeredAt }]) => [
        node,
        {
          state,
          match,
          next,
          lag: Math.max(0, lastIndex - match),
          lastHeard,
          answeredAt: answeredAt === -Infinity ? undefined : answeredAt,
          isInStep: this.#second.isInStep(node),
        },
      ]),
    );
  }

  /** The voters that have not acknowledged an append recent enough to count towards the quorum. */
  missingVoters(): NodeId[] {
    if (this.#replica.now < this.#excusedUntil) return [];
    return this.#replica.otherVoters().filter((voter) => {
      const progress = this.#progress.get(voter);
      return progress === undefined || this.#replica.now >= this.#isFollowedUntil(progress);
    });
  }

  /** After a stall: whether unread replies to the last heartbeat would keep it serving. */
  get mayBeConfirmed(): boolean {
    return this.#replica.now < this.#readsRepliesUntil;
  }

  /** Steps down if no majority has replied recently. Runs before every input. */
  checkQuorum(): void {
    const replica = this.#replica;
    if (replica.now < this.servesUntil()) return;
    const isOwnFault = replica.now < this.#excusedUntil;
    const cause = isOwnFault ? "this node was stalled" : "no majority of the voters answers";
    replica.follow(replica.term, undefined, cause);
  }

  /** This process did not run for that long, which is no fault of the other nodes or the disk. */
  stalled(stalledMs: Millis): void {
    const { heartbeatMs, now } = this.#replica;
    // A voter's last reply is normally up to a heartbeat old, and a stall shows only at the next.
    const wasConfirmed =
      this.#ofMajority(({ confirmedAt }) => confirmedAt) > now - stalledMs - 3 * heartbeatMs;
    if (wasConfirmed) {
      this.#excusedUntil = now + heartbeatMs;
      const confirmedAt = this.#heartbeatAt - heartbeatMs;
      this.#readsRepliesUntil = Math.min(
        this.#excusedUntil,
        this.#isFollowedUntil({ confirmedAt }),
      );
    }
    this.#second.stalled(stalledMs);
    this.#disk.reset();
  }

  tick(): void {
    const { now } = this.#replica;
    if (this.#transfer === undefined || now < this.#transfer.deadline) return;
    this.#transfer.end(false);
    this.#transfer = undefined;
  }

  propose(proposals: readonly Proposal[]): void {
    for (const { request, data, table, isTableUsed = false } of proposals) {
      const older = table === undefined || isTableUsed ? [] : this.#nodesWithout(table);
      if (this.#transfer !== undefined) {
        this.refuse(request, "NOT_MASTER", "Leadership is being handed over");
      } else if (this.#uncommittedBytes >= this.#replica.uncommittedBytes) {
        this.refuse(request, "OVERLOADED", "Too many writes are waiting for a majority");
      } else if ((this.#replica.unsynced?.bytes ?? 0) >= this.#replica.uncommittedBytes) {
        this.refuse(request, "OVERLOADED", "Too many writes are waiting for the master's disk");
      } else if (older.length > 0) {
        const reason = `Not every voter and learner has reported support for "${table}"`;
        this.refuse(request, "NOT_READY", reason, older);
      } else {
        this.#replica.expect(this.#append("command", data, table), request);
      }
    }
  }

  change(request: RequestId, change: Change): void {
    const replica = this.#replica;
    if (this.#transfer !== undefined) {
      return this.refuse(request, "NOT_MASTER", "Leadership is being handed over");
    }
    if (!this.canChange) {
      return this.refuse(request, "OVERLOADED", "Another configuration change is in progress");
    }
    const progress = this.#progress.get(change.node);
    const isBehind = progress?.state !== "replicate" ||
      progress.answeredAt + replica.electionTimeoutMs < progress.confirmedAt ||
      progress.match + PROMOTE_LAG < replica.log.lastIndex;
    if (change.type === "promote" && isBehind) {
      return this.refuse(request, "OVERLOADED", `${change.node} has not caught up yet`);
    }
    const before = replica.config;
    const config = changeConfig(before, change);
    if (typeof config === "string") return this.refuse(request, "BAD_REQUEST", config);
    if (config.voters.length === 1 && config.voters[0] !== replica.id) {
      // If this change never committed, the remaining voter would need this node's vote, and be
      // refused because its log is shorter.
      const reason = "With two voters, the leader must transfer leadership before it leaves";
      return this.refuse(request, "BAD_REQUEST", reason);
    }
    const index = this.#append("config", config);
    replica.expect(index, request);
    for (const node of this.#progress.keys()) {
      const isMember = config.voters.includes(node) || config.learners.includes(node);
      if (!isMember) this.#departing.set(node, index);
      else this.#departing.delete(node);
    }
    this.#trackConfig(index, -Infinity);
    this.#second.follow(before);
  }

  /** Transfers leadership: brings the target up to date, then sends it `timeout-now`. */
  transfer(request: RequestId, to?: NodeId): void {
    const replica = this.#replica;
    if (this.#transfer !== undefined) {
      return this.refuse(request, "OVERLOADED", "Leadership is already being handed over");
    }
    const target = to ?? mostAdvancedVoter(replica, this.#progress);
    if (target === undefined || !replica.otherVoters().includes(target)) {
      const reason = target === undefined
        ? "No other node is a voter"
        : "Only another voter can take over, and that member is not one";
      return this.refuse(request, "BAD_REQUEST", reason);
    }
    this.#transfer = new Transfer(replica, request, target);
    this.#transfer.advance(this.#progress.get(target));
  }

  /** Whether this leader replicates to a node. Replies from other nodes are ignored. */
  tracks(node: NodeId): boolean {
    return this.#progress.has(node);
  }

  /** Handles the reply to an append. */
  appended(from: NodeId, answer: Appended): void {
    const replica = this.#replica;
    const progress = this.#progress.get(from);
    if (progress === undefined || answer.term !== this.term) return;
    progress.lastHeard = replica.now;
    if (answer.tables !== undefined) progress.tables = answer.tables;
    if (answer.round > 0 && answer.round <= this.#round) {
      progress.round = Math.max(progress.round, answer.round);
      const sentAt = Math.min(answer.sentAt, replica.now);
      progress.confirmedAt = Math.max(progress.confirmedAt, sentAt);
      if (answer.received === undefined) {
        progress.answeredAt = Math.max(progress.answeredAt, sentAt);
      }
      progress.roundTrips.add(replica.now - sentAt);
    }
    if (answer.received !== undefined) {
      return progress.received(Math.min(answer.received, replica.log.lastIndex));
    }
    if (!answer.ok) return backtrack(replica, progress, answer);
    if (answer.index > replica.log.lastIndex) {
      // This leader never sent that index, so the follower committed entries that it lacks.
      const { index } = answer;
      return replica.emit({ type: "contradicted", by: from, index, how: "leader-behind" });
    }
    progress.agreed(answer.index);
    const hasSnapshot = progress.state !== "snapshot" || progress.match >= progress.pendingSnapshot;
    if (progress.state !== "replicate" && hasSnapshot) progress.replicate();
    if (from === this.#transfer?.to) this.#transfer.advance(progress);
  }

  /** Appends in flight to this node are probably lost. */
  linkBroken(node: NodeId): void {
    const progress = this.#progress.get(node);
    if (progress === undefined) return;
    if (progress.state === "replicate") progress.probe();
    progress.confirmedAt = -Infinity;
    progress.answeredAt = -Infinity;
    // It may reconnect with a different version.
    progress.tables = [];
    this.#second.interrupt(node);
    this.#excusedUntil = -Infinity;
    this.checkQuorum();
  }

  /** Stops waiting for a node that is dead or has left. */
  nodeGone(node: NodeId): void {
    this.#second.interrupt(node);
  }

  /** Appends sent before this connection existed are lost. */
  linkMade(node: NodeId): void {
    const progress = this.#progress.get(node);
    if (progress === undefined) return;
    if (progress.state === "replicate") progress.probe();
    this.#heartbeatAt = this.#replica.now;
  }

  /** Announces a longer election timeout at once, before heavy writes delay the replies. */
  bulkWrite(bytes: number): void {
    if (this.#pace.countBulk(bytes)) this.#heartbeatAt = this.#replica.now;
  }

  /** Raises the election timeout as if a stall of `stallMs` had occurred, and sends it at once. */
  expectStall(stallMs: Millis): void {
    const { backoff, now } = this.#replica;
    backoff.stalled(now, stallMs);
    this.#heartbeatAt = now;
  }

  /** The last known log positions of responsive followers. */
  followerPositions(): Index[] {
    const since = this.#replica.now - this.#replica.longestTimeoutMs;
    return [...this.#progress.values()]
      .filter(({ state, lastHeard = -Infinity }) => state !== "snapshot" && lastHeard >= since)
      .map(({ state, match, next }) => state === "probe" ? next - 1 : match);
  }

  /** The positions that trimming must not pass: a disconnected follower may lag by `graceBytes`. */
  trimLimits(graceBytes: number): Index[] {
    const { log, commitIndex } = this.#replica;
    const oldest = log.startOfTail(commitIndex, { entries: Infinity, bytes: graceBytes });
    const matches = [...this.#progress.values()]
      .filter(({ state, next }) => state === "replicate" || (state === "probe" && next >= oldest))
      .map(({ match }) => match);
    return [...matches, ...this.followerPositions()];
  }

  snapshotSent(node: NodeId, index: Index): void {
    const progress = this.#progress.get(node);
    if (progress?.state !== "snapshot") return;
    progress.probe(Math.max(progress.match, progress.pendingSnapshot, index) + 1);
  }

  snapshotFailed(node: NodeId): void {
    const progress = this.#progress.get(node);
    if (progress?.state !== "snapshot") return;
    progress.probe();
    // Do not retry before the next heartbeat.
    progress.isProbing = true;
  }

  readRequest(from: NodeId, read: number): void {
    if (this.#progress.has(from)) this.reads.add({ node: from, read });
  }

  /** Ends a turn: commits what a majority has stored, and sends pending appends. */
  settle(): void {
    const replica = this.#replica;
    this.#second.look();
    // Report a lower replication level before acknowledging anything at that level.
    this.#tellCounts(true);
    this.#advanceCommit();
    this.#tellCounts(false);
    if (this.#handOverWhenRemoved()) return;
    // Finish the current round first, so that reads which missed it can start theirs now.
    this.#confirmReads();
    const isHeartbeat = replica.now >= this.#heartbeatAt;
    const canRead = replica.rules.mayRead(replica.commitIndex >= this.#firstIndex);
    const isReadRound = this.reads.wantsRound && canRead;
    if (isHeartbeat || isReadRound) this.#round++;
    if (isHeartbeat) this.#beat();
    if (isReadRound) this.reads.begin(this.#round);
    this.#replication.sendAll(this.#round, isHeartbeat || isReadRound);
    this.#confirmReads();
    for (const [node, index] of this.#departing) {
      const isTold = (this.#progress.get(node)?.toldCommit ?? Infinity) >= index;
      if (isTold || replica.commitIndex > index + APPEND_ENTRIES) {
        this.#departing.delete(node);
        this.#progress.delete(node);
      }
    }
    if (isHeartbeat) this.#handOverWhenStalled();
  }

  #confirmReads(): void {
    if (this.reads.isConfirming) this.reads.confirm(this.#ofMajority(({ round }) => round));
  }

  /** Schedules the next heartbeat and adapts the election timeout to the nearest majority. */
  #beat(): void {
    const replica = this.#replica;
    this.#heartbeatAt = replica.now + replica.heartbeatMs;
    const roundTripMs = -this.#ofMajority((progress) => -progress.roundTrips.median);
    const waitedMs = replica.now - this.#ofMajority((progress) => progress.confirmedAt);
    if (roundTripMs !== Infinity) this.#pace.follow(roundTripMs, waitedMs);
  }

  /** Ends pending reads and any transfer after this node has stepped down. */
  end(code: RefusalCode, missing: NodeId[]): void {
    this.reads.end(code, missing);
    const transfer = this.#transfer;
    if (transfer === undefined) return;
    transfer.end(transfer.isSent && code !== "NO_QUORUM");
  }

  /** Reports that a request did not enter the log. */
  refuse(
    request: RequestId,
    code: RefusalCode,
    reason: string,
    missing: NodeId[] = [],
  ): void {
    const { leader } = this.#replica;
    this.#replica.emit({ type: "refused", request, code, reason, leader, missing });
  }

  /** The other voters and learners that have not reported support for a table. */
  #nodesWithout(table: string): NodeId[] {
    const { config: { voters, learners }, id } = this.#replica;
    return [...voters, ...learners].filter((node) =>
      node !== id && this.#progress.get(node)?.tables.includes(table) !== true
    );
  }

  #append(type: "noop" | "command" | "config", data: Json, table?: string): Index {
    const { index } = this.#replica.appendNew(type, data, table);
    const bytes = this.#replica.log.bytesAt(index);
    this.#uncommittedBytes += bytes;
    this.#pace.appendedBytes += bytes;
    return index;
  }

  #trackConfig(next: Index, confirmedAt: Millis): void {
    const { config, id, now } = this.#replica;
    for (const node of [...config.voters, ...config.learners]) {
      if (node === id || this.#progress.has(node)) continue;
      this.#progress.set(node, new Progress(next, Math.min(confirmedAt, now)));
    }
  }

  /** The highest value that a majority of voters has reached. This node counts as `own`. */
  #ofMajority(valueOf: (progress: Progress) => number, own = Infinity): number {
    const { config, id } = this.#replica;
    return majorityValue(config.voters.map((voter) => {
      const progress = this.#progress.get(voter);
      return voter === id ? own : progress === undefined ? -Infinity : valueOf(progress);
    }));
  }

  /** When this leader steps down, unless a majority replies first. */
  servesUntil(): Millis {
    return this.#ofMajority((progress) => this.#isFollowedUntil(progress));
  }

  /** Until when a voter will not support another leader, given the shortest timeout it may use. */
  #isFollowedUntil({ confirmedAt }: Pick<Progress, "confirmedAt">): Millis {
    return confirmedAt + SERVING_PART * this.#pace.shortestSince(confirmedAt);
  }

  #advanceCommit(): void {
    const replica = this.#replica;
    const { log, rules, commitIndex, config, id } = replica;
    if (log.lastIndex <= commitIndex) return;
    const own = rules.ownMatch(replica.syncedIndex, log.lastIndex);
    // An entry may commit before the leader has synced it, but only if every voter has a disk.
    // Otherwise a majority without the leader could leave it on fewer disks.
    const isDurable = config.voters.every((voter) => hasFolder(config, voter));
    const agreed = Math.min(
      this.#ofMajority(({ match }) => match, own),
      isDurable ? Infinity : own,
    );
    if (agreed <= commitIndex) return;
    const isAlone = config.voters.length === 1 && config.voters[0] === id;
    const index = isAlone ? this.#second.limit(agreed) : agreed;
    if (!rules.mayCommit(log.termAt(index) ?? 0, this.term)) return;
    this.#uncommittedBytes -= log.bytesBetween(commitIndex + 1, index);
    // Entries from earlier terms were never counted.
    this.#uncommittedBytes = Math.max(0, this.#uncommittedBytes);
    replica.commitTo(index);
  }

  /** Emits `copies` when the counts change, or with `isFewerOnly` only when they decrease. */
  #tellCounts(isFewerOnly: boolean): void {
    const { copies, disks } = this.counts;
    const told = this.#told;
    const counts = isFewerOnly && told !== undefined
      ? { copies: Math.min(copies, told.copies), disks: Math.min(disks, told.disks) }
      : { copies, disks };
    if (counts.copies === told?.copies && counts.disks === told.disks) return;
    this.#told = counts;
    this.#replica.emit({ type: "copies", ...counts });
  }

  #handOverWhenStalled(): void {
    const replica = this.#replica;
    // The next leader needs a majority without this node, which cannot store a vote.
    const isAnswering = ({ answeredAt }: Progress) =>
      answeredAt + replica.longestTimeoutMs > replica.now;
    const othersIndex = this.#ofMajority(
      (progress) => isAnswering(progress) ? progress.match : 0,
      0,
    );
    // A configuration of one or two voters is withheld until this disk has stored it, which blocks
    // all later entries. If the committed configuration has more voters, they can go on without
    // this node.
    const isWithholding = lastSendable(replica) < replica.log.lastIndex &&
      replica.configs.at(replica.commitIndex).config.voters.length > 2;
    this.#disk.update(isWithholding ? Infinity : othersIndex);
    const heir = mostAdvancedVoter(replica, this.#progress);
    if (!this.#disk.isHandoverDue || this.#transfer !== undefined || heir === undefined) return;
    if (isWithholding) {
      return replica.follow(replica.term, undefined, "the leader's disk is stalled");
    }
    this.#disk.reset();
    this.#transfer = new Transfer(replica, undefined, heir);
    this.#transfer.advance(this.#progress.get(heir));
  }

  /** A leader that is no longer a voter steps down when that is committed (D §4.2.2). */
  #handOverWhenRemoved(): boolean {
    const replica = this.#replica;
    const { index } = replica.configs.latest;
    if (replica.isVoter || index > replica.commitIndex) return false;
    this.#replication.sendAll(this.#round, false, true);
    // A configuration always has a voter, and this node is not one.
    const heir = mostAdvancedVoter(replica, this.#progress) as NodeId;
    replica.send(heir, { type: "timeout-now", term: this.term });
    replica.follow(replica.term, undefined, "it is no longer a voter");
    return true;
  }
}
