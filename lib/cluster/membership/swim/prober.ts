import {
  type HardEvidence,
  isHardEvidence,
  type Millis,
  type NodeId,
  randomBetween,
  type UnreachableKind,
} from "../../../base/core/mod.ts";
import { INDIRECT_ACKS, OUT_OF_REACH_TOLD_MS, REFUSED_RETRIES, VAIN_RELINKS } from "./limits.ts";
import type { Context } from "./context.ts";
import type { Dissemination } from "./dissemination.ts";
import type { MemberTable } from "./member_table.ts";
import type { AckMessage, NackMessage } from "./messages.ts";
import { isLive } from "./record.ts";
import { forgetRefusals, isUndialableFromHere, type MemberEntry } from "./roster.ts";
import type { MachineTimer } from "./timers.ts";

/** The weight of one measurement in the smoothed round-trip time, as in TCP (RFC 6298). */
const ROUND_TRIP_GAIN = 1 / 8;

/** The user-facing cause for each kind of refused dial. */
const REFUSALS: Readonly<Record<HardEvidence, string>> = {
  "refused": "nothing listens at its address",
  "other-node": "another node listens at its address",
  "other-cluster": "a node of another cluster listens at its address",
  "not-muster": "what listens at its address is not Muster",
};

/** Periods for which a newcomer is not probed: its machine is busy starting. */
const NEWCOMER_PERIODS = 2;

/** A probe in flight, direct and indirect. */
interface Probe {
  readonly sequence: number;
  readonly target: NodeId;
  readonly sentAt: Millis;
  /** Whether the target is gone. An ack then means that it is back, and silence is ignored. */
  readonly isReconnect: boolean;
  /** The helpers that were asked, and whether each has answered with a nack. */
  readonly helpers: Map<NodeId, boolean>;
  /** Whether our own dial was refused, so that only the helpers' replies are awaited. */
  isRefused: boolean;
  askTimer?: MachineTimer;
  endTimer?: MachineTimer;
}

/** Probes the other members and suspects silent ones (SWIM §3.1, §4.1; Lifeguard §IV-A). */
export class Prober {
  readonly #context: Context;
  readonly #dissemination: Dissemination;
  readonly #table: MemberTable;
  /** Called when a gone member answers. */
  readonly #onReconnect: (id: NodeId) => void;
  readonly #probes = new Map<number, Probe>();
  /** The same probes by target: at most one each. */
  readonly #byTarget = new Map<NodeId, Probe>();
  #sequence = 0;

  constructor(
    context: Context,
    dissemination: Dissemination,
    table: MemberTable,
    onReconnect: (id: NodeId) => void,
  ) {
    this.#context = context;
    this.#dissemination = dissemination;
    this.#table = table;
    this.#onReconnect = onReconnect;
  }

  /** Starts probing at a random offset, so that nodes which start together are not in phase. */
  start(): void {
    const { random, profile } = this.#context;
    this.#context.after(randomBetween(random, 0, profile.probeIntervalMs), () => this.#probeNext());
  }

  /** A new sequence number, shared between our own probes and relayed ones. */
  nextSequence(): number {
    return ++this.#sequence;
  }

  /** Probes a member now, directly and through helpers at once. */
  probeAtOnce(id: NodeId): void {
    const probe = this.#byTarget.get(id) ?? this.#probe(id, false);
    this.#askHelpers(probe);
  }

  /** Probes a gone member to see whether it is back. */
  probeGone(id: NodeId): void {
    const probe = this.#byTarget.get(id);
    if (probe?.isReconnect) return;
    // Replace any probe from before it was gone.
    if (probe !== undefined) this.#end(probe);
    this.#probe(id, true);
  }

  /** Handles a failed dial. A refusal is evidence; other failures count as silence. */
  dialFailed(entry: MemberEntry, kind: UnreachableKind): void {
    if (!isLive(entry.record.state)) return this.#noteNotBack(entry, kind);
    if (isHardEvidence(kind)) {
      if (isUndialableFromHere(entry)) return this.#warnOutOfReach(entry);
      return this.#dialRefused(entry, REFUSALS[kind]);
    }
    const probe = this.#byTarget.get(entry.record.id);
    if (probe !== undefined) this.#askHelpers(probe);
  }

  /** Suspects a member whose address refused our dial, asks helpers, and dials again soon. */
  #dialRefused(entry: MemberEntry, cause: string): void {
    const { id } = entry.record;
    const { roster, now, profile, timers } = this.#context;
    const count = (entry.refusals?.count ?? 0) + 1;
    const firstAt = entry.refusals?.firstAt ?? now;
    if (entry.refusals !== undefined) entry.refusals.retry.isCancelled = true;
    // A member that keeps refuting is suspected for refusals at most once per period.
    const maySuspectAt = (entry.suspectedByRefusalAt ?? -Infinity) + profile.probeIntervalMs;
    const isTooEarly = entry.suspicion === undefined && now < maySuspectAt;
    const retryAt = isTooEarly ? maySuspectAt : now + profile.refusedRetryMs;
    entry.refusals = { count, firstAt, retry: timers.set(retryAt, () => this.#retry(entry)) };
    if (!isTooEarly) {
      if (entry.suspicion === undefined) entry.suspectedByRefusalAt = now;
      this.#table.suspect(entry, roster.selfId, "refused", cause);
      if (!isLive(entry.record.state)) return;
    }
    // Two refusals count only if they are some time apart. Allow for timers that fire early.
    const isRepeated = count >= 2 && now - firstAt >= profile.refusedRetryMs * 0.7;
    if (isRepeated && this.#drawHelpers(id, 1).length === 0) {
      const again = `${cause}, twice, and nobody else is alive to ask`;
      this.#table.declareDead(entry, again, [roster.selfId], "all");
      return;
    }
    if (!this.#byTarget.has(id)) this.#track(id, false);
    const probe = this.#byTarget.get(id) as Probe;
    probe.isRefused = true;
    this.#askHelpers(probe);
  }

  /**
   * Handles a failed dial of a gone member. If something else listens at its address, records that
   * in its history for `muster why`.
   */
  #noteNotBack(entry: MemberEntry, kind: UnreachableKind): void {
    const probe = this.#byTarget.get(entry.record.id);
    if (probe?.isReconnect) this.#end(probe);
    if (kind !== "other-cluster" && kind !== "not-muster") return;
    if (entry.history.at(-1)?.cause === REFUSALS[kind]) return;
    const { roster, now } = this.#context;
    roster.note(entry, now, REFUSALS[kind], [roster.selfId]);
  }

  /** Clears the evidence against a member that sent us a message, and so is connected. */
  heardFrom(entry: MemberEntry): void {
    forgetRefusals(entry);
    delete entry.relinks;
    if (entry.isOutOfReach === undefined) return;
    delete entry.isOutOfReach;
    this.#context.emit({ type: "reach", node: entry.record.id });
  }

  /** Continues the probe of an out-of-reach member through helpers, and warns. */
  #warnOutOfReach(entry: MemberEntry): void {
    const { id } = entry.record;
    const { now } = this.#context;
    const probe = this.#byTarget.get(id);
    if (probe !== undefined) this.#askHelpers(probe);
    // An undialable member has already caused a warning.
    if (entry.isOutOfReach === undefined || entry.record.undialable) return;
    if (now - (entry.outOfReachWarnedAt ?? -Infinity) < OUT_OF_REACH_TOLD_MS) return;
    entry.outOfReachWarnedAt = now;
    this.#context.emit({ type: "out-of-reach", node: id });
  }

  /** Handles an ack, from the target or from a helper. */
  receiveAck(message: AckMessage, from: NodeId): void {
    const probe = this.#probes.get(message.sequence);
    // Late acks are common, after a pause or from a slow member.
    if (probe === undefined) return;
    const isDirect = probe.target === from;
    if (message.target !== probe.target || !(isDirect || probe.helpers.has(from))) {
      return this.#context.reject(from, `ack of a probe of ${this.#context.nameOf(probe.target)}`);
    }
    this.#end(probe);
    if (probe.isReconnect) return this.#onReconnect(probe.target);
    this.#context.health.add(-1);
    const entry = this.#context.roster.get(probe.target);
    if (entry === undefined) return;
    if (!isDirect) return this.#onlyHelperReached(entry);
    entry.indirectAcks = 0;
    const measured = this.#context.now - probe.sentAt;
    entry.roundTripMs = entry.roundTripMs === undefined
      ? measured
      : entry.roundTripMs + (measured - entry.roundTripMs) * ROUND_TRIP_GAIN;
  }

  /**
   * Handles an ack that only a helper got. Once may be a fluke. Several in a row mean that our
   * connection is dead, and if new connections are too, the network drops our packets.
   */
  #onlyHelperReached(entry: MemberEntry): void {
    if (entry.refusals !== undefined) this.#table.markOutOfReach(entry);
    // A new connection would be refused.
    if (isUndialableFromHere(entry) && entry.relinks === undefined) return;
    entry.indirectAcks = (entry.indirectAcks ?? 0) + 1;
    if (entry.indirectAcks < INDIRECT_ACKS) return;
    entry.indirectAcks = 0;
    entry.relinks = (entry.relinks ?? 0) + 1;
    this.#context.emit({ type: "relink", node: entry.record.id });
    if (entry.relinks < VAIN_RELINKS) return;
    this.#table.markOutOfReach(entry);
    this.#warnOutOfReach(entry);
  }

  /** Handles a helper's nack, which may report a refused dial. */
  receiveNack(message: NackMessage, from: NodeId): void {
    const probe = this.#probes.get(message.sequence);
    if (probe === undefined) return;
    if (probe.target !== message.target || !probe.helpers.has(from)) {
      return this.#context.reject(from, `nack of a probe of ${this.#context.nameOf(probe.target)}`);
    }
    probe.helpers.set(from, true);
    const entry = this.#context.roster.get(probe.target);
    // A refusal is not evidence against an undialable member.
    if (!message.refused || entry === undefined || entry.record.undialable) return;
    const cause = `${this.#context.nameOf(from)} found that it no longer listens at its address`;
    this.#table.suspect(entry, from, "refused", cause);
  }

  /** Cancels all probes without a verdict, after our process was paused. */
  cancelAll(): void {
    for (const probe of [...this.#probes.values()]) this.#end(probe);
  }

  #probeNext(): void {
    const { roster, profile, health } = this.#context;
    this.#context.after(health.scale(profile.probeIntervalMs), () => this.#probeNext());
    const id = roster.live.next();
    if (id === undefined || this.#byTarget.has(id) || this.#isNewcomer(id)) return;
    this.#probe(id, false);
  }

  /**
   * Whether a member joined in the last two periods; a broken connection still reveals its failure.
   * Members that were there when we joined do not count.
   */
  #isNewcomer(id: NodeId): boolean {
    const { roster, now, profile } = this.#context;
    const newMs = NEWCOMER_PERIODS * profile.probeIntervalMs;
    const cameAt = roster.look(id)?.cameAt ?? -Infinity;
    return now - cameAt < newMs && cameAt - roster.self.since >= newMs;
  }

  #probe(target: NodeId, isReconnect: boolean): Probe {
    const probe = this.#track(target, isReconnect);
    this.#context.counters.probes++;
    const message = { type: "probe", sequence: probe.sequence, target } as const;
    this.#dissemination.send(target, message, isReconnect);
    return probe;
  }

  #track(target: NodeId, isReconnect: boolean): Probe {
    const { now, profile, health } = this.#context;
    const sequence = this.nextSequence();
    const probe: Probe = {
      sequence,
      target,
      sentAt: now,
      isReconnect,
      helpers: new Map(),
      isRefused: false,
    };
    this.#probes.set(sequence, probe);
    this.#byTarget.set(target, probe);
    if (!isReconnect) {
      const askAfter = health.scale(profile.probeTimeoutMs);
      probe.askTimer = this.#context.after(askAfter, () => this.#askHelpers(probe));
    }
    const endAfter = health.scale(profile.probeIntervalMs);
    probe.endTimer = this.#context.after(endAfter, () => this.#timedOut(probe));
    return probe;
  }

  #askHelpers(probe: Probe): void {
    if (probe.isReconnect || probe.helpers.size > 0) return;
    if (probe.askTimer !== undefined) probe.askTimer.isCancelled = true;
    const { sequence, target } = probe;
    const refused = this.#context.roster.look(target)?.refusals !== undefined;
    for (const helper of this.#drawHelpers(target, this.#context.profile.helpers)) {
      probe.helpers.set(helper, false);
      this.#context.counters.probeRequests++;
      this.#dissemination.send(helper, { type: "probe-request", sequence, target, refused });
    }
  }

  /** Picks alive helpers for a target, preferring members that are not being probed. */
  #drawHelpers(target: NodeId, count: number): NodeId[] {
    const { roster } = this.#context;
    const isAlive = (id: NodeId) => id !== target && roster.look(id)?.record.state === "alive";
    const certain = roster.live.draw(count, (id) => isAlive(id) && !this.#byTarget.has(id));
    return certain.length > 0 ? certain : roster.live.draw(count, isAlive);
  }

  #timedOut(probe: Probe): void {
    this.#end(probe);
    const { counters, roster, health } = this.#context;
    const entry = roster.get(probe.target);
    if (probe.isReconnect || probe.isRefused || entry === undefined) return;
    if (!isLive(entry.record.state)) return;
    counters.probeFailures++;
    const asked = probe.helpers.size;
    const answered = [...probe.helpers.values()].filter((isAnswered) => isAnswered).length;
    // If helpers are silent too, our own network or process is probably slow.
    health.add(asked > 0 ? asked - answered : 1);
    const helpers = `${asked} ${asked === 1 ? "helper" : "helpers"}`;
    const nacks = answered === 0 ? "" : ` (${answered} had none either)`;
    const through = asked === 0 ? "" : `, nor through ${helpers}${nacks}`;
    const cause = `no answer to a probe${through}`;
    this.#table.suspect(entry, roster.selfId, "silent", cause);
  }

  #end(probe: Probe): void {
    if (probe.askTimer !== undefined) probe.askTimer.isCancelled = true;
    if (probe.endTimer !== undefined) probe.endTimer.isCancelled = true;
    this.#probes.delete(probe.sequence);
    if (this.#byTarget.get(probe.target) === probe) this.#byTarget.delete(probe.target);
  }

  #retry(entry: MemberEntry): void {
    const { refusals, record } = entry;
    if (refusals === undefined || !isLive(record.state)) return;
    if (refusals.count > REFUSED_RETRIES) return;
    const probe = this.#byTarget.get(record.id);
    // A new probe draws new helpers.
    if (probe !== undefined) this.#end(probe);
    this.probeAtOnce(record.id);
  }
}
