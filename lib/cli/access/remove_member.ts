import { type Address, ClusterError, type JsonObject, parseAddress } from "../../base/core/mod.ts";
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
    const through = (addresses: Address[]) =>
      withConnection({ ...target, addresses }, remove, time);
    const others = await othersThan(node, access);
    if (others.length > 0) return await through(others);
    return await remove(access).catch(async (error) => {
      if (!isUnknown(error)) throw error;
      // The contacted member may have no record of a member that has been down for a day.
      for (const voter of await otherVoters(access).catch(() => [])) {
        try {
          return await through([voter]);
        } catch (other) {
          if (!isUnknown(other) && ClusterError.from(other).code !== "NO_CLUSTER") throw other;
        }
      }
      throw error;
    });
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

async function otherVoters({ client, ask }: ClusterAccess): Promise<Address[]> {
  const { members } = readMembersView(await ask({ type: "members" }));
  return members.filter(({ id, state, role }) =>
    id !== client.node.id && state === "alive" && (role === "voter" || role === "master")
  ).map(({ address }) => parseAddress(address));
}

function isUnknown(error: unknown): boolean {
  return ClusterError.from(error).code === "UNKNOWN_MEMBER";
}
