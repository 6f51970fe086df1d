import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { AppTable } from "../../../../lib/hosting/apps/app_table.ts";
import { APP_TABLE_BYTES } from "../../../../lib/hosting/apps/limits.ts";
import { Roster } from "../../../../lib/hosting/apps/master/members/roster.ts";
import { newRecord } from "../../../../lib/hosting/apps/master/starts.ts";
import { Apps } from "../../../../lib/hosting/apps/mod.ts";
import { ACCESS_SERVICE } from "../../../../lib/hosting/apps/sync.ts";
import { ERROR_CHARACTERS } from "../../../../lib/base/core/mod.ts";
import { MembershipService } from "../../../../lib/cluster/membership/mod.ts";
import type { Member } from "../../../../lib/cluster/membership/swim/mod.ts";
import { METRICS_SERVICE } from "../../../../lib/monitoring/metrics/mod.ts";
import { prometheusText } from "../../../../lib/monitoring/metrics/prometheus/mod.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../deploy_world.ts";

const ACCEPTS = ["--deploys"];
const THREE = [ACCEPTS, ACCEPTS, ACCEPTS];

Deno.test("a deploy installs everywhere, migrates once, and is undone by rollback and undeploy", async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS, []]);
  const declared = (attempts: number, schedule: string) => ({
    queues: { [`for-${schedule}`]: {}, mail: attempts > 0 ? { attempts, unique: true } : {} },
    schedules: { [schedule]: { everyMs: 1_000, overlap: "allow", queue: `for-${schedule}` } },
  });
  const json = async (...args: string[]) => JSON.parse(await world.succeed(...args, "--json"));
  const schedules = async () => (await world.succeed("schedule", "list")).match(/^(one|two)/gm);

  assertRun(await world.deploy({ version: "v1" }, declared(0, "one"), "--dry-run"), 0, "+ app");
  assertEquals(world.record, undefined);
  const { token, id } = await json("token", "create", "--role", "admin");
  assertRun(await world.run("deploy", "/shop", "--message", "First", "--token", token), 0);
  assertEquals([world.running, world.ran("install", "v1")], ["1:v1 2:v1", [1, 2]]);
  assertEquals(world.ran("migrate", "v1").length, 1);
  const [release] = (await world.view()).releases;
  assertEquals([release?.message, release?.by], ["First", {
    user: "ada",
    principal: `client:${id}`,
  }]);

  // The schedule outlives the deployer's token.
  await world.succeed("token", "revoke", id);
  const before = (await json("schedule", "show", "one")).runs;
  await world.machines.pass(3_000);
  const shown = await json("schedule", "show", "one");
  assert(shown.runs >= before + 2, JSON.stringify(shown));

  assertEquals((await json("queue", "show", "mail")).options.historyMs, 86_400_000);
  await world.succeed("queue", "alter", "mail", "--history", "1h");
  assertRun(await world.deploy({ version: "v2" }, declared(7, "two")), 0, "for-one is no longer");
  assertEquals([world.running, await schedules()], ["1:v2 2:v2", ["two"]]);
  const { attempts, historyMs, keepIds } = (await json("queue", "show", "mail")).options;
  assertEquals([attempts, historyMs, keepIds], [7, 3_600_000, false]);
  await world.succeed("queue", "show", "for-one");

  assertRun(await world.run("rollback", "shop"), 0, "release 1 is live");
  assertEquals([world.running, await schedules()], ["1:v1 2:v1", ["one"]]);
  const restored = (await json("queue", "show", "mail")).options;
  assertEquals([restored.attempts === 7, restored.keepIds], [false, true]);
  assertEquals([world.ran("install", "v1").length, world.ran("migrate", "v1").length], [2, 1]);
  assertRun(
    await world.run("rollback", "shop"),
    1,
    "no release before the live one: choose from 2",
  );

  for (let n = 3; n <= 7; n++) assertRun(await world.deploy({ version: `v${n}` }), 0);
  assertEquals((await world.view()).releases.map(({ number }) => number), [7, 6, 5, 4, 3]);
  const directories = () =>
    [...world.machines.fileSystem(1).inodes.keys()].filter((path) => path.endsWith("/plan")).length;
  await world.until(() => directories() === 5, () => `${directories()} directories`);

  assertRun(await world.run("undeploy", "shop"), 0, "undeployed");
  await world.until(() => directories() === 0, () => `${directories()} directories`);
  assertEquals(world.running, "");
  assertRun(await world.run("releases", "shop"), 1, 'No application "shop"');
  assertRun(await world.deploy({ version: "v8" }), 0, "release 8 is live");
  assert(world.started.every(({ machine }) => machine !== 3), "it lacks --deploys");
});

Deno.test("whatever fails, the previous release serves on and the output is shown", async () => {
  using world = await DeployWorld.of(THREE);
  assertRun(await world.deploy({ version: "bad", fails: { app: [2] } }), 1, "no release is live");
  assertEquals(world.running, "");
  assertRun(await world.deploy({ version: "v1" }), 0);
  await world.succeed("queue", "create", "mail");
  await world.succeed("schedule", "set", "manual", "--every", "1h", "--queue", "mail");
  const daily = { cron: "0 3 * * *", queue: "mail" };
  const schedules = { manual: daily, added: daily };
  const cases = [
    [{ fails: { install: [2] } }, {}, "install failed on node2: it exited with status 3", "broke"],
    [{ fails: { migrate: [1, 2, 3] } }, {}, "migrate failed on node", "migrate of v2 broke"],
    [{ hangs: "install" }, { hookTimeoutMs: 2_000 }, "it did not end within 2 s"],
    [{ fails: { app: [3] } }, { schedules }, "failed on node3: the new", "app of v2 broke"],
    [{}, { programs: { app: { ...DAEMON, secrets: ["KEY"] } } }, "lacks the secret KEY"],
    [{}, { programs: { app: { ...DAEMON, secrets: ["DATABASE_URL"] } } }, "postgres link"],
    [{}, { programs: { app: { ...DAEMON, on: { role: "gpu" } } } }, "--deploys --tag role=gpu"],
    [{}, { schedules: { lost: { ...daily, queue: "nil" } } }, "needs the queue nil"],
  ] as const;
  for (const [behaviour, file, ...texts] of cases) {
    const run = await world.deploy({ version: "v2", ...behaviour }, file as never);
    assertRun(run, 1, ...texts, "release 2 is live");
    assertEquals(world.running, "1:v1 2:v1 3:v1");
    assert(!world.started.some(({ name, isRunning }) => name !== "app" && isRunning), texts[0]);
  }
  assertEquals((await world.succeed("schedule", "list")).match(/^(manual|added)/gm), ["manual"]);
  assertEquals((await world.view()).releases.map(({ state }) => state), ["failed", "live"]);
  assertRun(await world.run("rollback", "shop", "6"), 1, "has never been live");

  // Viewers get the reason, but not the output; operators may not deploy.
  const tokenFor = async (role: string) =>
    JSON.parse(await world.succeed("token", "create", "--role", role, "--json")).token;
  const seen = await world.succeed("releases", "shop", "--token", await tokenFor("read-only"));
  assert(seen.includes("failed on node3") && !seen.includes("broke"), seen);
  const operator = ["--token", await tokenFor("operator")];
  assertStringIncludes(await world.succeed("releases", "shop", ...operator), "broke");
  for (
    const args of [["deploy", "/shop"], ["rollback", "shop"], ["rollback", "shop", "--cancel"], [
      "undeploy",
      "shop",
    ]]
  ) {
    assertStringIncludes((await world.run(...args, ...operator)).err, "does not let you");
  }

  // The only copy of a new file is damaged after its upload.
  world.onWrite = () => {
    world.onWrite = () => {};
    const inodes = [1, 2, 3].flatMap((at) => [...world.machines.fileSystem(at).inodes.values()]);
    for (const { contents } of inodes) {
      if (new TextDecoder().decode(contents).includes("damaged")) contents.fill(32, 0, 1);
    }
  };
  assertRun(
    await world.deploy({ version: "damaged" }),
    1,
    "The copy of a file on",
    "release 2 is live",
  );
  assertEquals(world.running, "1:v1 2:v1 3:v1");

  world.machines.fileSystem(3).freeBytes = 0;
  assertRun(await world.deploy({ version: "v3" }), 1, "node3 is too full", "release 2 is live");
  assertEquals(world.running, "1:v1 2:v1 3:v1");
  assertEquals(world.ran("install", "v3"), []);
});

Deno.test("of two deploys at once, one is refused and told of the other", async () => {
  using world = await DeployWorld.of(THREE);
  for (const headStartMs of [0, 200]) {
    world.write({ version: `ada${headStartMs}` });
    world.write({ version: `grace${headStartMs}` }, {}, "/other");
    const ada = world.start(["deploy", "/shop"]);
    await world.machines.pass(headStartMs);
    const grace = world.start(["deploy", "/other"], DESK + 1);
    const runs = await world.machines.until(Promise.all([ada.done, grace.done]));
    assertEquals(runs.map(({ code }) => code).sort(), [0, 1]);
    const [winner, loser] = runs[0].code === 0 ? ["ada", runs[1]] : ["grace", runs[0]];
    assertMatch(loser.err, new RegExp(`the deploy of release \\d, started by ${winner}`));
    assertEquals(world.running.replaceAll(winner + headStartMs, ""), "1: 2: 3:");
  }
});

Deno.test("no migrate starts while an earlier one may still be running", async () => {
  using world = await DeployWorld.of(THREE);
  const { cuts } = world.machines.world;
  const migrating = () => world.started.filter((each) => each.name === "migrate" && each.isRunning);
  const loseMigration = async (version: string, hookTimeoutMs: number) => {
    world.write({ version, hangs: "migrate" }, { hookTimeoutMs });
    const { done } = world.start(["deploy", "/shop"]);
    await world.until(() => migrating().length > 0, () => "no migrate");
    cuts.partition([[1], [2, 3, DESK]]);
    assertRun(await world.machines.until(done), 1, "the outcome is unknown");
    assertRun(await world.run("status", "--json"), 0, "MIGRATION_UNKNOWN");
  };
  for (const version of ["v1", "v2"]) assertRun(await world.deploy({ version }), 0);
  await loseMigration("lost", 3_600_000);
  const refusal = "migrate of release 3 may still be running on node1";
  assertRun(await world.deploy({ version: "v3" }), 1, refusal);
  assertRun(await world.run("rollback", "shop"), 0);
  // The next master never hears from node1, which does not mean that it is gone.
  for (const machine of [2, 3]) world.process(machine).kill();
  await Promise.all([2, 3].map((machine) => world.boot(machine)));
  await world.machines.pass(20_000);
  assertRun(await world.deploy({ version: "v3" }), 1, refusal);
  cuts.heal();
  await world.machines.pass(10_000);
  assertRun(await world.run("rollback", "shop", "2"), 0, "node1 was away");
  assertRun(await world.deploy({ version: "v3" }), 1, refusal);
  assertRun(await world.run("releases", "shop"), 0, refusal);
  assertEquals(migrating().length, 1);
  assertRun(await world.run("rollback", "shop", "--cancel"), 0);
  assertEquals(migrating(), []);
  assertRun(await world.deploy({ version: "v3" }), 0);

  // Without word from its member, the hook has ended by its time limit.
  await loseMigration("lost again", 20_000);
  await world.until(() => !world.record?.strayMigration, () => "it blocks for ever");
  assertEquals(migrating(), []);
  assertRun(await world.deploy({ version: "v4" }), 0, "node1 was away");
});

Deno.test("a rollout that needs the member of a stray migrate says so", async () => {
  using world = await DeployWorld.of([ACCEPTS, [], []]);
  const { cuts } = world.machines.world;
  const set = (value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", "KEY"], DESK, value).done);
  assertRun(await set("first"), 0);
  const programs = { app: { ...DAEMON, secrets: ["KEY"] } };
  for (const version of ["v1", "v2"]) assertRun(await world.deploy({ version }, { programs }), 0);
  world.write({ version: "lost", hangs: "migrate" }, { hookTimeoutMs: 3_600_000 });
  const { done } = world.start(["deploy", "/shop"]);
  await world.until(() => world.ran("migrate", "lost").length > 0, () => "no migrate");
  cuts.partition([[1], [2, 3, DESK]]);
  assertRun(await world.machines.until(done), 1, "the outcome is unknown");
  cuts.heal();
  await world.machines.pass(10_000);
  const advice = ["may still be running on node1", "muster rollback shop --cancel"];
  const refusals = [await set("second"), await world.run("rollback", "shop")];
  assertRun(await world.run("rollback", "shop", "--cancel"), 0);
  await world.machines.pass(10_000);
  assertEquals(world.started.at(-1)?.secrets, { KEY: "second" });
  for (const refusal of refusals) assertRun(refusal, 1, ...advice);
  assertRun(await world.run("rollback", "shop"), 0, "release 1 is live");
});

Deno.test("a rollout that hangs can be canceled, and then blocks nothing", async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS]);
  assertRun(await world.deploy({ version: "v1" }), 0);
  assertRun(await world.run("rollback", "shop", "--cancel"), 0, "No rollout is in progress");
  for (const name of ["install", "migrate", "app"]) {
    const programs = { app: { ...DAEMON, minHealthyMs: 600_000 } };
    world.write({ version: name, hangs: name }, { programs });
    const { done } = world.start(["deploy", "/shop"], DESK + 1);
    await world.until(() => world.ran(name, name).length > 0, () => `no ${name}`);
    if (name === "app") assertEquals((await world.view()).members[0]?.state, "switching");
    const late = JSON.stringify({ op: "cancel", app: "shop", rollout: 1 });
    assertRun(await world.run("call", "muster.apps", late), 1, "Another rollout of shop");
    assertRun(await world.run("rollback", "shop"), 1, "muster rollback shop --cancel");
    assertRun(await world.run("rollback", "shop", "--cancel"), 0, "release 1 is live");
    assertRun(await world.machines.until(done), 1, "canceled by ada", "release 1 is live");
    const running = world.started.filter(({ isRunning }) => isRunning);
    assertEquals(running.map(({ version }) => version), ["v1", "v1"], name);
  }
  assertRun(await world.deploy({ version: "v2" }), 0);
});

Deno.test("an unchanged directory is deployed again only with --force, or to repair", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  await world.add(2, "--join", ACCEPTS);
  const deploy = (...flags: string[]) => world.deploy({ version: "v1" }, {}, ...flags);
  assertRun(await deploy(), 0);
  const starts = world.started.length;
  assertRun(await deploy(), 0, "--force", "nothing has changed; release 1 is live");
  assertRun(await deploy("--dry-run"), 0, "--force");
  assertEquals(world.started.length, starts);
  assertRun(await deploy("--force"), 0, "shop: release 2 is live");
  world.broken.add(2);
  assertRun(await deploy("--approve", "node2"), 0, "left behind", "shop: release 3 is live");
  world.broken.clear();
  assertRun(await deploy(), 0, "shop: release 4 is live");
  assertRun(await deploy("--approve", "node2"), 0, "nothing has changed; release 4 is live");
});

Deno.test("an unchanged deploy restores what it declares, and replaces a crash loop", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const schedules = { daily: { cron: "0 3 * * *", queue: "mail" } };
  const deploy = () =>
    world.deploy({ version: "v1" }, { queues: { mail: {}, spare: {} }, schedules });
  assertRun(await deploy(), 0);
  assertRun(await deploy(), 0, "nothing has changed");
  await world.succeed("queue", "delete", "spare");
  assertRun(await deploy(), 0, "shop: release 2 is live");
  await world.succeed("schedule", "remove", "daily");
  assertRun(await deploy(), 0, "shop: release 3 is live");

  world.broken.add(1);
  await world.run("restart", "shop/app");
  await world.machines.pass(30_000);
  assertRun(await world.run("releases", "shop"), 0, "shop/app is crash-looping");
  assertRun(await deploy(), 1, "app of v1 broke");
  world.broken.clear();
  await world.runs("1:v1");
  await world.machines.pass(120_000);
  assertRun(await deploy(), 0, "nothing has changed; release 3 is live");
});

Deno.test("a member starts what it has without a quorum, and catches up without going down", async () => {
  using world = await DeployWorld.of(THREE);
  assertRun(await world.deploy({ version: "v1" }), 0);
  world.process(3).silence();
  assertRun(await world.deploy({ version: "v2" }), 0, "node3 was away");
  assertRun(await world.deploy({ version: "v3", fails: { install: [3] } }), 0, "node3 was away");

  for (const machine of [1, 2]) world.process(machine).kill();
  await world.boot(3);
  await world.runs("3:v1");
  for (const machine of [1, 2]) await world.boot(machine);
  await world.until(() => world.ran("install", "v3").length > 4, () => "it does not retry");
  assertEquals(world.running, "1:v3 2:v3 3:v1");
  const { state, release, problem } = (await world.view()).members[2] ?? {};
  assertEquals([state, release, problem], ["behind", 1, "install failed: it exited with status 3"]);
  const metrics = prometheusText(JSON.parse(await world.succeed("call", "node3", METRICS_SERVICE)));
  assertMatch(metrics, /^muster_app_release\{app="shop"\} 1$/m);
  assertMatch(metrics, /^muster_app_behind\{app="shop"\} 1$/m);

  // A rollback installs a release that a member has missed.
  assertRun(await world.run("rollback", "shop"), 0);
  assertEquals([world.running, world.ran("install", "v2")], ["1:v2 2:v2 3:v2", [1, 2, 3]]);
  assertEquals(world.ran("migrate", "v2").length, 1);

  world.broken.add(4);
  await world.add(4, "--voter", ACCEPTS);
  await world.until(() => world.ran("app", "v2").includes(4), () => "it does not start");
  world.broken.clear();
  await world.runs("1:v2 2:v2 3:v2 4:v2");

  world.process(4).kill();
  assertRun(await world.run("undeploy", "shop"), 0);
  await world.boot(4);
  await world.machines.pass(2_000);
  assertEquals(world.running, "");
});

Deno.test("a --join machine gets nothing until it is approved, and cannot fail a deploy", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  await world.add(2, "--join", [...ACCEPTS, "--tag", "role=worker"]);
  const programs = { app: { ...DAEMON, on: { role: "worker" } } };
  assertRun(await world.deploy({ version: "v0" }, { programs }), 1, "needs --approve node2");
  assertRun(await world.deploy({ version: "v1" }), 0, "--approve node2");
  await world.machines.pass(5_000);
  assertEquals(world.running, "1:v1");
  assert(![...world.machines.fileSystem(2).inodes.keys()].some((path) => path.includes("shop")));

  assertRun(await world.deploy({ version: "v2" }, {}, "--approve", "node2"), 0);
  assertEquals([world.running, world.ran("migrate", "v2")], ["1:v2 2:v2", [1]]);
  for (const fails of [{ install: [2] }, { app: [2] }]) {
    assertRun(await world.deploy({ version: "v3", fails }), 0, "node2 was left behind");
    await world.runs("1:v3 2:v2");
  }
  assertRun(await world.deploy({ version: "v4" }, { programs }), 0);
  assertEquals(world.running, "2:v4");
});

Deno.test("a changed secret rolls the programs that use it, and a bad one reaches none", async () => {
  using world = await DeployWorld.of([ACCEPTS, [...ACCEPTS, "--tag", "role=db"], []]);
  const set = (value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", "KEY"], DESK, value).done);
  const values = () =>
    world.started.filter(({ isRunning }) => isRunning)
      .map(({ machine, secrets }) => `${machine}:${secrets["KEY"]}`).sort().join(" ");
  assertRun(await set("first"), 0);
  const programs = { app: DAEMON, db: { ...DAEMON, on: { role: "db" }, secrets: ["KEY"] } };
  assertRun(await world.deploy({ version: "v1" }, { programs }), 0);
  const hooks = world.started.filter(({ name }) => name !== "app")
    .map(({ name, machine, secrets }) => `${name} ${machine}:${secrets["KEY"]}`).sort();
  assertEquals(hooks, ["install 1:undefined", "install 2:first", "migrate 1:first"]);

  const starts = world.started.length;
  assertRun(await set("second"), 0);
  assertEquals([values(), world.started.length], ["1:undefined 2:second 2:undefined", starts + 1]);
  assertRun(await set("wrong"), 1, "failed on node2");
  world.process(2).kill();
  await world.boot(2);
  await world.machines.pass(5_000);
  assertEquals(values(), "1:undefined 2:second 2:undefined");
  assertEquals(world.record?.rollouts[0]?.number, 3, "the failed value is not tried again");
});

Deno.test("secret set fails, naming a member that may still run with the previous value", async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS, [...ACCEPTS, "--tag", "role=db"]]);
  const set = (name: string, value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", name], DESK, value).done);
  for (const name of ["ALL", "DB"]) assertRun(await set(name, "first"), 0);
  const programs = {
    app: { ...DAEMON, secrets: ["ALL"] },
    db: { ...DAEMON, on: { role: "db" }, secrets: ["DB"] },
  };
  assertRun(await world.deploy({ version: "v1" }, { programs }), 0);
  world.process(2).silence();
  const run = await set("ALL", "second");
  assertRun(run, 1, "node2 may still run with the previous value");
  assert(!run.out.includes("now runs"), run.out);
  assertRun(await set("DB", "second"), 0, "now runs with the new value");
  assertRun(await set("ALL", "second"), 1, "unchanged: ALL", "node2 may still run");

  world.process(2).kill();
  await world.boot(2);
  await world.machines.pass(10_000);
  assertEquals(world.started.at(-1)?.secrets, { ALL: "second" });
  assertRun(await set("ALL", "second"), 0);
});

Deno.test("secret import warns when it empties a secret", async () => {
  using world = await DeployWorld.of([[]]);
  const load = (text: string, ...flags: string[]) => {
    world.machines.files.set("/env", text);
    return world.run("secret", "import", "shop", "/env", ...flags);
  };
  assertRun(await load("KEY=first\nOPTIONAL=\n"), 0, "no value for OPTIONAL,");
  const { code, out, err } = await load("KEY=\nOPTIONAL=\n", "--json");
  assertEquals([code, JSON.parse(out).changed], [0, ["KEY"]], err);
  assertMatch(err, /no value for KEY, so .* previous value is lost$/);
  assertEquals((await load("KEY=\nOPTIONAL=\n")).err, "");
  assertMatch(await world.succeed("secret", "list"), /STATUS\n.*KEY .*empty\n.*OPTIONAL .*empty$/);
});

Deno.test("a secret's failed value is not tried again when another secret changes", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const set = (name: string, value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", name], DESK, value).done);
  for (const name of ["A", "B", "C"]) assertRun(await set(name, "first"), 0);
  const programs = { app: { ...DAEMON, secrets: ["A", "B", "C"] } };
  assertRun(await world.deploy({ version: "v1" }, { programs }), 0);
  for (const name of ["A", "B"]) assertRun(await set(name, "wrong"), 1);
  assertRun(await set("C", "second"), 0);
  assertRun(await set("A", "second"), 0);
  await world.machines.pass(3_000);
  assertEquals(world.record?.rollouts[0]?.number, 5);
  assertEquals(world.started.at(-1)?.secrets, { A: "second", B: "first", C: "second" });
});

Deno.test("long output is cut to its last lines, and is not stored in a full table", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const verbose = { version: "v1", fails: { install: [1] }, isVerbose: true };
  const log = () => world.record?.rollouts[0]?.failure?.output;
  assertRun(await world.deploy(verbose), 1, "install of v1 broke");
  assert(JSON.stringify({ log: log() }).length <= ERROR_CHARACTERS);

  // Other applications take the space while the hook runs.
  const apply = AppTable.prototype.apply;
  AppTable.prototype.apply = function (command) {
    const other = { ...newRecord("other"), padding: "x".repeat(APP_TABLE_BYTES) };
    this.apps.set("other", other);
    return apply.call(this, command);
  };
  assertRun(await world.deploy(verbose), 1, "install failed on node1");
  assertEquals(log(), ["The output is not kept, because the table of releases is full"]);
});

Deno.test("false gossip about the voters neither blocks nor fails a deploy", async () => {
  using world = await DeployWorld.of([[], [], ACCEPTS]);
  // Only the roster sees the lie, and so nobody refutes it.
  let lie = (member: Member) => member;
  using _host = inject(Roster.prototype, "host", () =>
    function (this: Roster, id) {
      return this.hosts().find((host) => host.id === id);
    });
  let isInRoster = false;
  using _hosts = inject(Roster.prototype, "hosts", (hosts) =>
    function (this: Roster) {
      isInRoster = true;
      const found = hosts.call(this);
      isInRoster = false;
      return found;
    });
  using _members = inject(
    MembershipService.prototype,
    "members",
    (members) =>
      function (this: MembershipService) {
        return isInRoster ? members.call(this).map(lie) : members.call(this);
      },
  );
  const lies: Partial<Member>[] = [
    { tags: { "muster.deploys": "true" } },
    { tags: { "muster.observer": "true" } },
    { state: "dead", since: Infinity },
    { state: "left" },
  ];
  for (const [at, fields] of lies.entries()) {
    lie = (member) => ({ ...member, ...fields });
    assertRun(await world.deploy({ version: `v${at}` }), 0);
    assertEquals(world.running, `3:v${at}`);
  }
});

Deno.test("a member whose services fill its record still gets the deploys tag", async () => {
  const services = Array.from({ length: 64 }, (_, n) => `${n}`.padEnd(n < 30 ? 120 : 9, "s"));
  using _full = inject(
    MembershipService.prototype,
    "joined",
    (joined) =>
      function (this: MembershipService) {
        this.offer(services);
        joined.call(this);
      },
  );
  using world = await DeployWorld.of([ACCEPTS]);
  const { members } = JSON.parse(await world.succeed("members", "--json"));
  assertEquals(members[0].tags["muster.deploys"], "true");
});

Deno.test("a backup holds the releases, and after a restore they must be deployed again", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  assertRun(await world.deploy({ version: "v1" }), 0);
  world.write({ version: "v2", hangs: "install" });
  world.start(["deploy", "/shop"], DESK + 1);
  await world.until(() => world.ran("install", "v2").length > 0, () => "no install");
  await world.succeed("backup", "/backup");
  world.process(1).kill();
  world.nodes.clear();
  assertRun(await world.machines.run(["restore", "/backup", "--data", "/data2"]), 0);
  await world.found(2, ACCEPTS);
  await world.machines.pass(2_000);
  const text = await world.succeed("releases", "shop");
  assertStringIncludes(text, "after a restore, deploy again");
  assertStringIncludes(text, "restored or recovered during the rollout");
  assertRun(await world.deploy({ version: "v1" }), 0, "release 3 is live");
  assertEquals([world.running, (await world.view()).notes], ["2:v1", []]);
});

Deno.test("a program can neither deploy nor read files", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const calling = (call: object) => ({
    programs: { caller: { command: ["caller", JSON.stringify(call)] } },
  });
  const undeploy = { service: "muster.apps", body: { op: "undeploy", app: "shop" } };
  assertRun(await world.deploy({ version: "v1" }, calling(undeploy)), 0);
  await world.until(() => world.answers.length === 1, () => "no answer");
  assertStringIncludes(world.answers.join(), "That requires an admin token");

  const read = { node: "node1", body: { op: "read", app: "shop" }, stream: true };
  for (const [at, service] of ["muster.files", "muster.files-read"].entries()) {
    world.machines.files.set("/local.json", JSON.stringify(calling({ ...read, service })));
    await world.add(2 + at, "--voter", [...ACCEPTS, "--services", "/local.json"]);
  }
  const refusals = () => world.answers.filter((each) => /only by members|admin token/.test(each));
  await world.until(() => refusals().length === 3, () => world.answers.join("\n"));
});

Deno.test("only members that should run an application may have its files", async () => {
  const parts: Apps[] = [];
  using _parts = inject(Apps.prototype, "accept", (accept) =>
    function (this: Apps) {
      parts.push(this);
      return accept.call(this);
    });
  using world = await DeployWorld.of([ACCEPTS, []]);
  for (const machine of [3, 4]) await world.add(machine, "--join", ACCEPTS);
  assertRun(await world.deploy({ version: "v1" }, {}, "--approve", "node4"), 0);
  const { members } = JSON.parse(await world.succeed("members", "--json"));
  const answers = (members as Member[]).map(({ id: member }) =>
    parts[0]?.services[ACCESS_SERVICE.name]?.serve({ member, app: "shop" }, undefined as never)
  );
  assertEquals(await world.machines.until(Promise.all(answers)), [true, false, false, true]);
});

Deno.test("a program cannot set a secret", async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const set = { service: "muster.secrets", body: { op: "set", app: "shop", values: { KEY: "x" } } };
  const programs = { caller: { command: ["caller", JSON.stringify(set)] } };
  assertRun(await world.deploy({ version: "v1" }, { programs }), 0);
  await world.until(() => world.answers.length === 1, () => "no answer");
  assertStringIncludes(world.answers.join(), "That requires an admin token");
});

Deno.test("--deploys needs a data directory, and a secured cluster beyond loopback", async () => {
  using world = new DeployWorld();
  const open = ["--deploys", "--makeMasterOnError", "--insecure", "--host", "10.0.0.1"];
  const start = (...flags: string[]) => world.machines.until(world.machines.start(1, flags).done);
  assertRun(await start(...open, "--clusterip", "10.0.0.1"), 2, "--deploys needs --data");
  const { code, err } = await start(...open, "--clusterip", "10.0.0.1", "--data", "/open");
  assert(code !== 0 && err.includes("Refusing --deploys on 10.0.0.1:8001"), err);
});

Deno.test("--deploys with --insecure does not serve the HTTP API beyond loopback", async () => {
  using world = new DeployWorld();
  const own = ["--host", "127.0.0.1", "--clusterip", "127.0.0.1", "--data", "/open"];
  own.push("--http", "10.0.0.1:8080", "--http-name", "muster.test");
  const node = world.machines.start(1, ["--deploys", "--makeMasterOnError", "--insecure", ...own]);
  const { code, err } = await world.machines.until(node.done);
  assert(code !== 0 && err.includes("Refusing --deploys with --insecure"), err);
});
