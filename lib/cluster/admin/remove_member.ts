import type { Leadership } from "../consensus/mod.ts";
import {
  ClusterError,
  type Findable,
  findOnlyMember,
  isId,
  isLive,
  type JsonObject,
  type NodeId,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { Part } from "../../base/part/mod.ts";
import type { MembersReport } from "./members_report.ts";

/** Stands in for the address of a member that is known only by its name or id. */
const UNKNOWN_ADDRESS = "unknown.invalid:1";

/** A component that still knows members after the member list has dropped them. */
export interface Remembering {
  /** The members that it can name. An id may be repeated. */
  readonly remembered: readonly { id: NodeId; name: string; address?: string }[];
}

/** The components that take part in removing a member. */
export interface RemovingParts {
  /** The member list. */
  readonly membership: MembershipService;
  /** The voters. */
  readonly consensus: Pick<Leadership, "departures" | "view">;
  /** The public view of the members. */
  readonly members: MembersReport;
  /** The applications, which may need a copy of a volume that is on the member. */
  readonly apps: Remembering & { checkRemoval(node: NodeId): Promise<void> };
  /** This node's stored record of absent and removed members. */
  readonly bootstrap: Remembering & {
    readonly former: { isRemoved(node: NodeId): boolean };
    readonly keeper: { saveOrStop(): void };
  };
  /** Optional components that keep data about members. */
  readonly more: readonly Pick<Part, "removing">[];
}

/**
 * Removes a member on an operator's request: first from the voters, then from other components.
 *
 * @throws {ClusterError} `UNKNOWN_MEMBER`, or `NO_QUORUM` if the cluster needs its vote.
 */
export async function removeMember(
  parts: RemovingParts,
  nodeText: string,
  isForced: boolean,
  principal?: string,
): Promise<JsonObject> {
  const { membership, consensus: { departures, view }, members, apps, bootstrap, more } = parts;
  const member = findRemovable(parts, nodeText, isForced);
  const listed = membership.member(member.id);
  if (!isForced) await apps.checkRemoval(member.id);
  // With the etcd backend the master is not a voter, but must still hand over.
  const isNeeded = view.voters.includes(member.id) || view.leader === member.id;
  if (isLive(member.state) && isNeeded) {
    await departures.remove(member.id, isForced);
  }
  const told: JsonObject = {};
  for (const part of more) Object.assign(told, await part.removing?.(member.id, principal));
  const { id, name, address } = member;
  membership.step({ type: "remove", node: id, forgotten: { name, address } });
  bootstrap.keeper.saveOrStop();
  const removed = listed ?? membership.member(id);
  return { removed: removed ? members.view(removed) : { ...member }, was: member.state, ...told };
}

/** The members that the member list has dropped, and that nobody has removed. */
export function forgottenMembers({ membership, apps, bootstrap }: RemovingParts): Findable[] {
  const all = [...apps.remembered, ...bootstrap.remembered]
    .filter(({ id }) => membership.record(id) === undefined && !bootstrap.former.isRemoved(id))
    .map(({ id, name, address = UNKNOWN_ADDRESS }) => ({ id, name, address, state: "dead" }));
  return [...new Map(all.map((each) => [each.id, each])).values()];
}

/** A listed member takes precedence over a forgotten one. `--force` accepts any full id. */
function findRemovable(parts: RemovingParts, text: string, isForced: boolean): Findable {
  const members = parts.membership.machine.members();
  const listed = findIfKnown(members, text);
  if (listed !== undefined && !listed.removed) return listed;
  const found = findIfKnown(forgottenMembers(parts), text) ?? listed;
  if (found !== undefined) return found;
  if (!isId(text)) return findOnlyMember(members, text);
  if (isForced || parts.bootstrap.former.isRemoved(text)) {
    return { id: text, name: text, address: UNKNOWN_ADDRESS, state: "dead" };
  }
  const advice = "if it was one, pass --force to keep it out";
  throw new ClusterError("UNKNOWN_MEMBER", `No known member has the id ${text}: ${advice}`);
}

function findIfKnown(members: readonly Findable[], text: string): Findable | undefined {
  try {
    return findOnlyMember(members, text);
  } catch (error) {
    if (ClusterError.from(error).code !== "UNKNOWN_MEMBER") throw error;
    return undefined;
  }
}
