import { assertEquals, assertStringIncludes } from "@std/assert";
import { DeployWorld } from "../deploy_world.ts";

Deno.test("a secured node isolates unasked, except applications that have run without", async () => {
  using world = await DeployWorld.of([["--deploys", "--isolate=false"]]);
  await world.deploy({ version: "v1" });
  await world.runs("1:v1");
  const isIsolated = () => world.machines.served.at(-1)?.isolation !== undefined;
  assertEquals(isIsolated(), false);

  const flags = ["--data", "/data1", "--deploys", "--host", "10.0.0.1", "--name", "node1"];
  world.process(1).kill();
  const refused = world.machines.start(1, flags);
  const { err } = await world.machines.until(refused.done);
  assertStringIncludes(err, "has run shop without isolation. Start it once with --isolate");
  refused.process.kill();

  world.nodes.set(1, await world.machines.node(1, ["--data", "/data1", "--deploys", "--isolate"]));
  await world.runs("1:v1");
  world.process(1).kill();
  world.machines.served.length = 0;
  await world.machines.node(1, ["--data", "/data1", "--deploys"]);
  await world.until(isIsolated, () => "the application has no sandbox");
});
