import { assert, assertEquals, assertThrows } from "@std/assert";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { Driver } from "../../../../lib/hosting/apps/master/mod.ts";
import { rolloutOf } from "../../../../lib/hosting/apps/records.ts";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import { assertRun, DeployWorld, inject } from "../deploy_world.ts";
import { chosenFor, copiesOf, daemons, runsOn } from "./placement_world.ts";

const flagsOf = (machine: number) => ["--deploys", "--tag", `n=${machine}`];
const startWorld = () => DeployWorld.of([1, 2, 3].map(flagsOf));
const web = (replicas: number, fields: JsonObject = {}) =>
  daemons({ web: { replicas, ...fields } });

/** The fewest and the most processes of `name` that run at once during `work`. */
async function rangeDuring(world: DeployWorld, name: string, work: () => Promise<unknown>) {
  const counts: number[] = [];
  let isOver = false;
  const sample = () => {
    counts.push(copiesOf(world, name).length);
    if (!isOver) world.machines.world.after(10, sample);
  };
  sample();
  await work().finally(() => isOver = true);
  return [Math.min(...counts), Math.max(...counts)];
}

Deno.test("replicas are refused where a program must run once, or beside another count", () => {
  const refused: [JsonObject, string][] = [
    [web(0), "replicas"],
    [{ programs: { a: { command: "a", cron: "* * * * *", replicas: 1 } } }, "runs to completion"],
    [web(1, { singleton: true }), "a singleton runs once"],
    [{ ...web(1, { group: "g", fenced: true }), groups: { g: { singleton: true } } }, "group g"],
    [{ ...web(1), volumes: { data: { path: "data" } } }, "has the volume data"],
    [daemons({ a: { replicas: 2 }, b: { after: ["a"] } }), 'the same "replicas"'],
  ];
  for (const [file, text] of refused) {
    assertThrows(() => readApplication({ name: "shop", ...file }), TypeError, text);
  }
  readApplication({ name: "shop", ...web(2), volumes: { data: { path: "a", perMember: true } } });
});

Deno.test("deploys and rollbacks change the count, and keep the members that they can", async () => {
  using world = await startWorld();
  assertRun(await world.deploy({ version: "v0" }, daemons({ web: {} })), 0);
  assertEquals(world.record?.placements, undefined);
  assertRun(await world.deploy({ version: "v1" }, web(1)), 0);
  await world.runs("1:v1");
  world.write({ version: "b" }, {
    name: "blog",
    ...daemons({ a: { replicas: 1 }, b: { replicas: 1 } }),
  }, "/blog");
  await world.succeed("deploy", "/blog");
  assertEquals([copiesOf(world, "a"), copiesOf(world, "b")], [[2], [3]]);
  await world.succeed("undeploy", "blog");

  assertRun(await world.deploy({ version: "v2", fails: { app: [1] } }, web(2)), 1);
  await world.runs("1:v1");
  assertRun(await world.deploy({ version: "v3" }, web(4)), 0, "runs 3 of its 4 replicas");
  await world.add(4, "--voter", flagsOf(4));
  await world.runs("1:v3 2:v3 3:v3 4:v3");
  await world.succeed("rollback", "shop");
  await world.runs("1:v1");
  const move = () => world.deploy({ version: "v4" }, web(1, { on: { n: "3" } }));
  assertEquals(await rangeDuring(world, "web", move), [1, 2]);
  await world.runs("3:v4");
});

Deno.test("a release is tried even if the member of its only replica fails", async () => {
  using world = await startWorld();
  assertRun(await world.deploy({ version: "v0" }, web(1, { on: { n: "3" } })), 0);
  world.onWrite = (record) => {
    if (rolloutOf(record)?.members[1]?.state !== "switched") return;
    world.onWrite = () => {};
    world.process(3).kill();
  };
  const bad = await world.deploy({ version: "v1", fails: { app: [1, 2, 3] } }, web(1));
  assertRun(bad, 1, "No replica of web has become ready");
  await world.boot(3);
  await world.runs("3:v0");
});

Deno.test("a replica moves with its stop and scale, and only when it has to", async (t) => {
  using world = await startWorld();
  const file = daemons({ web: { replicas: 1 }, side: { replicas: 1, after: ["web"] } });
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  await world.succeed("stop", "side");
  await world.succeed("scale", "web", "2");
  await world.machines.pass(1_000);

  await t.step("2 minutes after a graceful stop", async () => {
    world.nodes.get(1)?.signal("SIGTERM");
    await world.machines.pass(115_000);
    assertEquals(world.running, "");
    await runsOn(world, "web", [2, 2]);
    await world.machines.pass(2_000);
    assertEquals(copiesOf(world, "side"), []);
    await world.succeed("start", "side");
    await world.machines.pass(1_000);
  });
  await t.step("not without a quorum, where it starts from the disk", async () => {
    world.process(3).kill();
    await world.reboot(2);
    await world.runs("2:v1 2:v1 2:v1");
    await world.boot(3);
    await world.boot(1);
    await world.machines.pass(10_000);
    await world.runs("2:v1 2:v1 2:v1");
  });
  await t.step("not because it fails", async () => {
    world.broken.add(2);
    await world.reboot(2);
    await world.machines.pass(30_000);
    assertEquals(chosenFor(world.record, "web"), [2]);
  });
  await t.step("even while the others run a long hook", async () => {
    world.write({ version: "v2", hangs: "install" }, file);
    world.start(["deploy", "/shop"]);
    await world.machines.pass(2_000);
    world.process(2).kill();
    await runsOn(world, "web", [3, 3], 20_000);
  });
});

Deno.test("a --join machine gets a replica only if no voter matches", async () => {
  using world = await DeployWorld.of([flagsOf(1)]);
  await world.add(2, "--join", flagsOf(2));
  await world.add(3, "--join", flagsOf(2));
  await world.machines.pass(2_000);
  const file = daemons({ web: { replicas: 2 }, gpu: { replicas: 1, on: { n: "2" } } });
  const approvals = ["--approve", "node2", "--approve", "node3"];
  assertRun(await world.deploy({ version: "v1" }, file, ...approvals), 0, "1 of its 2 replicas");
  assertEquals([copiesOf(world, "web"), copiesOf(world, "gpu")], [[1], [2]]);
  await world.succeed("drain", "node2");
  assertEquals(copiesOf(world, "gpu"), [3]);
  await world.succeed("drain", "node2", "--undo");
  await world.succeed("undeploy", "shop", "--node", "node3");
  await runsOn(world, "gpu", [2]);
});

Deno.test("a drain moves what it can, names the rest, and lasts until it is undone", async () => {
  using world = await startWorld();
  const { programs } = daemons({
    web: { replicas: 2 },
    all: {},
    base: {},
    pinned: { on: { n: "2" }, after: ["base"] },
    other: { on: { n: "3" } },
    leader: { group: "g", fenced: true },
  });
  const tick = { command: ["sh", "tick"], cron: "* * * * *", on: { n: "2" } };
  const file = {
    programs: { ...programs as JsonObject, tick },
    groups: { g: { singleton: true } },
  };
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  assertEquals([copiesOf(world, "web"), copiesOf(world, "leader")], [[1, 2], [1]]);
  assertEquals(await rangeDuring(world, "web", () => world.succeed("drain", "node1")), [2, 3]);
  assert(!world.running.includes("1:"), world.running);
  const startsOn = (at: number) =>
    world.started.filter(({ name, machine }) => name === "app" && machine === at).length;
  const starts = startsOn(1);
  await world.reboot(1);
  await world.machines.pass(3_000);
  assertRun(await world.deploy({ version: "v2" }, file), 0);
  assertEquals([startsOn(1), copiesOf(world, "leader").length], [starts, 1]);

  const stuck = ["web", "base", "pinned"].map((name) => `shop/${name} cannot move: no other`);
  assertRun(await world.run("drain", "node2"), 1, ...stuck, "shop/tick cannot move: its runs wait");
  assertEquals(["web", "all", "base"].map((name) => `${copiesOf(world, name)}`), [
    "2,3",
    "3",
    "2,3",
  ]);
  const runs = world.ran("tick", "v2").length;
  world.broken.add(1);
  await world.succeed("drain", "node1", "--undo");
  await world.machines.pass(61_000);
  assertRun(
    await world.run("drain", "node2"),
    1,
    "shop/web cannot move: on node1",
    "web keeps failing",
  );
  assertEquals([copiesOf(world, "web").includes(2), world.ran("tick", "v2").length], [true, runs]);
  await world.succeed("drain", "node2", "--undo");
  await world.until(() => world.ran("tick", "v2").length > runs, () => "the run still waits");
  assertEquals(chosenFor(world.record, "web"), [2, 3]);
  assertRun(await world.run("drain", "nobody"), 1, "nobody");
});

Deno.test("a drain does not end while the member is up, but cut off from the master", async () => {
  using world = await startWorld();
  assertRun(await world.deploy({ version: "v1" }, daemons({ all: {} })), 0);
  world.machines.world.cuts.partition([[await world.master()], [2]]);
  await world.machines.pass(20_000);
  assertRun(await world.run("drain", "node2", "--timeout", "10s"), 1, "node2 to report");
  world.machines.world.cuts.heal();
  await world.succeed("drain", "node2");
  assertEquals(copiesOf(world, "all"), [1, 3]);
});

Deno.test("a drain waits for a copy that is still starting on the member", async () => {
  using world = new DeployWorld();
  const { machines, machines: { scriptsOf } } = world;
  let recovering = 0;
  machines.scriptsOf = (process) => ({
    ...scriptsOf(process),
    probe(script) {
      script.exit(Number(process.number === recovering));
      return { line() {}, inputEnded() {} };
    },
  });
  await world.found(1, flagsOf(1));
  for (const machine of [2, 3]) await world.add(machine, "--voter", flagsOf(machine));
  await machines.pass(3_000);
  const file = web(2, { check: ["probe"], startTimeoutMs: 30_000 });
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  await world.reboot(recovering = 2);
  await machines.pass(3_000);
  await world.succeed("drain", "node2");
  assertEquals(copiesOf(world, "web"), [1, 3]);
});

Deno.test("a drain names the programs of an earlier release on a member that is behind", async () => {
  using world = await startWorld();
  assertRun(await world.deploy({ version: "v1" }, daemons({ old: {}, all: {} })), 0);
  world.process(3).kill();
  assertRun(
    await world.deploy({ version: "v2", fails: { install: [3] } }, daemons({ all: {} })),
    0,
  );
  await world.boot(3);
  await world.machines.pass(5_000);
  assertRun(await world.run("drain", "node3"), 1, "shop/old cannot move: it belongs to release 1");
  assertEquals([copiesOf(world, "old"), copiesOf(world, "all")], [[3], [1, 2]]);
});

Deno.test("a drain can be undone by name after its machine was set up again", async () => {
  using world = await startWorld();
  assertRun(await world.deploy({ version: "v1" }, web(1)), 0);
  await world.succeed("drain", "node2");
  world.process(2).kill();
  await world.machines.pass(10_000);
  const [token] = (await world.succeed("token", "create", "--voter")).match(/muster-1-\S+/) ?? [];
  world.machines.files.set("/token", `${token}`);
  await world.machines.node(2, ["--data", "/new", "--clusterip", "10.0.0.1", "--token", "@/token"]);
  await world.succeed("drain", "node2", "--undo");
  assertEquals(JSON.parse(await world.succeed("status", "--json")).drained, undefined);
});

Deno.test("a replica leaves a member that cannot install the release, but not a crash", async () => {
  using world = await DeployWorld.of([flagsOf(1)]);
  for (const machine of [2, 3]) await world.add(machine, "--join", flagsOf(2));
  await world.machines.pass(2_000);
  const [file, approvals] = [web(1, { on: { n: "2" } }), ["--approve=node2", "--approve=node3"]];
  await world.deploy({ version: "v1", fails: { app: [2] } }, file, ...approvals);
  await world.machines.pass(30_000);
  assertEquals(chosenFor(world.record, "web"), [2]);
  assertRun(await world.run("why", "shop/web"), 0, "failing");
  await world.deploy({ version: "v2", fails: { install: [2] } }, file);
  await world.runs("3:v2");
});

Deno.test("a member keeps its replica under a master that is too old to place it", async () => {
  using world = await startWorld();
  assertRun(await world.deploy({ version: "v1" }, web(2)), 0);
  using _old = inject(
    Driver.prototype,
    "sync",
    (sync) =>
      async function (this: Driver, ...request) {
        const reply = JSON.stringify(await sync.apply(this, request));
        return JSON.parse(reply, (key, value) => key === "placement" ? undefined : value);
      },
  );
  await world.reboot(2);
  await world.machines.pass(10_000);
  assertEquals(copiesOf(world, "web"), [1, 2]);
});

Deno.test("a member that can run none of the programs does not fail a deploy", async () => {
  using world = await startWorld();
  assertRun(await world.deploy({ version: "v0" }), 0);
  const file = daemons({ web: { on: { n: "2" } } });
  assertRun(await world.deploy({ version: "v1", fails: { install: [1], migrate: [1] } }, file), 0);
  assertEquals([world.running, world.ran("install", "v1")], ["2:v1", [1, 2, 3]]);
  assertEquals(faultsOfApp(await world.view()), []);
  assertRun(await world.deploy({ version: "v2", fails: { install: [2] } }, file), 1, "on node2");
});

Deno.test("a deploy fails if no member could install it", async () => {
  using world = await DeployWorld.of([flagsOf(1)]);
  await world.add(2, "--join", flagsOf(2));
  await world.machines.pass(2_000);
  const file = { ...daemons({ web: { on: { n: "2" } } }), migrate: undefined };
  const deploy = (version: string, install: number[]) =>
    world.deploy({ version, fails: { install } }, file, "--approve", "node2");
  assertRun(await deploy("v1", [1]), 0);
  assertRun(await deploy("v2", [1, 2]), 1, "install failed on node1, node2");
  assertEquals([world.running, world.record?.live?.release], ["2:v1", 1]);
  world.process(2).kill();
  assertRun(await deploy("v3", [1]), 1, "install failed on node1");
});
