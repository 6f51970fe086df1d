import { type NodeId, type Random, randomBelow } from "../../base/core/mod.ts";
import {
  isLive,
  LiveList,
  type MemberEntry,
  type MemberRecord,
  NO_HISTORY,
  type Profile,
  Roster,
} from "../membership/swim/mod.ts";
import type { SharedView } from "./shared_view.ts";

/**
 * A copy-on-write roster for clusters of thousands: it has its own entries only for members that it
 * has dealt with, and reads all others from the shared view.
 */
export class LightRoster extends Roster {
  readonly #view: SharedView;
  /** The number of own entries that shadow a record of the shared view. */
  #taken = 1;
  /** Members of the shared view that it has forgotten. */
  readonly #forgotten = new Set<NodeId>();

  /** Starts with every member of the shared view. */
  constructor(view: SharedView, self: MemberRecord, random: Random, profile: Profile) {
    const digest = view.digestWithout(self.id);
    super(self, random, profile, { live: new LightLiveList(view, self.id, random), digest });
    this.#view = view;
  }

  override get size(): number {
    return super.size + this.#view.records.length - this.#taken - this.#forgotten.size;
  }

  override *entries(): Generator<MemberEntry> {
    for (const { id } of this.#view.records) {
      const entry = this.#isShared(id) ? this.look(id) : undefined;
      if (entry !== undefined) yield entry;
    }
    for (const entry of super.entries()) if (!this.#isShared(entry.record.id)) yield entry;
  }

  override get(id: NodeId): MemberEntry | undefined {
    const own = super.get(id);
    if (own !== undefined || !this.#isShared(id)) return own;
    const entry = this.look(id) as MemberEntry;
    this.keep(entry);
    this.#taken++;
    return entry;
  }

  override look(id: NodeId): MemberEntry | undefined {
    const own = super.get(id);
    const record = own === undefined && this.#isShared(id) ? this.#view.get(id) : undefined;
    return record === undefined ? own : { record, since: this.self.since, history: NO_HISTORY };
  }

  override holderOfName(name: string): MemberEntry | undefined {
    return super.holderOfName(name) ??
      this.#unchanged(this.#view.named(name), (record) => record.name === name);
  }

  override holderOfAddress(address: string): MemberEntry | undefined {
    return super.holderOfAddress(address) ??
      this.#unchanged(this.#view.listeningAt(address), (record) => record.address === address);
  }

  override forget(id: NodeId): MemberEntry | undefined {
    const wasShared = this.#isShared(id);
    const entry = super.forget(id);
    if (entry !== undefined && wasShared) {
      this.#forgotten.add(id);
      this.#taken--;
    }
    return entry;
  }

  #isShared(id: NodeId): boolean {
    return this.#view.placeOf(id) !== undefined && !this.#forgotten.has(id);
  }

  /** The entry for a record of the shared view, if it is still live and still matches. */
  #unchanged(
    common: MemberRecord | undefined,
    isWanted: (record: MemberRecord) => boolean,
  ): MemberEntry | undefined {
    const record = common === undefined ? undefined : this.look(common.id)?.record;
    return record !== undefined && isLive(record.state) && isWanted(record)
      ? this.get(record.id)
      : undefined;
  }
}

/**
 * A probe order that is shuffled lazily (Fisher-Yates), and stores only the positions that differ
 * from the shared view.
 */
export class LightLiveList extends LiveList {
  readonly #view: SharedView;
  readonly #random: Random;
  /** The members at positions that differ from the shared view. */
  readonly #moved = new Map<number, NodeId>();
  #size: number;
  /** The members before it were probed in this round. */
  #cursor = 0;

  /** Starts with every member of the shared view except `self`. */
  constructor(view: SharedView, self: NodeId, random: Random) {
    super(random);
    this.#view = view;
    this.#random = random;
    this.#size = view.records.length;
    this.remove(self);
  }

  override get size(): number {
    return this.#size;
  }

  override get ids(): readonly NodeId[] {
    return Array.from({ length: this.#size }, (_, place) => this.at(place));
  }

  override add(id: NodeId): void {
    if (this.#placeOf(id) !== undefined) return;
    const last = this.#size++;
    this.#moved.set(last, id);
    this.#swap(this.#cursor + randomBelow(this.#random, this.#size - this.#cursor), last);
  }

  override remove(id: NodeId): void {
    let place = this.#placeOf(id);
    if (place === undefined) return;
    if (place < this.#cursor) {
      this.#cursor--;
      this.#swap(place, this.#cursor);
      place = this.#cursor;
    }
    this.#swap(place, this.#size - 1);
    this.#moved.delete(--this.#size);
  }

  override next(): NodeId | undefined {
    if (this.#size === 0) return undefined;
    if (this.#cursor >= this.#size) this.#cursor = 0;
    this.#swap(this.#cursor, this.#cursor + randomBelow(this.#random, this.#size - this.#cursor));
    return this.at(this.#cursor++);
  }

  protected override at(place: number): NodeId {
    return this.#moved.get(place) ?? this.#view.records[place]?.id as NodeId;
  }

  #placeOf(id: NodeId): number | undefined {
    const common = this.#view.placeOf(id);
    if (common !== undefined && common < this.#size && this.at(common) === id) return common;
    for (const [place, moved] of this.#moved) if (moved === id) return place;
    return undefined;
  }

  #swap(a: number, b: number): void {
    const idA = this.at(a);
    const idB = this.at(b);
    this.#stand(idB, a);
    this.#stand(idA, b);
  }

  #stand(id: NodeId, place: number): void {
    if (this.#view.records[place]?.id === id) this.#moved.delete(place);
    else this.#moved.set(place, id);
  }
}
