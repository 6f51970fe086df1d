import { isHardEvidence, type Machine, type Millis, type NodeId } from "../../../base/core/mod.ts";
import { admissionOf } from "./admission.ts";
import { Context, type MembershipCounters, type MembershipOptions } from "./context.ts";
import { Leave } from "./leave.ts";
import { Dissemination } from "./dissemination.ts";
import { AntiEntropy } from "./anti_entropy.ts";
import type { Admission, HistoryEvent, MembershipEffect, MembershipInput } from "./interface.ts";
import { MemberTable } from "./member_table.ts";
import { LocalMember, ownRecord } from "./local_member.ts";
import { parseRecord } from "./parse.ts";
import { Prober } from "./prober.ts";
import { isLive, type Member, type MemberRecord } from "./record.ts";
import { IndirectProbe } from "./indirect_probe.ts";
import { ReturnWatch } from "./return_watch.ts";
import { Receiver } from "./receiver.ts";

/** A pause longer than this many periods is announced. A shorter one is harmless. */
const STALL_TOLD_PERIODS = 2;

/** One node's SWIM state machine. It dispatches inputs to its components; see `mod.ts`. */
export class Membership implements Machine<MembershipInput, MembershipEffect> {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #local: LocalMember;
  readonly #table: MemberTable;
  readonly #prober: Prober;
  readonly #indirectProbe: IndirectProbe;
  readonly #antiEntropy: AntiEntropy;
  readonly #leave: Leave;
  readonly #returnWatch: ReturnWatch;
  readonly #receiver: Receiver;
  #isStarted = false;

  /**
   * Creates the machine, which starts with its first input.
   *
   * @throws {TypeError} if other members would reject this node's id, name, address or metadata.
   */
  constructor(options: MembershipOptions) {
    const self = ownRecord(options.self);
    const context = new Context(self, options);
    const dissemination = new Dissemination(context);
    const local = new LocalMember(context, dissemination);
    const table = new MemberTable(context, dissemination, local);
    const prober = new Prober(
      context,
      dissemination,
      table,
      (id) => this.#antiEntropy.sync(id),
    );
    this.#context = context;
    this.#dissemination = dissemination;
    this.#local = local;
    this.#table = table;
    this.#prober = prober;
    this.#indirectProbe = new IndirectProbe(context, dissemination, () => prober.nextSequence());
    this.#antiEntropy = new AntiEntropy(
      context,
      dissemination,
      table,
      (id) => prober.probeGone(id),
    );
    this.#leave = new Leave(context, dissemination, local);
    this.#returnWatch = new ReturnWatch(context, (id) => prober.probeGone(id));
    this.#receiver = new Receiver(context, {
      dissemination,
      table,
      prober,
      indirectProbe: this.#indirectProbe,
      antiEntropy: this.#antiEntropy,
      leave: this.#leave,
    });
  }

  /** Handles one input. Does nothing after a `left` or `forced-out` effect. */
  handle(now: Millis, input: MembershipInput): MembershipEffect[] {
    const context = this.#context;
    if (context.phase === "out") return [];
    context.now = now;
    this.#start();
    this.#checkLateness();
    this.#dispatch(input);
    context.timers.runDue(now);
    this.#local.announceReplaced();
    this.#returnWatch.review();
    return context.takeEffects();
  }

  /** When the next timer is due; immediately before the first input. */
  nextDeadline(): Millis | undefined {
    return this.#isStarted ? this.#context.timers.next() : 0;
  }

  /** All known members in any state, including this node, in order of discovery. */
  members(): Member[] {
    const { roster } = this.#context;
    return Array.from(roster.entries(), (entry) => roster.view(entry));
  }

  /** The members that are alive, this node included. */
  alive(): Member[] {
    return this.members().filter((member) => member.state === "alive");
  }

  /** The member with that id, in any state, if known. */
  member(id: NodeId): Member | undefined {
    const { roster } = this.#context;
    const entry = roster.look(id);
    return entry === undefined ? undefined : roster.view(entry);
  }

  /** A member's raw record, if known. */
  record(id: NodeId): Readonly<MemberRecord> | undefined {
    return this.#context.roster.look(id)?.record;
  }

  /** The live member with that name, or else the most recently gone one. */
  memberByName(name: string): Member | undefined {
    const { roster } = this.#context;
    let found = roster.holderOfName(name);
    if (found === undefined) {
      for (const id of roster.gone) {
        const entry = roster.get(id);
        if (entry?.record.name === name) found = entry;
      }
    }
    return found === undefined ? undefined : roster.view(found);
  }

  /** This node. */
  self(): Member {
    const { roster } = this.#context;
    return roster.view(roster.self);
  }

  /** This node's own record, for a join request. */
  selfRecord(): MemberRecord {
    return this.#context.roster.self.record;
  }

  /** A hash of the whole view. Nodes with the same view have the same digest. */
  get viewDigest(): number {
    return this.#context.roster.digest;
  }

  /** A copy of the counters. */
  counters(): MembershipCounters {
    const { counters } = this.#context;
    return { ...counters, sent: { ...counters.sent }, received: { ...counters.received } };
  }

  /** This node's Lifeguard health score: 0 (healthy) to 8. */
  healthScore(): number {
    return this.#context.health.score;
  }

  /** How many members are alive or suspect, this node included. */
  liveCount(): number {
    return this.#context.roster.liveCount;
  }

  /** The smoothed round-trip time of our probes of a member; `undefined` before the first ack. */
  roundTripMs(id: NodeId): number | undefined {
    return this.#context.roster.get(id)?.roundTripMs;
  }

  /** A member's last `HISTORY_EVENTS` events, oldest first. */
  history(id: NodeId): readonly HistoryEvent[] {
    return this.#context.roster.get(id)?.history.slice() ?? [];
  }

  /** All records, in wire form. */
  snapshot(): MemberRecord[] {
    return this.#antiEntropy.snapshot();
  }

  /**
   * Whether a node may join under that record.
   *
   * @param isAddressVerified whether the driver dialled the address and found its holder gone.
   */
  admission(record: unknown, isAddressVerified = false): Admission {
    const parsed = parseRecord(record);
    if (parsed.ok) return admissionOf(this.#context.roster, parsed.value, isAddressVerified);
    const message = `Cannot join: the record is malformed (${parsed.reason})`;
    return { ok: false, code: "BAD_MESSAGE", message };
  }

  #start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    const { roster, now } = this.#context;
    roster.self.since = now;
    roster.self.cameAt = now;
    roster.note(roster.self, now, "started", []);
    this.#prober.start();
    this.#antiEntropy.start();
  }

  /**
   * A long-overdue timer means that this process was paused. Other members are not at fault for
   * that, so all timers and suspicions are postponed.
   */
  #checkLateness(): void {
    const { timers, profile, now, counters, health } = this.#context;
    const next = timers.next();
    if (next === undefined || now - next <= profile.probeTimeoutMs) return;
    counters.lateTicks++;
    health.add(1);
    this.#prober.cancelAll();
    this.#indirectProbe.cancelAll();
    timers.shift(now - next);
    this.#table.suspicions.shift(now - next);
    if (this.#context.isMember && now - next > STALL_TOLD_PERIODS * profile.probeIntervalMs) {
      this.#local.announceStall(now - next);
    }
  }

  #dispatch(input: MembershipInput): void {
    const { roster, now } = this.#context;
    switch (input.type) {
      case "tick":
        return;
      case "message":
        return this.#receiver.receive(input.from, input.message);
      case "join":
        return this.#join(input.members, input.through);
      case "admit":
        return this.#admit(input.member);
      case "leave":
        return this.#leave.begin();
      case "remove":
        if (input.node !== roster.selfId) return this.#table.remove(input.node, input.forgotten);
        return this.#local.forceOut("REMOVED", "an operator removed it");
      case "describe":
        return this.#describe(input.tags, input.services, input.isUndialable);
      case "readdress":
        return this.#readdress(input.name, input.address, input.cause);
      case "link-broken": {
        const entry = roster.get(input.node);
        if (entry === undefined || !isLive(entry.record.state) || !this.#context.isMember) return;
        if (input.node === roster.selfId) return;
        roster.note(entry, now, `its connection broke (${input.kind})`, [roster.selfId]);
        return this.#prober.probeAtOnce(input.node);
      }
      case "heard": {
        const entry = roster.get(input.node);
        return entry === undefined ? undefined : this.#prober.heardFrom(entry);
      }
      case "unreachable": {
        const entry = roster.get(input.node);
        if (isHardEvidence(input.kind) && entry !== undefined) {
          this.#indirectProbe.targetRefused(entry);
        }
        // Something else has the address now. After a plain refusal the member may still return.
        if (isHardEvidence(input.kind) && input.kind !== "refused") {
          this.#table.forgottenDead.drop(input.node);
        }
        if (entry === undefined || input.node === roster.selfId || !this.#context.isMember) return;
        return this.#prober.dialFailed(entry, input.kind);
      }
    }
  }

  #join(members: readonly unknown[], through: NodeId | undefined): void {
    const { roster } = this.#context;
    for (const given of members) {
      const parsed = parseRecord(given);
      if (parsed.ok) {
        this.#table.merge(parsed.value, roster.selfId, "join", "it was here when we joined");
      } else this.#context.reject(roster.selfId, parsed.reason);
    }
    if (!this.#context.isMember) return;
    this.#local.announce();
    // Prefer the member that admitted us, which is known to be reachable.
    const [partner = through] = through === undefined ? roster.live.draw(1, () => true) : [];
    if (partner !== undefined) this.#antiEntropy.sync(partner);
  }

  #admit(member: MemberRecord): void {
    const { roster } = this.#context;
    const before = roster.holderOfAddress(member.address);
    if (before !== undefined && before.record.id !== member.id && before !== roster.self) {
      // Admission verified that the new node listens there, or the old one was already suspect.
      const cause = `${member.name} replaced it at its address`;
      this.#table.declareDead(before, cause, [roster.selfId], "gossip");
    }
    this.#table.merge(member, roster.selfId, "gossip", "it joined through us");
    const entry = roster.get(member.id);
    if (entry === undefined || !this.#context.isMember) return;
    // We originate this update, even if we knew the node before its restart.
    this.#dissemination.announce(entry.record, "all");
  }

  /** @throws {RangeError} if other members would reject the metadata. */
  #describe(tags?: Record<string, string>, services?: string[], isUndialable?: boolean): void {
    if (!this.#context.isMember) return;
    const own = this.#context.roster.self.record;
    const parsed = parseRecord({
      ...own,
      tags: tags ?? own.tags,
      services: services ?? own.services,
    });
    if (!parsed.ok) throw new RangeError(`Invalid tags or services: ${parsed.reason}`);
    this.#local.describe(tags, services, isUndialable);
  }

  /** @throws {TypeError} if other members would reject the name or address. */
  #readdress(name: string, address: string, cause: string): void {
    if (!this.#context.isMember) return;
    const own = this.#context.roster.self.record;
    if (own.name === name && own.address === address) return;
    const parsed = parseRecord({ ...own, name, address });
    if (!parsed.ok) throw new TypeError(`Invalid name or address: ${parsed.reason}`);
    this.#local.readdress(name, address, cause);
  }
}
