import type { MemberView } from "../../wire/mod.ts";
import { type Cluster, votes } from "./cluster.ts";
import type { Host } from "./host.ts";
import type { Inventory } from "./inventory.ts";

/**
 * Gives a fully trusted host an `admin.token` of its own, for `muster login HOST`. That grants
 * nothing new, since its data directory has the CA key.
 */
export async function grantAdminToken(
  cluster: Cluster,
  host: Host,
  member: MemberView,
): Promise<void> {
  // An interrupted run may have created one that never arrived.
  await revokeAdminToken(cluster, member.id);
  const note = `--note=${noteOf(member.id)}`;
  const { token } = await cluster.ask<{ token: string }>("token", "create", "--role=admin", note);
  await cluster.session.step(host, "grant", [token]);
}

/** Gives a token to each voter without one, as in a cluster that was set up by hand. */
export async function grantMissingTokens(
  cluster: Cluster,
  { hosts, missing }: Inventory,
): Promise<void> {
  const { members, token } = cluster;
  // The host of an observer that is not accounted for could be claiming a voter's ID.
  if (token === "" || members.some(({ id, role }) => role === "observer" && missing.has(id))) {
    return;
  }
  for (const member of members.filter(votes)) {
    const host = hosts.find(({ node }) => node === member.id);
    if (host?.hasAdminToken === false) await grantAdminToken(cluster, host, member);
  }
}

/** Revokes what `grantAdminToken` gave to a node's host, unless we are using it. */
export async function revokeAdminToken(cluster: Cluster, node: string): Promise<void> {
  for (const { id, note } of await listTokens(cluster)) {
    if (note !== noteOf(node) || cluster.token.includes(id)) continue;
    await cluster.ask("token", "revoke", id);
  }
}

/** Warns if a host's `admin.token` is valid. The user may rely on a copy of the first one. */
export async function warnOfAdminToken(cluster: Cluster, host: Host): Promise<void> {
  const [stored] = (await cluster.session.step(host, "token"))("token");
  const valid = (await listTokens(cluster)).find(({ id }) => stored?.includes(id));
  if (valid === undefined) return;
  cluster.session.warn(
    `the admin.token of ${host.destination} stays valid: unless you use a copy, run ` +
      `muster token revoke ${valid.id}`,
  );
}

async function listTokens(cluster: Cluster): Promise<{ id: string; note: string }[]> {
  return (await cluster.ask<{ tokens: { id: string; note: string }[] }>("token", "list")).tokens;
}

function noteOf(node: string): string {
  return `admin.token of node ${node}`;
}
