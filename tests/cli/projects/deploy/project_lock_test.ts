import { assertEquals, assertMatch } from "@std/assert";
import { parseAddress } from "../../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../../lib/base/io/mod.ts";
import { PROJECT_LOCK_MS } from "../../../../lib/cli/projects/deploy/limits.ts";
import { lockProject } from "../../../../lib/cli/projects/deploy/project_lock.ts";
import { FailoverClient } from "../../../../lib/messaging/client/mod.ts";
import { LocalCluster } from "../../../support/local_cluster.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

Deno.test("a deploy warns if it loses its project's lock, but not if it releases it", async () => {
  await using cluster = new LocalCluster();
  const [node] = await cluster.start("a");
  await using client = await FailoverClient.connect(systemPorts(), [parseAddress(node!.address)]);
  const clock = new ManualClock();
  const warnings: string[] = [];
  const session = { client, warn: (lines: string[]) => warnings.push(...lines) };
  const lock = (name: string) =>
    lockProject({ context: { ports: () => ({ clock }) }, project: { name }, session } as never);

  await (await lock("blog"))?.[Symbol.asyncDispose]();
  {
    await using _lock = await lock("shop");
    // No renewal can be answered during this jump.
    clock.advance(PROJECT_LOCK_MS);
  }
  assertEquals(warnings.length, 1);
  assertMatch(warnings.join(), /lost the lock muster-project\/shop/);
});
