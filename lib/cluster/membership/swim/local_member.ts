import {
  INCARNATION_JUMP,
  isAddress,
  isId,
  isMetadataInBounds,
  isNonEmptyString,
  isReservedName,
  LINKS_TO_ALL,
  METADATA_BYTES,
  type Millis,
  NAME_CHARACTERS,
  type NodeId,
} from "../../../base/core/mod.ts";
import { LEAVE_WITNESSES, NEWCOMER_MS, REPLACED_MAX, STALL_MAX_MS } from "./limits.ts";
import type { Context } from "./context.ts";
import type { Dissemination } from "./dissemination.ts";
import type { MemberEvent, SelfDescription } from "./interface.ts";
import { countedIncarnation, isLeap, type MemberRecord, nameWinner } from "./record.ts";
import { parseRecord } from "./parse.ts";

const METADATA_UPDATED = "updated its metadata";

/** Owns this node's record: updates it, refutes false claims, and ends the membership. */
export class LocalMember {
  readonly #context: Context;
  readonly #dissemination: Dissemination;

  /** Gone members with our name that our record does not list in `replaces` yet. */
  readonly #replaced = new Set<NodeId>();
  /** When our incarnation last leapt. */
  #leaptAt: Millis | undefined;

  constructor(context: Context, dissemination: Dissemination) {
    this.#context = context;
    this.#dissemination = dissemination;
  }

  /** A member is dead or has left. If it had our name, the name is ours now. */
  noteGone({ id, name }: MemberRecord): void {
    const own = this.#context.roster.self.record;
    if (name !== own.name || id === own.id || own.replaces?.includes(id)) return;
    this.#replaced.add(id);
  }

  /** Adds the pending `replaces` entries to our record, once per input. */
  announceReplaced(): void {
    if (this.#replaced.size === 0 || this.#context.phase !== "member") return;
    const own = this.#context.roster.self.record;
    const replaces = [...own.replaces ?? [], ...this.#replaced].slice(-REPLACED_MAX);
    this.#replaced.clear();
    this.#update(
      { ...own, replaces, incarnation: own.incarnation + 1 },
      "has the name of a former member",
    );
  }

  /** Leaves because another member wins our name. */
  loseName(winner: MemberRecord): void {
    const own = this.#context.roster.self.record;
    const wasGiven = winner.replaces?.includes(own.id) === true;
    const reason = wasGiven
      ? `the name ${own.name} was given to the node at ${winner.address} while this one was considered dead`
      : `the member at ${winner.address} has the name ${own.name} too`;
    const advice = "choose another with --name, or stop that node first";
    this.forceOut("NAME_TAKEN", `${reason}; ${advice}`, winner);
  }

  /**
   * In a secured cluster, handles a member's own record. Two nodes that join at once through
   * different members may get the same name, and the loser yields. It yields only while it is new;
   * otherwise any member could evict another by taking its name.
   */
  meet(other: MemberRecord): void {
    const { roster: { self }, now } = this.#context;
    if (other.name !== self.record.name || other.state !== "alive") return;
    const isNewcomer = now - (self.cameAt ?? -Infinity) < NEWCOMER_MS;
    if (isNewcomer && nameWinner(self.record, other) === other) this.loseName(other);
  }

  /** Sends our record to a member that has our name, if we win the name. */
  tellNamesake(other: MemberRecord): void {
    const own = this.#context.roster.self.record;
    // A record with our own address is an earlier run of this node.
    const isThere = other.state === "alive" && other.address !== own.address;
    if (other.name !== own.name || !isThere) return;
    if (nameWinner(own, other) === own) this.#dissemination.sendRecordAt(other, own);
  }

  /** Handles a claim about us. Refutes it, unless it is outdated or says that we were removed. */
  receive(claim: MemberRecord, from: NodeId): void {
    const { roster, phase } = this.#context;
    const own = roster.self.record;
    if (phase === "out") return;
    if (claim.forced) return this.forceOut("REMOVED", claim.cause ?? "an operator removed us");
    if (phase === "leaving") return;
    if (claim.incarnation < own.incarnation) {
      // The sender has missed our refutation, and nobody else will repeat it.
      if (claim.state !== "alive") this.#dissemination.sendRecord(from, own);
      return;
    }
    if (isLeap(claim.incarnation, own.incarnation)) {
      const { now } = this.#context;
      const leap = { known: own.incarnation, leaptAt: this.#leaptAt, by: "us" } as const;
      const incarnation = countedIncarnation(claim.incarnation, leap, now);
      if (incarnation === undefined) {
        return this.#context.reject(from, `this node at incarnation ${claim.incarnation}`);
      }
      this.#leaptAt = now;
      // Leave room for our refutation, which is one higher and must be accepted by others.
      claim = {
        ...claim,
        incarnation: Math.min(incarnation, own.incarnation + INCARNATION_JUMP - 1),
      };
    }
    const isTrue = claim.name === own.name && claim.address === own.address;
    if (!isTrue) this.#context.reject(from, `this node as ${claim.name} at ${claim.address}`);
    if (claim.state === "alive" && claim.address !== own.address) {
      this.#context.emit({ type: "twin", address: claim.address });
    }
    if (claim.state !== "alive") {
      const teller = this.#context.nameOf(from);
      const cause = `refuted ${teller}, who considered it ${claim.state}`;
      this.#refute(claim.incarnation, cause, claim.by, claim.state !== "suspect");
      // We were suspected since we were slow to answer (Lifeguard §IV-A).
      if (claim.state !== "left") this.#context.health.add(1);
      // We were probably partitioned, so our own verdicts on others are unreliable.
      if (claim.state === "dead") this.#dissemination.dropDeaths();
    } else if (claim.incarnation > own.incarnation || !isTrue) {
      this.#refute(claim.incarnation, "superseded an earlier incarnation", []);
    }
  }

  /** Updates our metadata. Omitted arguments stay unchanged. */
  describe(
    tags?: Record<string, string>,
    services?: string[],
    isUndialable?: boolean,
  ): void {
    const own = this.#context.roster.self.record;
    const record: MemberRecord = {
      ...own,
      tags: tags === undefined ? own.tags : { ...tags },
      services: services === undefined ? own.services : services.slice(),
      incarnation: own.incarnation + 1,
    };
    if (isUndialable === true) record.undialable = true;
    else if (isUndialable === false) delete record.undialable;
    this.#update(record, METADATA_UPDATED);
  }

  /** Changes our name and address under a higher incarnation. `cause` goes into the history. */
  readdress(name: string, address: string, cause: string): void {
    const { roster } = this.#context;
    const own = roster.self.record;
    this.#update({ ...own, name, address, incarnation: own.incarnation + 1 }, cause);
    const member = roster.view(roster.self);
    const event: MemberEvent = {
      type: "updated",
      member,
      previous: own.state,
      cause,
      by: [own.id],
    };
    this.#context.emit({ type: "notify", event });
  }

  /**
   * Announces that our process was paused. This refutes any suspicion, and makes members give us
   * more time if we go silent again soon.
   */
  announceStall(stalledMs: Millis): void {
    const own = this.#context.roster.self.record;
    const ms = Math.min(STALL_MAX_MS, Math.round(stalledMs));
    this.#update({ ...own, incarnation: own.incarnation + 1 }, "was paused for a while", [], ms);
  }

  /** Sends our record to the others again. */
  announce(): void {
    this.#dissemination.announce(this.#context.roster.self.record, "all");
  }

  /** Marks our record as `left`, and gossips it. */
  leave(): MemberRecord {
    const own = this.#context.roster.self.record;
    const record: MemberRecord = { ...own, state: "left", incarnation: own.incarnation + 1 };
    this.#context.roster.put(record, this.#context.now);
    this.#dissemination.announce(record);
    return record;
  }

  /** Ends our membership involuntarily. `holder` is the member that won our name or address. */
  forceOut(
    code: "REMOVED" | "NAME_TAKEN" | "ADDRESS_TAKEN",
    reason: string,
    holder?: MemberRecord,
  ): void {
    const { roster, phase, timers } = this.#context;
    if (phase === "out") return;
    if (code !== "REMOVED" && phase === "member") {
      const record = this.leave();
      const isSmall = roster.liveCount <= LINKS_TO_ALL;
      const witnesses = isSmall ? roster.live.ids : roster.live.draw(LEAVE_WITNESSES, () => true);
      for (const id of witnesses) this.#dissemination.sendRecord(id, record);
      if (holder !== undefined && roster.get(holder.id) === undefined) {
        this.#dissemination.sendRecordAt(holder, record);
      }
    }
    this.#context.phase = "out";
    timers.clear();
    this.#context.emit({ type: "forced-out", code, reason });
  }

  /** @param wasGone whether the claim was that we are dead or have left. */
  #refute(incarnation: number, cause: string, by: NodeId[] = [], wasGone = false): void {
    this.#context.counters.refutations++;
    const own = this.#context.roster.self.record;
    const record: MemberRecord = { ...own, incarnation: incarnation + 1 };
    if (wasGone) record.returned = true;
    this.#update(record, cause, by);
  }

  /** Replaces and announces our record. `stalledMs` is not carried over to the next one. */
  #update(given: MemberRecord, cause: string, by: NodeId[] = [], stalledMs?: Millis): void {
    const { roster, now } = this.#context;
    const { stalledMs: _past, ...rest } = given;
    const record: MemberRecord = stalledMs === undefined ? rest : { ...rest, stalledMs };
    const { entry } = roster.put(record, now);
    if (cause === METADATA_UPDATED) roster.noteUpdate(entry, now, cause, by);
    else roster.note(entry, now, cause, by);
    this.#dissemination.announce(record, "all");
  }
}

/**
 * Builds this node's initial record.
 *
 * @throws {TypeError} if other members would reject the id, name, address or metadata.
 */
export function ownRecord(self: SelfDescription): MemberRecord {
  const { id, name, address, tags = {}, services = [], incarnation = 1 } = self;
  if (!isId(id)) throw new TypeError(`Invalid node id "${id}": a UUID of version 7 is expected`);
  if (!isNonEmptyString(name, NAME_CHARACTERS)) {
    throw new TypeError(`Invalid name "${name}": 1 to ${NAME_CHARACTERS} characters are expected`);
  }
  if (isReservedName(name)) {
    throw new TypeError(`Invalid name "${name}": it is reserved for the current master`);
  }
  if (!isAddress(address)) throw new TypeError(`Invalid address "${address}": expected HOST:PORT`);
  if (!isMetadataInBounds(tags, services)) {
    throw new TypeError(`Tags and services take more than ${METADATA_BYTES} bytes`);
  }
  const parsed = parseRecord({
    id,
    name,
    address,
    incarnation,
    state: "alive",
    tags,
    services,
  });
  if (!parsed.ok) throw new TypeError(`Invalid tags or services: ${parsed.reason}`);
  return wasHereBefore(incarnation) ? { ...parsed.value, returned: true } : parsed.value;
}

/** Whether an initial incarnation shows a restart: a new node starts at 1. */
export function wasHereBefore(incarnation: number): boolean {
  return incarnation > 1;
}
