import type { Admission } from "./interface.ts";
import { isLive, type MemberRecord } from "./record.ts";
import type { Roster } from "./roster.ts";

/**
 * Whether a node may join under the id, name and address of its record.
 *
 * @param isAddressVerified whether the driver dialled the address and found its holder gone.
 */
export function admissionOf(
  roster: Roster,
  record: Pick<MemberRecord, "id" | "name" | "address">,
  isAddressVerified: boolean,
): Admission {
  const { id, name, address } = record;
  if (roster.get(id)?.record.forced) {
    const message =
      `Cannot join as ${name}: this node was removed from the cluster; restart it without its old data directory`;
    return { ok: false, code: "REMOVED", message };
  }
  const neighbour = roster.holderOfAddress(address);
  if (neighbour !== undefined && neighbour.record.id !== id) {
    const isSelf = neighbour.record.id === roster.selfId;
    if (isSelf || (neighbour.record.state === "alive" && !isAddressVerified)) {
      const message = `Cannot join at ${address}: the member ${neighbour.record.name} is there; ` +
        "give the address of this node with --advertise";
      return { ok: false, code: "ADDRESS_TAKEN", holder: roster.view(neighbour), message };
    }
  }
  const namesake = roster.holderOfName(name);
  // A node with the same name and address is the same node, restarted.
  if (
    namesake !== undefined && namesake.record.id !== id && isLive(namesake.record.state) &&
    namesake.record.address !== address
  ) {
    const message = `Cannot join as ${name}: the member at ${namesake.record.address} has that ` +
      "name; choose another with --name";
    return { ok: false, code: "NAME_TAKEN", holder: roster.view(namesake), message };
  }
  return { ok: true };
}
