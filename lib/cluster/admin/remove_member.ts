import type { Leadership } from "../consensus/mod.ts";
import type { JsonObject, NodeId } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { isLive } from "../membership/swim/mod.ts";
import type { Part } from "../../base/part/mod.ts";
import type { MembersReport } from "./members_report.ts";

/** The components that take part in removing a member. */
export interface RemovingParts {
  /** The member list. */
  readonly membership: MembershipService;
  /** The voters. */
  readonly consensus: Pick<Leadership, "departures" | "view">;
  /** The public view of the members. */
  readonly members: MembersReport;
  /** The applications, which may need a copy of a volume that is on the member. */
  readonly apps: { checkRemoval(node: NodeId): Promise<void> };
  /** Optional components that keep data about members. */
  readonly more: readonly Pick<Part, "removing">[];
}

/**
 * Removes a member on an operator's request: first from the voters, then from other components.
 *
 * @throws {ClusterError} `UNKNOWN_MEMBER`, or `NO_QUORUM` if the cluster needs its vote.
 */
export async function removeMember(
  { membership, consensus: { departures, view }, members, apps, more }: RemovingParts,
  nodeText: string,
  isForced: boolean,
  principal?: string,
): Promise<JsonObject> {
  const member = membership.directory.findOnly(nodeText);
  if (!isForced) await apps.checkRemoval(member.id);
  // With the etcd backend the master is not a voter, but must still hand over.
  const isNeeded = view.voters.includes(member.id) || view.leader === member.id;
  if (isLive(member.state) && isNeeded) {
    await departures.remove(member.id, isForced);
  }
  const told: JsonObject = {};
  for (const part of more) Object.assign(told, await part.removing?.(member.id, principal));
  membership.step({ type: "remove", node: member.id });
  return { removed: members.view(member), was: member.state, ...told };
}
