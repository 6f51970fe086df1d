/** A project's lock, and the pauses that depend on it, on a simulated cluster. */
import { assertEquals, assertMatch } from "@std/assert";
import "../../../../lib/cli/commands/project/mod.ts";
import "../../../../lib/cli/commands/project/restore.ts";
import "../../../../lib/cli/commands/project/rollback.ts";
import { RolloutRequests } from "../../../../lib/hosting/apps/master/requests/rollout_requests.ts";
import { PROJECT_LOCK_MS } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { Workers } from "../../../../lib/hosting/workers/mod.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";
import type { Run } from "../../../support/cli_harness.ts";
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

function ask(world: DeployWorld, request: object, ...flags: string[]): Promise<Run> {
  return world.run("call", "muster.apps", JSON.stringify(request), ...flags);
}

/** Takes a lock, and never renews it. */
async function take(
  world: DeployWorld,
  project: string,
  app?: string,
  ...flags: string[]
): Promise<{ project: string; lease: number }> {
  const run = await ask(world, { op: "lock-project", project, app }, ...flags);
  assertRun(run, 0);
  return { project, lease: JSON.parse(run.out).held.lease };
}

Deno.test("a deploy token holds its own project's lock, and is fenced once it is lost", async () => {
  using world = await startWorld(1);
  await world.succeed("role", "ci", "deploy:shop");
  const token = ["--token", (await world.succeed("token", "create", "--role", "ci")).trim()];
  const asToken = (request: object) => ask(world, request, ...token);

  const lockName = "muster-project/store";
  const foreign = await take(world, "blog");
  const release = { op: "lock-project", release: true, ...foreign };
  assertRun(await asToken(release), 4);
  assertRun(await asToken({ ...release, app: "shop" }), 1, "blog has no application shop");
  await asToken({ ...release, app: "shop", project: "store" });
  assertRun(await world.run("locks"), 0, "muster-project/blog");

  const admins = await take(world, "store");
  await asToken({ ...release, ...admins, app: "shop" });
  assertRun(await world.run("locks"), 0, lockName);
  await ask(world, { ...release, ...admins });

  const lock = await take(world, "store", "shop", ...token);
  // A change of roles makes the master review the tokens' leases.
  await world.succeed("role", "other", "deploy:blog");
  await world.machines.pass(3_000);
  const [{ holder }] = JSON.parse(await world.succeed("locks", lockName, "--json")).locks;
  assertMatch(holder.owner, /^for:client:/);
  const stop = await world.run("stop", "--project", "store", ...token);
  assertRun(stop, 0, "Waiting for another deploy or command of store", "store: stopped");
  assertEquals(world.running, "");

  assertRun(await asToken({ op: "rollback", app: "shop", lock }), 1, "lost the lock of store");
  const stage = { op: "stage", app: "shop", project: "store", values: { KEY: "late" }, lock };
  const staged = await world.run("call", "muster.secrets", JSON.stringify(stage), ...token);
  assertRun(staged, 1, "lost the lock of store");
  assertEquals((await world.view()).live, 2);
});

Deno.test("a command keeps the lock through a change of master, and ends if it loses it", async () => {
  using world = await startWorld(3);
  // The command holds the lock while it waits for this rollout.
  world.write({ version: "v3", hangs: "migrate" }, { project: "store" });
  world.start(["deploy", "/shop"]);
  await world.until(() => world.ran("migrate", "v3").length > 0, () => "migrate has not begun");
  const restart = world.start(["restart", "--project", "store"]);
  await world.machines.until(restart.line(/^Waiting for the rollout/));
  const holder = async () => JSON.parse(await world.succeed("locks", "--json")).locks[0].holder;
  const { lease } = await holder();
  const others = [1, 2, 3].filter((machine) => !world.ran("migrate", "v3").includes(machine));
  await world.succeed(
    "transfer",
    `node${others[0] === await world.master() ? others[1] : others[0]}`,
  );
  await world.machines.pass(2 * PROJECT_LOCK_MS);
  assertEquals((await holder()).lease, lease);

  assertRun(await ask(world, { op: "lock-project", project: "store", lease, release: true }), 0);
  assertRun(await world.machines.until(restart.done), 1, "lost the lock", "nothing has changed");
});

Deno.test("a pause ends with its lock, unless it is for a restore", async () => {
  using world = await startWorld(3);
  const pause = { op: "pause", app: "shop" };
  assertRun(await ask(world, { ...pause, lock: await take(world, "store") }), 0);
  await world.runs("");
  await world.runs("1:v2 2:v2 3:v2");

  const restore = { backup: "abc-1", done: [] };
  assertRun(await ask(world, { ...pause, restore, lock: await take(world, "store") }), 0);
  await world.runs("");
  const { length: starts } = world.started;
  for (const machine of [1, 2, 3]) await world.reboot(machine);
  await world.machines.pass(2 * PROJECT_LOCK_MS);
  assertEquals(world.started.length, starts);
  assertRun(await world.run("rollback", "shop"), 1, "paused until the restore of the backup abc-1");
  const cancel = ["volume", "restore", "--project", "store", "--cancel"];
  assertRun(await world.run(...cancel), 2, "half restored");
  assertRun(await world.run(...cancel, "--yes"), 0, "the restore is given up");
  await world.runs("1:v2 2:v2 3:v2");
});

Deno.test("the lock's next holder finds no pause of the former one", async () => {
  using world = await startWorld(1);
  const lock = await take(world, "store");
  assertRun(await ask(world, { op: "pause", app: "shop", lock }), 0);
  await world.runs("");
  await world.machines.pass(2_000);
  await ask(world, { op: "lock-project", ...lock, release: true });
  await take(world, "store");
  assertEquals(world.record?.pause, null);
});

Deno.test("an undeploy during a pause leaves no maintenance page behind", async () => {
  using world = await startWorld(1);
  let isShown = false;
  using _proxy = inject(Workers.prototype, "setMaintenance", () => (_app, pages) => {
    isShown = pages !== undefined;
    return Promise.resolve();
  });
  const restore = { backup: "abc-1", done: [] };
  await ask(world, { op: "pause", app: "shop", restore, lock: await take(world, "store") });
  await world.until(() => isShown, () => "no page");
  await world.succeed("undeploy", "shop");
  await world.until(() => !isShown, () => "the page stays");
});

Deno.test("a rollback undoes a deploy whose new service has been undeployed", async () => {
  using world = await startWorld(1);
  const lock = await take(world, "store");
  {
    // Only the deploy of a Compose file sends the lock.
    using _locked = inject(
      RolloutRequests.prototype,
      "deploy",
      (deploy) =>
        function (this: RolloutRequests, request, ...rest) {
          return deploy.call(this, { ...request, lock }, ...rest);
        },
    );
    assertRun(await world.deploy({ version: "v3" }, { project: "store" }), 0);
    assertRun(await world.deploy({ version: "v3" }, { name: "mail", project: "store" }), 0);
  }
  const rollback = ["rollback", "--project", "store"];
  assertRun(await world.run(...rollback, "--dry-run"), 0, "stays until muster undeploy mail");
  await world.succeed("undeploy", "mail");
  assertRun(await world.run(...rollback), 0, "store: shop rolled back");
  assertEquals(world.running, "1:v2");
});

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
