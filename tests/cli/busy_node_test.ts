import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { DeployWorld } from "../hosting/apps/deploy_world.ts";

Deno.test("commands wait for a node that is slow to greet them, but not forever", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const stall = (durationMs: number) => world.process(1).sync(durationMs);
  // One command of each kind: with and without failover.
  for (const command of ["members", "releases"]) {
    stall(4_000);
    await world.succeed(command);
  }
  stall(4_000);
  await world.succeed("members", "--timeout", "30s");
  world.process(1).silence();
  const { code, err } = await world.run("members");
  assertEquals(code, 3);
  assertStringIncludes(err, "10000 ms");
});

Deno.test("a silent address does not hold up another member's refusal", async () => {
  using world = await DeployWorld.of([[], [], []]);
  const token = await world.succeed("token", "create", "--role", "operator", "--expires", "1s");
  world.process(3).silence();
  await world.machines.pass(10_000);
  const { clock } = world.process(1);
  const since = clock.now();
  const { code, err } = await world.run("members", "--token", token);
  assert(code !== 0 && clock.now() - since < 4_000, `${clock.now() - since} ms: ${err}`);
});
