import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { MemberProgram } from "../../../../lib/messaging/client/surveys/mod.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";
import { StandbyWorld } from "../standby/standby_world.ts";
import { VolumeWorld } from "../volumes/volume_world.ts";

const STOPPED = "shop/mailer stays stopped on node1, node2, node3, until muster start shop/mailer";
const SCALED = "shop/resizer stays scaled to 3 on node1, node2, node3; its configuration says 1";

Deno.test("stop and scale outlast deploys and secret changes, which say so", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(() => ["--deploys"]));
  const setSecret = (value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", "KEY"], DESK, value).done);
  const program = { ...DAEMON, secrets: ["KEY"] };
  const deploy = (version: string, workers = 1, ...flags: string[]) => {
    const programs = { mailer: program, resizer: { ...program, workers } };
    return world.deploy({ version }, { programs }, ...flags);
  };
  /** The number of processes of the mailer and the resizer on each member. */
  const processes = async () => {
    await world.machines.pass(2_000);
    const programs: MemberProgram[] = JSON.parse(await world.succeed("ps", "--json")).programs;
    return programs.map(({ workers }) => workers.length).join("");
  };
  await setSecret("one");
  assertEquals((await deploy("v1")).out.includes("stays"), false);
  await world.succeed("stop", "mailer");
  await world.succeed("scale", "resizer", "3");

  const changes = [
    () => deploy("v2"),
    () => deploy("v2"),
    () => setSecret("two"),
    () => world.run("rollback", "shop"),
  ];
  for (const change of changes) {
    const { code, out, err } = await change();
    assertEquals([code, out.split("\n").slice(-3, -1)], [0, [STOPPED, SCALED]], out + err);
    assertEquals(await processes(), "000333");
  }
  const table = await world.succeed("ps");
  assertMatch(table, /^shop\/mailer +node2 +stopped/m);
  assertStringIncludes(table, SCALED.replace("stays", "is"));

  await world.succeed("start", "mailer", "--node", "node1");
  assertEquals(JSON.parse((await deploy("v3", 2, "--json")).out).overrides, [
    { program: "shop/mailer", state: "stopped", members: ["node2", "node3"] },
  ]);
  assertEquals(await processes(), "100222");
});

Deno.test("only an operator's stop shows as stopped, not that of a deploy or a leave", async () => {
  using world = new DeployWorld();
  const { machines, machines: { scriptsOf } } = world;
  /** While it is an array, the measurements for `ps` wait in it for a program to be stopped. */
  let measuring: (() => void)[] | undefined;
  machines.commandsOf = () => ({
    usage: (_, told) => measuring?.push(() => told(new Map())) ?? told(new Map()),
  });
  machines.scriptsOf = (process) => ({
    ...scriptsOf(process),
    app: (script) => ({
      ...scriptsOf(process)["app"]!(script),
      terminated() {
        for (const finish of measuring ?? []) finish();
        measuring = undefined;
        script.after(3_000, () => script.exit(0));
      },
    }),
  });
  await world.found(1, ["--deploys"]);
  assertEquals((await world.deploy({ version: "v1" })).code, 0);
  const changes = [
    () => world.start(["deploy", "/shop", "--force"], DESK + 1).done,
    () => world.nodes.get(1)?.signal("SIGTERM"),
  ];
  for (const change of changes) {
    measuring = [];
    const ps = world.start(["ps", "--json", "--timeout", "1m"]).done;
    const changed = change();
    const { out, err } = await machines.until(ps);
    assertMatch(out, /"state":"waiting"/, out + err);
    await machines.until(Promise.resolve(changed));
  }
});

Deno.test("a stop outlasts a move, and the replacement of its volume's files", async () => {
  using world = await VolumeWorld.start();
  const file = { volumes: { files: { path: "var/storage" } }, programs: { app: DAEMON } };
  assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node1"), 0);
  await world.succeed("stop", "shop/app");
  const { count } = world;
  // A restore replaces the files as the last command does.
  for (const words of [["move", "node2"], ["move", "node1"], ["adopt", "node1", "--previous"]]) {
    const run = await world.run("volume", ...words.toSpliced(1, 0, "shop/files"));
    assertRun(run, 0, `shop/app stays stopped on ${words[1]}, until muster start shop/app`);
    await world.counts("");
    assertEquals(world.count, count);
  }
  await world.succeed("volume", "move", "shop/files", "node2");
  await world.succeed("start", "shop/app");
  await world.succeed("volume", "move", "shop/files", "node1");
  await world.counts("1:v1");

  await world.succeed("stop", "shop/app");
  await assertNoStart(world, () => world.reboot(1, ["--deploys"]));
});

Deno.test("a stop outlasts a handover to the standby, and a failover", async () => {
  using world = await StandbyWorld.deployed();
  await world.succeed("transfer", "node3");
  await world.succeed("stop", "shop/app");
  await world.succeed("drain", "node1");
  await world.succeed("drain", "node1", "--undo");
  await world.machines.pass(30_000);
  assertEquals([world.holder, world.running], [2, ""]);
  world.process(2).kill();
  await world.machines.pass(60_000);
  assertEquals([world.holder === 2, world.running], [false, ""]);
  await world.succeed("start", "shop/app");
  await world.runs(`${world.holder}:v1`);
});

Deno.test("a program that is stopped everywhere does not start after a drain", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(() => ["--deploys"]));
  assertRun(await world.deploy({ version: "v1" }, { programs: { app: DAEMON } }), 0);
  await world.succeed("stop", "shop/app");
  await world.succeed("drain", "node2");
  await world.succeed("drain", "node2", "--undo");
  await world.machines.pass(10_000);
  assertEquals(world.running, "");
  await world.succeed("start", "shop/app");
  await world.runs("1:v1 2:v1 3:v1");
});

/** Fails if any program starts during `change`, or in the next half minute. */
async function assertNoStart(world: DeployWorld, change: () => Promise<unknown>): Promise<void> {
  const { served } = world.machines;
  const before = served.length;
  await change();
  await world.machines.pass(30_000);
  assertEquals(served.slice(before).map(({ command }) => command), []);
}

Deno.test("a stop lasts until a start, through power cuts and a member's absence", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(() => ["--deploys"]));
  const programs = { app: DAEMON, beat: { ...DAEMON, singleton: true } };
  assertRun(await world.deploy({ version: "v1" }, { programs }), 0);
  const states = async () => {
    await world.machines.pass(10_000);
    const all: MemberProgram[] = JSON.parse(await world.succeed("ps", "--json")).programs;
    return all.map(({ state }) => state === "stopped" ? "-" : "+").join("");
  };
  const without3 = async (...commands: string[][]) => {
    world.process(3).kill();
    await world.machines.pass(30_000);
    for (const command of commands) await world.succeed(...command);
  };

  await without3(["stop", "app"], ["stop", "beat"]);
  await assertNoStart(world, () => world.boot(3));
  await assertNoStart(world, async () => {
    for (const machine of [1, 2, 3]) world.process(machine).kill();
    await Promise.all([1, 2, 3].map((machine) => world.boot(machine)));
  });
  assertEquals(await states(), "------");

  await without3(["start", "app"], ["start", "beat", "--node", "node1"]);
  await world.boot(3);
  assertEquals(await states(), "++++--");

  // An order for one member is not passed on, and the older one for all does not undo it.
  await world.succeed("stop", "app", "--node", "node2");
  await world.succeed("drain", "node2");
  await world.reboot(2);
  await world.succeed("drain", "node2", "--undo");
  await world.reboot(3);
  assertEquals(await states(), "+-++--");

  await world.succeed("undeploy", "shop", "--yes");
  assertRun(await world.deploy({ version: "v2" }, { programs }), 0);
  await world.reboot(2);
  assertEquals(await states(), "++++++");

  // A stop ends with an undeploy that a member misses, but not with a deploy that it misses.
  await world.succeed("stop", "app");
  await without3(["undeploy", "shop", "--yes"]);
  assertRun(await world.deploy({ version: "v3" }, { programs }), 0);
  await world.boot(3);
  assertEquals(await states(), "++++++");
  await world.succeed("stop", "app", "--node", "node3");
  await without3();
  assertRun(await world.deploy({ version: "v4" }, { programs }), 0);
  await world.boot(3);
  assertEquals(await states(), "++-+++");
});

Deno.test("a member that was cut off follows a stop of a program of --services", async () => {
  using world = new DeployWorld();
  world.machines.files.set("/own.json", JSON.stringify({ programs: { greet: DAEMON } }));
  // A simulated machine has a data directory only with --deploys.
  const flags = ["--services", "/own.json", "--deploys"];
  await world.found(1, flags);
  for (const machine of [2, 3]) await world.add(machine, "--voter", flags);
  world.process(3).pause();
  await world.machines.pass(30_000);
  await world.succeed("stop", "greet");
  world.process(3).resume();
  await world.machines.pass(30_000);
  await assertNoStart(world, () => world.reboot(1));
  assertEquals((await world.succeed("ps")).match(/stopped/g)?.length, 3);
});

Deno.test("a stop that cannot be stored takes effect, but fails", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }), 0);
  world.machines.fileSystem(1).readOnly = "/data1/orders.json";
  assertRun(await world.run("restart", "shop/app"), 0);
  assertRun(await world.run("stop", "shop/app"), 1, "only until this node restarts");
  assertEquals(world.running, "");
  world.machines.fileSystem(1).readOnly = undefined;
  await world.succeed("stop", "shop/app");
  await assertNoStart(world, () => world.reboot(1, ["--deploys"]));
});

Deno.test("a stop or start that cannot be stored still reaches a whole group", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const program = { ...DAEMON, group: "g", fenced: true };
  const programs = { mailer: program, resizer: program };
  const groups = { g: { singleton: true } };
  assertRun(await world.deploy({ version: "v1" }, { programs, groups }), 0);
  await world.runs("1:v1 1:v1");
  world.machines.fileSystem(1).readOnly = "/data1/orders.json";
  assertRun(await world.run("stop", "--group", "g"), 1, "only until this node restarts");
  assertEquals(world.running, "");
  assertRun(await world.run("start", "--group", "g"), 1, "only until this node restarts");
  await world.runs("1:v1 1:v1");
});
