import { assert, assertEquals } from "@std/assert";
import type { Node } from "../../../lib/node/mod.ts";
import type { SimLink } from "../../support/simulation/sim_link.ts";
import { connectTo } from "../../../lib/messaging/client/mod.ts";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import { portsOf } from "../../support/simulation/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";

const REQUESTS = 400;

/** Three voters whose event loops are blocked for 3 ms by each call that they send. */
async function slowCluster() {
  const cluster = await SimCluster.of(3, 1, { isDurable: true });
  const { world } = cluster;
  await world.run(3_000);
  const busyUntil = new Map<object, number>();
  world.onMessage = (process, { type }) => {
    if (type !== "call") return;
    const until = Math.max(world.now, busyUntil.get(process) ?? 0) + 3;
    busyUntil.set(process, until);
    for (const link of process.links) (link as SimLink).pause();
    world.after(until - world.now, () => {
      if (busyUntil.get(process) !== until) return;
      for (const link of process.links) (link as SimLink).resume();
    });
  };
  return cluster;
}

const BACKLOGS: Record<string, (node: Node, job: string, n: number) => Promise<unknown>> = {
  "puts": (node) => node.queue("q").put(null),
  "result polls": (node, id) => node.queue("q").result(id).catch((error) => error.code),
  // As from many clients: a member passes on each client's batch separately.
  "key writes": (node, _, n) =>
    node.call("muster.kv", {
      op: "apply-all",
      commands: [{
        type: "put",
        key: "k",
        value: n,
        session: sessions.get(node)!,
        sequence: n + 1,
      }],
    }, { node: node.id }),
  "key reads": (node) => node.kv.get("k"),
};
const sessions = new Map<Node, number>();

for (const [name, request] of Object.entries(BACKLOGS)) {
  Deno.test(`a backlog of ${name} does not cost the new master its term`, async () => {
    const cluster = await slowCluster();
    const wait = <T>(step: Promise<T>) => cluster.world.complete(step, 30_000, name);
    const survivors = [2, 3].map((number) => cluster.member(number).node);
    const queue = survivors[0]!.queue("q");
    await wait(queue.create());
    const { id } = await wait(queue.put(null));
    for (const node of survivors) {
      const open = { op: "apply", command: { type: "session-open", ttlMs: 60_000 } };
      const reply = await wait(node.call("muster.kv", open, { node: node.id }));
      sessions.set(node, (reply as { result: { session: number } }).result.session);
    }
    const { term } = survivors[0]!.membersView();
    cluster.member(1).process.kill();
    const backlog = Promise.allSettled(
      survivors.flatMap((node) => Array.from({ length: REQUESTS }, (_, n) => request(node, id, n))),
    );
    await cluster.world.run(2_500);
    assertEquals(survivors.map((node) => node.membersView().term), [term + 1, term + 1]);
    await wait(queue.cancel(id));
    assertEquals((await wait(backlog)).find(({ status }) => status === "rejected"), undefined);
  });
}

Deno.test("with a voter down, a read that just misses a round waits for no heartbeat", async () => {
  const cluster = await slowCluster();
  const { world } = cluster;
  const { kv } = cluster.member(1).node;
  cluster.member(3).process.kill();
  const startedAt = world.now;
  for (let n = 0; n < 10; n++) {
    await world.complete(Promise.all([kv.get("a"), kv.get("b")]), 1_000, "two reads");
  }
  assert(world.now - startedAt < 300, `${world.now - startedAt} ms of simulated time`);
});

Deno.test("a client holds back its backlog while nobody answers", async () => {
  const cluster = await SimCluster.of(1, 1);
  const { world } = cluster;
  const { node, process } = cluster.member(1);
  const wait = <T>(step: Promise<T>) => world.complete(step, 30_000, "a step");
  const client = await wait(
    connectTo(portsOf(world.boot(9)), [parseAddress(node.address)], 10_000),
  );
  const queue = client.queue("q");
  await wait(queue.create());
  let calls = 0;
  world.onMessage = (_, { type }) => void (calls += Number(type === "call"));
  for (const link of process.links) (link as SimLink).pause();
  const puts = Promise.all(Array.from({ length: REQUESTS }, () => queue.put(null)));
  await world.run(500);
  assert(calls < REQUESTS / 2, `${calls} calls`);
  await wait(puts);
  assertEquals((await wait(queue.show())).totals.put, REQUESTS);
});

Deno.test("the calls of a lost client are abandoned over several turns", async () => {
  const cluster = await SimCluster.of(1, 1);
  const { world } = cluster;
  const { node } = cluster.member(1);
  let abandoned = 0;
  node.handle("poll", (_, { signal }) => new Promise(() => signal.onabort = () => abandoned++));
  const process = world.boot(9);
  const connecting = connectTo(portsOf(process), [parseAddress(node.address)], 10_000);
  const client = await world.complete(connecting, 1_000, "connecting");
  for (let n = 0; n < REQUESTS; n++) void client.call("poll", null);
  await world.run(100);
  process.kill();
  await world.runUntil(() => abandoned > 0, 1_000);
  assert(abandoned < REQUESTS);
  await world.run(100);
  assertEquals(abandoned, REQUESTS);
});
