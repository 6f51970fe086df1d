import { assertEquals } from "@std/assert";
import { SimulatedCluster } from "./simulated_cluster.ts";

/** A subscriber on its own machine, connected to node1. */
async function subscriber(cluster: SimulatedCluster) {
  const args = ["subscribe", "news", "--count", "1", "--clusterip", "10.0.0.1", ...cluster.access];
  const program = cluster.start(100, args);
  await cluster.pass(1_000);
  return program;
}

Deno.test("a subscriber moves within 10 s when its member is cut off or silent", async () => {
  for (const others of [[2, 3], [100]]) {
    const cluster = await SimulatedCluster.of("secured");
    const program = await subscriber(cluster);
    for (const other of others) {
      cluster.world.cuts.cut(1, other);
      cluster.world.cuts.cut(other, 1);
    }
    await cluster.pass(9_500);
    await cluster.ok(2, "publish", "news", '"fresh"');
    const { code, out } = await cluster.until(program.done);
    assertEquals([code, out.includes("fresh")], [0, true]);
  }
});

Deno.test("a subscriber is not disturbed when the other voters have crashed", async () => {
  const cluster = await SimulatedCluster.of("plain");
  const program = await subscriber(cluster);
  for (const machine of [2, 3]) cluster.kill(machine);
  await cluster.pass(9_500);
  await cluster.ok(1, "publish", "news", '"fresh"');
  const { code, err } = await cluster.until(program.done);
  assertEquals([code, err.includes("reconnected")], [0, false]);
});
