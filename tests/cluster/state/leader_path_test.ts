import { assertEquals } from "@std/assert";
import { SimulatedCluster } from "../../cli/simulated_cluster.ts";

for (const kind of ["plain", "secured"] as const) {
  Deno.test(`${kind}: members cut off from the master alone write through another voter`, async () => {
    const cluster = await SimulatedCluster.of(kind);
    await cluster.add(4, "join");
    if (kind === "secured") {
      cluster.access = ["--token", await cluster.ok(1, "token", "create", "--role", "client")];
    }
    let relayed = 0;
    cluster.world.onMessage = (_, message) => {
      if (message["service"] === "muster.relay") relayed++;
    };
    const { term } = await cluster.json(1, "status");
    // A voter and an observer.
    for (const machine of [3, 4]) {
      cluster.world.cuts.cut(1, machine);
      cluster.world.cuts.cut(machine, 1);
      for (let write = 0; write < 5; write++) {
        await cluster.ok(machine, "kv", "put", `key${machine}`, String(write));
        await cluster.pass(write * 1_000);
      }
      const { value, version } = await cluster.json(machine, "kv", "get", `key${machine}`);
      assertEquals([String(value), version], ["4", 5]);
      await cluster.ok(machine, "locks");
    }
    assertEquals([(await cluster.json(1, "status")).term, relayed > 0], [term, true]);

    cluster.world.cuts.heal();
    for (let round = 0; round < 3; round++) {
      await cluster.pass(6_000);
      relayed = 0;
      for (const machine of [3, 4]) await cluster.ok(machine, "kv", "put", "healed", "yes");
    }
    assertEquals(relayed, 0);
  });
}
