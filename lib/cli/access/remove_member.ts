import { type Address, type JsonObject, parseAddress } from "../../base/core/mod.ts";
import { readMembersView } from "../../base/wire/mod.ts";
import { DEPARTURE_MS } from "../limits.ts";
import { type ClusterAccess, type ClusterTarget, withConnection } from "./with_client.ts";

/** Removes a member permanently, and returns the master's reply. */
export function removeMember(
  target: ClusterTarget,
  node: string,
  force = false,
): Promise<JsonObject> {
  const remove = ({ ask }: ClusterAccess) => ask({ type: "remove", node, ...force && { force } });
  const time = { wholeMs: target.timeoutMs ?? DEPARTURE_MS };
  return withConnection(target, async (access) => {
    const others = await othersThan(node, access);
    if (others.length === 0) return await remove(access);
    return await withConnection({ ...target, addresses: others }, remove, time);
  }, time);
}

/**
 * The other members to ask if the contacted node is the one being removed, since it may exit before
 * replying. Otherwise empty.
 */
async function othersThan(node: string, { client, ask }: ClusterAccess): Promise<Address[]> {
  const { id, name, address } = client.node;
  if (node !== name && node !== address && !id.startsWith(node)) return [];
  const { members } = readMembersView(await ask({ type: "members" }));
  return members.filter((member) => member.state === "alive" && member.id !== id)
    .map((member) => parseAddress(member.address));
}
