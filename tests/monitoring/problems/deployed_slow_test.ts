/**
 * Tests the problems and events that `muster status` lists for a simulated cluster with deploys.
 */
import { assertEquals } from "@std/assert";
import { LocalApp } from "../../../lib/hosting/apps/agent/local_app.ts";
import type { ProblemList } from "../../../lib/monitoring/problems/mod.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../../hosting/apps/deploy_world.ts";

const THREE_NODES = Array(3).fill(["--deploys"]);

async function listOf(world: DeployWorld): Promise<ProblemList> {
  return JSON.parse(await world.succeed("status", "--json")).attention;
}

/** The ids of the problems that would alert: root causes that are neither planned nor advice. */
async function alarmsOf(world: DeployWorld): Promise<string[]> {
  return (await listOf(world)).problems
    .filter(({ cause, severity, planned }) => !cause && !planned && severity !== "advice")
    .map(({ id }) => id);
}

Deno.test("a crash loop and a dead master are one steady problem each, until they end", async () => {
  using world = await DeployWorld.of(THREE_NODES);
  const assertSteadyAlarms = async (...expected: string[]) => {
    await world.machines.pass(20_000);
    for (let look = 0; look < 15; look++) {
      await world.machines.pass(3_100);
      assertEquals(await alarmsOf(world), expected, `look ${look}`);
    }
  };
  assertRun(
    await world.deploy({ version: "v1" }, { programs: { app: { ...DAEMON, replicas: 3 } } }),
    0,
  );
  world.broken.add(2);
  await world.run("restart", "shop/app", "--node", "node2");
  await assertSteadyAlarms("PROGRAM_FAILING:shop/app");
  await world.reboot(2);
  await assertSteadyAlarms("PROGRAM_FAILING:shop/app");
  world.broken.clear();
  await world.machines.pass(100_000);
  assertEquals(await alarmsOf(world), []);

  const master = await world.master();
  world.process(master).kill();
  await assertSteadyAlarms(`MEMBER_DOWN:node${master}`);
  await world.boot(master);
  await assertSteadyAlarms();
});

Deno.test("a cron program's first failure and a failure to undo a deploy are events", async () => {
  using world = await DeployWorld.of(THREE_NODES);
  const codes = async () => (await listOf(world)).events.map(({ code }) => code);
  const file = { programs: { app: DAEMON, sum: { command: "sum", cron: "0 0 29 2 *" } } };
  // The machines on which each program fails.
  const fails = { sum: [1, 2, 3], app: [] };
  assertRun(await world.deploy({ version: "v1", fails }, file), 0);
  for (const expected of [["CRON_FIRST_FAILURE"], []]) {
    await world.succeed("schedule", "run", "shop/sum");
    await world.machines.pass(30_000);
    assertEquals([await alarmsOf(world), await codes()], [["CRON_FAILED:shop/sum"], expected]);
  }

  world.write({ version: "v2", fails: { app: [3] } }, file);
  const { done } = world.start(["deploy", "/shop"]);
  await world.until(() => world.ran("app", "v2").includes(3), () => "node3 has not switched");
  using _ = inject(
    LocalApp.prototype,
    "switchTo",
    () => () => Promise.reject(new Error("No space")),
  );
  assertRun(await world.machines.until(done), 1);
  assertEquals(await codes(), ["REVERT_FAILED"]);
});

Deno.test("a cron run interrupted by its node's clean stop has the severity advice", async () => {
  using world = await DeployWorld.of(THREE_NODES);
  const file = { programs: { sum: { command: "sum", cron: "0 0 29 2 *" } } };
  assertRun(await world.deploy({ version: "v1", hangs: "sum" }, file), 0);
  await world.succeed("schedule", "run", "shop/sum");
  await world.until(() => world.ran("sum", "v1").length > 0, () => "it has not started");
  const machine = world.ran("sum", "v1")[0]!;
  const node = world.nodes.get(machine)!;
  node.signal();
  await world.machines.until(node.done);
  await world.boot(machine);
  await world.machines.pass(60_000);
  const { problems, events } = await listOf(world);
  assertEquals(problems.find(({ code }) => code === "CRON_FAILED")?.severity, "advice");
  assertEquals(events, []);
});
