/** `stop`, `start` and `restart` of a project, on a simulated cluster. */
import { assertEquals } from "@std/assert";
import "../../../../lib/cli/commands/project/mod.ts";
import "../../../../lib/cli/commands/project/restore.ts";
import "../../../../lib/cli/commands/project/rollback.ts";
import { assertRun, DAEMON, DeployWorld } from "../../../hosting/apps/deploy_world.ts";
import { DESK } from "../../simulated_machines.ts";

const HOST = ["--deploys", "--isolate"];

/** The application `shop` of the project `store`, with two releases. */
async function startWorld(hosts: number): Promise<DeployWorld> {
  const world = await DeployWorld.of(Array(hosts).fill(HOST));
  for (const version of ["v1", "v2"]) {
    assertRun(await world.deploy({ version }, { project: "store" }), 0);
  }
  return world;
}

Deno.test("a service whose member is down does not keep the others from stopping", async () => {
  using world = await DeployWorld.of([HOST, HOST, [...HOST, "--tag", "mail=yes"]]);
  const programs = { app: { ...DAEMON, on: { mail: "yes" } } };
  assertRun(await world.deploy({ version: "v1" }, { name: "mail", project: "store", programs }), 0);
  assertRun(await world.deploy({ version: "v1" }, { project: "store" }), 0);
  assertRun(await world.run("stop", "--project", "store"), 0, "stopped until muster start");
  await world.succeed("start", "--project", "store");
  world.process(3).kill();
  await world.machines.pass(60_000);
  assertRun(await world.run("stop", "--project", "store"), 1, "shop: stopped", "(mail left)");
  assertEquals(world.running, "");
});

Deno.test("a stopped project starts no cron run", async () => {
  using world = await DeployWorld.of([HOST]);
  const programs = { report: { command: ["app"], cron: "* * * * *" } };
  assertRun(await world.deploy({ version: "v1" }, { project: "store", programs }), 0);
  assertRun(await world.run("stop", "--project", "store"), 0, "its schedule is paused");
  await world.reboot(1);
  await world.machines.pass(130_000);
  assertEquals(world.running, "");
  assertRun(await world.run("start", "--project", "store"), 0, "its schedule is resumed");
  await world.runs("1:v1");
});

Deno.test("a restart resumes the schedules only of a project that was stopped", async () => {
  using world = await DeployWorld.of([HOST]);
  const programs = { app: DAEMON, report: { command: ["app"], cron: "0 0 1 1 *" } };
  assertRun(await world.deploy({ version: "v1" }, { project: "store", programs }), 0);
  await world.succeed("stop", "--project", "store");
  await world.machines.pass(10_000);
  assertRun(await world.run("restart", "--project", "store"), 0, "its schedule is resumed");
  await world.succeed("schedule", "pause", "shop/report");
  assertEquals((await world.succeed("restart", "--project", "store")).includes("resumed"), false);
});

Deno.test("the variables of the project's flags do not change the plain commands", async () => {
  using world = await startWorld(1);
  const environment = { MUSTER_PROJECT: "store", MUSTER_YES: "1", MUSTER_CANCEL: "1" };
  const access = ["--clusterip", "10.0.0.1", "--token", "@/data1/admin.token"];
  const run = (...args: string[]) =>
    world.machines.until(world.machines.start(DESK, [...args, ...access], { environment }).done);
  assertRun(await run("stop", "shop/app"), 0, "node1: shop/app is stopped");
  assertRun(await run("start"), 2, "Specify a program or a group");
  assertRun(await run("volume", "restore", "shop"), 2, "APP/");
});
