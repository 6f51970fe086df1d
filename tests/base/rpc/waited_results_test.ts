import { assertEquals } from "@std/assert";
import { connect, type Json, type Node } from "../../../lib/mod.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

Deno.test("a handler may return any thenable, such as a query builder", async (t) => {
  await using cluster = new LocalCluster();
  const [a, b] = await cluster.start("a", "b") as [Node, Node];
  await using client = await connect({ clusterip: [a.address] });
  const query = (rows: Json) =>
    ({ then: (done: (rows: Json) => void) => done(rows) }) as Promise<Json>;
  a.handle("rows", (body) => query([body]));
  a.handle("few", (body) => query([body]), { concurrency: 1 });
  await cluster.settled();
  for (const [who, node] of Object.entries({ a, b, client })) {
    for (const service of ["rows", "few"]) {
      await t.step(`${service}, for ${who}`, async () => {
        assertEquals(await node.call(service, 1, { node: "a" }), [1]);
      });
    }
  }
});
