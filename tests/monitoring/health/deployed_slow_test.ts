/**
 * Tests the problems and events that `muster status` lists for a simulated cluster with deploys.
 */
import { assert, assertEquals } from "@std/assert";
import { LocalApp } from "../../../lib/hosting/apps/agent/local_app.ts";
import type { Health } from "../../../lib/monitoring/health/mod.ts";
import type { Mark } from "../../../lib/monitoring/history/mod.ts";
import { HistoryFile } from "../../../lib/monitoring/history/recording/history_file.ts";
import { DESK } from "../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../../hosting/apps/deploy_world.ts";

const THREE_NODES = Array(3).fill(["--deploys"]);

async function listOf(world: DeployWorld): Promise<Health> {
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

Deno.test("an outage keeps its start on every member through elections, and has an end", async () => {
  const marks = new Map<string, Mark>();
  using _marks = inject(HistoryFile.prototype, "addMark", () => (mark) => {
    if (mark.subject === "shop/app") marks.set(`${mark.time} ${mark.label}`, mark);
  });
  using world = await DeployWorld.of([1, 2, 3].map((n) => ["--deploys", "--tag", `n=${n}`]));
  const file = { programs: { app: { ...DAEMON, on: { n: "3" } } } };
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  const startsSeenBy = async (machine: number) => {
    const access = ["--clusterip", `10.0.0.${machine}:8001`, "--token", "@/data1/admin.token"];
    const { done } = world.machines.start(DESK, ["status", "--json", ...access]);
    const { problems }: Health = JSON.parse((await world.machines.until(done)).out).attention;
    return ["MEMBER_DOWN:node3", "REPLICAS_MISSING:shop/app"]
      .map((wanted) => problems.find(({ id }) => id === wanted)?.since);
  };
  world.process(3).kill();
  await world.machines.pass(60_000);
  const starts = await startsSeenBy(1);
  assert(starts.every((since) => since), `${starts}`);

  await world.succeed("transfer", "node2");
  await world.machines.pass(60_000);
  assertEquals([await startsSeenBy(1), await startsSeenBy(2)], [starts, starts]);
  world.process(2).kill();
  await world.machines.pass(30_000);
  // Without a quorum, applications cannot be checked.
  assertEquals(await startsSeenBy(1), [starts[0], undefined]);
  await world.boot(2);
  await world.machines.pass(60_000);
  assertEquals([await startsSeenBy(1), await startsSeenBy(2)], [starts, starts]);

  await world.boot(3);
  await world.machines.pass(60_000);
  const [began, ended, ...more] = marks.values();
  assertEquals([began?.text, ended?.label, more], ["shop/app went down", "recovered", []]);
  assertEquals(began?.time, Math.floor(starts[1]!));
});

Deno.test("a crash loop after a release went live names the rollback, which ends it", async () => {
  using world = await DeployWorld.of(THREE_NODES);
  for (const version of ["v1", "v2"]) assertRun(await world.deploy({ version }), 0);
  world.broken.add(2);
  await world.run("restart", "shop/app", "--node", "node2");
  await world.machines.pass(40_000);
  assertRun(
    await world.run("status"),
    0,
    "shop/app is crash-looping on node2 with release 2",
    "Next: muster rollback shop",
  );
  world.broken.clear();
  await world.succeed("rollback", "shop");
  assertEquals(await alarmsOf(world), []);
});
