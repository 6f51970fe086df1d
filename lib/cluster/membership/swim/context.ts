import {
  type Millis,
  type NodeId,
  type Random,
  RateLimit,
  REJECTED_PER_SECOND,
} from "../../../base/core/mod.ts";
import type { MembershipEffect, SelfDescription } from "./interface.ts";
import { LocalHealth } from "./local_health.ts";
import type { Profile } from "./profile.ts";
import type { MemberRecord } from "./record.ts";
import { Roster } from "./roster.ts";
import { Timers } from "./timers.ts";
import { MEMBERSHIP_TYPES, type MembershipMessage } from "./messages.ts";

/** Options for the SWIM state machine. */
export interface MembershipOptions {
  /** How this node describes itself. */
  self: SelfDescription;
  /** The timing, one of `PROFILES`. */
  profile: Profile;
  /** The only source of randomness: the same seed and inputs give the same effects. */
  random: Random;
  /** Whether to use Lifeguard's extensions. Default: true. Plain SWIM is for comparisons. */
  lifeguard?: boolean;
  /** Confirms that a node was removed, in a secured cluster. Default: gossip is trusted. */
  isRemoved?: ((node: NodeId) => boolean) | undefined;
  /** Confirms that a node was admitted, in a secured cluster. Default: gossip is trusted. */
  wasLetIn?: ((node: NodeId) => boolean) | undefined;
  /**
   * Creates the roster. Default: a `Roster` with only this node. Rehearsals of ten thousand members
   * use it to share their common records.
   */
  rosterOf?: (self: MemberRecord, random: Random, profile: Profile) => Roster;
}

/** The state that the classes of one machine share: time, members, timers and effects. */
export class Context {
  readonly profile: Profile;
  readonly random: Random;
  readonly hasLifeguard: boolean;
  /** See {@linkcode MembershipOptions}. */
  readonly isRemoved: ((node: NodeId) => boolean) | undefined;
  readonly wasLetIn: ((node: NodeId) => boolean) | undefined;
  readonly roster: Roster;
  readonly timers = new Timers();
  readonly counters = zeroCounters();
  readonly health: LocalHealth;
  /** The time of the current input. */
  now: Millis = 0;
  /** `leaving`: our leave is sent and awaits acknowledgement. `out`: the machine has stopped. */
  phase: "member" | "leaving" | "out" = "member";
  #effects: MembershipEffect[] = [];
  readonly #rejectedLimit = new RateLimit(REJECTED_PER_SECOND, 1_000);

  constructor(self: MemberRecord, options: MembershipOptions) {
    const { profile, random, lifeguard = true, isRemoved, wasLetIn, rosterOf } = options;
    this.isRemoved = isRemoved;
    this.wasLetIn = wasLetIn;
    this.profile = profile;
    this.random = random;
    this.hasLifeguard = lifeguard;
    this.health = new LocalHealth(lifeguard);
    this.roster = rosterOf?.(self, random, profile) ?? new Roster(self, random, profile);
  }

  get isMember(): boolean {
    return this.phase === "member";
  }

  emit(effect: MembershipEffect): void {
    this.#effects.push(effect);
  }

  takeEffects(): MembershipEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** Counts a rejected message or record, and reports it, subject to a rate limit. */
  reject(from: NodeId, reason: string): void {
    this.counters.rejected++;
    if (this.#rejectedLimit.take(this.now)) this.emit({ type: "rejected", from, reason });
  }

  /** A member's name, or its id when it is not known. */
  nameOf(id: NodeId): string {
    return this.roster.look(id)?.record.name ?? id;
  }

  /** Sets a timer that is due `delay` milliseconds from now. */
  after(delay: Millis, run: () => void): ReturnType<Timers["set"]> {
    return this.timers.set(this.now + delay, run);
  }
}

/** Counts of events since the machine started. */
export interface MembershipCounters {
  /** Probes that we sent. */
  probes: number;
  /** Probes that got no ack within their period. */
  probeFailures: number;
  /** Helpers that we asked to probe a member for us. */
  probeRequests: number;
  /** Probes that we sent as a helper. */
  relays: number;
  /** Suspicions that began. */
  suspicions: number;
  /** Suspicions that were refuted. */
  falseAlarms: number;
  /** Members that we marked as dead. */
  deaths: number;
  /** Claims about us that we refuted. */
  refutations: number;
  /** Times that our process was found to have been paused. */
  lateTicks: number;
  /** Syncs that we started. */
  syncs: number;
  /** Probes of dead members, to see whether one is back. */
  reconnects: number;
  /** Messages and records that we rejected. */
  rejected: number;
  /** Messages that we sent, by type. */
  sent: Record<MembershipMessage["type"], number>;
  /** Messages that we received, by type. */
  received: Record<MembershipMessage["type"], number>;
}

function zeroCounters(): MembershipCounters {
  const perType = () =>
    Object.fromEntries(MEMBERSHIP_TYPES.map((type) => [type, 0])) as MembershipCounters["sent"];
  return {
    probes: 0,
    probeFailures: 0,
    probeRequests: 0,
    relays: 0,
    suspicions: 0,
    falseAlarms: 0,
    deaths: 0,
    refutations: 0,
    lateTicks: 0,
    syncs: 0,
    reconnects: 0,
    rejected: 0,
    sent: perType(),
    received: perType(),
  };
}
