import type { Clock, Millis, NodeId } from "../core/mod.ts";
import { isLive, isObserver, type Member } from "../membership/swim/mod.ts";
import { YOUTH_MS } from "./limits.ts";
import { type ConsensusStatus, majority } from "./raft/mod.ts";
import { nameAndAddress, type VoterName, type VoterNames } from "./voter_names.ts";

/** The voters that are missed, for people. */
export interface MissingVoters {
  /** Those that do not answer. */
  readonly silent: readonly VoterName[];
  /** Those of them at whose address a new member runs: started again without its folder. */
  readonly replaced?: readonly VoterName[];
  /** Those that left in order: they are gone because somebody wanted it. */
  readonly left: readonly VoterName[];
  /** Where nobody here knows who votes: the members that are away, of which it may be any. */
  readonly away?: readonly VoterName[];
  /** Whether this node has only just started, and the others may be about to. */
  readonly isYoung?: boolean;
}

/**
 * The first moments of a node, until it knows a master: of nodes that start together each misses
 * the others at first, and to give them up is no advice yet.
 */
export class Youth {
  readonly #clock: Clock;
  #until: Millis;

  /** Begins now. */
  constructor(clock: Clock) {
    this.#clock = clock;
    this.#until = clock.now() + YOUTH_MS;
  }

  /** Whether it lasts. */
  get isYoung(): boolean {
    return this.#clock.now() < this.#until;
  }

  /** There is a master: a voter that is missing later was there. */
  end(): void {
    this.#until = -Infinity;
  }
}

/** What is known of who is missing. */
export interface VotersSeen {
  readonly self: NodeId;
  readonly voters: readonly NodeId[];
  readonly names: VoterNames;
  member(id: NodeId): Member | undefined;
  /** All that are known. */
  readonly members?: readonly Member[];
  /** Voters that consensus does not hear. */
  readonly unheard: readonly NodeId[];
  readonly isYoung?: boolean;
}

/** Whether so many voters are dead, as membership sees it, that the rest is not a majority. */
export function isMajorityDead(
  voters: readonly NodeId[],
  member: VotersSeen["member"],
): boolean {
  const there = voters.filter((id) => isLive(member(id)?.state ?? "dead"));
  return voters.length > 0 && there.length < majority(voters.length);
}

/**
 * The voters that have answered nothing of what their master sent since then, if it has no majority
 * without them.
 *
 * @param status the master's own.
 * @returns none also when it is too early to tell: a profile bears round trips of a third of its
 * election timeout.
 */
export function silentSince(status: ConsensusStatus, since: Millis, now: Millis): NodeId[] {
  const { id: self, role, config: { voters }, progress, electionTimeoutMs } = status;
  if (role !== "leader" || now - since < electionTimeoutMs / 3) return [];
  const silent = voters.filter((id) =>
    id !== self && (progress[id]?.answeredAt ?? -Infinity) < since
  );
  return voters.length - silent.length >= majority(voters.length) ? [] : silent;
}

/** Sorts out who is missing. The node itself never is: it is the one that says so. */
export function missingVoters(seen: VotersSeen): MissingVoters {
  const { self, voters, unheard, names, member, members = [], isYoung = false } = seen;
  const silent: VoterName[] = [];
  const left: VoterName[] = [];
  // In a fixed order, whoever is seen to be gone first: another order would read as news.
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

/** Who is missing, as a fragment of a sentence; `undefined` when nobody is. */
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
 * Why there is no master, and what to do, as a fragment of a sentence.
 *
 * @param voters how many there are, where that is to be said.
 * @param advice what to do. Default: to start those again that are missing, if any are.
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
 * What to do about it. Where voters left in order a cluster is being stopped, or moved: its data
 * are where they were put, and to found it anew from what is left would lose some. So it would
 * where they are just being started.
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
