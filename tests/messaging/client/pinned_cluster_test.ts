import { assertEquals, assertStringIncludes } from "@std/assert";
import type { ClusterId } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { PinnedCluster } from "../../../lib/messaging/client/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { MuteNode } from "../../support/mute_node.ts";

const [OURS, THEIRS] = ["1", "2"].map((digit) => `01900000-0000-7000-8000-00000000000${digit}`) as [
  ClusterId,
  ClusterId,
];

Deno.test("the first member that answers decides over the cluster, and every hello names it", async () => {
  await using node = new MuteNode();
  const pinned = new PinnedCluster(systemPorts());
  node.cluster = OURS;
  await (await pinned.connect([node.address], 1_000)).close();
  await (await pinned.connect([node.address], 1_000)).close();
  assertEquals(pinned.id, OURS);
  assertEquals(node.received.map(({ cluster }) => cluster), [undefined, OURS]);
});

Deno.test("a node that welcomes us into another cluster is left, whatever it lets in", async () => {
  await using node = new MuteNode();
  const pinned = new PinnedCluster(systemPorts());
  node.cluster = OURS;
  await (await pinned.connect([node.address], 1_000)).close();
  node.cluster = THEIRS;
  const { code, message } = await failureOf(pinned.connect([node.address], 1_000));
  assertEquals(code, "OTHER_CLUSTER");
  assertStringIncludes(message, OURS);
});

Deno.test("a node that is still joining is not a member of any cluster yet: it might join another", async () => {
  await using node = new MuteNode();
  const pinned = new PinnedCluster(systemPorts());
  assertEquals((await failureOf(pinned.connect([node.address], 1_000))).code, "NOT_A_MEMBER");
  assertEquals(pinned.id, undefined);
  node.cluster = OURS;
  await (await pinned.connect([node.address], 1_000)).close();
  node.cluster = undefined;
  assertEquals((await failureOf(pinned.connect([node.address], 1_000))).code, "NOT_A_MEMBER");
});
