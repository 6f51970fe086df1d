import { assertEquals, assertStringIncludes } from "@std/assert";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";

for (const kind of ["plain", "secured"] as const) {
  Deno.test(`${kind}: a stopped voter keeps its vote, so the master may crash meanwhile`, async () => {
    const cluster = await SimulatedCluster.of(kind);
    await cluster.stop(3);
    await cluster.pass(5_000);
    await cluster.ok(1, "kv", "put", "color", "blue");
    const { health } = await cluster.json(1, "members");
    assertEquals([health.level, health.mayFail], ["doubtful", 0]);
    assertStringIncludes(health.sentence, "node3 is stopped");
    cluster.kill(1);
    await cluster.boot(3);
    await cluster.ok(3, "kv", "put", "size", "1");
    assertEquals(await cluster.ok(3, "kv", "get", "color"), "blue");
  });
}

Deno.test("after all three voters stop, at once or in turn, any two make a cluster", async () => {
  const cluster = await SimulatedCluster.of("plain");
  for (const isAtOnce of [true, false]) {
    for (const [first, second, third] of [[1, 2, 3], [2, 3, 1], [3, 1, 2]] as const) {
      const value = `${isAtOnce}-${first}`;
      await cluster.ok(third, "kv", "put", "round", value);
      if (isAtOnce) await cluster.stop(1, 2, 3);
      else for (const machine of [1, 2, 3]) await cluster.stop(machine);
      await cluster.boot(first);
      await cluster.boot(second);
      await cluster.ok(first, "health", "--wait", "--timeout", "10s");
      assertEquals(await cluster.ok(first, "kv", "get", "round"), value);
      await cluster.boot(third);
      await cluster.ok(third, "health", "--wait", "--may-fail", "1", "--timeout", "10s");
    }
  }
});

Deno.test("leave --restart hands over leadership and keeps the vote; leave gives it up", async () => {
  const cluster = await SimulatedCluster.of("plain");
  await cluster.ok(1, "leave", "--restart");
  await cluster.until(cluster.nodes.get(1)!.done);
  cluster.kill(1);
  assertStringIncludes(await cluster.ok(2, "why", "master"), "transferring leadership");
  await cluster.pass(5_000);
  assertEquals((await cluster.json(2, "status")).voters.length, 3);
  await cluster.boot(1);
  await cluster.ok(1, "leave");
  await cluster.pass(2_000);
  assertEquals((await cluster.json(2, "status")).voters.length, 1);
});
