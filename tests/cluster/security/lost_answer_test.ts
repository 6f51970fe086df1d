import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, parseAddress } from "../../../lib/base/core/mod.ts";
import { openDataFolder } from "../../../lib/base/io/disk/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { securedPorts } from "../../../lib/base/io/tls/mod.ts";
import { type Node, startSecuredNode } from "../../../lib/node/mod.ts";
import type { AdmissionCalls } from "../../../lib/cluster/security/admission_calls.ts";
import { Renewal } from "../../../lib/cluster/security/renewal.ts";
import type { Token } from "../../../lib/cluster/security/mod.ts";
import type { SecuredIdentity } from "../../../lib/cluster/security/secured_identity.ts";
import { SecuredWorld } from "../../sim/secured_world.ts";
import { inFolder } from "../../support/in_folder.ts";

/** Renews a member's certificate at the master, whose answer may get lost on its way. */
async function renew(cluster: SecuredWorld, number: number, isLost = false): Promise<void> {
  const { node, identity } = cluster.member(number);
  const master = cluster.member(1).node.id;
  const calls = {
    leader: async (body: Record<string, never>) => {
      const answer = await node.call("muster.admission", body, { node: master });
      if (isLost) throw new ClusterError("TIMEOUT", "no answer");
      return answer;
    },
  } as unknown as AdmissionCalls;
  const renewal = new Renewal(systemPorts(), identity as SecuredIdentity, calls, () => {});
  await cluster.world.complete(renewal.renew(), 2_000, "a renewal");
}

Deno.test("a member whose next certificate got lost on its way is given it again", async () => {
  const cluster = await SecuredWorld.of(1, 1, 3);
  const { identity } = cluster.member(2);
  const copied = identity.current;
  for (let times = 0; times < 2; times++) {
    await assertRejects(() => renew(cluster, 2, true), ClusterError, "no answer");
  }
  await renew(cluster, 2);
  const { privateKey } = identity.current;
  await renew(cluster, 2);
  assertEquals(identity.current.privateKey === privateKey, false);
  // A copy of its folder has a key that was replaced.
  identity.replace(copied);
  const refused = await assertRejects(() => renew(cluster, 2), ClusterError);
  assertEquals(refused.code, "IDENTITY_TAKEN");
});

Deno.test("a token is not used up by a machine that was let in, and could not start", async () => {
  await inFolder(async (folder) => {
    const founded = Promise.withResolvers<{ voter: Token }>();
    const start = { secured: securedPorts(), founds: true, founded: founded.resolve };
    const local = { port: 0, profile: "local" } as const;
    const founding = { ...local, name: "ada", join: [], makeMasterOnError: true };
    await using founder = await startSecuredNode(start, systemPorts(), founding);
    const { voter: token } = await founded.promise;
    const join = async (name: string): Promise<Node> => {
      const ports = { ...systemPorts(), store: await openDataFolder(folder) };
      const options = { ...local, name, join: [parseAddress(founder.address)] };
      return await startSecuredNode(
        { secured: securedPorts(), founds: false, token },
        ports,
        options,
      );
    };
    const taken = await assertRejects(() => join("ada"), ClusterError);
    assertEquals(taken.code, "NAME_TAKEN");
    await using joined = await join("grace");
    assertEquals(joined.members.length, 2);
  });
});

Deno.test("a machine whose port is taken says so before it uses its token up", async () => {
  const founded = Promise.withResolvers<{ voter: Token }>();
  const start = { secured: securedPorts(), founds: true, founded: founded.resolve };
  const local = { port: 0, profile: "local" } as const;
  const founding = { ...local, join: [], makeMasterOnError: true };
  await using founder = await startSecuredNode(start, systemPorts(), founding);
  const { voter: token } = await founded.promise;
  const at = parseAddress(founder.address);
  const join = (port: number) =>
    startSecuredNode(
      { secured: securedPorts(), founds: false, token },
      systemPorts(),
      { ...local, port, join: [at] },
    );
  const taken = await assertRejects(() => join(at.port), ClusterError);
  assertEquals(taken.code, "ADDRESS_TAKEN");
  await using joined = await join(0);
  assertEquals(joined.members.length, 2);
});
