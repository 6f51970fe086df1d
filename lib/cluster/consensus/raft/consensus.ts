import type { Machine, Message, Millis, NodeId } from "../../../base/core/mod.ts";
import type { ConsensusEffect, RefusalCode } from "./effect.ts";
import { Election } from "./election.ts";
import type { Entry } from "./entry.ts";
import { takeAppend, takeSnapshot } from "./follower.ts";
import type { ConsensusInput, RequestId } from "./input.ts";
import { Leader } from "./leader.ts";
import type { ConsensusMessage } from "./messages.ts";
import type { ConsensusOptions } from "./options.ts";
import { parseConsensusMessage, parseSnapshotMeta } from "./parse.ts";
import { FollowerReads } from "./reads.ts";
import { Replica } from "./replica.ts";
import type { ConsensusStatus } from "./status.ts";

type SingleInput = Exclude<ConsensusInput, { type: "batch" }>;

/** One node's Raft state machine. See `mod.ts` for an overview. */
export class Consensus implements Machine<ConsensusInput, ConsensusEffect> {
  readonly #replica: Replica;
  readonly #election: Election;
  readonly #followerReads: FollowerReads;
  #leadership: Leader | undefined;

  /** Starts as a follower, from the restored state if there is one. */
  constructor(options: ConsensusOptions) {
    this.#replica = new Replica(options);
    this.#election = new Election(this.#replica);
    this.#followerReads = new FollowerReads(this.#replica);
  }

  /**
   * Continues the restored log with its next piece, before the first input. Applied entries are
   * dropped from memory except the last `keepBytes`, so a long log is never in memory at once.
   *
   * @returns the `apply` effects so far.
   */
  restore(entries: readonly Entry[], keepBytes: number): ConsensusEffect[] {
    const replica = this.#replica;
    replica.restore(entries);
    replica.trim(keepBytes, []);
    return replica.flushRestored();
  }

  /** From now on, the driver reports with `synced` when writes are durable. None may be pending. */
  syncInBackground(): void {
    this.#replica.syncInBackground();
  }

  handle(now: Millis, input: ConsensusInput): ConsensusEffect[] {
    const replica = this.#replica;
    replica.now = Math.max(replica.now, now);
    if (input.type === "batch") { for (const single of input.inputs) this.#takeOne(single); }
    else this.#takeOne(input);
    this.#leadership?.settle();
    this.#followRole();
    this.#followerReads.settle();
    return replica.flush();
  }

  nextDeadline(): Millis | undefined {
    const own = this.#leadership?.deadline ?? this.#replica.electionDeadline;
    const deadline = Math.min(own, this.#followerReads.deadline);
    return deadline === Infinity ? undefined : deadline;
  }

  /** This node's current Raft state. */
  status(): ConsensusStatus {
    const replica = this.#replica;
    const { log, commitIndex } = replica;
    const leadership = this.#leadership;
    const hasQuorum = replica.leader !== undefined;
    return {
      id: replica.id,
      role: replica.shownRole,
      term: replica.term,
      leader: replica.leader,
      votedFor: replica.votedFor,
      firstIndex: log.firstIndex,
      lastIndex: log.lastIndex,
      lastTerm: log.lastTerm,
      commitIndex,
      appliedIndex: commitIndex,
      snapshot: replica.snapshot,
      config: replica.config,
      committedConfig: replica.configs.at(commitIndex).config,
      canChange: leadership?.canChange ?? false,
      hasQuorum,
      missingVoters: leadership?.missingVoters() ??
        (hasQuorum ? [] : this.#election.missingVoters()),
      progress: leadership?.progress ?? {},
      electionTimeoutMs: replica.electionTimeoutMs,
      counts: leadership?.counts,
      transferTarget: leadership?.transferTarget,
    };
  }

  /** Sets the newer tables that this node supports. Call before the first message. */
  set tables(names: readonly string[]) {
    this.#replica.tables = names;
  }

  /** Whether this node is the leader. */
  get isLeader(): boolean {
    return this.#replica.role === "leader";
  }

  /** Whether it leads, and is not transferring leadership. */
  get acceptsProposals(): boolean {
    return this.isLeader && this.#leadership?.transferTarget === undefined;
  }

  /** Whether the others may be committing entries without this node's disk. */
  get isDiskLeftBehind(): boolean {
    const { role, commitIndex, syncedIndex } = this.#replica;
    // A candidate that waits for its disk accepts no appends, so its commit index may be stale.
    return role === "candidate" || (role !== "leader" && commitIndex > syncedIndex);
  }

  /** The entries applied since the latest snapshot, and their approximate size. */
  get sinceSnapshot(): { entries: number; bytes: number } {
    const { commitIndex, snapshot, appliedBytes } = this.#replica;
    return { entries: commitIndex - (snapshot?.index ?? 0), bytes: appliedBytes };
  }

  /** The term of an entry that is still in the log. */
  termAt(index: number): number | undefined {
    return this.#replica.log.termAt(index);
  }

  #takeOne(input: SingleInput): void {
    if (input.type === "stalled") this.#stalled(input.stalledMs);
    // After its own stall, a leader first reads the replies that have arrived meanwhile.
    const isPassive = input.type === "stalled" || input.type === "synced" ||
      (input.type === "message" && input.message.type === "appended");
    if (!isPassive || !this.#leadership?.mayBeConfirmed) this.#leadership?.checkQuorum();
    this.#followRole();
    this.#take(input);
    this.#followRole();
  }

  #take(input: SingleInput): void {
    const leadership = this.#leadership;
    switch (input.type) {
      case "tick":
        leadership?.tick();
        return this.#election.tick();
      case "synced":
        return this.#synced(input.writes, input.waitedMs);
      case "message":
        return this.#takeMessage(input.from, input.message);
      case "link-broken":
        leadership?.linkBroken(input.node);
        return this.#election.leaderLost(input.node, "the link to the leader broke");
      case "leader-resigned":
        if (input.term !== this.#replica.term) return;
        return this.#election.leaderLost(input.node, "the leader stepped down");
      case "node-gone":
        return leadership?.nodeGone(input.node);
      case "link-made":
        return leadership?.linkMade(input.node);
      case "propose":
        if (leadership !== undefined) return leadership.propose(input.proposals);
        for (const { request } of input.proposals) this.#refuse(request);
        return;
      case "change":
        if (leadership !== undefined) return leadership.change(input.request, input.change);
        return this.#refuse(input.request);
      case "transfer":
        if (leadership !== undefined) return leadership.transfer(input.request, input.to);
        return this.#refuse(input.request);
      case "read":
        if (leadership !== undefined) return leadership.reads.add({ request: input.request });
        return this.#followerReads.add(input.request, this.#election.missingVoters());
      case "snapshot-taken":
        return this.#replica.compact(input.index, [
          ...input.sending ?? [],
          ...leadership?.followerPositions() ?? [],
        ]);
      case "trim-log": {
        const { keepBytes, taking, sending = [] } = input;
        if (leadership !== undefined) {
          this.#replica.slowest = Math.min(
            this.#replica.commitIndex,
            ...leadership.followerPositions(),
          );
        }
        const needed = leadership?.trimLimits(2 * keepBytes) ?? [];
        return this.#replica.trim(keepBytes, [...sending, ...needed], taking);
      }
      case "bulk-write":
        return leadership?.bulkWrite(input.bytes);
      case "stall-expected":
        return leadership?.expectStall(input.stallMs);
      case "snapshot-sent":
        return leadership?.snapshotSent(input.to, input.index);
      case "snapshot-failed":
        return leadership?.snapshotFailed(input.to);
      case "snapshot-received": {
        const parsed = parseSnapshotMeta(input.snapshot);
        const reason = parsed.ok
          ? takeSnapshot(this.#replica, input.from, input.term, parsed.value)
          : parsed.reason;
        return this.#reject(input.from, reason);
      }
    }
  }

  #stalled(stalledMs: Millis): void {
    const replica = this.#replica;
    replica.backoff.stalled(replica.now, stalledMs);
    // The leader's heartbeats may be waiting to be read.
    if (replica.leaderBrokenAt === undefined) {
      replica.electionDeadline += replica.rules.excusedMs(stalledMs);
    }
    this.#followerReads.stalled(stalledMs);
    this.#leadership?.stalled(stalledMs);
  }

  #synced(writes: number, waitedMs: Millis): void {
    const replica = this.#replica;
    // A disk that is this busy may block even a plain write, and makes elections slow.
    if (waitedMs > replica.heartbeatMs) replica.backoff.stalled(replica.now, waitedMs);
    const wasVoteSynced = replica.isVoteSynced;
    replica.synced(writes);
    if (!wasVoteSynced && replica.isVoteSynced) this.#election.voteSynced();
  }

  #takeMessage(from: NodeId, given: Message): void {
    const parsed = parseConsensusMessage(given);
    if (!parsed.ok) return this.#reject(from, parsed.reason);
    const message = parsed.value;
    if (from === this.#replica.id) return this.#reject(from, "a message from itself");
    this.#reject(from, this.#route(from, message));
  }

  #route(from: NodeId, message: ConsensusMessage): string | undefined {
    const replica = this.#replica;
    switch (message.type) {
      case "vote-request":
        this.#election.voteRequest(from, message);
        return undefined;
      case "vote":
        this.#election.vote(from, message);
        return undefined;
      case "append":
        return takeAppend(replica, from, message);
      case "appended":
        if (this.#leadership?.tracks(from) !== true) return undefined;
        if (message.term > replica.term) {
          replica.follow(message.term, undefined, "a node has a higher term");
        } else this.#leadership.appended(from, message);
        return undefined;
      case "timeout-now":
        this.#election.timeoutNow(from, message);
        return undefined;
      case "read-request":
        if (this.#leadership !== undefined) this.#leadership.readRequest(from, message.read);
        else {
          const { term } = replica;
          const { read } = message;
          replica.send(from, { type: "read-reply", term, read, ok: false, index: 0 });
        }
        return undefined;
      case "read-reply":
        this.#followerReads.reply(from, message);
        return undefined;
    }
  }

  /** Creates or ends the `Leader` to match the current role and term. */
  #followRole(): void {
    const replica = this.#replica;
    const leadership = this.#leadership;
    const isOver = replica.role !== "leader" || leadership?.term !== replica.term;
    if (leadership !== undefined && isOver) {
      const missing = leadership.missingVoters();
      const isAlone = 2 * missing.length >= replica.config.voters.length;
      this.#leadership = undefined;
      this.#election.lost(isAlone ? missing : []);
      leadership.end(isAlone ? "NO_QUORUM" : "NOT_MASTER", isAlone ? missing : []);
    }
    if (replica.role === "leader" && this.#leadership === undefined) {
      this.#leadership = new Leader(replica, this.#election.startedAt);
    }
  }

  #refuse(request: RequestId): void {
    const { leader, config, id } = this.#replica;
    const isMember = config.voters.includes(id) || config.learners.includes(id);
    const missing = leader === undefined ? this.#election.missingVoters() : [];
    const code: RefusalCode = leader === undefined && isMember ? "NO_QUORUM" : "NOT_MASTER";
    const reason = leader === undefined ? "No leader is known" : `${leader} leads`;
    this.#replica.emit({ type: "refused", request, code, reason, leader, missing });
  }

  #reject(from: NodeId, reason: string | undefined): void {
    if (reason !== undefined) this.#replica.emit({ type: "reject", from, reason });
  }
}
