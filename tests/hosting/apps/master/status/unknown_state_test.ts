/** What is not known about a program must read neither as "fine" nor as "down". */
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { ClusterError } from "../../../../../lib/base/core/mod.ts";
import { Roster } from "../../../../../lib/hosting/apps/master/members/mod.ts";
import { mergeSteps } from "../../../../../lib/monitoring/history/reading/merge.ts";
import { HistoryFile } from "../../../../../lib/monitoring/history/recording/history_file.ts";
import type { Step } from "../../../../../lib/monitoring/history/series.ts";
import { assertRun, DeployWorld, inject } from "../../deploy_world.ts";
import { copiesOf, daemons } from "../../placement/placement_world.ts";
import { StandbyWorld } from "../../standby/standby_world.ts";

const FLAGS = [1, 2, 3].map((n) => ["--deploys", "--tag", `n=${n}`]);

/** What `status` and `releases` say, in all their forms. */
async function claimsOf(world: DeployWorld): Promise<string> {
  const runs = [await world.run("status"), await world.run("releases", "shop")];
  return runs.map(({ out, err }) => out + err).join("\n");
}

/** Collects what all members record from now on. Simulated disks cannot store it. */
function history(): Disposable & { programsDown(): unknown[] } {
  const steps: Step[] = [];
  const patch = inject(HistoryFile.prototype, "addFigures", () => (from, durationMs, figures) => {
    steps.push([from - from % 60_000, durationMs, figures.get("cluster") ?? []]);
  });
  return {
    [Symbol.dispose]: () => patch[Symbol.dispose](),
    programsDown: () =>
      mergeSteps("cluster", "3h", steps, Math.max(0, ...steps.map(([time]) => time)))
        .map((point) => point["programsDown"]),
  };
}

Deno.test("a program whose member has not reported is unknown, and not down", async () => {
  using world = await DeployWorld.of(FLAGS);
  assertRun(await world.deploy({ version: "v1" }, daemons({ lone: { on: { n: "3" } } })), 0);
  using _silent = inject(Roster.prototype, "hear", (hear) => {
    return function (this: Roster, from, body) {
      if (JSON.stringify(body).includes('"n":"3"')) throw new ClusterError("TIMEOUT", "lost");
      return hear.call(this, from, body);
    };
  });
  await world.machines.pass(20_000);
  assertEquals(copiesOf(world, "lone"), [3]);
  const claims = await claimsOf(world);
  assert(!claims.includes("nowhere"), claims);
  assertStringIncludes(claims, "shop/lone runs on node3, but the master has not confirmed that");
  assertRun(await world.run("why", "shop/lone"), 0, "0 of 1 up, 1 unknown");
});

Deno.test("a worker that runs is never said to run nowhere, through elections and restarts", async () => {
  using world = await DeployWorld.of(FLAGS);
  const file = daemons({ lone: { on: { n: "3" }, replicas: 1, minHealthyMs: 4_000 } });
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  const watch = async (): Promise<void> => {
    for (let look = 0; look < 20; look++) {
      const wasRunning = copiesOf(world, "lone").length > 0;
      const claims = await claimsOf(world);
      const isRunning = wasRunning && copiesOf(world, "lone").length > 0;
      assert(!isRunning || !claims.includes("nowhere"), claims);
      await world.machines.pass(look * 40);
    }
  };
  await world.reboot(await world.master());
  await watch();
  await world.reboot(3);
  await watch();
  world.write({ version: "v2" }, file);
  const deploy = world.start(["deploy", "/shop"], 201);
  await watch();
  assertRun(await world.machines.until(deploy.done), 0);
});

Deno.test("the history counts a program as down while its only member is dead", async () => {
  using world = await DeployWorld.of(FLAGS);
  const file = daemons({ lone: { on: { n: "3" } }, web: {} });
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  using recorded = history();
  await world.machines.pass(60_000);
  assertEquals(new Set(recorded.programsDown()), new Set([0]));
  world.process(3).kill();
  await world.machines.pass(130_000);
  assertEquals(recorded.programsDown().slice(-2), [1, 1]);
  // Without a master, nobody knows.
  world.process(2).kill();
  await world.machines.pass(130_000);
  assertEquals(recorded.programsDown().at(-1), null);
});

Deno.test("the history counts a program as down during its standby's takeover", async () => {
  using world = await StandbyWorld.deployed();
  using recorded = history();
  world.process(1).kill();
  await world.runs("2:v1");
  await world.machines.pass(130_000);
  const counts = recorded.programsDown();
  assertEquals([counts.includes(1), counts.at(-1)], [true, 0]);
});
