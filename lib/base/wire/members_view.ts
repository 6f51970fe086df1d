import { isJsonObject, type MemberState, type NodeId, utf8Bytes } from "../core/mod.ts";
import { MEMBERS_PAGE_BYTES } from "./limits.ts";

/** A member as `members` reports it. Fields may be added, but never changed. */
export interface MemberView {
  /** A version 7 UUID. Guests choose their own ids. */
  id: NodeId;
  /** Its name, unique among live members. */
  name: string;
  /** As `host:port`. */
  address: string;
  /** Its liveness. A `guest` uses the tutorial protocol, and is neither probed nor counted. */
  state: MemberState | "guest";
  /** Its role in consensus. */
  role: MemberRole;
  /** The tags that it advertises. */
  tags: Record<string, string>;
  /** Names of the services that it offers. */
  services: string[];
  /** When the responding node learned of the current state, in ISO 8601. */
  since: string;
  /**
   * Set on a dead or departed member whose name has been reused, by a live member or by one that
   * departed later. For a voter, only reuse at the same address counts.
   */
  superseded?: true;
  /** Set on a departed member that an operator removed. */
  removed?: true;
  /** Others cannot dial its address: it gets no vote and no calls. */
  undialable?: true;
  /** The responding node cannot connect to it, although others can. */
  outOfReach?: true;
  /** The round-trip time of the responding node's probes, in milliseconds. */
  roundTripMs?: number;
}

/** A member's role in consensus. An observer never becomes a voter. */
export type MemberRole = "master" | "voter" | "learner" | "observer" | "member" | "guest";

/** The reply to `members`. */
export interface MembersView {
  /** The cluster's id; `null` while the node joins. */
  cluster: string | null;
  /** The master's id. */
  master: NodeId | null;
  /** The master's term: its fencing token. */
  term: number;
  /** When the responding node learned of this master, in ISO 8601. */
  masterSince?: string;
  /** The responding node's clock in ISO 8601, for computing ages. */
  time?: string;
  /** The external state backend, such as `etcd`; absent for the embedded one. */
  stateIn?: string;
  /** In the order in which they joined. */
  members: MemberView[];
}

/** Parses a `members` reply, with defaults for missing fields. */
export function readMembersView(answer: Readonly<Record<string, unknown>>): MembersView {
  const { cluster, master, term, members, ...more } = answer;
  return {
    ...more,
    cluster: typeof cluster === "string" ? cluster : null,
    master: typeof master === "string" ? master : null,
    term: typeof term === "number" ? term : 0,
    members: Array.isArray(members) ? members.filter(isJsonObject).map(readMemberView) : [],
  };
}

/** Parses one member of a reply. */
export function readMemberView(value: Readonly<Record<string, unknown>>): MemberView {
  const { tags, services, roundTripMs, ...rest } = value;
  const view = {
    ...rest,
    id: String(rest["id"]),
    name: String(rest["name"]),
    address: String(rest["address"]),
    state: String(rest["state"]) as MemberView["state"],
    role: String(rest["role"]) as MemberView["role"],
    tags: Object.fromEntries(
      Object.entries(isJsonObject(tags) ? tags : {}).map(([key, text]) => [key, String(text)]),
    ),
    services: Array.isArray(services) ? services.map(String) : [],
    since: String(rest["since"]),
  };
  return typeof roundTripMs === "number" ? { ...view, roundTripMs } : view;
}

/** A page of members, in id order. */
export interface MembersPage extends MembersView {
  /** Pass it as `after` to get the next page; absent on the last. */
  next?: string;
}

/** The page of a view that follows `after`: a thousand members with many tags exceed a frame. */
export function membersPage(view: MembersView, after?: string): MembersPage {
  const members: MemberView[] = [];
  const guests: MemberView[] = [];
  let room = MEMBERS_PAGE_BYTES;
  for (const member of view.members) {
    // Guests are few, and all go on the last page.
    if (member.state === "guest") guests.push(member);
    else if (after === undefined || member.id > after) {
      room -= utf8Bytes(JSON.stringify(member));
      const last = members.at(-1);
      if (room < 0 && last !== undefined) return { ...view, members, next: last.id };
      members.push(member);
    }
  }
  return { ...view, members: [...members, ...guests] };
}
