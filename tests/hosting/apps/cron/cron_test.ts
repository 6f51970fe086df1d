import { assert, assertEquals, assertMatch } from "@std/assert";
import { type GuardedRun, runGuarded } from "../../../../lib/hosting/apps/cron/guarded_run.ts";
import type { CronRunView, CronView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import {
  type Clock,
  type JsonObject,
  type Processes,
  randomBetween,
} from "../../../../lib/base/core/mod.ts";
import { prometheusText } from "../../../../lib/monitoring/metrics/prometheus/mod.ts";
import type { ScriptWorld } from "../../../support/simulation/mod.ts";
import { DAEMON, DeployWorld } from "../deploy_world.ts";

const DEPLOYS = ["--deploys"];
const NEVER = "0 0 29 2 *";

/** A process of a program with `cron`. */
interface Spawned {
  readonly machine: number;
  readonly world: ScriptWorld;
  /** Whether another was running when it started. */
  readonly overlaps: boolean;
}

/** Plays the command `job MILLISECONDS EXIT-CODE`. */
function playCron({ machines }: DeployWorld): Spawned[] {
  const spawned: Spawned[] = [];
  const scriptsOf = machines.scriptsOf;
  machines.scriptsOf = (process) => ({
    ...scriptsOf(process),
    job(world) {
      const [ms = 0, code = 0] = world.start.command.slice(1).map(Number);
      const overlaps = spawned.some((other) => other.world.isRunning);
      spawned.push({ machine: process.number, world, overlaps });
      world.say("working");
      world.after(ms, () => world.exit(code));
      return { line: () => {} };
    },
  });
  return spawned;
}

function fileWith(ms: number, code: number, fields: JsonObject = {}): JsonObject {
  const report = { command: ["job", `${ms}`, `${code}`], cron: NEVER, ...fields };
  return { programs: { app: DAEMON, report } };
}

async function cronOf(world: DeployWorld): Promise<CronView> {
  return (await world.view()).cron![0]!;
}

async function runByHand(world: DeployWorld, waitMs = 2_000): Promise<CronRunView> {
  const id = (await world.succeed("schedule", "run", "shop/report")).trim();
  await world.machines.pass(waitMs);
  return (await cronOf(world)).runs.find((run) => run.id === id)!;
}

Deno.test("a cron program's runs are recorded, and outlast deploys but not an undeploy", async () => {
  using world = new DeployWorld();
  const spawned = playCron(world);
  await world.found(1, DEPLOYS);
  await world.add(2, "--join", [...DEPLOYS, "--tag", "role=batch"]);
  await world.machines.pass(2_000);
  const deploy = async (version: string, file: JsonObject, ...flags: string[]) => {
    const { code, err } = await world.deploy({ version }, file, ...flags);
    assertEquals(code, 0, err);
  };
  await deploy("v1", fileWith(100, 3, { on: { role: "batch" } }), "--approve", "node2");
  const { state, member, exitCode, output } = await runByHand(world);
  assertEquals([state, member, exitCode, output], ["failed", "node2", 3, ["working"]]);
  assertMatch(await world.succeed("releases", "shop"), /exited with status 3\n {2}working/);
  assertMatch(await world.succeed("releases"), /^The last run of shop\/report .*failed/m);
  const metrics = JSON.parse(await world.succeed("call", "node1", "muster.metrics"));
  assertEquals(prometheusText(metrics).match(/^muster_cron_.*/gm), [
    'muster_cron_failed{app="shop",program="report"} 1',
    'muster_cron_blocked{app="shop",program="report"} 0',
    'muster_cron_skipped_total{app="shop",program="report"} 0',
  ]);

  await world.succeed("role", "watcher", "see");
  const tokenOf = async (role: string) =>
    (await world.succeed("token", "create", "--role", role)).match(/muster-1-\S+/)![0];
  const [client, viewer] = [await tokenOf("client"), await tokenOf("watcher")];
  const queue = "muster.cron:shop:report";
  for (const words of [["put", queue, "{}"], ["peek", queue]]) {
    assertMatch((await world.run("queue", ...words, "--token", client)).err, /operate/);
  }
  assertMatch((await world.run("queue", "put", queue, "{}")).err, /reserved/);
  const seen = await world.succeed("releases", "shop", "--json", "--token", viewer);
  assert(seen.includes('"failed"') && !seen.includes("working"), seen);

  await deploy("v2", fileWith(60_000, 0, { timeoutMs: 500 }));
  assertEquals((await runByHand(world)).reason, "it did not end within 0.5 s");

  await deploy("v3", fileWith(3_600_000, 0));
  const running = await runByHand(world);
  await deploy("v4", { programs: { app: DAEMON } });
  assertEquals((await world.succeed("schedule", "list")).trim(), "no schedules");
  await world.succeed("rollback", "shop");
  assertEquals((await cronOf(world)).runs[0], running);
  assertEquals(spawned.map(({ world }) => world.isRunning), [false, false, true]);

  await world.succeed("queue", "cancel", queue, running.id);
  const next = await runByHand(world, 0);
  await world.until(() => !spawned[2]!.world.isRunning, () => "It was not cancelled");
  await world.until(() => spawned.length === 4, () => `${next.id} did not start`);
  assertEquals(spawned[3]!.overlaps, false);
  assertEquals((await runByHand(world, 0)).state, "waiting");
  await world.succeed("undeploy", "shop");
  await world.machines.pass(2_000);
  assertEquals((await world.succeed("schedule", "list")).trim(), "no schedules");
  await deploy("v5", fileWith(100, 0));
  await world.machines.pass(2_000);
  assertEquals(spawned.map(({ world }) => world.isRunning), [false, false, false, false]);
  assertEquals((await cronOf(world)).last?.reason, "it was stopped with its application");
});

Deno.test("a run that is waiting does not overtake a lost one", async () => {
  using world = new DeployWorld();
  const spawned = playCron(world);
  await world.found(1, DEPLOYS);
  assertEquals((await world.deploy({ version: "v1" }, fileWith(3_600_000, 0))).code, 0);
  const lost = await runByHand(world);
  await runByHand(world, 0);
  world.process(1).kill();
  await world.boot(1);
  await world.until(() => spawned.length === 2, () => "The next run does not start");
  const done = await world.succeed("queue", "peek", "muster.cron:shop:report", "--state", "done");
  assert(done.includes(lost.id), done);
});

Deno.test("a run that was stopped while its start was being recorded is not spawned", async () => {
  const run = { stop: AbortSignal.abort("it was stopped") } as GuardedRun;
  const ending = await runGuarded({} as Clock, {} as Processes, run);
  assertEquals(ending, { state: "failed", reason: "it was stopped" });
});

const FAULTS = ["kill", "cut", "freeze"] as const;
const SEEDS = Deno.env.get("MUSTER_CRON_SEEDS")?.split(",").map(Number) ?? [1];

Deno.test("under kills, cuts and freezes no occurrence runs twice, overlaps or goes unrecorded", async () => {
  for (const seed of SEEDS) {
    using world = new DeployWorld(seed);
    const { machines, machines: { world: network } } = world;
    const spawned = playCron(world);
    await world.found(1, DEPLOYS);
    for (const machine of [2, 3]) await world.add(machine, "--voter", DEPLOYS);
    await machines.pass(3_000);
    // It outlasts a lease, so a run that its member fails to kill would overlap the next.
    const file = fileWith(70_000, 0, { cron: "*/5 * * * * *" });
    assertEquals((await world.deploy({ version: "v1" }, file)).code, 0);
    const schedule = async () =>
      JSON.parse(await world.succeed("schedule", "show", "shop/report", "--json"));
    const first = await schedule();
    const running = () => spawned.find(({ world }) => world.isRunning);
    for (const fault of FAULTS) {
      for (const target of ["master", "runner"]) {
        await world.until(() => running() !== undefined, () => `seed ${seed}: no run starts`);
        const master = await world.master();
        const run = spawned.at(-1)!;
        await machines.pass(randomBetween(network.random, 0, 3_000));
        const victim = target === "master" ? master : run.machine;
        const process = world.process(victim);
        if (fault === "kill") process.kill();
        else if (fault === "freeze") process.pause();
        else network.cuts.partition([[victim], [1, 2, 3].filter((each) => each !== victim)]);
        const isLost = victim === run.machine;
        const count = spawned.length;
        if (isLost) await world.until(() => spawned.length > count, () => `seed ${seed}: stuck`);
        else await machines.pass(8_000);
        network.cuts.heal();
        process.resume();
        if (fault === "kill") await world.boot(victim);
        await machines.pass(3_000);
        assertEquals(run.world.isRunning, !isLost, `seed ${seed}: ${fault} of the ${target}`);
      }
    }
    await world.succeed("schedule", "pause", "shop/report");
    await world.until(() => running() === undefined, () => `seed ${seed}: it does not end`);
    await machines.pass(1_000);
    const { runs, skipped } = await cronOf(world);
    assertEquals(spawned.filter(({ overlaps }) => overlaps), [], `seed ${seed}`);
    // Each process has its own record, and each occurrence is a run or was skipped.
    const outcomes = spawned.map(({ machine }, index) =>
      `node${machine} ${index === spawned.length - 1 ? "succeeded" : "unknown"}`
    );
    assertEquals(runs.map(({ member, state }) => `${member} ${state}`).reverse(), outcomes);
    assertEquals(new Set(runs.map(({ dueAt }) => dueAt)).size, runs.length);
    const occurrences = ((await schedule()).next - first.next) / 5_000 + first.runs + first.misses;
    assertEquals(runs.length + skipped!.count, occurrences);
  }
});
