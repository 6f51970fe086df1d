import type { Clock, Millis, NodeId } from "../../base/core/mod.ts";
import { isLive, isObserver, type Member } from "../membership/swim/mod.ts";
import { STARTUP_GRACE_MS } from "./limits.ts";
import { type ConsensusStatus, majority } from "./raft/mod.ts";
import { nameAndAddress, type VoterName, type VoterNames } from "./voter_names.ts";

/** The unavailable voters, for error messages and `status`. */
export interface MissingVoters {
  /** Voters that do not respond. */
  readonly silent: readonly VoterName[];
  /** Silent voters whose address now has a new member: restarted without their data directory. */
  readonly replaced?: readonly VoterName[];
  /** Voters that left gracefully. */
  readonly left: readonly VoterName[];
  /** If the voters are unknown: the absent members, any of which may be a voter. */
  readonly away?: readonly VoterName[];
  /** Whether this node has just started, so that the others may still be starting. */
  readonly isYoung?: boolean;
}

/**
 * The startup grace period, until a master is known or `STARTUP_GRACE_MS` has passed. Nodes that
 * start together miss each other at first, so it is too early to suggest forced recovery.
 */
export class StartupGrace {
  readonly #clock: Clock;
  #until: Millis;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#until = clock.now() + STARTUP_GRACE_MS;
  }

  get isYoung(): boolean {
    return this.#clock.now() < this.#until;
  }

  end(): void {
    this.#until = -Infinity;
  }
}

/** The inputs of {@linkcode missingVoters}. */
export interface VotersSeen {
  readonly self: NodeId;
  readonly voters: readonly NodeId[];
  readonly names: VoterNames;
  member(id: NodeId): Member | undefined;
  readonly members?: readonly Member[];
  /** Voters that Raft reports as unresponsive. */
  readonly unheard: readonly NodeId[];
  readonly isYoung?: boolean;
}

/** Whether the live voters, according to membership, are fewer than a majority. */
export function isMajorityDead(
  voters: readonly NodeId[],
  member: VotersSeen["member"],
): boolean {
  const there = voters.filter((id) => isLive(member(id)?.state ?? "dead"));
  return voters.length > 0 && there.length < majority(voters.length);
}

/**
 * On the leader: the voters that acknowledged nothing sent after `since`, if there is no majority
 * without them. Empty until a third of the election timeout, the longest supported round trip, has
 * passed.
 */
export function silentSince(status: ConsensusStatus, since: Millis, now: Millis): NodeId[] {
  const { id: self, role, config: { voters }, progress, electionTimeoutMs } = status;
  if (role !== "leader" || now - since < electionTimeoutMs / 3) return [];
  const silent = voters.filter((id) =>
    id !== self && (progress[id]?.answeredAt ?? -Infinity) < since
  );
  return voters.length - silent.length >= majority(voters.length) ? [] : silent;
}

/** Classifies the unavailable voters. This node is never one of them. */
export function missingVoters(seen: VotersSeen): MissingVoters {
  const { self, voters, unheard, names, member, members = [], isYoung = false } = seen;
  const silent: VoterName[] = [];
  const left: VoterName[] = [];
  // Keep the order fixed, so that the same situation always gives the same message.
  for (const id of new Set([...voters, ...unheard])) {
    const known = member(id);
    if (id === self || (known?.state === "alive" && !unheard.includes(id))) continue;
    const hasLeft = known?.state === "left" && !known.removed;
    (hasLeft ? left : silent).push(names.of(id, known));
  }
  if (voters.length > 0) {
    const replaced = silent.filter(({ id, address }) =>
      members.some((each) => isLive(each.state) && each.address === address && each.id !== id)
    );
    return { silent, left, isYoung, ...replaced.length > 0 && { replaced } };
  }
  const away = members.filter((each) =>
    !isLive(each.state) && !each.removed && !isObserver(each) && each.id !== self
  );
  return { silent, left, isYoung, away: away.map((each) => names.of(each.id, each)) };
}

/** A sentence fragment that names the missing voters; `undefined` if there are none. */
export function missingText({ silent, left }: MissingVoters, voters?: number): string | undefined {
  const of = voters === undefined ? "" : ` of ${voters} voter${voters === 1 ? "" : "s"}`;
  const gone = left.map(nameAndAddress).join(", ");
  if (silent.length > 0) {
    return `no answer from ${silent.map(nameAndAddress).join(", ")}${of}${
      gone === "" ? "" : `, and ${gone} left`
    }`;
  }
  return gone === "" ? undefined : `${gone}${of} left`;
}

/**
 * A sentence fragment that explains why there is no master, and what to do.
 *
 * @param voters the number of voters, if it should be mentioned.
 * @param advice replaces the default advice, which is to restart the missing voters.
 */
export function noMasterText(
  missing: MissingVoters,
  voters?: number,
  advice?: string,
): string {
  const gone = missingText(missing, voters);
  if (gone !== undefined) return `${gone}; ${advice ?? missingAdvice(missing)}`;
  const away = (missing.away ?? []).map(nameAndAddress).join(", ");
  if (away === "") return `none is elected yet${advice === undefined ? "" : `; ${advice}`}`;
  return `no reachable member knows the voters; start the missing members: ${away}`;
}

/**
 * What to do about missing voters. Forced recovery is not suggested if they left gracefully or may
 * still be starting: their data is intact, and recovery from a survivor could lose some.
 */
export function missingAdvice({ replaced, left, isYoung }: MissingVoters): string {
  if (replaced !== undefined) {
    const who = replaced.map(({ name }) => name).join(", ");
    return `start them again, ${who} with its original data directory; if that is lost, recover ` +
      "the cluster from a survivor (--force-new-cluster)";
  }
  return left.length > 0 || isYoung === true
    ? "start them again"
    : "start them again, or fix the network; only if they are lost for good, recover the " +
      "cluster from a survivor (--force-new-cluster)";
}
