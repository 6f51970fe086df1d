/** `muster undeploy --purge` on simulated members. The PostgreSQL proof covers databases. */
import { assert, assertEquals } from "@std/assert";
import { sleep } from "../../../../lib/base/core/mod.ts";
import { Link } from "../../../../lib/cli/commands/undeploy/databases.ts";
import type { Item } from "../../../../lib/cli/commands/undeploy/item.ts";
import "../../../../lib/cli/commands/undeploy/mod.ts";
import { PurgeRequests } from "../../../../lib/hosting/apps/master/requests/purge.ts";
import { assertRun, type DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";
import { RoundStore } from "../../../hosting/apps/standby/simulated_rounds.ts";
import { StandbyWorld } from "../../../hosting/apps/standby/standby_world.ts";
import { fileOn, VolumeWorld } from "../../../hosting/apps/volumes/volume_world.ts";
import { DESK } from "../../simulated_machines.ts";
import { runAnswering } from "./answer_prompt.ts";

const PURGE = ["undeploy", "shop", "--purge"];
const ACCESS = ["--clusterip", "10.0.0.1", "--token", "@/data1/admin.token"];

const purgeAnswering = (world: DeployWorld, answer: string, meanwhile?: () => Promise<unknown>) =>
  runAnswering(world, [...PURGE, ...ACCESS], answer, meanwhile);

async function setKey(world: DeployWorld, app: string, value: string): Promise<void> {
  const { done } = world.start(["secret", "set", app, "KEY"], DESK, value);
  assertRun(await world.machines.until(done), 0);
}

async function appsWithSecrets(world: DeployWorld): Promise<string[]> {
  const { secrets } = JSON.parse(await world.succeed("secret", "list", "--json"));
  return secrets.map(({ app }: { app: string }) => app);
}

Deno.test("a purge deletes only what was confirmed, and can be repeated", async (test) => {
  using world = await VolumeWorld.start();
  for (const app of ["shop", "shop-staging"]) await setKey(world, app, "first");
  assertRun(await world.deploy({ version: "v1" }, fileOn(3)), 0);

  await test.step("nothing stops without the name, or after a change", async () => {
    assertRun(await world.run(...PURGE), 2, "volume files (on node3)\n  secret KEY", "--yes");
    assertRun(await world.run("undeploy", "shp", "--purge", "--yes"), 1, 'No application "shp"');
    assertRun(await purgeAnswering(world, "y"), 1, "Cancelled");
    const deploy = () => world.deploy({ version: "v2" }, fileOn(3));
    assertRun(await purgeAnswering(world, "shop", deploy), 1, "another rollout");
    const rotate = () => setKey(world, "shop", "second");
    assertRun(await purgeAnswering(world, "shop", rotate), 1, "secret KEY has changed");
    await world.counts("3:v2");
  });

  await test.step("a plain undeploy lists what stays, whatever the environment says", async () => {
    const environment = { MUSTER_PURGE: "true", MUSTER_YES: "true" };
    const run = await world.machines.run(["undeploy", "shop", ...ACCESS], { environment });
    assertRun(run, 0, "muster undeploy shop --purge:\n  volume files (on node3)\n  secret KEY");
    assert(run.out.endsWith("shop: undeployed; no release is live"));
  });

  await test.step("the master refuses a request from before the latest rollout", async () => {
    const stale = {
      op: "purge",
      app: "shop",
      after: 1,
      volumes: ["files"],
      secrets: [],
      hosts: [],
    };
    const call = ["call", "node1", "muster.apps", JSON.stringify(stale), ...ACCESS];
    assertRun(await world.machines.run(call), 1, "another rollout");
  });

  await test.step("secrets stay until the volume's member is back", async () => {
    world.process(3).kill();
    assertRun(await world.run(...PURGE, "--yes"), 1, "node3 holds the volume", "not finished");
    assertEquals(await appsWithSecrets(world), ["shop", "shop-staging"]);
    await world.boot(3);
    await world.machines.pass(3_000);
    assertRun(await purgeAnswering(world, "shop"), 0, "Deleted the volume files", "shop: purged");
    assertEquals([await world.copies(), await appsWithSecrets(world)], ["", ["shop-staging"]]);
    assertRun(await world.run(...PURGE), 0, "nothing to delete");
  });
});

Deno.test("a purge waits for a slow standby to set its copy aside, and deletes that", async () => {
  using world = await StandbyWorld.deployed();
  using _slow = inject(RoundStore.prototype, "read", (read) =>
    async function (this: RoundStore) {
      await sleep(this.dependencies.ports.clock, 1_000);
      return await read.call(this);
    });
  const { deleted } = JSON.parse(await world.succeed(...PURGE, "--yes", "--json"));
  await world.machines.pass(5_000);
  assertEquals([deleted.length, await world.volumes()], [2, []]);
});

Deno.test("undeploy and purge report the databases that they have not covered", async (test) => {
  using world = await VolumeWorld.start();
  assertRun(await world.deploy({ version: "v1" }, fileOn(3)), 0);
  let reply = Promise.resolve<Item[]>([]);
  using _items = inject(Link.prototype, "items", () => () => reply);
  using _servers = inject(
    PurgeRequests.prototype,
    "leftovers",
    (leftovers) =>
      async function (this: PurgeRequests, apps) {
        return { ...await leftovers.call(this, apps), servers: ["db"] };
      },
  );

  await test.step("a database that appears during the question stops the purge", async () => {
    const link = () => reply = Promise.resolve([{ kind: "database", name: "shop", server: "db" }]);
    assertRun(await purgeAnswering(world, "shop", link), 1, "database shop in db has changed");
  });

  await test.step("a server that never answers fails only the purge", async () => {
    reply = new Promise(() => {});
    const warning = "shop may have databases in db. No answer";
    assertRun(await world.run("undeploy", "shop"), 0, "volume files", `${warning} within 5s`);
    assertRun(await world.run(...PURGE, "--yes"), 1, "Deleted the volume files", warning);
  });
});
