import { type MembersView, type MemberView, readMembersView } from "../../wire/mod.ts";
import { type ClusterHealth, clusterHealth, timeOfView } from "./cluster_health.ts";
import type { SurveyAccess } from "./asked_members.ts";

/** The states that members are listed in. */
export const LISTED_STATES = ["alive", "suspect", "dead", "left", "guest"] as const;

/** Which members a person wants to see. */
export interface MemberFilter {
  /** Only those in this state; `undefined`: in any. */
  readonly state: string | undefined;
  /** Whether earlier lives, and those that an operator removed, are shown too. */
  readonly isAll?: boolean;
  /** All of them must match. */
  readonly tags: Readonly<Record<string, string>>;
}

/** The members as `members` answers them, of which the filter lets some through. */
export function filterMembers(view: MembersView, filter: MemberFilter): MembersView {
  const members = view.members.filter((member) =>
    (filter.isAll === true || !isHidden(member, filter.state)) &&
    (filter.state === undefined || member.state === filter.state) &&
    hasTags(member, filter.tags)
  );
  return { ...view, members };
}

/** Whether a member has all of those tags, with those values. */
export function hasTags(
  member: Pick<MemberView, "tags">,
  tags: Readonly<Record<string, string>>,
): boolean {
  return Object.entries(tags).every(([key, value]) =>
    Object.hasOwn(member.tags, key) && member.tags[key] === value
  );
}

/**
 * Whether a member is of use to few: the earlier life of another, one that was removed, or an
 * observer that left in order. There is one for each `muster serve` that ever ran.
 *
 * @param wanted the state that a person asks for.
 */
export function isHidden(member: MemberView, wanted?: string): boolean {
  const { superseded, removed, state, role } = member;
  const isDone = state === "left" && role === "observer" && wanted !== "left";
  return superseded === true || removed === true || isDone;
}

/** The members as `muster members --json` prints them: with how the cluster is. */
export interface MembersDocument extends MembersView {
  /** Judged by all members, whatever the filter. */
  readonly health: ClusterHealth;
}

/**
 * Asks for the members.
 *
 * @param now the time of day, in milliseconds since 1970.
 */
export async function membersDocument(
  access: Pick<SurveyAccess, "ask">,
  filter: MemberFilter,
  now: number,
): Promise<MembersDocument> {
  const everybody = readMembersView(await access.ask({ type: "members" }));
  return {
    ...filterMembers(everybody, filter),
    health: clusterHealth(everybody, timeOfView(everybody, now)),
  };
}
