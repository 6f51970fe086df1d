/**
 * A master's process can stall, as when its virtual machine is paused. These tests, on a simulated
 * cluster, check that it does not take the lost time for a failure of a member or a deploy.
 */
import { assertEquals } from "@std/assert";
import { ROLLOUT_STEP_MS } from "../../../../lib/hosting/apps/limits.ts";
import { assertRun, DeployWorld } from "../deploy_world.ts";
import { chosenFor, copiesOf, daemons } from "./placement_world.ts";

const FLAGS = ["--deploys", "--tag", "role=web"];

Deno.test("a master that was stalled moves no replica", async () => {
  // Machine 1 is the only voter, so it is still the master after a stall.
  using world = await DeployWorld.of([["--deploys"]]);
  for (const machine of [2, 3]) await world.add(machine, "--join", FLAGS);
  await world.machines.pass(3_000);
  const file = daemons({ web: { replicas: 1, on: { role: "web" } } });
  assertRun(await world.deploy({ version: "v1" }, file, "--approve=node2", "--approve=node3"), 0);
  const [replicaMachine = 0] = chosenFor(world.record, "web");
  const spare = replicaMachine === 2 ? 3 : 2;
  for (const stalledMs of [5_000, 40_000, 130_000]) {
    // The master stalls alone, or all machines do, and the one with the replica resumes last.
    for (const stalled of [[1], [1, spare, replicaMachine]]) {
      for (const machine of stalled) world.process(machine).pause();
      await world.machines.pass(stalledMs);
      for (const machine of stalled) {
        world.process(machine).resume();
        await world.machines.pass(1_000);
      }
      await world.machines.pass(20_000);
      assertEquals(world.ran("app", "v1"), [replicaMachine], `after ${stalledMs} ms of ${stalled}`);
    }
  }
  assertEquals(copiesOf(world, "web"), [replicaMachine]);
});

Deno.test("a master that was stalled does not give up on a migration", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  world.write({ version: "v1" });
  const deploy = world.start(["deploy", "/shop"]);
  await world.until(() => world.ran("migrate", "v1").length > 0, () => "migrate does not run");
  world.process(1).pause();
  await world.machines.pass(2 * ROLLOUT_STEP_MS);
  world.process(1).resume();
  await world.machines.until(deploy.done);
  await world.runs("1:v1");
});

Deno.test("a deploy waits for its only node, which stalls as the rollout starts", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  world.write({ version: "v1" });
  let hasStalled = false;
  world.machines.world.onMessage = (_from, message) => {
    if (hasStalled || !JSON.stringify(message).includes('"op":"deploy"')) return;
    hasStalled = true;
    world.process(1).pause();
  };
  const deploy = world.start(["deploy", "/shop"]);
  await world.until(() => hasStalled, () => "no rollout is requested");
  await world.machines.pass(60_000);
  world.process(1).resume();
  assertRun(await world.machines.until(deploy.done), 0);
  assertEquals(world.record?.rollouts.length, 1);
});

Deno.test("before the first deploy, read-only commands work after the master dies", async () => {
  using world = await DeployWorld.of([FLAGS, FLAGS, FLAGS]);
  world.process(await world.master()).kill();
  await world.machines.pass(10_000);
  await world.succeed("releases");
  await world.succeed("volume", "list");
});
