import {
  FIRST_TOKEN_NOTE,
  MACHINE_TOKEN_NOTE,
  machineInNote,
  parseToken,
  type Token,
} from "../../../cluster/security/rules/mod.ts";
import type { MemberView } from "../../../base/wire/mod.ts";
import { type Cluster, votes } from "./cluster.ts";
import type { Host } from "./host.ts";
import type { Inventory } from "./inventory.ts";

/**
 * Gives a fully trusted host an `admin.token` of its own, for `muster login HOST`, unless it has a
 * good one. That grants nothing new, since its data directory has the CA key.
 */
export async function grantAdminToken(
  cluster: Cluster,
  host: Host,
  member: MemberView,
): Promise<void> {
  const stored = host.hasAdminToken ? await storedToken(cluster, host) : undefined;
  const listed = stored && (await cluster.tokens()).find(({ id }) => id === stored.id);
  if (listed === undefined || (listed.note === FIRST_TOKEN_NOTE && host.founder !== "")) {
    // An interrupted run may have created one that never arrived.
    await revokeAdminToken(cluster, member.id);
  } else {
    // A token survives only three rotations, and each removal calls for one.
    const isAging = listed.note === noteOf(member.id) && !await hasCurrentPin(cluster, stored);
    if (!isAging) return;
  }
  const token = await cluster.createAdminToken(noteOf(member.id));
  await cluster.session.step(host, "grant", [token]);
}

/** Gives a token to each voter that needs one, as after a setup by hand or a CA rotation. */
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
    if (host !== undefined) await grantAdminToken(cluster, host, member);
  }
}

/** Revokes the tokens of a node's host. A removal keeps them if no other admin's is permanent. */
export function revokeAdminToken(cluster: Cluster, node: string): Promise<void> {
  return revoke(cluster, noteOf(node));
}

/** Revokes the tokens that removed hosts have kept, such as the one that removed its own host. */
export async function revokeOrphanedTokens(cluster: Cluster): Promise<void> {
  if (cluster.token === "") return;
  for (const { id, note, isOrphaned } of await cluster.tokens()) {
    if (!isOrphaned || !machineInNote(note) || cluster.token.includes(id)) continue;
    await cluster.revokeToken(id);
    cluster.session.say(`Revoked the ${note}, which was removed`);
  }
}

/** Revokes the founder's first tokens, once its host and the login have their own. */
export function revokeFirstTokens(cluster: Cluster): Promise<void> {
  return revoke(cluster, FIRST_TOKEN_NOTE);
}

/**
 * Warns if a removed machine's `admin.token` may be valid. In a cluster that was set up by hand,
 * the user may rely on a copy.
 *
 * @param warned the IDs of the tokens that the user was already warned of.
 */
export async function warnOfAdminToken(
  cluster: Cluster,
  host: Host | undefined,
  warned: readonly string[],
): Promise<void> {
  const stored = host && await storedToken(cluster, host);
  const valid = (await cluster.tokens()).find(({ id, kind, note }) =>
    host === undefined ? kind === "admin" && note === FIRST_TOKEN_NOTE : id === stored?.id
  );
  if (valid === undefined || warned.includes(valid.id)) return;
  const subject = host === undefined
    ? "if that machine created the cluster, its admin.token"
    : `the admin.token of ${host.destination}`;
  cluster.session.warn(
    `${subject} stays valid: unless you use a copy, run muster token revoke ${valid.id}`,
  );
}

/** Revokes the tokens with a note, except the one that we are using. */
async function revoke(cluster: Cluster, wanted: string): Promise<void> {
  for (const { id, note } of await cluster.tokens()) {
    if (note === wanted && !cluster.token.includes(id)) await cluster.revokeToken(id);
  }
}

async function storedToken({ session }: Cluster, host: Host): Promise<Token | undefined> {
  const report = await session.step(host, "token");
  return parseToken(report("token")[0] ?? "");
}

async function hasCurrentPin(cluster: Cluster, token: Token | undefined): Promise<boolean> {
  const pins = await cluster.trustedPins();
  return pins.some((pin) => pin === token?.pin);
}

function noteOf(node: string): string {
  return MACHINE_TOKEN_NOTE + node;
}
