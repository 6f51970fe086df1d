import {
  invariant,
  type Json,
  type Millis,
  type NodeId,
  type Random,
  randomBetween,
} from "../../../base/core/mod.ts";
import {
  APPEND_ENTRIES_SENT,
  CATCH_UP_BYTES,
  CATCH_UP_ENTRIES,
  TRAILING_BYTES,
  TRAILING_ENTRIES,
  UNCOMMITTED_BYTES,
} from "./limits.ts";
import { Backoff } from "./backoff.ts";
import { ConfigHistory } from "./config_history.ts";
import type { ConsensusEffect, Role, RoleCause, RoleReason } from "./effect.ts";
import type { Config, Entry, EntryType, Index, SnapshotMeta, Term } from "./entry.ts";
import type { RequestId } from "./input.ts";
import { RaftLog } from "./log.ts";
import type { ConsensusMessage } from "./messages.ts";
import type { ConsensusOptions } from "./options.ts";
import { RULES, type Rules } from "./rules.ts";
import { type Outgoing, UnsyncedWrites } from "./unsynced.ts";

/**
 * The jitter at stable latency, as a fraction of the election timeout. Enough to separate two
 * voters that received the same heartbeat at the same moment.
 */
const EVEN_JITTER = 0.2;

/** A snapshot's log position, and how much of `appliedBytes` it covers. */
interface SnapshotPoint {
  readonly index: Index;
  readonly term: Term | undefined;
  readonly bytes: number;
}

const NO_ENTRIES: Entry[] = [];

/**
 * The state that all roles share: term, vote, log, configuration and commit index. Also orders a
 * turn's effects so that one `persist` precedes everything that depends on it.
 */
export class Replica {
  readonly id: NodeId;
  readonly random: Random;
  readonly rules: Rules;
  /** The current election timeout, which the leader adapts (see `Pace`). */
  electionTimeoutMs: Millis;
  /** The default election timeout. */
  readonly usualTimeoutMs: Millis;
  /** The election timeout at stable latency. */
  readonly evenTimeoutMs: Millis;
  readonly longestTimeoutMs: Millis;
  readonly heartbeatMs: Millis;
  readonly appendEntries: number;
  readonly uncommittedBytes: number;
  /** The newer tables that this node supports. */
  tables: readonly string[] = [];
  readonly log: RaftLog;
  readonly backoff: Backoff;
  /** Set if the driver syncs in the background. Otherwise a write is durable once performed. */
  unsynced: UnsyncedWrites | undefined;
  readonly #jitterMs: Millis;
  readonly #trailingEntries: number;
  readonly #restoredCommit: Index;
  configs: ConfigHistory;

  /** The time of the current input. */
  now: Millis;
  /** Invariant: never decreases, and is durable before this node votes, leads or acknowledges. */
  term: Term;
  /** Invariant: within a term it changes once, from `null`. */
  votedFor: NodeId | null;
  /** A learner is a follower here. See {@linkcode Replica.shownRole}. */
  role: Exclude<Role, "learner"> = "follower";
  leader: NodeId | undefined;
  /** Invariant: `appliedIndex === commitIndex <= log.lastIndex`, and neither decreases. */
  commitIndex: Index;
  snapshot: SnapshotMeta | undefined;
  /** Identifies this process among all runs of the node. */
  readonly life: string | undefined;
  /** The last no-op in the log, if it names the leader process that began its term. */
  tenure: { term: Term; index: Index; life: string } | undefined;
  /** Bytes of the entries that this process has applied since the latest snapshot. */
  appliedBytes = 0;
  /**
   * The position of the slowest responsive follower when the leader last trimmed its log. Followers
   * keep the entries after it too: the next leader may need that follower for its majority.
   */
  slowest: Index | undefined;
  leaderHeardAt: Millis = -Infinity;
  /** When the connection to the leader broke; `undefined` while it is up. */
  leaderBrokenAt: Millis | undefined;
  /** The current leader's last round that this node has answered with a matching log. */
  answeredRound = 0;
  electionDeadline: Millis = Infinity;
  /** Why role, term or leader changed last. */
  reason: RoleReason = "started";

  /** Accepted requests that are not committed, by index. */
  #pending = new Map<Index, { term: Term; request: RequestId }>();
  /** This turn's effects whose order is final. A further `persist` goes after them. */
  #sealed: ConsensusEffect[] = [];
  /** A leader's appends, which may precede its `persist`. */
  #early: ConsensusEffect[] = [];
  /** Messages to send after this turn's `persist` but before `apply`, which may be slow. */
  #sends: Outgoing[] = [];
  #effects: ConsensusEffect[] = [];
  #isVoteDirty = false;
  #isBaseDirty = false;
  /** The last index at which the disk matches the log, once earlier effects are done. */
  #writtenIndex: Index;
  /** The snapshot in progress, recorded because its entries may be trimmed before it completes. */
  #taking: SnapshotPoint | undefined;
  #truncateFrom: Index | undefined;
  /** The last `role` effect. */
  #shown: { role: Role; term: Term; leader: NodeId | undefined } | undefined;

  constructor(options: ConsensusOptions) {
    const { restored, bootstrap, timing } = options;
    this.id = options.id;
    this.life = options.life;
    this.random = options.random;
    this.rules = { ...RULES, ...options.rules };
    this.electionTimeoutMs = timing.electionTimeoutMs;
    this.usualTimeoutMs = timing.electionTimeoutMs;
    this.evenTimeoutMs = timing.electionTimeoutLeastMs ?? timing.electionTimeoutMs;
    this.longestTimeoutMs = timing.electionTimeoutMostMs ?? timing.electionTimeoutMs;
    this.#jitterMs = timing.electionJitterMs ?? timing.electionTimeoutMs;
    this.backoff = new Backoff(timing.electionTimeoutMs);
    this.heartbeatMs = timing.heartbeatMs;
    this.appendEntries = options.appendEntries ?? APPEND_ENTRIES_SENT;
    this.uncommittedBytes = options.uncommittedBytes ?? UNCOMMITTED_BYTES;
    this.#trailingEntries = options.trailingEntries ?? TRAILING_ENTRIES;
    this.now = options.now ?? 0;
    this.term = restored?.term ?? 0;
    this.votedFor = restored?.votedFor ?? null;
    this.snapshot = restored?.snapshot;
    if (restored === undefined && bootstrap !== undefined) {
      const { voters, memory = [] } = bootstrap;
      const config: Config = { voters: voters.toSorted(), learners: [] };
      if (memory.length > 0) config.memory = memory.toSorted();
      this.snapshot = { index: 0, term: 0, config };
      this.#isBaseDirty = true;
    }
    const { index, term } = this.snapshot ?? { index: 0, term: 0 };
    this.log = new RaftLog(index, term);
    this.configs = configsBehind(this.snapshot);
    this.commitIndex = this.#writtenIndex = index;
    this.#restoredCommit = restored?.commit ?? 0;
    this.restore(restored?.entries.filter((entry) => entry.index > index) ?? []);
  }

  /** Appends entries from the disk, and applies those that were committed before the restart. */
  restore(entries: readonly Entry[]): void {
    this.log.append(entries);
    this.configs.append(entries);
    this.#writtenIndex = this.log.lastIndex;
    this.resetElectionTimer();
    this.#noteTenure(entries);
    this.commitTo(this.#restoredCommit);
  }

  /** Takes the pending effects that depend on no `persist`. Only before the first input. */
  flushRestored(): ConsensusEffect[] {
    return this.#effects.splice(0);
  }

  get config(): Config {
    return this.configs.latest.config;
  }

  get isVoter(): boolean {
    return this.config.voters.includes(this.id);
  }

  get shownRole(): Role {
    return this.role === "follower" && !this.isVoter ? "learner" : this.role;
  }

  /** Whether the connection to the leader broke recently, so that elections should be quick. */
  get isLeaderBroken(): boolean {
    return this.leaderBrokenAt !== undefined &&
      this.now - this.leaderBrokenAt < 2 * this.electionTimeoutMs;
  }

  /** Where the log on disk ends by the time this turn's entries are applied. */
  get syncedIndex(): Index {
    return this.unsynced?.syncedIndex ?? this.log.lastIndex;
  }

  /** Whether the term and vote are durable by the time this turn's messages are sent. */
  get isVoteSynced(): boolean {
    return this.unsynced === undefined || !(this.#isVoteDirty || this.unsynced.hasVote);
  }

  /** Whether a write has been waiting for the disk for over a heartbeat. */
  get isDiskSlow(): boolean {
    return this.now - (this.unsynced?.since ?? Infinity) > this.heartbeatMs;
  }

  /** Whether an acknowledgement would be held beyond this turn. */
  get isSyncing(): boolean {
    return this.unsynced !== undefined && (this.#isDirty || !this.unsynced.isEmpty);
  }

  get #isDirty(): boolean {
    return this.#isVoteDirty || this.#isBaseDirty || this.#truncateFrom !== undefined ||
      this.#writtenIndex < this.log.lastIndex;
  }

  /** From now on, a write is durable only once `synced` says so. All earlier ones must be. */
  syncInBackground(): void {
    this.unsynced ??= new UnsyncedWrites(this.log.lastIndex);
  }

  /** Sends the messages that waited for the oldest writes. */
  synced(writes: number): void {
    this.#sealed.push(...this.unsynced?.synced(writes) ?? []);
  }

  otherVoters(): NodeId[] {
    return this.config.voters.filter((voter) => voter !== this.id);
  }

  /** Sets the election timeout, clamped to the configured bounds. */
  pace(timeoutMs: Millis = this.usualTimeoutMs): void {
    const longest = Math.min(timeoutMs, this.longestTimeoutMs);
    this.electionTimeoutMs = Math.max(this.evenTimeoutMs, longest);
  }

  /** The append field that carries a non-default election timeout. */
  get pacedTimeout(): { electionTimeoutMs?: Millis } {
    const { electionTimeoutMs } = this;
    return electionTimeoutMs === this.usualTimeoutMs ? {} : { electionTimeoutMs };
  }

  resetElectionTimer(delay: Millis = this.#drawTimeout()): void {
    const isOnlyVoter = this.isVoter && this.config.voters.length === 1;
    // A non-voter needs the timer only to give up on its leader. A single voter need not wait.
    if (!this.isVoter && this.leader === undefined) this.electionDeadline = Infinity;
    else this.electionDeadline = this.now + (isOnlyVoter && this.isVoteSynced ? 0 : delay);
  }

  /**
   * Picks a randomized election timeout. The jitter is a smaller share of it when latency is
   * stable, or when the timeout has been raised.
   */
  #drawTimeout(): Millis {
    const { electionTimeoutMs, usualTimeoutMs } = this;
    const jitter = electionTimeoutMs < usualTimeoutMs
      ? EVEN_JITTER
      : this.#jitterMs / Math.min(electionTimeoutMs, 2 * usualTimeoutMs);
    return randomBetween(this.random, electionTimeoutMs, electionTimeoutMs * (1 + jitter));
  }

  /** Advances to `term` and clears the vote, unless it is the current term. */
  enterTerm(term: Term): void {
    invariant(term >= this.term, "a term never decreases");
    if (term === this.term) return;
    this.term = term;
    this.votedFor = null;
    this.#isVoteDirty = true;
  }

  voteFor(node: NodeId): void {
    this.votedFor = node;
    this.#isVoteDirty = true;
  }

  /** Becomes a follower in `term`. The leader may be unknown. */
  follow(term: Term, leader: NodeId | undefined, reason: RoleCause): void {
    const isNews = this.role !== "follower" || this.leader !== leader || this.term !== term;
    this.enterTerm(term);
    this.role = "follower";
    this.leader = leader;
    if (isNews) {
      this.reason = reason;
      this.leaderBrokenAt = undefined;
      this.answeredRound = 0;
      this.resetElectionTimer();
    }
  }

  heardLeader(): void {
    this.leaderHeardAt = this.now;
    this.leaderBrokenAt = undefined;
    this.resetElectionTimer();
  }

  /** Appends a new entry in the current term. */
  appendNew(type: EntryType, data: Json, table?: string): Entry {
    const entry: Entry = { index: this.log.lastIndex + 1, term: this.term, type, data };
    if (table !== undefined) entry.table = table;
    this.append([entry]);
    return entry;
  }

  append(entries: readonly Entry[]): void {
    this.log.append(entries);
    this.#noteTenure(entries);
    this.#changeConfigs(() => this.configs.append(entries));
  }

  /** Removes the entries from `index` on, because they conflict with the leader's. */
  truncateFrom(index: Index): void {
    invariant(index > this.commitIndex, "a committed entry is never removed");
    this.log.truncateFrom(index);
    if (index <= (this.tenure?.index ?? 0)) this.tenure = undefined;
    this.#changeConfigs(() => this.configs.truncateFrom(index));
    if (index <= this.#writtenIndex) {
      this.#truncateFrom = Math.min(index, this.#truncateFrom ?? index);
      this.#writtenIndex = index - 1;
    }
    this.#failFrom(index);
  }

  #noteTenure(entries: readonly Entry[]): void {
    const begun = entries.findLast(({ type }) => type === "noop");
    if (begun === undefined) return;
    const { term, index, data } = begun;
    this.tenure = typeof data === "string" ? { term, index, life: data } : undefined;
  }

  /** Accepts a request and tracks it until the entry at `index` is committed or replaced. */
  expect(index: Index, request: RequestId): void {
    this.#pending.set(index, { term: this.term, request });
    this.emit({ type: "accepted", request, index, term: this.term });
  }

  /** Commits and applies up to `index`. */
  commitTo(index: Index): void {
    const last = Math.min(index, this.log.lastIndex);
    if (last <= this.commitIndex) return;
    const entries = this.log.slice(this.commitIndex + 1, { through: last });
    this.commitIndex = last;
    for (const { index } of entries) {
      this.#pending.delete(index);
      this.appliedBytes += this.log.bytesAt(index);
    }
    this.emit({ type: "apply", entries });
  }

  /**
   * Compacts the log after the driver has stored a snapshot at `index`, keeping a tail of entries.
   * Ignores a snapshot that an installed one has superseded.
   *
   * @param positions the log positions of followers that are catching up. The tail reaches back to
   * them, within limits; otherwise, under load, they would need one snapshot after another.
   */
  compact(index: Index, positions: readonly Index[] = []): void {
    const { term, bytes } = this.#snapshotPoint(index);
    if (index > this.commitIndex || index <= (this.snapshot?.index ?? 0) || term === undefined) {
      return;
    }
    this.snapshot = { index, term, config: this.configs.at(index).config };
    this.appliedBytes -= bytes;
    const bounds = { entries: this.#trailingEntries, bytes: TRAILING_BYTES };
    const catchUp = { entries: CATCH_UP_ENTRIES, bytes: CATCH_UP_BYTES };
    const oldest = this.log.startOfTail(index, catchUp) - 1;
    const through = Math.min(
      this.log.startOfTail(index, bounds) - 1,
      ...positions.filter((position) => position >= oldest),
    );
    this.log.compactThrough(through);
    this.configs.compactThrough(through);
    this.emit({ type: "compact", through, snapshot: this.snapshot });
  }

  /** Frees applied, written entries from memory, up to the followers' positions at most. */
  trim(keepBytes: number, positions: readonly Index[], taking?: Index): void {
    if (taking !== undefined) this.#taking = this.#snapshotPoint(taking);
    const last = Math.min(this.commitIndex, this.#writtenIndex);
    const tail = this.log.startOfTail(last, { entries: Infinity, bytes: keepBytes });
    this.log.compactThrough(Math.min(tail - 1, this.slowest ?? Infinity, ...positions));
  }

  #snapshotPoint(index: Index): SnapshotPoint {
    if (this.#taking?.index === index) return this.#taking;
    const bytes = this.appliedBytes - this.log.bytesBetween(index + 1, this.commitIndex);
    return { index, term: this.log.termAt(index), bytes };
  }

  /** Replaces the log with a leader's snapshot. */
  install(snapshot: SnapshotMeta): void {
    this.#seal();
    this.#sealed.push({ type: "install", snapshot });
    this.unsynced?.add({ at: this.now, lastIndex: snapshot.index, bytes: 0, hasVote: false });
    this.snapshot = snapshot;
    this.log.reset(snapshot.index, snapshot.term);
    this.tenure = undefined;
    this.#writtenIndex = snapshot.index;
    this.commitIndex = snapshot.index;
    this.appliedBytes = 0;
    this.#changeConfigs(() => this.configs = configsBehind(snapshot));
    this.#failFrom(0);
  }

  send(to: NodeId, message: ConsensusMessage): void {
    this.#sends.push({ type: "send", to, message });
  }

  /** Sends a message that may precede this turn's `persist`. */
  sendEarly(to: NodeId, message: ConsensusMessage): void {
    this.#early.push({ type: "send", to, message });
  }

  emit(effect: ConsensusEffect): void {
    this.#effects.push(effect);
  }

  /** The effects of this turn, in order. */
  flush(): ConsensusEffect[] {
    const { term, leader, reason, shownRole: role } = this;
    const shown = this.#shown;
    if (role !== shown?.role || term !== shown.term || leader !== shown.leader) {
      this.#shown = { role, term, leader };
      this.emit({ type: "role", role, term, leader, reason });
    }
    this.#seal();
    const effects = this.#sealed;
    this.#sealed = [];
    return effects;
  }

  #seal(): void {
    const first = Math.max(this.#writtenIndex + 1, this.log.firstIndex);
    const entries = first > this.log.lastIndex ? NO_ENTRIES : this.log.slice(first);
    // Appends may precede the persist only if they carry no new term and no commit index that
    // depends on this write. They must not carry a configuration either: with two voters, the
    // follower could learn that it lost its vote while the leader crashes, forgets the change, and
    // still needs that vote.
    const mayOvertake = !this.#isVoteDirty && !this.#isBaseDirty &&
      this.commitIndex <= this.#writtenIndex && !entries.some(({ type }) => type === "config");
    if (mayOvertake) this.#sealed.push(...this.#early);
    if (this.#isDirty) {
      const { lastIndex } = this.log;
      this.unsynced?.add({
        at: this.now,
        lastIndex,
        bytes: this.log.bytesBetween(first, lastIndex),
        hasVote: this.#isVoteDirty,
      });
      this.#sealed.push({
        type: "persist",
        ...(this.#isVoteDirty ? { vote: { term: this.term, votedFor: this.votedFor } } : {}),
        ...(this.#isBaseDirty && this.snapshot ? { snapshot: this.snapshot } : {}),
        ...(this.#truncateFrom === undefined ? {} : { truncateFrom: this.#truncateFrom }),
        ...(entries.length > 0 ? { entries } : {}),
      });
    }
    if (!mayOvertake) this.#sealed.push(...this.#early);
    for (const send of this.#sends) {
      if (this.unsynced?.isEmpty === false && this.rules.waitsForDisk(send.message)) {
        this.unsynced.hold(send);
      } else this.#sealed.push(send);
    }
    this.#sealed.push(...this.#effects);
    this.#early = [];
    this.#sends = [];
    this.#effects = [];
    this.#isVoteDirty = false;
    this.#isBaseDirty = false;
    this.#truncateFrom = undefined;
    this.#writtenIndex = this.log.lastIndex;
  }

  /** Fails the pending requests at and after `first`, whose entries were replaced. */
  #failFrom(first: Index): void {
    for (const [index, { request, term }] of this.#pending) {
      if (index < first) continue;
      this.#pending.delete(index);
      this.emit({ type: "failed", request, index, term });
    }
  }

  #changeConfigs(change: () => void): void {
    const before = this.configs.latest;
    const wasVoter = this.isVoter;
    change();
    const { index, config } = this.configs.latest;
    if (before.index === index && before.config === config) return;
    this.emit({ type: "config", config, index });
    if (this.isVoter !== wasVoter) this.resetElectionTimer();
  }
}

function configsBehind(snapshot: SnapshotMeta | undefined): ConfigHistory {
  return snapshot === undefined ? new ConfigHistory() : new ConfigHistory(snapshot);
}
