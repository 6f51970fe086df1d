import { assertEquals } from "@std/assert";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";

Deno.test("--stolen takes over from a slow rotation, and every running member stays", async () => {
  const cluster = await SimulatedCluster.of("secured");
  await cluster.add(4, "join");
  for (const flags of [["--stolen"], ["--rotate", "--stolen", "--export"]]) {
    assertEquals((await cluster.ask(1, "ca", ...flags)).code, 2);
  }
  await cluster.ok(1, "ca", "--rotate", "--over", "1h");
  await cluster.pass(3_000);
  assertEquals((await cluster.json(1, "ca")).step, "switched");
  const admin = await cluster.ok(1, "ca", "--rotate", "--stolen");
  await cluster.pass(8_000);
  assertEquals((await cluster.ask(1, "members")).code, 4);

  cluster.access = ["--token", admin];
  const { step, authorities } = await cluster.json(1, "ca");
  assertEquals([step, authorities.length], [null, 1]);
  await cluster.stop(1);
  await cluster.boot(1);
  for (const machine of [1, 2, 3, 4]) await cluster.ok(machine, "health", "--wait");
});

Deno.test("--stolen ends a rotation that waits for a voter which the master never heard", async () => {
  const cluster = await SimulatedCluster.of("secured");
  for (const machine of [3, 2, 1]) await cluster.stop(machine);
  for (const machine of [1, 2]) await cluster.boot(machine);
  await cluster.ok(1, "health", "--wait");
  await cluster.ok(1, "ca", "--rotate");
  await cluster.pass(5_000);
  assertEquals((await cluster.json(1, "ca")).awaited, ["node3"]);
  cluster.access = ["--token", await cluster.ok(1, "ca", "--rotate", "--stolen")];
  await cluster.pass(5_000);
  assertEquals((await cluster.json(2, "ca")).step, null);
});
