import { assertEquals } from "@std/assert";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";

const FILE = {
  programs: { app: DAEMON, report: { command: ["sh", "report"], cron: "* * * * *" } },
};

Deno.test("maintenance holds cron back through a deploy and a restart, and one run follows", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }, FILE), 0);
  assertRun(await world.run("maintenance", "shpo"), 1, "shop");
  assertRun(await world.run("maintenance", "shop"), 0, "shop is in maintenance");
  assertRun(await world.deploy({ version: "v2" }, FILE), 0);
  await world.reboot(2);
  await world.machines.pass(200_000);
  assertEquals(world.ran("report", "v2"), []);
  const view = JSON.parse((await world.run("releases", "shop", "--json")).out);
  assertEquals([
    faultsOfApp(view).length,
    view.cron[0].runs.filter(({ state }: { state: string }) => state === "waiting").length,
  ], [1, 1]);
  assertRun(await world.run("status"), 0, "muster maintenance shop --off");
  assertRun(await world.run("maintenance", "shop", "--off"), 0, "not in maintenance");
  await world.until(() => world.ran("report", "v2").length === 1, () => "cron does not run");
  world.process(3).kill();
  assertRun(await world.run("maintenance", "shop"), 1, "has not confirmed");
});

Deno.test("maintenance survives a restore, and ends with an undeploy", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const afterDeploy = async () => {
    assertRun(await world.deploy({ version: "v1" }, FILE), 0);
    return JSON.parse((await world.run("releases", "shop", "--json")).out).members[0]
      .isInMaintenance;
  };
  assertEquals(await afterDeploy(), undefined);
  await world.succeed("maintenance", "shop");
  await world.succeed("backup", "/backup");
  world.process(1).kill();
  world.nodes.clear();
  assertRun(await world.machines.run(["restore", "/backup", "--data", "/data2"]), 0);
  await world.found(2, ["--deploys"]);
  assertEquals(await afterDeploy(), true);
  await world.succeed("undeploy", "shop");
  assertEquals(await afterDeploy(), undefined);
});

Deno.test("a member that has not reported since a restart of the master has not confirmed --off", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }, FILE), 0);
  await world.succeed("maintenance", "shop");
  await world.reboot(1);
  world.process(3).kill();
  assertRun(await world.run("maintenance", "shop", "--off"), 1, "has not confirmed");
});
