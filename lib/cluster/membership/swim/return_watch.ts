import { LINKS_TO_ALL, type NodeId, RETURN_DIAL_MS, setNewest } from "../../../base/core/mod.ts";
import {
  FORGOTTEN_DEAD,
  RETURN_OFTEN_MS,
  RETURN_WATCH_MS,
  RETURNS_KNOWN,
  RETURNS_WATCHED,
} from "./limits.ts";
import type { Context } from "./context.ts";
import { rankFor } from "./digest.ts";
import type { MemberEntry, Roster } from "./roster.ts";
import type { Dissemination } from "./dissemination.ts";
import type { MemberRecord } from "./record.ts";

/**
 * Dials the addresses of recently gone members, so that a node restarted there finds its old
 * cluster before it creates a new one.
 *
 * Each address is dialled every `RETURN_DIAL_MS` by one alive member, chosen by rendezvous hashing.
 * Random choice would leave gaps, and the next id in order would overload the oldest member. The
 * cost is bounded per member (`RETURNS_WATCHED`) and per cluster (`RETURNS_KNOWN`). Above
 * `LINKS_TO_ALL` members, only `AntiEntropy` probes the dead.
 */
export class ReturnWatch {
  readonly #context: Context;
  readonly #probe: (id: NodeId) => void;
  #isArmed = false;
  /** The digest of the view from which `#own` was computed. */
  #seen: number | undefined;
  /** The gone members that this node dials. At most `RETURNS_WATCHED`. */
  #own: readonly MemberEntry[] = [];
  #rounds = 0;

  constructor(context: Context, probe: (id: NodeId) => void) {
    this.#context = context;
    this.#probe = probe;
  }

  /** Schedules the next round, if there may be an address to dial. */
  review(): void {
    const { roster, phase } = this.#context;
    if (this.#isArmed || phase !== "member" || roster.goneCount === 0) return;
    if (roster.liveCount > LINKS_TO_ALL) return;
    if (roster.digest === this.#seen && this.#own.length === 0) return;
    this.#isArmed = true;
    this.#context.after(RETURN_DIAL_MS, () => this.#round());
  }

  #round(): void {
    this.#isArmed = false;
    const { roster, phase } = this.#context;
    if (phase !== "member") return;
    if (roster.digest !== this.#seen) {
      this.#seen = roster.digest;
      const isOwn = ({ record }: MemberEntry) => this.#watcherOf(record.id) === roster.selfId;
      this.#own = this.#goneLately().filter(isOwn).slice(0, RETURNS_WATCHED);
    } else this.#own = this.#own.filter((entry) => this.#isLate(entry));
    const isForAll = ++this.#rounds % 2 === 0;
    for (const { record, since } of this.#own) {
      if (isForAll || this.#context.now - since < RETURN_OFTEN_MS) this.#probe(record.id);
    }
  }

  /** Recently gone members that may return, most recent first, one per address. */
  #goneLately(): MemberEntry[] {
    const { roster } = this.#context;
    const latest = Array.from(roster.gone, (id) => roster.get(id) as MemberEntry)
      .filter((entry) => this.#isLate(entry) && mayBeBack(entry, roster))
      .toSorted((a, b) => b.since - a.since || (a.record.id < b.record.id ? 1 : -1));
    const byAddress = new Map<string, MemberEntry>();
    for (const entry of latest) {
      const { address } = entry.record;
      if (!byAddress.has(address)) byAddress.set(address, entry);
    }
    return [...byAddress.values()].slice(0, RETURNS_KNOWN);
  }

  #isLate({ since }: MemberEntry): boolean {
    return this.#context.now - since < RETURN_WATCH_MS;
  }

  /** The member responsible for dialling a gone one. */
  #watcherOf(gone: NodeId): NodeId {
    const { roster } = this.#context;
    let watcher = roster.selfId;
    let highest = rankFor(gone, watcher);
    for (const id of roster.live.ids) {
      if (roster.get(id)?.record.state !== "alive") continue;
      const rank = rankFor(gone, id);
      if (rank < highest || (rank === highest && id < watcher)) continue;
      watcher = id;
      highest = rank;
    }
    return watcher;
  }
}

/**
 * Whether the member's address is dialable and not in use. Removed members count too, since they
 * may return as new nodes.
 */
function mayBeBack({ record }: MemberEntry, roster: Roster): boolean {
  return record.undialable !== true && roster.holderOfAddress(record.address) === undefined;
}

/**
 * The last dead members whose records were dropped. After a partition of over a day, each side has
 * forgotten the other and would never dial it. So our record is periodically sent to one of them:
 * if it is alive, the two sync and the partition heals.
 */
export class ForgottenDead {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  /** The oldest first. At most `FORGOTTEN_DEAD`. */
  readonly #records = new Map<NodeId, MemberRecord>();

  constructor(context: Context, dissemination: Dissemination) {
    this.#context = context;
    this.#dissemination = dissemination;
  }

  /** Remembers a dropped record, unless its member left. */
  add(record: MemberRecord): void {
    if (record.state !== "dead") return;
    setNewest(this.#records, record.id, record, FORGOTTEN_DEAD);
  }

  /** Forgets a member because something else listens at its address. */
  drop(id: NodeId): void {
    this.#records.delete(id);
  }

  /** Sends our record to one of them at random. */
  look(): void {
    const { roster, random, phase } = this.#context;
    for (const { id, address } of this.#records.values()) {
      const isKnown = roster.get(id) !== undefined || roster.holderOfAddress(address) !== undefined;
      if (isKnown) this.#records.delete(id);
    }
    const records = [...this.#records.values()];
    if (records.length === 0 || phase !== "member") return;
    const record = records[Math.floor(random.next() * records.length)] as MemberRecord;
    this.#dissemination.sendRecordAt(record, roster.self.record);
  }
}
