import {
  type MembersView,
  type MemberView,
  readMembersView as readMembers,
  readMemberView as readMember,
} from "../../base/wire/mod.ts";
import { RESERVED_TAG_PREFIX, SERVICES_IN_RECORD } from "../../base/core/mod.ts";
import {
  formatAge,
  formatRoundTrip,
  formatTable,
  type Paint,
  sanitize,
  type Tone,
  toneOfState,
  wrapText,
} from "../terminal/mod.ts";
import type { ClusterHealth } from "../../messaging/client/surveys/mod.ts";

export { filterMembers, type MemberFilter } from "../../messaging/client/surveys/mod.ts";

const HEADER = ["NAME", "ADDRESS", "STATE", "ROLE", "SINCE", "RTT", "TAGS", "SERVICES"];
const RIGHT_ALIGNED = [4, 5];
const NOTHING = "-";

/** Shown above the members while the cluster has no master. */
export const NO_MASTER = "There is no master";

/** Formats the members as a table. */
export function membersTable(view: MembersView, now: number, paint: Paint): string {
  const header = HEADER.map((title) => paint("heading", title));
  return formatTable(
    [header, ...view.members.map((member) => memberRow(member, now, paint))],
    RIGHT_ALIGNED,
    { columns: paint.columns, leaveOut: [6, 5, 7, 4, 1, 3] },
  );
}

/** Formats a member as one line, for append-only output. */
export function memberLine(member: MemberView): string {
  const { name, address, state, role } = member;
  const tags = tagsText(member.tags);
  const services = servicesText(member.services);
  return [
    sanitize(name),
    sanitize(address),
    state,
    role,
    ...(tags === NOTHING ? [] : [tags]),
    ...(services === NOTHING ? [] : [`offers ${services}`]),
  ].join("  ");
}

/** Formats tags as `k=v,k=v` or a dash, omitting reserved tags. */
export function tagsText(tags: Readonly<Record<string, string>>): string {
  const given = Object.entries(tags).filter(([key]) => !key.startsWith(RESERVED_TAG_PREFIX));
  const pairs = given.map(([key, value]) => `${key}=${value}`);
  return pairs.length === 0 ? NOTHING : sanitize(pairs.join(","));
}

/** Decodes and sanitizes a member list: a newer or faulty node may send anything. */
export function readMembersView(answer: Readonly<Record<string, unknown>>): MembersView {
  const view = readMembers(answer);
  return { ...view, members: view.members.map(safe) };
}

/** Decodes and sanitizes one member. */
export function readMemberView(value: Readonly<Record<string, unknown>>): MemberView {
  return safe(readMember(value));
}

function safe(member: MemberView): MemberView {
  return {
    ...member,
    state: sanitize(member.state) as MemberView["state"],
    role: sanitize(member.role) as MemberView["role"],
  };
}

function memberRow(member: MemberView, now: number, paint: Paint): string[] {
  const { name, address, state, role, roundTripMs } = member;
  const since = Date.parse(member.since);
  const roleTone: Tone | undefined = role === "master" ? "name" : undefined;
  return [
    sanitize(name),
    sanitize(address),
    paint(toneOfState(state), state),
    paint(roleTone, role),
    Number.isNaN(since) ? NOTHING : formatAge(now - since),
    roundTripMs === undefined ? NOTHING : formatRoundTrip(roundTripMs),
    tagsText(member.tags),
    servicesText(member.services),
  ];
}

function servicesText(services: readonly string[]): string {
  if (services.length > SERVICES_IN_RECORD) return `${services.length} services`;
  return services.length === 0 ? NOTHING : sanitize(services.join(","));
}

/** The health summary, wrapped to the terminal's width. */
export function healthLines({ level, sentence }: ClusterHealth, paint: Paint): string[] {
  const safe = sanitize(sentence);
  const lines = paint.columns === undefined ? [safe] : wrapText(safe, paint.columns);
  return lines.map((line) => paint(level, line));
}
