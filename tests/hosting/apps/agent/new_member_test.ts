/** Tests `muster health --wait` on a member that joins a simulated cluster with applications. */
import { assertEquals } from "@std/assert";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";

Deno.test("a new member is healthy once it has started each application, or failed to", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  // `shop` takes 20 s to count as started, and the install hook of `blog` fails on machine 2.
  const programs = { app: { ...DAEMON, minHealthyMs: 20_000 } };
  assertRun(await world.deploy({ version: "v1" }, { programs }), 0);
  assertRun(await world.deploy({ version: "b1", fails: { install: [2] } }, { name: "blog" }), 0);
  await world.add(2, "--voter", ["--deploys"]);
  const access = ["--clusterip", "10.0.0.2", "--token", "@/data1/admin.token"];
  const health = (timeout: string) =>
    world.machines.run(["health", "--wait", "--timeout", timeout, ...access]);
  assertRun(await health("10s"), 1, "its application shop has not started");
  assertRun(await health("1m"), 0, "cannot start the application blog");
  // Each word is `MACHINE:VERSION`, so `blog` runs only on machine 1.
  assertEquals(world.running, "1:b1 1:v1 2:v1");
});
