import { invariant, MEMBERS_MAX, type NodeId } from "../../../base/core/mod.ts";
import { ACCUSERS_MAX, DEAD_RECORD_MS, GONE_MEMBERS } from "./limits.ts";
import {
  addressWinner,
  countedIncarnation,
  isLeap,
  isLive,
  type Leap,
  type MemberRecord,
  type MemberState,
  nameWinner,
  overrides,
} from "./record.ts";
import type { Context } from "./context.ts";
import type { Audience, Dissemination } from "./dissemination.ts";
import { ForgottenDead } from "./return_watch.ts";
import type { MemberEvent } from "./interface.ts";
import { forgetRefusals, type MemberEntry } from "./roster.ts";
import type { LocalMember } from "./local_member.ts";
import type { Evidence } from "./suspicion.ts";
import { evidenceText, Suspicions } from "./suspicions.ts";

/**
 * Where a record came from: `gossip` from a live member, `late` gossip from a member that we
 * consider gone, a `sync` of whole views, or the view received at our `join`.
 */
export type Source = "gossip" | "late" | "sync" | "join";

/**
 * Decides the state of the other members, from their claims (`merge`) and our own evidence
 * (`suspect`, `declareDead`). Updates records and suspicions, and emits events and gossip.
 */
export class MemberTable {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #local: LocalMember;
  readonly suspicions: Suspicions;
  /** Dead members whose records were dropped, but that may only be partitioned. */
  readonly forgottenDead: ForgottenDead;

  constructor(context: Context, dissemination: Dissemination, local: LocalMember) {
    this.forgottenDead = new ForgottenDead(context, dissemination);
    this.#context = context;
    this.#dissemination = dissemination;
    this.#local = local;
    this.suspicions = new Suspicions(
      context,
      dissemination,
      (...verdict) => this.declareDead(...verdict),
    );
  }

  /**
   * Merges a record about any member, including this node.
   *
   * @param from the sender; this node itself for the records of a join.
   * @param cause the history entry for a new member. Default: reported by `from`.
   */
  merge(claim: MemberRecord, from: NodeId, source: Source, cause?: string): void {
    const { roster } = this.#context;
    if (this.#context.phase === "out") return;
    if (claim.forced === true && this.#context.isRemoved?.(claim.id) === false) {
      const state = claim.id === roster.selfId ? "alive" : roster.get(claim.id)?.record.state;
      // The cluster may have forgotten an old removal that the sender still has in its stored list
      // of members. For an absent member, the claim is harmless.
      if (state === undefined || !isLive(state)) return;
      const reason = `${claim.id} was removed, which the cluster does not know`;
      return this.#context.reject(from, reason);
    }
    if (claim.id === roster.selfId) return this.#local.receive(claim, from);
    if (from === claim.id && this.#context.isRemoved !== undefined) {
      this.#local.meet(claim);
      if (!this.#context.isMember) return;
    }
    if (!isLive(claim.state) && (claim.ageMs ?? 0) >= DEAD_RECORD_MS) return;
    const entry = roster.get(claim.id);
    const known = entry?.record.incarnation ?? 0;
    if (isLeap(claim.incarnation, known)) {
      const { now } = this.#context;
      const leap = { known, leaptAt: entry?.leaptAt, by: from === claim.id ? "itself" : "another" };
      const incarnation = countedIncarnation(claim.incarnation, leap as Leap, now);
      if (incarnation === undefined) {
        const reason = `${claim.id} at incarnation ${claim.incarnation}, far beyond ${known}`;
        return this.#context.reject(from, reason);
      }
      claim = { ...claim, incarnation };
      if (entry !== undefined) entry.leaptAt = now;
    }
    if (entry === undefined) return this.#addMember(claim, from, source, cause);
    const believed = this.#softened(claim, entry, from, source);
    if (overrides(believed, entry.record)) {
      const why = causeOf(believed, this.#context.nameOf(from));
      this.#apply(believed, why, this.#accusersIn(believed, from));
      if (believed !== claim) this.#dissemination.sendRecord(claim.id, entry.record);
    } else if (
      believed.state === "suspect" && entry.suspicion?.incarnation === believed.incarnation
    ) {
      for (const id of this.#accusersIn(believed, from)) {
        // The previous accusers may have been enough to declare it dead.
        if (entry.suspicion === undefined) return;
        const evidence = believed.refused?.includes(id) ? "refused" : "silent";
        this.suspicions.confirm(entry, id, evidence);
      }
    } else if (source === "gossip") this.#correctAccuser(claim, entry, from);
  }

  /** Sends our newer record to a member that still gossips an outdated accusation. */
  #correctAccuser(claim: MemberRecord, entry: MemberEntry, from: NodeId): void {
    const isAccusation = claim.state === "suspect" || claim.state === "dead";
    if (!isAccusation || !overrides(entry.record, claim) || from === claim.id) return;
    const accuser = this.#context.roster.get(from);
    if (accuser === undefined || !isLive(accuser.record.state)) return;
    this.#dissemination.sendRecord(from, entry.record);
  }

  /** Suspects a live member, on the evidence of this node or of a helper. */
  suspect(entry: MemberEntry, accuser: NodeId, evidence: Evidence, cause: string): void {
    if (!isLive(entry.record.state)) return;
    if (entry.suspicion === undefined) {
      const record: MemberRecord = { ...entry.record, state: "suspect", by: [accuser] };
      if (evidence === "refused") record.refused = [accuser];
      this.#apply(record, cause, [accuser]);
    } else this.suspicions.confirm(entry, accuser, evidence, cause);
  }

  /**
   * Marks a member that we cannot reach although it is alive: a helper got an ack, or it refuted.
   * Our refused dials are not evidence against it until we receive a message from it.
   */
  markOutOfReach(entry: MemberEntry): void {
    forgetRefusals(entry);
    if (entry.isOutOfReach) return;
    entry.isOutOfReach = true;
    delete entry.roundTripMs;
    const { roster, now } = this.#context;
    roster.note(entry, now, "this node does not reach it, but others do", [roster.selfId]);
    this.#context.emit({ type: "reach", node: entry.record.id });
  }

  declareDead(entry: MemberEntry, cause: string, by: NodeId[], audience: Audience): void {
    if (!isLive(entry.record.state)) return;
    const refused = entry.suspicion?.refused ?? [];
    const record: MemberRecord = { ...entry.record, state: "dead", by, cause };
    delete record.refused;
    if (refused.length > 0) record.refused = refused;
    this.#apply(record, cause, by, audience);
  }

  /** Permanently removes a member at an operator's request. */
  remove(id: NodeId, forgotten?: Pick<MemberRecord, "name" | "address">): void {
    const { roster } = this.#context;
    const entry = roster.get(id);
    // Somebody else may have a forgotten member's address by now, so nobody should dial it.
    const record: MemberRecord | undefined = entry?.record ?? (forgotten &&
      {
        ...forgotten,
        id,
        incarnation: 1,
        state: "dead",
        tags: {},
        services: [],
        undialable: true,
      });
    if (record === undefined || record.forced) return;
    const { by: _by, refused: _refused, ...rest } = record;
    const cause = "an operator removed it";
    this.#apply({ ...rest, state: "left", forced: true, cause }, cause, [roster.selfId], "all");
    // It is no longer in the live list, so the broadcast missed it.
    if (entry && isLive(record.state)) this.#dissemination.sendRecord(id, entry.record);
  }

  /** Forgets members that have been gone for `DEAD_RECORD_MS`. */
  expire(): void {
    const { roster, now } = this.#context;
    for (const id of [...roster.gone]) {
      const entry = roster.get(id);
      invariant(entry !== undefined, "a gone member without an entry");
      if (now - entry.since < DEAD_RECORD_MS) continue;
      roster.forget(id);
      this.#forgotten(entry);
    }
  }

  /** Adds a member that is not known, or was forgotten. */
  #addMember(claim: MemberRecord, from: NodeId, source: Source, given?: string): void {
    const { roster } = this.#context;
    if (roster.size >= MEMBERS_MAX) {
      return this.#context.reject(from, `${claim.id}: there are ${MEMBERS_MAX} members already`);
    }
    if (!isLive(claim.state) && roster.goneCount >= GONE_MEMBERS) return;
    // Ignore unconfirmed nodes, since one member could invent thousands and starve the real ones. A
    // real node's record comes again with the next sync.
    const isHearsay = from !== claim.id && source !== "join" && from !== roster.selfId;
    const isDoubtful = isHearsay && this.#context.wasLetIn?.(claim.id) === false;
    // Gone members are accepted anyway: they are bounded, and all views must agree on them.
    if (isDoubtful && isLive(claim.state)) return;
    const cause = given ?? causeOf(claim, this.#context.nameOf(from));
    // Do not gossip members that only we did not know, or old deaths. A new node that spread all
    // that it learned would keep two thousand members busy for minutes.
    const isNewcomer = source === "gossip" || source === "late" || claim.id === from;
    const isNews = isNewcomer && (isLive(claim.state) || claim.forced === true);
    this.#apply(claim, cause, this.#accusersIn(claim, from), isNews ? "gossip" : "nobody");
    // Members found at our join are not new, unless their records carry an age.
    const entry = roster.get(claim.id);
    if (entry === undefined) return;
    if (source === "join" && claim.ageMs === undefined) delete entry.cameAt;
    if (isLeap(claim.incarnation, 0)) entry.leaptAt = this.#context.now;
  }

  /**
   * Downgrades `dead` to `suspect` for a live member, unless it came as ordinary gossip. Syncs and
   * late gossip may come from a partitioned member that considers half the cluster dead.
   */
  #softened(claim: MemberRecord, entry: MemberEntry, from: NodeId, source: Source): MemberRecord {
    if (source === "gossip" || claim.state !== "dead" || !isLive(entry.record.state)) return claim;
    const { cause: _cause, ageMs: _ageMs, refused: _refused, ...rest } = claim;
    return { ...rest, state: "suspect", by: from === this.#context.roster.selfId ? [] : [from] };
  }

  /**
   * Accepts a new or overriding record: stores it, opens or closes a suspicion, notifies the
   * driver, and gossips it.
   */
  #apply(claim: MemberRecord, cause: string, by: NodeId[], audience: Audience = "gossip"): void {
    const { roster, now, counters } = this.#context;
    const { ageMs, ...record } = claim;
    const conflict = this.#resolveConflict(record);
    if (this.#context.phase === "out") return;
    const before = roster.get(record.id)?.record;
    const { entry, evicted } = roster.put(record, now - (isLive(record.state) ? 0 : ageMs ?? 0));
    if (evicted !== undefined) this.#forgotten(evicted);
    if (isLive(record.state) && !isLive(before?.state ?? "left")) entry.cameAt = now - (ageMs ?? 0);
    if (record.stalledMs !== undefined && record.incarnation !== before?.incarnation) {
      entry.stall = { ms: record.stalledMs, heardAt: now };
    }
    this.suspicions.close(entry);
    this.#reviewRefusals(entry, before);
    if (record.state === "suspect") this.suspicions.open(entry, by, claim.refused ?? []);
    if (record.state === "dead" && before !== undefined && before.state !== "dead") {
      counters.deaths++;
    }
    const why = conflict ?? cause;
    if (isChange(before, record)) {
      const isUpdate = eventType(before?.state, record) === "updated" && conflict === undefined &&
        before?.address === record.address && before.name === record.name;
      if (isUpdate) roster.noteUpdate(entry, now, why, by);
      else roster.note(entry, now, why, by);
      // Of a member that we did not know, only its arrival or its removal is news.
      const isRemoval = record.forced === true && audience !== "nobody";
      if (before !== undefined || isLive(record.state) || isRemoval) {
        this.#notify(entry, before, why, by);
      }
    } else if (before?.incarnation !== record.incarnation) roster.note(entry, now, cause, by);
    this.#dissemination.announce(record, audience);
    if (!isLive(record.state)) this.#local.noteGone(record);
    if (record.state === "suspect") this.suspicions.judgeRefusals(entry);
  }

  /**
   * Discards our refused dials of a member that turned out to be alive. Otherwise we would still
   * report them as a helper, and two such reports declare a member dead.
   */
  #reviewRefusals(entry: MemberEntry, before: MemberRecord | undefined): void {
    const { state, address } = entry.record;
    if (!isLive(state)) delete entry.isOutOfReach;
    if (state !== "alive" || entry.refusals === undefined) return;
    const wasThere = before !== undefined && isLive(before.state) && before.address === address;
    if (wasThere) this.markOutOfReach(entry);
    else forgetRefusals(entry);
  }

  #notify(entry: MemberEntry, before: MemberRecord | undefined, cause: string, by: NodeId[]): void {
    const { record } = entry;
    const event: MemberEvent = {
      type: eventType(before?.state, record),
      member: this.#context.roster.view(entry),
      cause,
      by: [...by],
    };
    if (before !== undefined) event.previous = before.state;
    this.#context.emit({ type: "notify", event });
  }

  #forgotten(entry: MemberEntry): void {
    const { roster } = this.#context;
    this.#dissemination.drop(entry.record.id);
    this.forgottenDead.add(entry.record);
    const event: MemberEvent = {
      type: "forgotten",
      member: roster.view(entry),
      previous: entry.record.state,
      cause: "its record expired or was evicted",
      by: [],
    };
    this.#context.emit({ type: "notify", event });
  }

  /**
   * Resolves a conflict with another live member over an address or name. If `record` loses its
   * address, marks it as dead and returns the cause.
   *
   * A secured cluster skips this, since one member could evict all others with invented records.
   * There, probes expose a wrong address, and two members with one name settle it between
   * themselves.
   */
  #resolveConflict(record: MemberRecord): string | undefined {
    if (!isLive(record.state)) return undefined;
    if (this.#context.isRemoved !== undefined) {
      this.#local.tellNamesake(record);
      return undefined;
    }
    const { roster } = this.#context;
    const neighbour = roster.holderOfAddress(record.address);
    if (neighbour !== undefined && neighbour.record.id !== record.id) {
      const winner = addressWinner(neighbour.record, record);
      const cause = `${winner.name} replaced it at its address`;
      if (winner !== record) {
        // If the member is alive and only wrong about its address, this makes it stop.
        this.#dissemination.sendRecordAt(record, winner);
        record.state = "dead";
        record.cause = cause;
        return cause;
      }
      if (neighbour.record.id === roster.selfId) {
        this.#local.forceOut("ADDRESS_TAKEN", `${record.name} has our address`, record);
        return undefined;
      }
      this.declareDead(neighbour, cause, [roster.selfId], "gossip");
    }
    const namesake = roster.holderOfName(record.name);
    if (namesake === undefined || namesake.record.id === record.id) return undefined;
    if (record.state !== "alive" || namesake.record.state !== "alive") return undefined;
    const winner = nameWinner(namesake.record, record);
    const loser = winner === record ? namesake.record : record;
    if (loser.id === roster.selfId) this.#local.loseName(winner);
    else this.#dissemination.sendRecordAt(loser, winner);
    return undefined;
  }

  /** The known accusers in a record, or else its sender. */
  #accusersIn(record: MemberRecord, from: NodeId): NodeId[] {
    const { roster } = this.#context;
    const known = (record.by ?? []).filter((id) =>
      id !== record.id && roster.get(id) !== undefined
    );
    if (known.length > 0) return known.slice(0, ACCUSERS_MAX);
    // Records from a join are second-hand, so they do not make this node an accuser.
    return from === roster.selfId ? [] : [from];
  }
}

/** Whether a record changes more than the incarnation, and so needs an event. */
function isChange(before: MemberRecord | undefined, record: MemberRecord): boolean {
  if (before?.state !== record.state || before.forced !== record.forced) return true;
  if (before.incarnation === record.incarnation) return false;
  return before.name !== record.name || before.undialable !== record.undialable ||
    before.address !== record.address ||
    JSON.stringify([before.tags, before.services]) !==
      JSON.stringify([record.tags, record.services]);
}

function eventType(before: MemberState | undefined, record: MemberRecord): MemberEvent["type"] {
  if (record.forced) return "removed";
  if (record.state !== "alive") return before === undefined ? "joined" : record.state;
  if (before === undefined || before === "left") return "joined";
  return before === "alive" ? "updated" : "alive";
}

function causeOf(record: MemberRecord, sender: string): string {
  if (record.cause !== undefined) return record.cause;
  if (record.state === "alive") return `reported by ${sender}`;
  if (record.state === "left") return "it left gracefully";
  const evidence = (record.refused?.length ?? 0) > 0 ? "refused" : "silent";
  return `${evidenceText(evidence)}, ${sender} said`;
}
