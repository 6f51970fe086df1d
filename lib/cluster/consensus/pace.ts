import { type Millis, type NodeId, RateLimit, type Timer } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive, type Member, type ProfileName } from "../membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import { PACE_LOOK_MS, PACE_WARNING_MS } from "./limits.ts";
import type { RaftNode } from "./raft_node.ts";
import type { StallWatch } from "./stall_watch.ts";
import { CONSENSUS_TIMING } from "./timing.ts";

/** The fraction of the election timeout that a round trip between voters may take. */
const ROUND_TRIP_PART = 1 / 3;

/** A voter and its latency. */
export interface DistantVoter {
  readonly name: string;
  /** Its probe round-trip time, once measured. */
  readonly roundTripMs?: Millis;
}

/** A warning that the voters are too far apart for the profile. */
export interface PaceAdvice {
  /** The message, with advice. */
  readonly text: string;
  /** The longest round trip to a voter. */
  readonly roundTripMs: Millis;
}

/**
 * Warns if a round trip to one of the other live `voters` takes over a third of the profile's
 * election timeout. A new leader would then barely get replies in time, and elections would repeat.
 */
export function paceAdvice(
  profile: ProfileName,
  timeouts: Readonly<Record<ProfileName, { readonly electionTimeoutMs: Millis }>>,
  voters: readonly DistantVoter[],
): PaceAdvice | undefined {
  const { electionTimeoutMs } = timeouts[profile];
  const limitMs = electionTimeoutMs * ROUND_TRIP_PART;
  const distant = voters.filter(({ roundTripMs = 0 }) => roundTripMs > limitMs);
  if (distant.length === 0) return undefined;
  const roundTripMs = Math.max(...distant.map(({ roundTripMs = 0 }) => roundTripMs));
  const names = distant.map(({ name }) => name).sort().join(", ");
  const fits = (name: ProfileName) =>
    roundTripMs <= timeouts[name].electionTimeoutMs * ROUND_TRIP_PART;
  const wider = profile === "local" && fits("lan") ? "lan" : "wan";
  const advice = profile === "wan"
    ? `no profile fits: wan is for up to ${Math.floor(limitMs)} ms`
    : `unless a host is overloaded, use --profile ${wider} on every node`;
  const text =
    `Round trips to ${names} take ${Math.round(roundTripMs)} ms, more than a third of the ` +
    `election timeout of the ${profile} profile (${electionTimeoutMs} ms): ${advice}`;
  return { text, roundTripMs };
}

/** Warns at most once a minute while the voters are too far apart for the profile. */
export class PaceWatch {
  readonly #context: Pick<NodeContext, "id" | "ports" | "events">;
  readonly #profile: ProfileName;
  readonly #membership: Pick<MembershipService, "member">;
  readonly #leaders: Pick<LeaderTracker, "view">;
  readonly #raft: Pick<RaftNode, "hasState">;
  readonly #stalls: Pick<StallWatch, "check" | "lacksCpu">;
  readonly #warnings = new RateLimit(1, PACE_WARNING_MS);
  /** How many checks in a row have found the round trips too long. */
  #slowChecks = 0;
  #timer: Timer | undefined;

  constructor(
    context: Pick<NodeContext, "id" | "ports" | "events">,
    profile: ProfileName,
    membership: Pick<MembershipService, "member">,
    leaders: Pick<LeaderTracker, "view">,
    raft: Pick<RaftNode, "hasState">,
    stalls: Pick<StallWatch, "check" | "lacksCpu">,
  ) {
    this.#stalls = stalls;
    this.#context = context;
    this.#profile = profile;
    this.#membership = membership;
    this.#leaders = leaders;
    this.#raft = raft;
  }

  start(): void {
    this.#timer = this.#context.ports.clock.setTimer(PACE_LOOK_MS, () => {
      this.start();
      this.#look();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The current warning, if this node is a voter or learner. */
  advice(): PaceAdvice | undefined {
    // A round trip includes the time that either end waits for a CPU.
    if (this.#stalls.lacksCpu(this.#context.id)) return undefined;
    return this.#adviceAbout(this.#leaders.view.voters.filter((id) => !this.#stalls.lacksCpu(id)));
  }

  /** The same from the second check on, by which a voter that lacks CPU has said so. */
  confirmedAdvice(): PaceAdvice | undefined {
    return this.#slowChecks >= 2 ? this.advice() : undefined;
  }

  #adviceAbout(voters: readonly NodeId[]): PaceAdvice | undefined {
    if (!this.#raft.hasState) return undefined;
    const others = voters.filter((id) => id !== this.#context.id)
      .map((id) => this.#membership.member(id))
      .filter((member) => member !== undefined && isLive(member.state));
    return paceAdvice(this.#profile, CONSENSUS_TIMING, others as Member[]);
  }

  #look(): void {
    const { events, ports } = this.#context;
    this.#stalls.check(this.#adviceAbout(this.#leaders.view.voters) !== undefined);
    this.#slowChecks = this.advice() === undefined ? 0 : this.#slowChecks + 1;
    const advice = this.confirmedAdvice();
    if (advice === undefined || !this.#warnings.take(ports.clock.now())) return;
    events.emit({ event: "warning", code: "SLOW_LINKS", message: advice.text });
  }
}
