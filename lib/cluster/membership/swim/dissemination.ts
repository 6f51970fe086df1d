import { GOSSIP_RECORDS, LINKS_TO_ALL, type Millis, type NodeId } from "../../../base/core/mod.ts";
import { GOSSIP_BYTES } from "./limits.ts";
import type { Context } from "./context.ts";
import type { MembershipMessage } from "./messages.ts";
import { retransmitLimit } from "./profile.ts";
import type { MemberRecord } from "./record.ts";

/**
 * How a record is spread. `gossip`: to a few members per round. `all`: also directly to every
 * member of a small cluster, which the originator of an update does. `nobody`: not at all.
 */
export type Audience = "all" | "gossip" | "nobody";

/** A message without its `gossip`, which `Dissemination` adds. */
export type WithoutGossip = MembershipMessage extends infer M
  ? M extends unknown ? Omit<M, "gossip"> : never
  : never;

/** Sends all messages and spreads updates, both piggybacked and in rounds of gossip. */
export class Dissemination {
  readonly #context: Context;
  readonly #queue = new BroadcastQueue();
  #isScheduled = false;
  #lastRoundAt: Millis = -Infinity;

  constructor(context: Context) {
    this.#context = context;
  }

  /**
   * Sends a message to a known member, with as many updates as fit.
   *
   * @param isReconnect whether it probes a member that is gone.
   */
  send(to: NodeId, message: WithoutGossip, isReconnect = false): void {
    const { roster, hasLifeguard } = this.#context;
    const entry = roster.look(to);
    if (entry === undefined) return;
    const { state } = entry.record;
    // Lifeguard's buddy system: an accused member gets its own record first.
    const isAccused = state !== "alive" && (hasLifeguard || state !== "suspect");
    const news = this.#news(isAccused ? [roster.toWire(entry, this.#context.now)] : []);
    this.#send(to, message, news, isReconnect);
  }

  /** Sends a message to a connected node, which may be unknown. */
  sendToAnyone(to: NodeId, message: WithoutGossip): void {
    if (this.#context.roster.look(to) !== undefined) this.send(to, message);
    else this.#send(to, message, []);
  }

  /** Sends one record to the address in `to`, which need not be a member. */
  sendRecordAt(to: MemberRecord, record: MemberRecord): void {
    this.#emit(to.id, to.address, { type: "gossip", gossip: [this.#aged(record)] });
  }

  /** Sends one record to a node only if it is already connected. */
  sendRecordOverLink(to: NodeId, record: MemberRecord): void {
    this.#emit(to, "", { type: "gossip", gossip: [this.#aged(record)] });
  }

  sendRecord(to: NodeId, record: MemberRecord): void {
    this.#send(to, { type: "gossip" }, [this.#aged(record)]);
  }

  /** Queues a record for gossip, replacing any older update about its member. */
  announce(record: MemberRecord, audience: Audience = "gossip"): void {
    if (audience === "nobody") return;
    const { roster } = this.#context;
    this.#queue.put(record);
    if (audience === "all" && roster.liveCount <= LINKS_TO_ALL) {
      for (const id of roster.live.ids) this.sendRecord(id, record);
    }
    this.scheduleRound();
  }

  /** Stops gossiping about a member. */
  drop(id: NodeId): void {
    this.#queue.drop(id);
  }

  /** Stops gossiping about all deaths. */
  dropDeaths(): void {
    this.#queue.dropDeaths();
  }

  /** Schedules the next round of gossip, if there are updates and members to send them to. */
  scheduleRound(): void {
    const { roster, profile, now, timers } = this.#context;
    if (this.#isScheduled || this.#queue.size === 0 || roster.live.size === 0) return;
    this.#isScheduled = true;
    const at = Math.max(now, this.#lastRoundAt + profile.gossipIntervalMs);
    timers.set(at, () => this.#round());
  }

  #round(): void {
    const { roster, profile } = this.#context;
    this.#isScheduled = false;
    this.#lastRoundAt = this.#context.now;
    for (const id of roster.live.draw(profile.gossipFanout, () => true)) {
      if (this.#queue.size > 0) this.send(id, { type: "gossip" });
    }
    this.scheduleRound();
  }

  #news(first: MemberRecord[]): MemberRecord[] {
    if (this.#queue.size === 0) return first;
    const { profile, roster } = this.#context;
    const room = first.reduce((bytes, record) => bytes - recordBytes(record), GOSSIP_BYTES);
    const limit = retransmitLimit(profile, roster.liveCount);
    for (const record of this.#queue.take(GOSSIP_RECORDS - first.length, room, limit)) {
      if (record.id !== first[0]?.id) first.push(this.#aged(record));
    }
    return first;
  }

  #aged(record: MemberRecord): MemberRecord {
    const entry = this.#context.roster.look(record.id);
    return entry?.record === record
      ? this.#context.roster.toWire(entry, this.#context.now)
      : record;
  }

  #send(to: NodeId, message: WithoutGossip, gossip: MemberRecord[], isReconnect = false): void {
    const address = this.#context.roster.look(to)?.record.address ?? "";
    this.#emit(to, address, { ...message, gossip } as MembershipMessage, isReconnect);
  }

  #emit(to: NodeId, address: string, message: MembershipMessage, isReconnect = false): void {
    this.#context.counters.sent[message.type]++;
    this.#context.emit({
      type: "send",
      to,
      address,
      message,
      ...(isReconnect ? { isReconnect } : {}),
    });
  }
}

/** A queued update. `order` increases with arrival; `sent` counts its transmissions. */
interface Broadcast {
  record: MemberRecord;
  bytes: number;
  order: number;
  sent: number;
}

/** The updates still to be gossiped, one per member: least sent first, then newest first. */
export class BroadcastQueue {
  readonly #byMember = new Map<NodeId, Broadcast>();
  /** Sorted by `sent` descending, then `order` ascending: the last is the next to send. */
  #sorted: Broadcast[] = [];
  #order = 0;

  get size(): number {
    return this.#byMember.size;
  }

  /** Adds a record, replacing any older update about its member. */
  put(record: MemberRecord): void {
    this.drop(record.id);
    const broadcast = { record, bytes: recordBytes(record), order: ++this.#order, sent: 0 };
    this.#byMember.set(record.id, broadcast);
    this.#insert(broadcast);
  }

  drop(id: NodeId): void {
    const known = this.#byMember.get(id);
    if (known === undefined) return;
    this.#byMember.delete(id);
    this.#sorted.splice(this.#position(known), 1);
  }

  dropDeaths(): void {
    for (const { record } of [...this.#byMember.values()]) {
      if (record.state === "dead") this.drop(record.id);
    }
  }

  /**
   * Takes up to `count` records, within `bytes`, for one message. An update is removed once it has
   * been sent `limit` times.
   */
  take(count: number, bytes: number, limit: number): MemberRecord[] {
    const taken: Broadcast[] = [];
    const passed: Broadcast[] = [];
    let room = bytes;
    while (taken.length < count && this.#sorted.length > 0 && passed.length < count) {
      const broadcast = this.#sorted.pop() as Broadcast;
      if (broadcast.bytes > room) {
        passed.push(broadcast);
        continue;
      }
      room -= broadcast.bytes;
      taken.push(broadcast);
    }
    while (passed.length > 0) this.#sorted.push(passed.pop() as Broadcast);
    for (const broadcast of taken) {
      broadcast.sent++;
      if (broadcast.sent < limit) this.#insert(broadcast);
      else this.#byMember.delete(broadcast.record.id);
    }
    return taken.map((broadcast) => broadcast.record);
  }

  #insert(broadcast: Broadcast): void {
    this.#sorted.splice(this.#position(broadcast), 0, broadcast);
  }

  /** Where a broadcast is in the sorted list, or belongs. */
  #position(broadcast: Broadcast): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const other = this.#sorted[middle] as Broadcast;
      const isBefore = other.sent === broadcast.sent
        ? other.order < broadcast.order
        : other.sent > broadcast.sent;
      if (isBefore) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** An upper estimate of a record's length as JSON, in characters, not counting escapes. */
export function recordBytes(record: MemberRecord): number {
  let bytes = 200 + record.name.length + record.address.length + (record.cause?.length ?? 0) +
    39 * ((record.by?.length ?? 0) + (record.refused?.length ?? 0));
  for (const service of record.services) bytes += service.length + 3;
  for (const key in record.tags) bytes += key.length + (record.tags[key] as string).length + 6;
  return bytes;
}
