/**
 * A singleton program runs only on the member that holds the lock `group/APP/NAME`. These tests
 * check who else may take that lock, and what commands report when no member can get it.
 */
import { assertEquals } from "@std/assert";
import type { Run } from "../../../support/cli_harness.ts";
import { assertRun, DeployWorld } from "../deploy_world.ts";
import { copiesOf, daemons } from "../placement/placement_world.ts";

/** A simulated cluster of three voters. The singleton `beat` is deployed to two, and stopped. */
async function stoppedSingleton(): Promise<DeployWorld> {
  const world = await DeployWorld.of([[], ["--deploys"], ["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }, daemons({ beat: { singleton: true } })), 0);
  await world.succeed("stop", "beat");
  return world;
}

/** Takes a lock for two minutes, through the member that has no programs. */
async function takeLock(world: DeployWorld, name: string, ...flags: string[]): Promise<Run> {
  const apply = (command: object) =>
    world.run("call", "node1", "muster.kv", JSON.stringify({ op: "apply", command }), ...flags);
  const { lease } = JSON.parse((await apply({ type: "lease-grant", ttlMs: 120_000 })).out).result;
  return await apply({ type: "lock-acquire", name, lease });
}

Deno.test("a client token can take locks under group/, except a singleton's", async () => {
  using world = await stoppedSingleton();
  const token = ["--token", await world.succeed("token", "create", "--role", "client")];
  assertRun(await takeLock(world, "group/shop/beat", ...token), 4, "operate group/shop/beat");
  for (const name of ["group/42", "group/shop/constructor"]) {
    assertRun(await takeLock(world, name, ...token), 0, "held");
  }
  await world.succeed("start", "beat");
  // `copiesOf` has one element for each running process of the program.
  assertEquals(copiesOf(world, "beat").length, 1);
});

Deno.test("start, restart and reload fail while an admin holds the singleton's lock", async () => {
  using world = await stoppedSingleton();
  assertRun(await takeLock(world, "group/shop/beat"), 0, "held");
  for (const args of [["start", "beat"], ["restart", "--group", "beat"], ["reload", "beat"]]) {
    assertRun(await world.run(...args), 1, "client:a", 'holds its lock "group/shop/beat"');
  }
  await world.until(() => copiesOf(world, "beat").length === 1, () => "It has not started");
});

Deno.test("start fails without the quorum that a singleton's lock needs", async () => {
  using world = await stoppedSingleton();
  for (const machine of [1, 3]) world.process(machine).kill();
  await world.machines.pass(20_000);
  assertRun(await world.run("start", "beat", "--node", "node2"), 1, "beat is not started");
});
