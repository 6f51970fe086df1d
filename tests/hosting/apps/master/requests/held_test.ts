import { assert, assertEquals, assertRejects } from "@std/assert";
import { Resumption } from "../../../../../lib/hosting/apps/master/requests/resume.ts";
import { Recovery } from "../../../../../lib/hosting/backups/master/recovery.ts";
import {
  BACKUPS_SERVICE,
  type PendingPart,
} from "../../../../../lib/hosting/backups/protocol/mod.ts";
import { FailoverClient } from "../../../../../lib/messaging/client/mod.ts";
import type { Json } from "../../../../../lib/base/core/mod.ts";
import { Hold } from "../../../../../lib/cluster/state/mod.ts";
import { WebHost } from "../../../../../lib/hosting/workers/programs/web_host.ts";
import { DESK } from "../../../../cli/simulated_machines.ts";
import { held } from "../../../../support/held_restore.ts";
import { FakeWeb } from "../../../workers/programs/fake_web.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../../deploy_world.ts";

const DEPLOYS = ["--deploys"];
const FILE = {
  secrets: "*",
  programs: {
    app: { ...DAEMON, replicas: 2 },
    report: { command: ["sh", "report"], cron: "* * * * *" },
  },
  queues: { mail: {}, idle: {} },
  schedules: { digest: { queue: "mail", cron: "0 3 * * *" } },
};

/** Replaces the cluster with a held one on machine 5, which gets the release files of machine 1. */
async function restore(world: DeployWorld): Promise<void> {
  await world.succeed("backup", "/backup");
  for (const machine of world.nodes.keys()) world.process(machine).kill();
  world.nodes.clear();
  world.started.length = 0;
  assertRun(await held(() => world.machines.run(["restore", "/backup", "--data", "/data5"])), 0);
  await world.found(5, DEPLOYS);
  await world.machines.pass(2_000);
  const [from, to] = [world.machines.fileSystem(1), world.machines.fileSystem(5)];
  for (const [path, inode] of from.inodes) {
    const isStored = /^\/data1\/apps(\/\w+(\/(objects.*|complete.*|[^/]+))?)?$/.test(path);
    if (isStored) to.inodes.set(path.replace("/data1/", "/data5/"), inode);
  }
}

/** These clusters are restored from a file, so they have nothing to fetch from a repository. */
function withoutRepository(): Disposable {
  const original = Object.getOwnPropertyDescriptor(Recovery.prototype, "pending")!;
  Object.defineProperty(Recovery.prototype, "pending", { get: () => [] });
  return { [Symbol.dispose]: () => Object.defineProperty(Recovery.prototype, "pending", original) };
}

/** The queues and schedules that are paused or blocked. */
async function standing(world: DeployWorld): Promise<string> {
  const { queues } = JSON.parse(await world.succeed("queue", "list", "--json"));
  const { schedules } = JSON.parse(await world.succeed("schedule", "list", "--json"));
  return [...queues, ...schedules].filter(({ paused, problem }) => paused || problem)
    .map(({ name }) => name).join(" ");
}

Deno.test("a held cluster starts nothing, and resumes one application or all without migrate", async () => {
  using _recovery = withoutRepository();
  using world = await DeployWorld.of([DEPLOYS, DEPLOYS]);
  assertRun(await world.run("resume"), 0, "not held");
  assertRun(await world.deploy({ version: "v1" }, FILE), 0);
  assertRun(await world.deploy({ version: "b1" }, { name: "blog" }), 0);
  await world.succeed("queue", "pause", "idle");
  await world.succeed("queue", "create", "calls", "--to", "send");
  await world.succeed("queue", "create", "later");
  await world.succeed("schedule", "set", "tick", "--queue", "calls", "--every", "10s");
  await world.succeed("queue", "put", "later", "1", "--delay", "30s");
  world.write({ version: "v2", hangs: "migrate" }, FILE);
  const deploy = world.start(["deploy", "/shop"], DESK + 1);
  await world.until(() => world.ran("migrate", "v2").length > 0, () => "migrate does not start");
  deploy.process.kill();
  await restore(world);
  await world.reboot(5);
  await world.add(6, "--voter", DEPLOYS);
  const set = world.start(["secret", "set", "shop", "URL"], DESK, "rehearsal");
  assertRun(await world.machines.until(set.done), 0, "shop is held");
  await world.machines.pass(65_000);
  const status = await world.run("status");
  assertRun(status, 0, "The cluster is held", "run muster resume shop", "release 2 failed");
  assertEquals(
    status.out.split("\n").filter((line) => /^ +(shop|blog):/.test(line)).length,
    3,
    status.out,
  );
  assertRun(await world.run("health"), 0);
  for (
    const line of [
      "deploy /shop",
      "rollback shop",
      "queue resume mail",
      "schedule resume tick",
      "tx list",
    ]
  ) {
    assertRun(await world.run(...line.split(" ")), 1, "is held");
  }
  assertRun(await world.deploy({ version: "n1" }, { name: "new" }), 1, "the cluster is held");
  assertRun(await world.run("resume", "shpo"), 1, "shop");
  assertEquals(
    JSON.parse(await world.succeed("queue", "show", "later", "--json")).counts.delayed,
    1,
  );
  await world.succeed("queue", "pause", "later");
  assertEquals(world.started, []);

  assertRun(await world.run("resume", "shop"), 0, "idle stays paused", "shop runs release 1");
  assertEquals(world.running, "5:v1 6:v1");
  assert(world.started.every(({ secrets }) => secrets["URL"] === "rehearsal"));
  assertEquals(await standing(world), "calls idle later tick");
  await world.until(() => world.ran("report", "v1").length > 0, () => "cron does not run");
  assertRun(await world.run("resume", "shop"), 0, "shop is not held");
  {
    using _ = inject(Hold.prototype, "end", () => () => Promise.reject(new Error("interrupted")));
    assertRun(await world.run("resume"), 1);
  }
  await world.reboot(await world.master());
  assertRun(await world.run("resume"), 0, "blog runs release 1");
  await world.runs("5:b1 5:v1 6:b1 6:v1");
  assertEquals(await standing(world), "idle later");
  assert(!world.started.some(({ name }) => name === "migrate"));
  assert(!(await world.succeed("status")).includes("held"));
  assertRun(await world.deploy({ version: "v3" }, FILE), 0);
});

Deno.test("resume waits for the data, and names what does not run", async () => {
  using _recovery = withoutRepository();
  using world = await DeployWorld.of([DEPLOYS]);
  assertRun(
    await world.deploy({ version: "v1" }, { programs: { app: { ...DAEMON, singleton: true } } }),
    0,
  );
  assertRun(
    await world.deploy({ version: "d1" }, { name: "db", volumes: { data: { path: "data" } } }),
    0,
  );
  assertRun(await world.deploy({ version: "b1", fails: { install: [5] } }, { name: "blog" }), 0);
  assertRun(await world.deploy({ version: "o1" }, { name: "old" }), 0);
  assertRun(await world.run("locks"), 0, "shop");
  await restore(world);
  assert(!(await world.succeed("locks")).includes("shop"));
  await world.succeed("undeploy", "old");
  const pending: PendingPart[] = [{ part: "volume:db/data", app: "db", problem: "no space" }, {
    part: "secrets",
  }];
  using _ = inject(
    FailoverClient.prototype,
    "askMaster",
    (ask) =>
      function (this: FailoverClient, service, ...rest) {
        if (service !== BACKUPS_SERVICE.name) return ask.call(this, service, ...rest);
        return Promise.resolve({ pending, progress: null } as unknown as Json);
      },
  );
  assertRun(await world.run("resume", "--timeout", "20s"), 1, "Timed out", "nothing was resumed");
  assertEquals(world.started, []);
  const waiting = world.start(["resume", "shop"]);
  await world.machines.until(waiting.line(/Waiting for secrets/));
  pending.pop();
  assertRun(await world.machines.until(waiting.done), 0, "shop runs release 1");
  assertRun(await world.run("resume"), 1, "volume:db/data: no space");
  const forced = await world.run("resume", "--force");
  assertRun(forced, 1, "The volume db/data", "install failed");
  assertEquals(world.ran("app", "d1"), []);
});

Deno.test("resume is refused while a declared queue is missing", async () => {
  using _recovery = withoutRepository();
  using world = await DeployWorld.of([DEPLOYS]);
  assertRun(await world.deploy({ version: "v1" }, { queues: { mail: {} } }), 0);
  await world.succeed("queue", "delete", "mail");
  await restore(world);
  assertRun(await world.run("resume"), 1, "of shop are missing", "--queues");
  assertEquals(world.started, []);
  assertRun(await world.run("resume", "--force"), 0, "deploy again");
});

Deno.test("the master resumes nothing whose data has yet to be fetched", async () => {
  const dependencies = {
    hold: { holds: () => true },
    unrecovered: (app: string) => [`release:${app}`],
  };
  const resumption = new Resumption(
    dependencies as never,
    {} as never,
    null,
    new AbortController().signal,
  );
  await assertRejects(() => resumption.serve({ op: "resume", app: "shop" }), Error, "release:shop");
});

Deno.test("a held application keeps its path prefix until it is undeployed", async () => {
  using _recovery = withoutRepository();
  let prefixes: string[] = [];
  using _proxy = inject(WebHost.prototype, "describe", () => ({ prefixedSites }) => {
    prefixes = prefixedSites?.map(({ prefix }) => prefix) ?? prefixes;
    return Promise.resolve(0);
  });
  const web = new FakeWeb([]);
  using _ports = inject(WebHost.prototype, "ports", () => () => Promise.resolve(web));
  using world = await DeployWorld.of([DEPLOYS]);
  const docs = { command: ["app"], http: { port: 8080, path: "/docs" } };
  assertRun(await world.deploy({ version: "v1" }, { programs: { docs } }), 0);
  prefixes = [];
  await restore(world);
  assertEquals(prefixes, ["/docs"]);
  await world.succeed("undeploy", "shop");
  assertEquals(prefixes, []);
});
