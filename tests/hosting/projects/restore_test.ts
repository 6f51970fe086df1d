/** A project's restore, which the master runs, on a simulated cluster that has no restic. */
import { assert, assertEquals } from "@std/assert";
import { ClusterError, sleep } from "../../../lib/base/core/mod.ts";
import { Workers } from "../../../lib/hosting/workers/mod.ts";
import { Backups } from "../../../lib/hosting/backups/mod.ts";
import type { Health } from "../../../lib/monitoring/health/mod.ts";
import { DESK } from "../../cli/simulated_machines.ts";
import { assertRun, inject } from "../apps/deploy_world.ts";
import { inOrder, type Plan, ProjectWorld } from "./project_world.ts";

const RUNNING = "1:v1 2:v1 3:v1";
const RESTORE = ["volume", "restore", "--project", "shop"];
const DOWNLOAD_MS = 5_000;

const restore: Plan = () => ({
  kind: "restore",
  restore: { backup: "abc-1", backedUpAt: 1, apps: ["shop"] },
  steps: inOrder(
    ["shop", { type: "restore-volume", name: "rows", member: "node1" }],
    ["shop", { type: "restore-volume", name: "files", member: "node1" }],
    ["shop", { type: "resume" }],
  ),
});

/** The application `shop`, whose two volumes exist only here. */
class RestoreWorld extends ProjectWorld {
  readonly restored = new Set<string>();
  /** The volumes whose download fails. */
  readonly damaged = new Set<string>();
  /** If set, the download of `files` never ends, and reports this many bytes every minute. */
  endless: (() => number) | undefined;
  /** Set if a volume was replaced under a program, or a program started on half of the data. */
  isTorn = false;

  static async start(): Promise<RestoreWorld> {
    const world = await new RestoreWorld().startHosts();
    assertRun(await world.deploy({ version: "v1" }, { project: "shop" }), 0);
    world.injected.use(inject(world.started, "push", (push) => (...started) => {
      world.isTorn ||= world.restored.size === 1;
      return push.apply(world.started, started);
    }));
    // This machine is never killed.
    const { clock } = world.start(["watch"], DESK + 2).process;
    world.injected.use(inject(Backups.prototype, "perform", () => async (_, request, caller) => {
      const { volume } = request as { volume: string };
      await sleep(clock, DOWNLOAD_MS, caller.signal);
      while (world.endless && volume === "files" && !caller.signal.aborted) {
        caller.tell("download", world.endless());
        await sleep(clock, 60_000, caller.signal);
      }
      caller.signal.throwIfAborted();
      if (world.damaged.has(volume)) throw new ClusterError("FAILED", "The pack is damaged");
      await caller.beforeReplace?.();
      world.isTorn ||= world.running !== "";
      world.restored.add(volume);
      return {} as never;
    }));
    return world;
  }

  /** The commands that `status` advises for its critical problems. */
  async remedies(): Promise<string[]> {
    const { problems }: Health = JSON.parse(await this.succeed("status", "--json")).attention;
    return problems.filter(({ severity }) => severity === "critical").map(({ next }) => next);
  }
}

Deno.test("a restore ends by itself after a kill of the command and the master at each step", async () => {
  using world = await RestoreWorld.start();
  for (let version = 0;; version++) {
    world.restored.clear();
    const master = await world.killAt(version, restore);
    if (master === undefined) return assert(version > 5);
    await world.machines.pass(20_000);
    await world.boot(master);
    assertEquals(await world.ended(), "done done done");
    await world.runs(RUNNING);
    assertEquals([world.restored.size, world.isTorn], [2, false]);
  }
});

Deno.test("a failure or a cancellation before the first replacement stops nothing", async () => {
  using world = await RestoreWorld.start();
  const { length: starts } = world.started;
  world.damaged.add("rows");
  assertRun(await world.operate(restore), 1, "The pack is damaged");
  world.damaged.clear();
  world.startOperation(restore);
  await world.until(() => world.operation?.steps[0]?.state === "running", () => "not begun");
  assertRun(await world.run("deploy", "--project", "shop", "--cancel"), 1, "is being restored");
  assertRun(await world.run(...RESTORE, "--cancel"), 0, "no data was replaced");
  await world.machines.pass(2 * DOWNLOAD_MS);
  assertEquals([world.running, world.started.length, world.restored.size], [RUNNING, starts, 0]);
});

Deno.test("half-restored data stays paused, until the master has restored the rest", async () => {
  using world = await RestoreWorld.start();
  world.damaged.add("files");
  assertRun(await world.operate(restore), 1, "The pack is damaged", "the master retries");
  for (const machine of [1, 2, 3]) await world.reboot(machine);
  await world.machines.pass(300_000);
  assertEquals(await world.remedies(), ["muster volume restore --project shop"]);
  assertRun(await world.run("rollback", "shop"), 1, "paused until the restore of the backup abc-1");
  assertRun(await world.run(...RESTORE, "--cancel"), 2, "half restored");
  assertRun(await world.run(...RESTORE, "--at", "1h"), 1, "Omit --at to follow that");
  world.damaged.clear();
  assertRun(
    await world.run(...RESTORE),
    0,
    "Following the restore",
    "restored from the backup abc-1",
  );
  assertEquals([world.running, world.isTorn], [RUNNING, false]);
});

Deno.test("a long restore is a problem only once it makes no progress", async () => {
  using world = await RestoreWorld.start();
  let minutes = 0;
  world.endless = () => Math.min(++minutes, 3);
  world.startOperation(restore);
  await world.machines.pass(16 * 60_000);
  assertEquals([world.running, await world.remedies()], ["", []]);
  await world.machines.pass(2 * 60_000);
  assertEquals(await world.remedies(), ["muster volume restore --project shop --cancel"]);
  assertRun(await world.run(...RESTORE, "--cancel", "--yes"), 0, "the restore is given up");
  await world.machines.pass(10_000);
  assertEquals([world.running, await world.remedies()], [RUNNING, []]);
});

Deno.test("an operator can give a restore up, also one that has no operation", async () => {
  using world = await RestoreWorld.start();
  world.damaged.add("files");
  assertRun(await world.operate(restore), 1);
  assertRun(await world.run(...RESTORE, "--cancel", "--yes"), 0, "the restore is given up");
  await world.runs(RUNNING);

  // A backup that cannot be found does not end the restore.
  assertRun(await world.operate(restore), 1);
  assertRun(await world.run(...RESTORE, "--backup", "abc-2", "--yes"), 1);
  assertEquals(world.operation?.endedAt, null);
  const cancel = (halfRestored: string) => {
    const request = {
      op: "cancel",
      project: "shop",
      number: world.operation!.number,
      halfRestored,
    };
    return world.succeed("call", "muster.projects", JSON.stringify(request));
  };
  await cancel("hold");
  assertEquals(await world.ended(), "done pending pending");
  await world.machines.pass(30_000);
  assertEquals(world.running, "");
  assertRun(await world.run("start", "--project", "shop"), 1, "paused until the restore");

  // Nor does the cancellation of another operation, which needs no admin, end the pause.
  world.startOperation(() => ({
    kind: "deploy",
    steps: inOrder(["shop", { type: "await-server" }]),
  }));
  await world.until(() => world.operation?.kind === "deploy", () => "not begun");
  await cancel("serve");
  await world.ended();
  await world.machines.pass(30_000);
  assertEquals(world.running, "");
  assertRun(await world.run(...RESTORE, "--cancel", "--yes"), 0, "the restore is given up");
  assertEquals(world.running, RUNNING);
});

Deno.test("an undeploy during a pause leaves no maintenance page behind", async () => {
  using world = await RestoreWorld.start();
  const shown = new Set<Workers>();
  using _proxy = inject(
    Workers.prototype,
    "setMaintenance",
    () =>
      function (this: Workers, _app, pages) {
        if (pages === undefined) shown.delete(this);
        else shown.add(this);
        return Promise.resolve();
      },
  );
  world.damaged.add("files");
  assertRun(await world.operate(restore), 1);
  assertEquals(shown.size, 3);
  await world.succeed("undeploy", "shop");
  await world.until(() => shown.size === 0, () => "the page stays");
});
