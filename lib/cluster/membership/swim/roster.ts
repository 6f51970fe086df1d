import type { Millis, NodeId, Random } from "../../../base/core/mod.ts";
import {
  CROWD,
  CROWD_PATIENCE_PERIODS,
  GONE_MEMBERS,
  HISTORY_EVENTS,
  NEW_PERIODS,
  STALL_REMEMBERED_MS,
} from "./limits.ts";
import { addressWinner, isLive, type Member, type MemberRecord, nameWinner } from "./record.ts";
import type { HistoryEvent } from "./interface.ts";
import { ViewDigest } from "./digest.ts";
import { LiveList } from "./live_list.ts";
import type { Profile } from "./profile.ts";
import type { Suspicion } from "./suspicion.ts";
import type { MachineTimer } from "./timers.ts";

/** This node's state for one member. */
export interface MemberEntry {
  /** Its record, without `ageMs`, which is derived from `since` or `cameAt`. */
  record: MemberRecord;
  /** When it entered its state. */
  since: Millis;
  /** Smoothed round-trip time of our probes. */
  roundTripMs?: number;
  /** Set exactly while `record.state` is `suspect`. */
  suspicion?: Suspicion;
  /** Ends the suspicion. */
  suspicionTimer?: MachineTimer;
  /** Our consecutive refused dials: their count, the time of the first, and the retry timer. */
  refusals?: { count: number; firstAt: Millis; retry: MachineTimer };
  /** When we last suspected it for a refused dial. */
  suspectedByRefusalAt?: Millis;
  /** It is alive but we cannot reach it, so our refused dials are not evidence against it. */
  isOutOfReach?: true;
  /** When we last warned that it is out of our reach. */
  outOfReachWarnedAt?: Millis;
  /** When it joined or returned, if known. A new member's machine is busy starting. */
  cameAt?: Millis;
  /** How long its process was paused, and when we learned that. */
  stall?: { ms: Millis; heardAt: Millis };
  /** Our consecutive probes that were answered only through a helper. */
  indirectAcks?: number;
  /** Reconnects for that reason since its last message. */
  relinks?: number;
  /** When we last told it that we consider it dead. */
  correctedAt?: Millis;
  /** When its incarnation last leapt. */
  leaptAt?: Millis;
  /** The last `HISTORY_EVENTS`, oldest first. */
  history: readonly HistoryEvent[];
  /** The latest event that only changed its metadata. */
  lastUpdate?: HistoryEvent | undefined;
}

/** The empty history, shared to save memory in large clusters. */
export const NO_HISTORY: readonly HistoryEvent[] = [];

/** The initial contents of a roster whose subclass stores the other members. */
export interface RosterStart {
  /** The other members. */
  readonly live: LiveList;
  /** The digest of their records. */
  readonly digest: ViewDigest;
}

/** Discards our refused dials of a member, and cancels the retry. */
export function forgetRefusals(entry: MemberEntry): void {
  if (entry.refusals === undefined) return;
  entry.refusals.retry.isCancelled = true;
  delete entry.refusals;
}

/** Whether our refused dials are not evidence: the member is out of our reach, or undialable. */
export function isUndialableFromHere({ isOutOfReach, record }: MemberEntry): boolean {
  return isOutOfReach === true || record.undialable === true;
}

/** All known members, this node included, with indexes by name and address. */
export class Roster {
  /** This node. */
  readonly selfId: NodeId;
  /** The other members that are alive or suspect. */
  readonly live: LiveList;
  readonly #periodMs: Millis;
  readonly #entries = new Map<NodeId, MemberEntry>();
  /** Members that are dead or have left, oldest first. At most `GONE_MEMBERS`. */
  readonly #gone = new Set<NodeId>();
  /** Live members by name; of two with one name, the winner. */
  readonly #byName = new Map<string, NodeId>();
  /** Live members by address; of two at one address, the newer. */
  readonly #byAddress = new Map<string, NodeId>();
  readonly #digest: ViewDigest;

  /** Starts with only this node, unless a subclass passes `start`. */
  constructor(self: MemberRecord, random: Random, profile: Profile, start?: RosterStart) {
    this.selfId = self.id;
    this.#periodMs = profile.probeIntervalMs;
    this.live = start?.live ?? new LiveList(random);
    this.#digest = start?.digest ?? new ViewDigest();
    this.#entries.set(self.id, { record: self, since: 0, history: NO_HISTORY });
    this.#digest.toggle(self);
    this.#index(self);
  }

  /** The entry of this node. */
  get self(): MemberEntry {
    return this.#entries.get(this.selfId) as MemberEntry;
  }

  /** The number of known members, in any state. */
  get size(): number {
    return this.#entries.size;
  }

  /** Members that are alive or suspect, this node included: the `n` of the formulas. */
  get liveCount(): number {
    return this.live.size + 1;
  }

  /** How many members are dead or have left. */
  get goneCount(): number {
    return this.#gone.size;
  }

  /** Members that are dead or have left, oldest first. */
  get gone(): Iterable<NodeId> {
    return this.#gone;
  }

  /** A hash of the whole view: see `digest.ts`. */
  get digest(): number {
    return this.#digest.value;
  }

  /** All entries, in order of discovery. */
  entries(): Iterable<MemberEntry> {
    return this.#entries.values();
  }

  /** The entry of a member; `undefined` when it is not known. */
  get(id: NodeId): MemberEntry | undefined {
    return this.#entries.get(id);
  }

  /** Like `get`, but a subclass may return a temporary entry: do not store new data in it. */
  look(id: NodeId): MemberEntry | undefined {
    return this.get(id);
  }

  /** The live member of that name. */
  holderOfName(name: string): MemberEntry | undefined {
    return this.#entries.get(this.#byName.get(name) ?? "");
  }

  /** The live member at that address. */
  holderOfAddress(address: string): MemberEntry | undefined {
    return this.#entries.get(this.#byAddress.get(address) ?? "");
  }

  /** Stores a subclass's entry that the digest and live list already include. */
  protected keep(entry: MemberEntry): void {
    this.#entries.set(entry.record.id, entry);
  }

  /**
   * Stores a record, replacing any earlier one. Returns its entry, and any entry evicted for it.
   *
   * @param since when the member entered its state; ignored if the state is unchanged.
   */
  put(record: MemberRecord, since: Millis): { entry: MemberEntry; evicted?: MemberEntry } {
    let entry = this.get(record.id);
    if (entry === undefined) {
      entry = { record, since, history: NO_HISTORY };
      this.#entries.set(record.id, entry);
    } else {
      this.#unindex(entry.record);
      this.#digest.toggle(entry.record);
      if (entry.record.state !== record.state) entry.since = since;
      entry.record = record;
    }
    this.#digest.toggle(record);
    if (isLive(record.state)) {
      this.#gone.delete(record.id);
      this.#index(record);
      if (record.id !== this.selfId) this.live.add(record.id);
      return { entry };
    }
    this.live.remove(record.id);
    if (record.id === this.selfId) return { entry };
    this.#gone.add(record.id);
    if (this.#gone.size <= GONE_MEMBERS) return { entry };
    const [oldest] = this.#gone;
    const evicted = this.forget(oldest as NodeId);
    return evicted === undefined ? { entry } : { entry, evicted };
  }

  /** Forgets a member that is dead or has left. */
  forget(id: NodeId): MemberEntry | undefined {
    const entry = this.get(id);
    if (entry === undefined || !this.#gone.delete(id)) return undefined;
    this.#entries.delete(id);
    this.#digest.toggle(entry.record);
    return entry;
  }

  /** Adds an event to a member's history. */
  note(entry: MemberEntry, at: Millis, cause: string, by: readonly NodeId[]): void {
    const { state, incarnation } = entry.record;
    const event = { at, state, incarnation, cause, by: [...by] };
    // Copy instead of `push`, which would reserve room for sixteen more events.
    entry.history = [...entry.history.slice(1 - HISTORY_EVENTS), event];
  }

  /** Notes a change of metadata. A run of them takes one event, so that it evicts no failures. */
  noteUpdate(entry: MemberEntry, at: Millis, cause: string, by: readonly NodeId[]): void {
    if (entry.history.at(-1) === entry.lastUpdate) entry.history = entry.history.slice(0, -1);
    this.note(entry, at, cause, by);
    entry.lastUpdate = entry.history.at(-1);
  }

  /** A member as other parts of the node see it. */
  view(entry: Readonly<MemberEntry>): Member {
    const { record } = entry;
    const member: Member = {
      id: record.id,
      name: record.name,
      address: record.address,
      incarnation: record.incarnation,
      state: record.state,
      tags: record.tags,
      services: record.services,
      removed: record.forced === true,
      since: entry.since,
      isUndialable: record.undialable === true,
      isOutOfReach: entry.isOutOfReach === true,
      isSelf: record.id === this.selfId,
    };
    if (entry.roundTripMs !== undefined) member.roundTripMs = entry.roundTripMs;
    return member;
  }

  /** A member's extra suspicion time, for a recently reported pause or a mass start. */
  patienceMs(entry: MemberEntry, now: Millis): Millis {
    const { stall } = entry;
    const isStallFresh = stall !== undefined && now - stall.heardAt < STALL_REMEMBERED_MS;
    const isOfCrowd = this.#isNew(entry, now) && this.#isCrowded(now);
    const crowdMs = isOfCrowd ? CROWD_PATIENCE_PERIODS * this.#periodMs : 0;
    return Math.max(isStallFresh ? stall.ms : 0, crowdMs);
  }

  /** A record in wire form: with its age, if the member is gone or new. */
  toWire(entry: MemberEntry, now: Millis): MemberRecord {
    const { record, cameAt = now } = entry;
    const isGone = !isLive(record.state);
    if (!isGone && !this.#isNew(entry, now)) return record;
    return { ...record, ageMs: Math.max(0, Math.round(now - (isGone ? entry.since : cameAt))) };
  }

  #isNew({ cameAt }: MemberEntry, now: Millis): boolean {
    return cameAt !== undefined && now - cameAt < NEW_PERIODS * this.#periodMs;
  }

  /** Whether enough members are new to count as a mass start. */
  #isCrowded(now: Millis): boolean {
    let count = 0;
    for (const entry of this.#entries.values()) {
      if (isLive(entry.record.state) && this.#isNew(entry, now) && ++count >= CROWD) return true;
    }
    return false;
  }

  #index(record: MemberRecord): void {
    const neighbour = this.#byAddress.get(record.address) ?? record.id;
    this.#byAddress.set(
      record.address,
      addressWinner<Pick<MemberRecord, "id">>({ id: neighbour }, record).id,
    );
    const holder = this.#byName.get(record.name);
    // An alive member beats a suspect one; otherwise `nameWinner` decides.
    const known = holder === undefined ? undefined : this.#entries.get(holder)?.record;
    if (known !== undefined && known.id !== record.id && isLive(known.state)) {
      const isKept = known.state === record.state
        ? nameWinner(known, record) === known
        : known.state === "alive";
      if (isKept) return;
    }
    this.#byName.set(record.name, record.id);
  }

  #unindex(record: MemberRecord): void {
    if (this.#byName.get(record.name) === record.id) this.#byName.delete(record.name);
    if (this.#byAddress.get(record.address) === record.id) this.#byAddress.delete(record.address);
  }
}
