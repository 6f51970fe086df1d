/**
 * Tests, on a simulated cluster, that the master's checks of a release also hold for rollbacks and
 * for concurrent requests.
 */
import { assertEquals } from "@std/assert";
import { Driver } from "../../../../../lib/hosting/apps/master/mod.ts";
import { DESK } from "../../../../cli/simulated_machines.ts";
import { assertRun, DeployWorld, inject } from "../../deploy_world.ts";

const SCHEDULE = {
  queues: { mail: {} },
  schedules: { nightly: { queue: "mail", cron: "0 3 * * *" } },
};

/**
 * Forces a race: the first request to reach the master's lock (`Driver.inTurn`) waits for a second,
 * so both have passed every check that runs before the lock.
 */
function barrierBeforeLock(): Disposable {
  const bothArrived = Promise.withResolvers<void>();
  let arrived = 0;
  return inject(Driver.prototype, "inTurn", (inTurn) =>
    async function (this: Driver, task) {
      arrived++;
      if (arrived === 2) bothArrived.resolve();
      await bothArrived.promise;
      return await inTurn.call(this, task);
    } as Driver["inTurn"]);
}

Deno.test("of two concurrent rollouts that share a schedule name, exactly one starts", async () => {
  for (const command of [["deploy", "/shop"], ["rollback", "shop"]]) {
    using world = await DeployWorld.of([["--deploys"]]);
    assertRun(await world.deploy({ version: "v1" }, SCHEDULE), 0);
    assertRun(await world.deploy({ version: "v2" }), 0);
    world.write({ version: "v3" }, SCHEDULE);
    world.write({ version: "v1" }, { ...SCHEDULE, name: "blog" }, "/blog");
    using _barrier = barrierBeforeLock();
    // `DESK` is the default client machine, so the second command runs on another.
    const both = [world.start(command).done, world.start(["deploy", "/blog"], DESK + 1).done];
    const runs = await world.machines.until(Promise.all(both));
    assertEquals(runs.map(({ code }) => code).sort(), [0, 1]);
    assertRun(runs.find(({ code }) => code === 1)!, 1, "already declares a schedule nightly");
  }
});

Deno.test("of two concurrent deploys that use the same host name, exactly one starts", async () => {
  for (const forward of [true, false]) {
    using world = await DeployWorld.of([["--deploys"]]);
    const web = { command: ["app"], http: { port: 80, hosts: ["a.test"], forward } };
    // The simulation has no proxy, so the rollout that starts is made to fail in its install hook.
    const behaviour = { version: "v1", fails: { install: [1] } };
    for (const name of ["shop", "blog"]) {
      world.write(behaviour, { name, programs: { web } }, `/${name}`);
    }
    using _barrier = barrierBeforeLock();
    const both = [world.start(["deploy", "/shop"]), world.start(["deploy", "/blog"], DESK + 1)];
    const runs = await world.machines.until(Promise.all(both.map(({ done }) => done)));
    assertEquals(runs.filter(({ err }) => err.includes("would both serve a.test")).length, 1);
    assertEquals(world.ran("install", "v1"), [1]);
  }
});
