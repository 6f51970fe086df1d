import { assert, assertEquals, assertRejects } from "@std/assert";
import { LocalApp } from "../../../../lib/hosting/apps/agent/local_app.ts";
import { KEY_VALUE_SERVICE } from "../../../../lib/cluster/state/access/mod.ts";
import { ProgramGroup } from "../../../../lib/hosting/workers/programs/program_group.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../deploy_world.ts";
import { copiesOf, daemons, Faults, runsOn } from "../placement/placement_world.ts";
import { fileOn, VolumeWorld } from "../volumes/volume_world.ts";

/** `MUSTER_SEED=N` tries other orders and timings. */
const SEED = Number(Deno.env.get("MUSTER_SEED") ?? 1);
const MACHINES = [1, 2, 3];
const LOCK = "group/shop/beat";
const SINGLETON = daemons({ beat: { singleton: true } });

/** Three voters with a singleton that is slow to stop. Each start beside another is recorded. */
async function singletonWorld(seed: number): Promise<DeployWorld & { overlaps: string[] }> {
  const world = Object.assign(new DeployWorld(seed), { overlaps: [] as string[] });
  const { machines, machines: { scriptsOf } } = world;
  machines.scriptsOf = (process) => ({
    ...scriptsOf(process),
    app(script) {
      const daemon = scriptsOf(process)["app"]!(script);
      if (copiesOf(world, "beat").length > 1) world.overlaps.push(world.running);
      return { ...daemon, terminated: () => script.after(2_000, () => script.exit(0)) };
    },
  });
  await world.found(1, ["--deploys"]);
  for (const machine of [2, 3]) await world.add(machine, "--voter", ["--deploys"]);
  await machines.pass(3_000);
  assertRun(await world.deploy({ version: "v0" }, SINGLETON), 0);
  return world;
}

/** Waits for the singleton to run on another machine than `before`, and returns that. */
async function movedFrom(world: DeployWorld, before: number, withinMs: number): Promise<number> {
  const other = () => copiesOf(world, "beat").find((machine) => machine !== before);
  await world.until(() => other() !== undefined, () => "The singleton has not moved", withinMs);
  return other() as number;
}

async function checkSingleton(seed: number): Promise<void> {
  using world = await singletonWorld(seed);
  const faults = new Faults(world, MACHINES);
  const frozen = await movedFrom(world, 0, 0);
  faults.freeze(frozen);
  await movedFrom(world, frozen, 30_000);
  assertEquals(world.overlaps, [], "A singleton ran twice");
  await faults.run(30, {
    victims: () => copiesOf(world, "beat"),
    file: () => SINGLETON,
    more: (victim) => [
      () => faults.freeze(victim),
      () => faults.start(faults.pick(["reload", "restart"]), "shop/beat"),
      () => faults.start("scale", "shop/beat", "3"),
    ],
  });
  await faults.undrain(MACHINES);
  const holder = await movedFrom(world, 0, 30_000);
  world.process(holder).kill();
  await movedFrom(world, holder, 30_000);
  assertEquals(world.overlaps, [], "A singleton ran twice");
}

async function checkVolume(seed: number): Promise<void> {
  using world = await VolumeWorld.start(seed);
  const file = fileOn(1, { programs: { app: DAEMON } });
  assertRun(await world.deploy({ version: "v0" }, file), 0);
  const faults = new Faults(world, MACHINES);
  const holder = () => Number(world.record?.volumes?.["files"]?.holder?.name.slice(4));
  const move = async () => {
    const target = `node${faults.pick(MACHINES.filter((each) => each !== holder()))}`;
    await world.run("volume", "delete", "shop/files", "--node", target, "--timeout", "1s");
    faults.start("volume", "move", "shop/files", target);
  };
  await move();
  await world.machines.pass(8_000);
  assertEquals(world.violations, [], "A volume had a second writer");
  await faults.run(30, {
    victims: () => [holder()],
    file: () => file,
    more: (victim) => [() => faults.freeze(victim), move, move, move, move],
  });
  assertEquals(world.violations, [], "A volume had a second writer");
  // A drain does not stop what cannot move.
  const isSettled = () => new RegExp(`^${holder()}:\\w+$`).test(world.running);
  await world.until(isSettled, () => `"${world.running}" does not follow ${holder()}`);
  await world.counts(world.running);
  assert(!world.running.includes("bad"));
}

Deno.test("a singleton never runs twice, with faults in any order", () => checkSingleton(SEED));

Deno.test("no default volume gets a second writer, with faults in any order", () =>
  checkVolume(SEED));

Deno.test("the checks catch a singleton without a guard", async () => {
  using _bug = inject(ProgramGroup.prototype, "lease", () => () => undefined);
  await assertRejects(() => checkSingleton(1), Error, "A singleton ran twice");
});

Deno.test("the checks catch a member that keeps using a volume that it sends away", async () => {
  using _idle = inject(LocalApp.prototype, "useOf", () => () => undefined);
  using _bug = inject(
    LocalApp.prototype,
    "haveVolumesChanged",
    (original) =>
      async function (this: LocalApp) {
        return this.obstacle !== undefined && await original.call(this);
      },
  );
  await assertRejects(() => checkVolume(1), Error, "A volume had a second writer");
});

Deno.test("a singleton outlasts an election, leaves a drained member, and needs a quorum", async () => {
  using world = await singletonWorld(1);
  const first = await movedFrom(world, 0, 0);
  assertRun(await world.run("scale", "shop/beat", "2"), 1, "is a singleton");
  await world.succeed("drain", `node${first}`);
  const second = await movedFrom(world, first, 1_000);
  await world.succeed("transfer", `node${first}`);
  world.process(first).kill();
  await world.machines.pass(20_000);
  assertEquals([world.running, world.ran("app", "v0").length], [`${second}:v0`, 2]);
  world.process(6 - first - second).kill();
  await runsOn(world, "beat", [], 12_000);
  await world.boot(first);
  await runsOn(world, "beat", [second], 30_000);
  assertEquals(world.overlaps, []);
});

Deno.test("a --join machine runs a singleton only if no voter matches", async () => {
  using world = await singletonWorld(1);
  await world.add(4, "--join", ["--deploys", "--tag", "big=yes", "--tag", "gpu=yes"]);
  await world.reboot(3, ["--deploys", "--tag", "big=yes"]);
  await world.machines.pass(3_000);
  const on = (tag: string) => daemons({ beat: { singleton: true, on: { [tag]: "yes" } } });
  assertRun(await world.deploy({ version: "v1" }, on("big"), "--approve", "node4"), 0);
  assertEquals(world.running, "3:v1");
  world.process(3).kill();
  await world.machines.pass(30_000);
  assertEquals(world.running, "");
  assertRun(await world.deploy({ version: "v2" }, on("gpu")), 0);
  await world.boot(3);
  await world.runs("4:v2");
  assertEquals(world.overlaps, []);
});

Deno.test("a program that ran on one member does not overlap as it becomes a singleton", async () => {
  using world = await singletonWorld(1);
  await world.succeed("undeploy", "shop");
  await world.reboot(3, ["--deploys", "--tag", "clock=yes"]);
  await world.machines.pass(3_000);
  assertRun(await world.deploy({ version: "v1" }, daemons({ beat: { on: { clock: "yes" } } })), 0);
  assertRun(await world.deploy({ version: "bad", fails: { app: MACHINES } }, SINGLETON), 1);
  assertRun(await world.deploy({ version: "v2" }, SINGLETON), 0);
  assertEquals([world.overlaps, world.running], [[], "3:v2"]);
});

Deno.test("a member that cannot catch up stops its copy of what has become a singleton", async () => {
  using world = await singletonWorld(1);
  assertRun(await world.deploy({ version: "v1" }, daemons({ beat: {}, other: {} })), 0);
  world.process(3).kill();
  const file = daemons({ beat: { singleton: true }, other: {} });
  assertRun(await world.deploy({ version: "v2", fails: { install: [3] } }, file), 0);
  await world.boot(3);
  await world.machines.pass(10_000);
  assertEquals([copiesOf(world, "beat").length, copiesOf(world, "other")], [1, [1, 2, 3]]);
  await world.succeed("rollback", "shop");
  await runsOn(world, "beat", [1, 2, 3]);
});

Deno.test("not even an admin token ends a singleton's lease", async () => {
  using world = await singletonWorld(1);
  const ask = (body: object) => world.run("call", "node1", KEY_VALUE_SERVICE, JSON.stringify(body));
  const { out } = await ask({ op: "list", prefix: "$lock/" });
  const claims: { lease: number }[] = JSON.parse(out).result.entries;
  assertEquals(claims.length, 3);
  for (const { lease } of claims) {
    for (const command of [{ type: "lease-revoke" }, { type: "lock-release", name: LOCK }]) {
      assertRun(await ask({ op: "apply", command: { ...command, lease } }), 0);
    }
  }
  await world.machines.pass(10_000);
  assertEquals([world.running, world.ran("app", "v0")], ["1:v0", [1]]);
});
