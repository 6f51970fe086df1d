import { type MembersView, type MemberView, readMembersView } from "../../../base/wire/mod.ts";
import { type ClusterHealth, clusterHealth, timeOfView } from "./cluster_health.ts";
import type { SurveyAccess } from "./asked_members.ts";

/** The states that members are listed in. */
export const LISTED_STATES = ["alive", "suspect", "dead", "left", "guest"] as const;

/** Selects members to list. */
export interface MemberFilter {
  /** Only those in this state; `undefined`: in any. */
  readonly state: string | undefined;
  /** Whether to include the members that `isHidden` would omit. */
  readonly isAll?: boolean;
  /** All of them must match. */
  readonly tags: Readonly<Record<string, string>>;
}

/** Applies a filter to a member list. */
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
 * Whether a member is omitted by default: it was superseded or removed, or it is an observer that
 * left, of which every past `muster serve` leaves one. `wanted` is the requested state.
 */
export function isHidden(member: MemberView, wanted?: string): boolean {
  const { superseded, removed, state, role } = member;
  const isDone = state === "left" && role === "observer" && wanted !== "left";
  return superseded === true || removed === true || isDone;
}

/** The output of `muster members --json`. */
export interface MembersDocument extends MembersView {
  /** Based on all members, regardless of the filter. */
  readonly health: ClusterHealth;
}

/** Fetches the member list. `now` is in Unix milliseconds. */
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
