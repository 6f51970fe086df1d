// Upgrade test: the placement of a replica, the drain of a member and the maintenance mode of an
// application, as the older release e6320a33 stored them, must survive an upgrade.
import { assertMatch, assertNotMatch } from "@std/assert";
import { MAIN } from "../support/child.ts";
import { inFolder } from "../support/in_folder.ts";
import { untilPasses } from "../support/polling.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { FOUND, start, type VersionedNode } from "../support/versioned_node.ts";

/** An application whose only replica answers with its directory. That path names its member. */
const SHOP = {
  name: "shop",
  programs: {
    orders: {
      command: 'while read -r _; do echo "\\"$(pwd)\\""; done',
      protocol: "plain",
      minHealthyMs: 0,
      replicas: 1,
    },
  },
  queues: { orders: { to: "orders" } },
};

async function assertRunsOnGrace(node: VersionedNode): Promise<void> {
  const orders = node.client.queue("orders");
  const answer = await orders.result((await orders.put(null)).id, { timeoutMs: 60_000 });
  assertMatch(String(answer), /\/grace\//);
  assertNotMatch(await node.run("ps"), /orders#1 +ada/);
}

/** Waits until `muster why` gives this reason for the replica's placement. */
function untilExplains(node: VersionedNode, reason: RegExp): Promise<void> {
  return untilPasses(async () => assertMatch(await node.run("why", "shop/orders"), reason));
}

Deno.test("placements, drains and maintenance of e6320a33 survive an upgrade", {
  ignore: !HAS_RELEASES,
}, () =>
  inFolder(async (dir) => {
    const released = await mainOf("e6320a33");
    Deno.mkdirSync(`${dir}/shop`);
    Deno.writeTextFileSync(`${dir}/shop/services.json`, JSON.stringify(SHOP));
    const graceFlags = ["--data", `${dir}/grace`, "--deploys"];
    {
      await using ada = await start(released, `${dir}/ada`, "--name", "ada", ...FOUND);
      await using others = new ProcessCluster(released);
      await ada.run("deploy", `${dir}/shop`);
      const [token] = /muster-1-\S+/.exec(await ada.run("token", "create", "--voter"))!;
      await others.start("grace", ada, ...graceFlags, "--token", token);
      // The replica cannot move until the master knows that grace could run it.
      await untilExplains(ada, /grace .*enough replicas/);
      await ada.run("drain", "ada");
      await ada.run("maintenance", "shop");
      await assertRunsOnGrace(ada);
    }
    // Once the drain is undone, only the stored placement keeps the replica from returning to ada.
    for (const isDrained of [true, false]) {
      await using ada = await start(MAIN, `${dir}/ada`, "--name", "ada");
      await using others = new ProcessCluster(MAIN);
      await others.start("grace", ada, ...graceFlags);
      await assertRunsOnGrace(ada);
      const reason = isDrained ? /ada .*drained/ : /ada .*enough replicas/;
      await untilExplains(ada, reason);
      assertMatch(await ada.run("releases", "shop", "--json"), /"maintenance":\{/);
      if (isDrained) await ada.run("drain", "ada", "--undo");
    }
  }));
