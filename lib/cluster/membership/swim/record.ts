import {
  INCARNATION_JUMP,
  isLive,
  type MemberState,
  type Millis,
  type NodeId,
} from "../../../base/core/mod.ts";
import { INCARNATION_STEP, LEAP_PAUSE_MS } from "./limits.ts";

export { isLive, type MemberState };

/**
 * What nodes gossip about a member. A record is always complete, so one comparison
 * ({@linkcode overrides}) decides all its fields.
 */
export type MemberRecord = {
  id: NodeId;
  /** The member's name, unique among those that are alive. */
  name: string;
  /** Where others dial it, as `host:port`. */
  address: string;
  /**
   * The record's version. Only the member raises it, with every change and refutation, so records
   * with the same id and incarnation have the same name, address, tags and services.
   */
  incarnation: number;
  state: MemberState;
  tags: Record<string, string>;
  /** Names of the services that the member offers. */
  services: string[];
  /**
   * Gone members whose name this one took, oldest first, at most `REPLACED_MAX`. If one returns, it
   * loses the name.
   */
  replaces?: NodeId[];
  /**
   * The member refuted its death, or restarted from its data directory. In a name conflict it
   * yields to a member that was never gone.
   */
  returned?: true;
  /** Set by the member, in one record only: how many milliseconds its process was just paused. */
  stalledMs?: number;
  /** Set by the member: others cannot dial it, and reach it only over connections that it opens. */
  undialable?: true;
  /** With `suspect` and `dead`: the members that failed to reach it, at most `ACCUSERS_MAX`. */
  by?: NodeId[];
  /** With `suspect` and `dead`: those of `by` whose dials were refused, which is hard evidence. */
  refused?: NodeId[];
  /** With `left`: an operator removed the member. It can never return under this id. */
  forced?: true;
  /**
   * Milliseconds on the sender's clock. For a gone member, since it died or left (default 0). For a
   * live one, since it arrived, while it is new.
   */
  ageMs?: number;
  /** With `dead` and `left`: the reason, as a sentence fragment. */
  cause?: string;
};

/** A member as this node sees it. */
export interface Member {
  /** The member's id. */
  id: NodeId;
  /** The member's name. */
  name: string;
  /** Where others dial it, as `host:port`. */
  address: string;
  /** The highest incarnation that this node knows of. */
  incarnation: number;
  /** The state that this node believes it to be in. */
  state: MemberState;
  /** Metadata for users and for load balancing. */
  tags: Readonly<Record<string, string>>;
  /** Names of the services that it offers. */
  services: readonly string[];
  /** Whether an operator removed it; its state is `left` then. */
  removed: boolean;
  /** When it entered its state, on this node's monotonic clock. */
  since: number;
  /** Smoothed round-trip time of this node's probes in milliseconds; absent before the first. */
  roundTripMs?: number;
  /** Whether the member reports that no node can dial it. */
  isUndialable: boolean;
  /** Whether this node does not reach it at its address, although others do. */
  isOutOfReach: boolean;
  /** Whether it is this node. */
  isSelf: boolean;
}

const RANK: Record<MemberState, number> = { alive: 0, suspect: 1, dead: 2, left: 3 };

/** The fields that decide which of two records wins. */
export type Claim = Pick<MemberRecord, "incarnation" | "state"> & { forced?: boolean };

/**
 * Whether a new claim replaces the known one. This is a total order, so members that received the
 * same claims agree, whatever the order or repetition. `mod.ts` shows it as a table.
 */
export function overrides(claim: Claim, known: Claim): boolean {
  if ((claim.forced === true) !== (known.forced === true)) return claim.forced === true;
  if (claim.incarnation !== known.incarnation) return claim.incarnation > known.incarnation;
  return RANK[claim.state] > RANK[known.state];
}

/** Whether a member is dead because its address refused two others, not because it was silent. */
export function hasCrashed(record: Readonly<MemberRecord> | undefined): boolean {
  return record?.state === "dead" && (record.refused?.length ?? 0) >= 2;
}

/**
 * Whether the most recent member at a gone member's address, maybe a successor, left voluntarily.
 */
export function hasLeftInOrder(members: readonly Member[], id: NodeId): boolean {
  const address = members.find((member) => member.id === id)?.address;
  const last = members.filter((member) => member.address === address)
    .reduce<Member | undefined>((a, b) => a === undefined || isLater(b, a) ? b : a, undefined);
  return last?.state === "left" && !last.removed;
}

function isLater(a: Member, b: Member): boolean {
  return a.since > b.since || (a.since === b.since && a.id > b.id);
}

/** The fields of a record that decide a conflict over a name. */
export type NameClaim = Pick<MemberRecord, "id" | "replaces" | "returned">;

/**
 * Which of two alive members with the same name keeps it. The first rule that applies decides:
 * 1. the member that took the name while the other was gone;
 * 2. the member that was never gone, over one that returned;
 * 3. the older member, whose id is smaller.
 *
 * This depends only on the two records, so every member decides the same.
 */
export function nameWinner<T extends NameClaim>(a: T, b: T): T {
  const isGivenToA = a.replaces?.includes(b.id) === true;
  const isGivenToB = b.replaces?.includes(a.id) === true;
  if (isGivenToA !== isGivenToB) return isGivenToA ? a : b;
  if ((a.returned === true) !== (b.returned === true)) return a.returned ? b : a;
  return a.id < b.id ? a : b;
}

/** Which of two members with the same address keeps it: the newer, as only one can listen. */
export function addressWinner<T extends Pick<MemberRecord, "id">>(a: T, b: T): T {
  return a.id > b.id ? a : b;
}

/**
 * The tag of an observer, a member that never votes. It is a tag because older members forward tags
 * but drop unknown record fields.
 */
export const OBSERVER_TAG = "muster.observer";

/** Whether a member never votes and never leads. */
export function isObserver({ tags }: { readonly tags: Readonly<Record<string, string>> }): boolean {
  return Object.hasOwn(tags, OBSERVER_TAG) && tags[OBSERVER_TAG] !== "false";
}

/** The context of a claimed incarnation that is far above the known one. */
export interface Leap {
  readonly known: number;
  /** When it last leapt, if ever. */
  readonly leaptAt: Millis | undefined;
  /** `us`: the claim is about this node. `itself`: by its subject. `another`: by a third member. */
  readonly by: "us" | "itself" | "another";
}

/** Whether an incarnation has risen by more than refutations could explain. */
export function isLeap(claimed: number, known: number): boolean {
  return claimed - known > INCARNATION_STEP;
}

/**
 * The incarnation at which a claim is accepted; `undefined` if it is a leap too soon after the
 * last.
 *
 * Without limits, a malicious member could claim an incarnation that its victim can never refute,
 * or make it refute with one that others reject. So a claim adds at most `INCARNATION_JUMP`, and
 * leaps are accepted once per `LEAP_PAUSE_MS`, or twice as often about this node. A member's claim
 * about itself is never too soon.
 */
export function countedIncarnation(
  claimed: number,
  { known, leaptAt = -Infinity, by }: Leap,
  now: Millis,
): number | undefined {
  if (!isLeap(claimed, known)) return claimed;
  const pauseMs = { us: LEAP_PAUSE_MS / 2, itself: 0, another: LEAP_PAUSE_MS }[by];
  return now - leaptAt < pauseMs ? undefined : Math.min(claimed, known + INCARNATION_JUMP);
}
