import { assert, assertEquals, assertRejects } from "@std/assert";
import { Reconciler } from "../../../../lib/hosting/apps/agent/reconciler.ts";
import { Driver } from "../../../../lib/hosting/apps/master/driver.ts";
import { Roster } from "../../../../lib/hosting/apps/master/members/roster.ts";
import { type AppRecord, rolloutOf } from "../../../../lib/hosting/apps/records.ts";
import { ClusterError, randomBetween } from "../../../../lib/base/core/mod.ts";
import { DESK, type MachineProgram } from "../../../cli/simulated_machines.ts";
import { DeployWorld, inject } from "../deploy_world.ts";

const MACHINES = [1, 2, 3];
const FAULTS = ["restart", "power loss", "partition"] as const;

/** A fault, and the write of the rollout after which it strikes. */
interface Case {
  readonly victim: "cli" | "master" | number;
  readonly fault: typeof FAULTS[number];
  readonly isStruck: (record: AppRecord) => boolean;
  /** Whether the release fails on the last member. */
  readonly isBad: boolean;
  /** Default: random. */
  readonly delayMs?: number;
}

/** Every point of a rollout at which something new begins. */
const POINTS: Readonly<Record<string, Case["isStruck"]>> = {
  ...Object.fromEntries(
    ["copy", "install", "migrate", "declare", "revert"]
      .map((step) => [step, (record: AppRecord) => rolloutOf(record)?.step === step]),
  ),
  ...Object.fromEntries(MACHINES.map((machine) => [
    `switch of ${machine}`,
    (record: AppRecord) => rolloutOf(record)?.members[machine - 1]?.state === "switching",
  ])),
};

/** Deploys with a fault, heals it, and checks the outcome. Returns the version that runs. */
async function play(world: DeployWorld, version: string, previous: string, plan: Case) {
  const { machines, machines: { world: network } } = world;
  const victim = plan.victim === "master" ? await world.master() : plan.victim;
  const { live, lastRelease } = world.record as AppRecord;
  const schedules = { [version]: { everyMs: 3_600_000, queue: "mail" } };
  world.write({ version, fails: { app: plan.isBad ? [3] : [] } }, {
    queues: { mail: {} },
    schedules,
  });
  const cli = world.start(["deploy", "/shop", "--json"]);
  let isStruck = false;
  world.onWrite = (record) => {
    if (!plan.isStruck(record)) return;
    world.onWrite = () => {};
    // Before the other replicas know of the write, or while the members act on it.
    const { delayMs = Math.max(0, randomBetween(network.random, -80, 200)) } = plan;
    network.after(delayMs, () => {
      isStruck = true;
      if (victim === "cli") cli.process.kill();
      else if (plan.fault === "restart") world.process(victim).kill();
      else if (plan.fault === "power loss") world.process(victim).silence();
      else network.cuts.partition([[victim], MACHINES.filter((each) => each !== victim)]);
    });
  };
  const hasEnded = () => rolloutOf(world.record as AppRecord) === undefined;
  await world.until(() => isStruck, () => "the fault did not strike");
  // A restart comes at once. The rollout must end without a member that stays away.
  if (plan.fault !== "restart") await world.until(hasEnded, () => "the rollout stalls");
  network.cuts.heal();
  if (victim !== "cli" && plan.fault !== "partition") await world.boot(victim);
  await world.until(hasEnded, () => "the rollout stalls");

  const record = world.record as AppRecord;
  const isLive = record.rollouts[0]?.step === "done";
  assertEquals(record.live?.release, isLive ? lastRelease + 1 : live?.release);
  if (victim === "cli") assertEquals(isLive, !plan.isBad);
  else {
    const { code, out, err } = await machines.until(cli.done);
    assertEquals([code, JSON.parse(out).live], [isLive ? 0 : 1, record.live?.release], err);
  }
  // A bad release goes live only if the one member on which it fails was away.
  const versions = MACHINES.map((at) => isLive && !(plan.isBad && at === 3) ? version : previous);
  await world.runs(versions.map((each, at) => `${at + 1}:${each}`).join(" "));
  const migrations = world.ran("migrate", version).length;
  assert(isLive ? migrations === 1 : migrations <= 1, `migrate ran ${migrations} times`);
  if (isLive && plan.isBad) await world.succeed("rollback", "shop");
  const running = isLive && !plan.isBad ? version : previous;
  const declared = (await world.succeed("schedule", "list")).match(/^v\d+/gm) ?? ["v0"];
  assertEquals(declared.join(), running);
  while ((await world.view()).members.some(({ state }) => state !== "current")) {
    await machines.pass(500);
  }
  return running;
}

async function startWorld(seed: number): Promise<DeployWorld> {
  const world = await DeployWorld.of(MACHINES.map(() => ["--deploys"]), seed);
  assertEquals((await world.deploy({ version: "v0" })).code, 0);
  return world;
}

/** `MUSTER_SEED=N` tries other timings. Each seed leaves out other combinations. */
const SEED = Number(Deno.env.get("MUSTER_SEED") ?? 1);

for (const [row, victim] of (["cli", "master", ...MACHINES] as const).entries()) {
  Deno.test(`a rollout ends on one release when ${victim} fails at any step`, async () => {
    using world = await startWorld(SEED * 10 + row);
    let [running, count] = ["v0", 0];
    for (const [column, [point, isStruck]] of Object.entries(POINTS).entries()) {
      const other = FAULTS[1 + (SEED + row + column) % 2] as Case["fault"];
      for (const fault of victim === "cli" ? ["restart"] as const : ["restart", other] as const) {
        const plan = { victim, fault, isStruck, isBad: point === "revert" };
        running = await play(world, `v${++count}`, running, plan).catch((cause) => {
          const record = JSON.stringify(world.record?.rollouts[0]);
          throw new Error(`Seed ${SEED}, ${fault} at ${point}: ${record}`, { cause });
        });
      }
    }
  });
}

Deno.test("a rollout can be canceled at any step, even if the master then fails", async () => {
  using world = await startWorld(SEED * 10 + 9);
  const isCanceled = (record: AppRecord | null) => record?.rollouts[0]?.canceledBy !== undefined;
  for (const [at, [point, isThere]] of Object.entries(POINTS).entries()) {
    let cancel: MachineProgram | undefined;
    // The rollout waits at that point until it is canceled.
    using _hold = inject(
      Driver.prototype,
      "write",
      (write) =>
        function (this: Driver, before, after) {
          if (!isThere(before) || isCanceled(after)) return write.call(this, before, after);
          cancel ??= world.start(["rollback", "shop", "--cancel", "--json"], DESK + 1);
          return Promise.reject(new ClusterError("UNAVAILABLE", "Held"));
        },
    );
    const fault = FAULTS[(SEED + at) % FAULTS.length] as Case["fault"];
    const isStruck = (record: AppRecord) => rolloutOf(record) !== undefined && isCanceled(record);
    const plan = { victim: "master", fault, isStruck, isBad: point === "revert" } as const;
    const where = `Seed ${SEED}, ${fault} at ${point}`;
    assertEquals(await play(world, `v${at + 1}`, "v0", plan), "v0", where);
    const { code, out, err } = await world.machines.until((cancel as MachineProgram).done);
    assertEquals([code, JSON.parse(out).live], [0, 1], `${where}: ${err}`);
    await world.until(() => !world.record?.strayMigration, () => `${where}: migrate blocks`);
  }
});

Deno.test("the checks catch a master that does not notice a restart during migrate", async () => {
  using _bug = inject(Roster.prototype, "hear", (hear) =>
    function (this: Roster, from, body) {
      return hear.call(this, from, { ...body as object, boot: "same", sequence: ++sequence });
    });
  let sequence = 0;
  using world = await startWorld(1);
  const isStruck = POINTS["migrate"] as Case["isStruck"];
  const plan = { victim: 1, fault: "restart", isStruck, isBad: false, delayMs: 150 } as const;
  await assertRejects(() => play(world, "v1", "v0", plan), Error, "migrate ran 2 times");
});

Deno.test("the checks catch a member that ignores the order to revert", async () => {
  using world = await startWorld(1);
  using _bug = inject(
    Reconciler.prototype,
    "assign",
    (assign) =>
      function (this: Reconciler, assignment) {
        const { running } = this.local.state;
        const { task, run } = assignment;
        const kept = task?.step === "revert" ? { ...task, to: running } : task;
        assign.call(this, { ...assignment, task: kept, run: task === undefined ? running : run });
      },
  );
  const isStruck = POINTS["revert"] as Case["isStruck"];
  const plan = { victim: "cli", fault: "restart", isStruck, isBad: true } as const;
  await assertRejects(() => play(world, "v1", "v0", plan), Error, "1:v1 2:v1 3:v0 is not");
});
