import { assertEquals } from "@std/assert";
import {
  grantMissingTokens,
  revokeOrphanedTokens,
} from "../../../../lib/cli/commands/machine/admin_tokens.ts";
import type { Cluster } from "../../../../lib/cli/commands/machine/cluster.ts";
import type { Host } from "../../../../lib/cli/commands/machine/host.ts";

const ID = "a0123456789";
const [CURRENT, EARLIER] = ["c".repeat(64), "e".repeat(64)];

/** Whether a voter's token is replaced. Without a note, the cluster does not list it. */
async function isRenewed(pin: string, note?: string, founder = ""): Promise<boolean> {
  const steps: string[] = [];
  const tokens = note === undefined ? [] : [{ id: ID, note }];
  const step = (_: Host, name: string) => {
    steps.push(name);
    return () => [`muster-1-${pin}-${ID}-${"0".repeat(40)}`];
  };
  const cluster = {
    token: "ours",
    members: [{ id: "n", role: "voter" }],
    session: { step },
    tokens: () => tokens,
    createAdminToken: () => "new",
    trustedPins: () => [CURRENT],
  } as unknown as Cluster;
  const hosts = [{ node: "n", hasAdminToken: true, founder } as Host];
  await grantMissingTokens(cluster, { hosts, missing: new Map(), packages: [] });
  return steps.includes("grant");
}

Deno.test("a host's admin token is renewed once it is revoked or from an earlier CA", async () => {
  assertEquals(await isRenewed(CURRENT, "admin.token of node n"), false);
  assertEquals(await isRenewed(CURRENT), true);
  assertEquals(await isRenewed(EARLIER, "admin.token of node n"), true);
});

Deno.test("the first admin token is replaced only if machine init created the cluster", async () => {
  assertEquals(await isRenewed(EARLIER, "created with the cluster"), false);
  assertEquals(await isRenewed(CURRENT, "created with the cluster", "run ada"), true);
});

Deno.test("a user's note is not taken for a machine's, even if the master calls it orphaned", async () => {
  const revoked: string[] = [];
  const tokens = ["01900000-0000-7000-8000-000000000002", "ada"]
    .map((node, at) => ({ id: `a${at}`, note: `admin.token of node ${node}`, isOrphaned: true }));
  await revokeOrphanedTokens({
    token: "ours",
    session: { say: () => {} },
    tokens: () => tokens,
    revokeToken: (id: string) => revoked.push(id),
  } as unknown as Cluster);
  assertEquals(revoked, ["a0"]);
});
