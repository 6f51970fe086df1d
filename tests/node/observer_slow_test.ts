import { assert, assertEquals } from "@std/assert";
import { join, type Node } from "../../lib/mod.ts";
import { BEFORE_DRAIN_TIMEOUT_MS } from "../support/deadlines.ts";
import { eventually } from "../support/eventually.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { SteadyClock } from "../support/steady_clock.ts";

const roleIn = (node: Node, name: string) => node.members.find((each) => each.name === name)?.role;
const votersOf = (node: Node) => [...node.statusView()["voters"] as string[]].sort().join();

Deno.test("an observer never becomes a voter, however few there are, but is fully usable", async () => {
  await using cluster = new LocalCluster();
  const a = await cluster.found({ name: "a" });
  const observers = [
    await cluster.join(a, { name: "o1", voter: false }),
    await cluster.join(a, { name: "o2", voter: false, tags: { zone: "b" } }),
  ] as [Node, Node];
  const seen = new Set<string>();
  a.on((event) => event.event === "voters" && event.names.forEach((name) => seen.add(name)));
  await cluster.join(a, { name: "b" });
  const c = await cluster.join(a, { name: "c" });
  await cluster.settled();
  await eventually("the others vote", () => votersOf(a) === "a,b,c", [a]);
  for (const node of cluster.nodes) {
    assertEquals([roleIn(node, "o1"), roleIn(node, "o2")], ["observer", "observer"]);
  }
  await observers[0].kv.put("k", 1);
  await using lock = await observers[1].lock("job");
  assert(lock.isHeld);
  observers[1].handle("greet", () => "hello");
  assertEquals(await a.call("greet", null, { node: "o2" }), "hello");
  assertEquals(observers[1].statusView()["tags"], { zone: "b", "muster.observer": "true" });
  // A vote is free now: it stays so, rather than go to one of them.
  await c.leave();
  await eventually("the set has shrunk", () => !votersOf(a).includes("c"), [a]);
  assert(!seen.has("o1") && !seen.has("o2"), [...seen].join());
  assertEquals((await observers[1].kv.get("k"))?.value, 1);
});

Deno.test("the last voter does not wait for observers, which cannot take its vote over", async () => {
  const clock = new SteadyClock();
  await using cluster = new LocalCluster(clock);
  const a = await cluster.found({ name: "a" });
  await cluster.join(a, { name: "o", voter: false });
  await cluster.settled();
  const begunAt = clock.now();
  await a.leave();
  assert(
    clock.now() - begunAt < BEFORE_DRAIN_TIMEOUT_MS,
    `${clock.now() - begunAt} ms`,
  );
});

Deno.test("an observer that finds no member creates no cluster", async () => {
  const lonely = await join({ port: 0, clusterip: ["127.0.0.1:1"], voter: false })
    .then(() => undefined, (error) => error);
  assertEquals(lonely?.code, "NO_CLUSTER");
});
