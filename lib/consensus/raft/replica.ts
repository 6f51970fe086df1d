import {
  invariant,
  type Json,
  type Millis,
  type NodeId,
  type Random,
  randomBetween,
} from "../../core/mod.ts";
import {
  APPEND_ENTRIES,
  CATCH_UP_BYTES,
  CATCH_UP_ENTRIES,
  TRAILING_BYTES,
  TRAILING_ENTRIES,
  UNCOMMITTED_BYTES,
} from "./limits.ts";
import { ConfigHistory } from "./config_history.ts";
import type { ConsensusEffect, Role, RoleCause, RoleReason } from "./effect.ts";
import type { Config, Entry, EntryType, Index, SnapshotMeta, Term } from "./entry.ts";
import type { RequestId } from "./input.ts";
import { RaftLog } from "./log.ts";
import type { ConsensusMessage } from "./messages.ts";
import type { ConsensusOptions } from "./options.ts";
import { RULES, type Rules } from "./rules.ts";

/**
 * The part of an election timeout that chance adds where voters answer evenly: two that hear their
 * leader in the same moment still ask one after the other.
 */
const EVEN_JITTER = 0.2;

/** Where a snapshot stands in the log, and how much of `appliedBytes` it covers. */
interface SnapshotPoint {
  readonly index: Index;
  readonly term: Term | undefined;
  readonly bytes: number;
}

const NO_ENTRIES: Entry[] = [];

/**
 * What every role shares: term, vote, log, configuration, commit index; and the outbox, which sees
 * to it that one `persist` stands before everything that rests on it.
 */
export class Replica {
  readonly id: NodeId;
  readonly random: Random;
  readonly rules: Rules;
  /**
   * The present one: the leader adapts it to the distance of the voters, within what `timing`
   * allows.
   */
  electionTimeoutMs: Millis;
  /** The election timeout that holds unless a leader takes another. */
  readonly usualTimeoutMs: Millis;
  /** The one that it takes while its voters answer evenly. */
  readonly evenTimeoutMs: Millis;
  /** The longest that it ever is. */
  readonly longestTimeoutMs: Millis;
  readonly heartbeatMs: Millis;
  readonly appendEntries: number;
  readonly uncommittedBytes: number;
  /** The further tables of the state that this node knows. */
  tables: readonly string[] = [];
  readonly log: RaftLog;
  readonly #jitterMs: Millis;
  readonly #trailingEntries: number;
  configs: ConfigHistory;

  /** The time of the input at hand. */
  now: Millis;
  /** Invariant: never decreases, and is durable before anything that mentions it is sent. */
  term: Term;
  /** Invariant: within a term it changes once, from `null`. */
  votedFor: NodeId | null;
  /** `learner` is told apart only outside: see {@linkcode Replica.shownRole}. */
  role: Exclude<Role, "learner"> = "follower";
  leader: NodeId | undefined;
  /** Invariant: `appliedIndex === commitIndex <= log.lastIndex`, and neither decreases. */
  commitIndex: Index;
  snapshot: SnapshotMeta | undefined;
  /** This process, among all that are or were this node. */
  readonly life: string | undefined;
  /**
   * The no-op that stands last in the log, where it says which life of a leader began that term.
   */
  tenure: { term: Term; index: Index; life: string } | undefined;
  /**
   * Bytes of the entries that were applied since the latest snapshot, as far as this process has.
   */
  appliedBytes = 0;
  /** When the leader was last heard. */
  leaderHeardAt: Millis = -Infinity;
  /** When this node's own link to its leader broke; `undefined` while it is whole. */
  leaderBrokenAt: Millis | undefined;
  /** The last round in which the leader of now was told of `tables`. */
  toldTablesIn = 0;
  electionDeadline: Millis = Infinity;
  /** Why role, term or leader changed last. */
  reason: RoleReason = "started";

  /** Accepted requests that are not committed, by index. */
  #pending = new Map<Index, { term: Term; request: RequestId }>();
  /** Effects of this turn that are sealed: a new `persist` may only come behind them. */
  #sealed: ConsensusEffect[] = [];
  /** Appends of a leader, which may overtake its `persist`. */
  #early: ConsensusEffect[] = [];
  /** Messages that only wait for this turn's `persist`: what is applied may take long. */
  #sends: ConsensusEffect[] = [];
  #effects: ConsensusEffect[] = [];
  #isVoteDirty = false;
  #isBaseDirty = false;
  /** The last entry that the disk has as the log has it, counting the effects of earlier turns. */
  #durableIndex: Index;
  /** What the snapshot in progress needs to know of entries that may be trimmed meanwhile. */
  #taking: SnapshotPoint | undefined;
  #truncateFrom: Index | undefined;
  /** What was told of the role last. */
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
    this.heartbeatMs = timing.heartbeatMs;
    this.appendEntries = options.appendEntries ?? APPEND_ENTRIES;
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
    const entries = restored?.entries.filter((entry) => entry.index > index) ?? [];
    this.log = new RaftLog(index, term, entries);
    this.configs = configsBehind(this.snapshot);
    this.configs.append(entries);
    this.commitIndex = index;
    this.#durableIndex = this.log.lastIndex;
    this.resetElectionTimer();
    this.#noteTenure(entries);
    this.commitTo(restored?.commit ?? 0);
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

  /** Whether the link to the leader broke so lately that waiting has no point. */
  get isLeaderBroken(): boolean {
    return this.leaderBrokenAt !== undefined &&
      this.now - this.leaderBrokenAt < 2 * this.electionTimeoutMs;
  }

  /** Voters other than this node. */
  otherVoters(): NodeId[] {
    return this.config.voters.filter((voter) => voter !== this.id);
  }

  /** Takes an election timeout, as far as that is within what `timing` allows. */
  pace(timeoutMs: Millis = this.usualTimeoutMs): void {
    const longest = Math.min(timeoutMs, this.longestTimeoutMs);
    this.electionTimeoutMs = Math.max(this.evenTimeoutMs, longest);
  }

  /** The election timeout where it is another than the usual. */
  get pacedTimeout(): { electionTimeoutMs?: Millis } {
    const { electionTimeoutMs } = this;
    return electionTimeoutMs === this.usualTimeoutMs ? {} : { electionTimeoutMs };
  }

  /** Starts the wait for a leader anew, or for `delay`. */
  resetElectionTimer(delay: Millis = this.#drawTimeout()): void {
    const isOnlyVoter = this.isVoter && this.config.voters.length === 1;
    // Without a vote there is only a leader to be given up, and no one to be waited for when alone.
    if (!this.isVoter && this.leader === undefined) this.electionDeadline = Infinity;
    else this.electionDeadline = this.now + (isOnlyVoter ? 0 : delay);
  }

  /** Where answers are even, so is what voters hear: chance is to keep them apart, and no more. */
  #drawTimeout(): Millis {
    const { electionTimeoutMs, usualTimeoutMs } = this;
    const jitter = electionTimeoutMs < usualTimeoutMs
      ? EVEN_JITTER
      : this.#jitterMs / usualTimeoutMs;
    return randomBetween(this.random, electionTimeoutMs, electionTimeoutMs * (1 + jitter));
  }

  /** Enters a term (with no vote given yet) unless it is in it already. */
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

  /** Follows: a leader of this term, or nobody yet. */
  follow(term: Term, leader: NodeId | undefined, reason: RoleCause): void {
    const isNews = this.role !== "follower" || this.leader !== leader || this.term !== term;
    this.enterTerm(term);
    this.role = "follower";
    this.leader = leader;
    if (isNews) {
      this.reason = reason;
      this.leaderBrokenAt = undefined;
      this.toldTablesIn = 0;
      this.resetElectionTimer();
    }
  }

  /** Notes a sign of life of the leader. */
  heardLeader(): void {
    this.leaderHeardAt = this.now;
    this.leaderBrokenAt = undefined;
    this.resetElectionTimer();
  }

  /** Adds an entry of this term. */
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

  /** Removes the entries from `index` on: a leader has others there. */
  truncateFrom(index: Index): void {
    invariant(index > this.commitIndex, "a committed entry is never removed");
    this.log.truncateFrom(index);
    if (index <= (this.tenure?.index ?? 0)) this.tenure = undefined;
    this.#changeConfigs(() => this.configs.truncateFrom(index));
    if (index <= this.#durableIndex) {
      this.#truncateFrom = Math.min(index, this.#truncateFrom ?? index);
      this.#durableIndex = index - 1;
    }
    this.#failFrom(index);
  }

  #noteTenure(entries: readonly Entry[]): void {
    const begun = entries.findLast(({ type }) => type === "noop");
    if (begun === undefined) return;
    const { term, index, data } = begun;
    this.tenure = typeof data === "string" ? { term, index, life: data } : undefined;
  }

  /** Remembers who waits for the entry at `index`. */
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
   * The shell has a durable snapshot at `index`: lets go of what it covers, but for a tail. More
   * may have been applied while it was made; of no use any more is one that an installed snapshot
   * overtook.
   *
   * @param positions where followers that are catching up continue. The tail reaches back to them
   * within bounds, or under load they would need one snapshot after another.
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

  /** Frees applied, durable entries from memory, up to the followers' positions at most. */
  trim(keepBytes: number, positions: readonly Index[], taking?: Index): void {
    if (taking !== undefined) this.#taking = this.#snapshotPoint(taking);
    const last = Math.min(this.commitIndex, this.#durableIndex);
    const tail = this.log.startOfTail(last, { entries: Infinity, bytes: keepBytes });
    this.log.compactThrough(Math.min(tail - 1, ...positions));
  }

  #snapshotPoint(index: Index): SnapshotPoint {
    if (this.#taking?.index === index) return this.#taking;
    const bytes = this.appliedBytes - this.log.bytesBetween(index + 1, this.commitIndex);
    return { index, term: this.log.termAt(index), bytes };
  }

  /** Starts again behind a leader's snapshot. */
  install(snapshot: SnapshotMeta): void {
    this.#seal();
    this.#sealed.push({ type: "install", snapshot });
    this.snapshot = snapshot;
    this.log.reset(snapshot.index, snapshot.term);
    this.tenure = undefined;
    this.#durableIndex = snapshot.index;
    this.commitIndex = snapshot.index;
    this.appliedBytes = 0;
    this.#changeConfigs(() => this.configs = configsBehind(snapshot));
    this.#failFrom(0);
  }

  send(to: NodeId, message: ConsensusMessage): void {
    this.#sends.push({ type: "send", to, message });
  }

  /** Sends what does not rest on this turn's `persist`. */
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
    const first = Math.max(this.#durableIndex + 1, this.log.firstIndex);
    const entries = first > this.log.lastIndex ? NO_ENTRIES : this.log.slice(first);
    const isDirty = this.#isVoteDirty || this.#isBaseDirty || entries.length > 0 ||
      this.#truncateFrom !== undefined;
    // An append may go out first only when it names nothing that is not durable elsewhere: neither
    // a new term, nor a commit index that counts on what is about to be written here. Nor may a
    // configuration: of two voters the other would know that it has no vote any more, and refuse
    // the first, which has lost that in a crash and needs its vote.
    const mayOvertake = !this.#isVoteDirty && !this.#isBaseDirty &&
      this.commitIndex <= this.#durableIndex && !entries.some(({ type }) => type === "config");
    if (mayOvertake) this.#sealed.push(...this.#early);
    if (isDirty) {
      this.#sealed.push({
        type: "persist",
        ...(this.#isVoteDirty ? { vote: { term: this.term, votedFor: this.votedFor } } : {}),
        ...(this.#isBaseDirty && this.snapshot ? { snapshot: this.snapshot } : {}),
        ...(this.#truncateFrom === undefined ? {} : { truncateFrom: this.#truncateFrom }),
        ...(entries.length > 0 ? { entries } : {}),
      });
    }
    if (!mayOvertake) this.#sealed.push(...this.#early);
    this.#sealed.push(...this.#sends, ...this.#effects);
    this.#early = [];
    this.#sends = [];
    this.#effects = [];
    this.#isVoteDirty = false;
    this.#isBaseDirty = false;
    this.#truncateFrom = undefined;
    this.#durableIndex = this.log.lastIndex;
  }

  /** Who waits for an entry from `first` on is told that others have taken their places. */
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
