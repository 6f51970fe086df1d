import { invariant, MEMBERS_MAX, type NodeId } from "../../core/mod.ts";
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
 * How a record came to us: `gossip` is news, `late` is news of a member that was gone for us,
 * `sync` is from the comparison of whole views, `join` is from the view that we got when we joined.
 */
export type Source = "gossip" | "late" | "sync" | "join";

/**
 * Decides what is believed of the other members. Claims of others (`merge`) and our own evidence
 * (`suspect`, `declareDead`) come in; records, suspicions, events and news are what comes of them.
 */
export class MemberTable {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #local: LocalMember;
  /** The suspicions that are open. */
  readonly suspicions: Suspicions;
  /** Dead members whose records are forgotten, and that may be there all the same. */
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
   * Handles a record of any member, this node included.
   *
   * @param from the node that sent it; this node itself for the records of a join.
   * @param cause why the member is there, for the history. Default: that `from` said so.
   */
  merge(claim: MemberRecord, from: NodeId, source: Source, cause?: string): void {
    const { roster } = this.#context;
    if (this.#context.phase === "out") return;
    if (claim.forced === true && this.#context.isRemoved?.(claim.id) === false) {
      const state = claim.id === roster.selfId ? "alive" : roster.get(claim.id)?.record.state;
      // The cluster forgets who was removed when all its certificates are worth nothing: of one
      // that is not here that is no lie, and no news.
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
        // The accusers before may have been enough to declare it dead.
        if (entry.suspicion === undefined) return;
        const evidence = believed.refused?.includes(id) ? "refused" : "silent";
        this.suspicions.confirm(entry, id, evidence);
      }
    } else if (source === "gossip") this.#correctAccuser(claim, entry, from);
  }

  /** A member that still accuses another has missed our newer record of it, and gets it. */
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
   * We do not reach a live member, and yet it is there: a helper got an answer, or the member has
   * refuted. Refused dials of ours no longer count as evidence, until we hear it over a link.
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

  /** Declares a live member dead. */
  declareDead(entry: MemberEntry, cause: string, by: NodeId[], audience: Audience): void {
    if (!isLive(entry.record.state)) return;
    const refused = entry.suspicion?.refused ?? [];
    const record: MemberRecord = { ...entry.record, state: "dead", by, cause };
    delete record.refused;
    if (refused.length > 0) record.refused = refused;
    this.#apply(record, cause, by, audience);
  }

  /** Removes a member for good, as an operator wants it. */
  remove(id: NodeId): void {
    const entry = this.#context.roster.get(id);
    if (entry === undefined || entry.record.forced) return;
    const { by: _by, refused: _refused, ...rest } = entry.record;
    const cause = "an operator removed it";
    const wasLive = isLive(entry.record.state);
    const { selfId } = this.#context.roster;
    this.#apply({ ...rest, state: "left", forced: true, cause }, cause, [selfId], "all");
    // It is no longer among the live members, which were all told.
    if (wasLive) this.#dissemination.sendRecord(id, entry.record);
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
    // Thousands of members that one makes up would leave no time for those that there are. What
    // this node has not heard of yet comes again with the next exchange.
    const isHearsay = from !== claim.id && source !== "join" && from !== roster.selfId;
    const isDoubtful = isHearsay && this.#context.wasLetIn?.(claim.id) === false;
    // Of those that are gone few are kept, and all members have to know the same ones.
    if (isDoubtful && isLive(claim.state)) return;
    const cause = given ?? causeOf(claim, this.#context.nameOf(from));
    // Members that only we did not know are not news for others, and neither are the old dead. If a
    // newcomer spread all that it learns, two thousand members would hear of it for minutes.
    const isNewcomer = source === "gossip" || source === "late" || claim.id === from;
    const isNews = isNewcomer && (isLive(claim.state) || claim.forced === true);
    this.#apply(claim, cause, this.#accusersIn(claim, from), isNews ? "gossip" : "nobody");
    // The members that we find when we join were here before, unless their records say how new they
    // are.
    const entry = roster.get(claim.id);
    if (entry === undefined) return;
    if (source === "join" && claim.ageMs === undefined) delete entry.cameAt;
    if (isLeap(claim.incarnation, 0)) entry.leaptAt = this.#context.now;
  }

  /**
   * A whole view may come from a member that was cut off, and holds half of the cluster for dead,
   * and so may late news. Its `dead` only makes a member suspect that is alive to us.
   */
  #softened(claim: MemberRecord, entry: MemberEntry, from: NodeId, source: Source): MemberRecord {
    if (source === "gossip" || claim.state !== "dead" || !isLive(entry.record.state)) return claim;
    const { cause: _cause, ageMs: _ageMs, refused: _refused, ...rest } = claim;
    return { ...rest, state: "suspect", by: from === this.#context.roster.selfId ? [] : [from] };
  }

  /**
   * Believes a record: stores it, opens or closes a suspicion, tells the shell, and spreads it. The
   * record overrides the known one, or its member is new.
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
      roster.note(entry, now, why, by);
      this.#notify(entry, before, why, by);
    } else if (before?.incarnation !== record.incarnation) roster.note(entry, now, cause, by);
    this.#dissemination.announce(record, audience);
    if (!isLive(record.state)) this.#local.noteGone(record);
    if (record.state === "suspect") this.suspicions.judgeRefusals(entry);
  }

  /**
   * A member that is alive after all makes our earlier refused dials worthless. If they stayed, a
   * helper would still answer with them, and two of those would declare the member dead.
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
    if (before === undefined && !isLive(record.state)) return;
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
   * Resolves a conflict over an address or a name that another live member has, too. If the member
   * of `record` loses its address, the record becomes one of a dead member.
   *
   * Where members show certificates it is left alone: one member could put all others out by making
   * up records. Whoever is not at its address is found so, as another answers there; and two that
   * have one name decide between themselves.
   *
   * @returns why, in that case.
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
        // If the member is there all the same, and only wrong about its address, it hears so and
        // stops.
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

  /** The accusers that a record names, as far as we know them; else the node that sent it. */
  #accusersIn(record: MemberRecord, from: NodeId): NodeId[] {
    const { roster } = this.#context;
    const known = (record.by ?? []).filter((id) =>
      id !== record.id && roster.get(id) !== undefined
    );
    if (known.length > 0) return known.slice(0, ACCUSERS_MAX);
    // The records of a join are what others saw: they make no accuser of this node.
    return from === roster.selfId ? [] : [from];
  }
}

/**
 * Whether a record changes more than the incarnation, so that people and other parts hear of it.
 */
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
