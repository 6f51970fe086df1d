import { type NodeId, randomBetween, utf8Bytes } from "../../../base/core/mod.ts";
import { SYNC_BYTES, SYNC_RECORDS } from "./limits.ts";
import type { Context } from "./context.ts";
import { shareDigests, shareOf } from "./digest.ts";
import type { Dissemination, WithoutGossip } from "./dissemination.ts";
import type { MemberTable } from "./member_table.ts";
import type {
  Shares,
  SyncDigestsMessage,
  SyncMessage,
  SyncPullMessage,
  SyncRecordsMessage,
} from "./messages.ts";
import { reconnectIntervalMs } from "./profile.ts";
import type { MemberRecord } from "./record.ts";
import type { MemberEntry } from "./roster.ts";

/** Milliseconds between sweeps for expired records. */
const EXPIRY_INTERVAL_MS = 60_000;
/** The minimum milliseconds between syncs with unknown nodes. */
const UNKNOWN_INTERVAL_MS = 200;

/**
 * Repairs what gossip missed by comparing whole views: periodically, after a join, and when a dead
 * member answers again. A *share* is a hash bucket of member ids.
 *
 *     a ──sync: digest of the view─────▶ b    usually equal, which ends the exchange
 *     a ◀──sync-digests: one per share── b    otherwise both find the shares that differ,
 *     a ──sync-pull: those shares──────▶ b    and fetch each other's records for them,
 *     a ◀──sync-records, sync-pull────── b    one page per round trip
 *
 * Neither side keeps state between messages: each page says what remains.
 */
export class AntiEntropy {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #table: MemberTable;
  readonly #probeDead: (id: NodeId) => void;
  #unknownAskedAt = -Infinity;

  constructor(
    context: Context,
    dissemination: Dissemination,
    table: MemberTable,
    probeDead: (id: NodeId) => void,
  ) {
    this.#context = context;
    this.#dissemination = dissemination;
    this.#table = table;
    this.#probeDead = probeDead;
  }

  start(): void {
    this.#armSync();
    this.#armReconnect();
    this.#armExpiry();
  }

  /** All records, in wire form. */
  snapshot(): MemberRecord[] {
    const { roster, now } = this.#context;
    return Array.from(roster.entries(), (entry) => roster.toWire(entry, now));
  }

  /** Starts a sync with another node. */
  sync(to: NodeId): void {
    this.#context.counters.syncs++;
    this.#dissemination.sendToAnyone(to, { type: "sync", digest: this.#context.roster.digest });
  }

  /** Replies with the digests of our shares, unless the views are equal. */
  receiveSync({ digest }: SyncMessage, from: NodeId): void {
    if (digest === this.#context.roster.digest) return;
    this.#dissemination.sendToAnyone(from, { type: "sync-digests", digests: this.#shares() });
  }

  /** Requests the records of the shares that differ. */
  receiveDigests({ digests }: SyncDigestsMessage, from: NodeId): void {
    const of = digests.length;
    const own = this.#shares(of);
    const shares = [...own.keys()].filter((share) => own[share] !== digests[share]);
    if (shares.length === 0) return;
    this.#dissemination.sendToAnyone(from, { type: "sync-pull", of, shares, mutual: true });
  }

  /** Sends a page of the requested shares and, if `mutual`, requests the same ones. */
  receivePull({ of, shares, after, mutual }: SyncPullMessage, from: NodeId): void {
    this.#dissemination.sendToAnyone(from, this.#page({ of, shares, ...(after ? { after } : {}) }));
    if (!mutual) return;
    this.#dissemination.sendToAnyone(from, { type: "sync-pull", of, shares, mutual: false });
  }

  /** Merges a page of records, and asks for the next one. */
  receiveRecords({ members, rest }: SyncRecordsMessage, from: NodeId): void {
    for (const record of members) this.#table.merge(record, from, "sync");
    if (rest === undefined || this.#context.phase !== "member") return;
    this.#dissemination.sendToAnyone(from, { type: "sync-pull", ...rest, mutual: false });
  }

  /** Syncs with an unknown sender, to learn its record. */
  syncWithUnknown(from: NodeId): void {
    const { now } = this.#context;
    if (now - this.#unknownAskedAt < UNKNOWN_INTERVAL_MS) return;
    this.#unknownAskedAt = now;
    this.sync(from);
  }

  #shares(of?: number): number[] {
    return shareDigests(Array.from(this.#context.roster.entries(), ({ record }) => record), of);
  }

  #page({ of, shares, after }: Shares): WithoutGossip {
    const { roster, now } = this.#context;
    const wanted = new Map<number, MemberEntry[]>(shares.map((share) => [share, []]));
    for (const entry of roster.entries()) wanted.get(shareOf(entry.record.id, of))?.push(entry);
    const members: MemberRecord[] = [];
    let room = SYNC_BYTES;
    for (const [at, share] of shares.entries()) {
      const entries = (wanted.get(share) ?? []).toSorted((a, b) =>
        a.record.id < b.record.id ? -1 : 1
      );
      for (const entry of entries) {
        if (at === 0 && after !== undefined && entry.record.id <= after) continue;
        const record = roster.toWire(entry, now);
        room -= utf8Bytes(JSON.stringify(record));
        if (members.length > 0 && (room < 0 || members.length >= SYNC_RECORDS)) {
          const last = members.at(-1) as MemberRecord;
          const isSame = shareOf(last.id, of) === share;
          const rest = { of, shares: shares.slice(at), ...(isSame ? { after: last.id } : {}) };
          return { type: "sync-records", members, rest };
        }
        members.push(record);
      }
    }
    return { type: "sync-records", members };
  }

  #armSync(): void {
    const { roster, profile, random } = this.#context;
    this.#context.after(profile.syncIntervalMs * randomBetween(random, 0.75, 1.25), () => {
      this.#armSync();
      const [partner] = roster.live.draw(1, () => true);
      if (partner !== undefined) this.sync(partner);
    });
  }

  #armReconnect(): void {
    const { roster, profile, random } = this.#context;
    const interval = reconnectIntervalMs(profile, roster.liveCount);
    this.#context.after(interval * randomBetween(random, 0.5, 1), () => {
      this.#armReconnect();
      const id = this.#drawDead();
      if (id === undefined) return;
      this.#context.counters.reconnects++;
      this.#probeDead(id);
    });
  }

  #armExpiry(): void {
    this.#context.after(EXPIRY_INTERVAL_MS, () => {
      this.#armExpiry();
      this.#table.expire();
      this.#table.forgottenDead.look();
    });
  }

  /** Picks a dead member to probe, favouring recent deaths. Skips addresses now in use. */
  #drawDead(): NodeId | undefined {
    const { roster, random } = this.#context;
    const dead: NodeId[] = [];
    for (const id of roster.gone) {
      const record = roster.get(id)?.record;
      if (record?.state !== "dead" || roster.holderOfAddress(record.address) !== undefined) {
        continue;
      }
      dead.push(id);
    }
    // Squaring biases the draw towards the end of the list, where the most recent are.
    return dead[dead.length - 1 - Math.floor(random.next() ** 2 * dead.length)];
  }
}
