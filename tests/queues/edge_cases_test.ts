import { assert, assertEquals } from "@std/assert";
import type { JsonObject } from "../../lib/mod.ts";
import { MAX_QUEUES } from "../../lib/queues/protocol/mod.ts";
import { SimCluster } from "../sim/sim_cluster.ts";

/** A simulated cluster with the queue "q", seen from its master. */
async function withQueue(members = 1) {
  const cluster = await SimCluster.of(members, 1);
  const { world } = cluster;
  const { node, process } = cluster.member(1);
  const wait = <T>(step: Promise<T>) => world.complete(step, 60_000, "a request");
  const queue = node.queue("q");
  await wait(queue.create());
  await world.run(100);
  return { world, node, clock: process.clock, wait, queue };
}

Deno.test("busy schedules starve neither each other nor delayed jobs", async () => {
  const { world, node, wait, queue } = await withQueue();
  const { id } = await wait(queue.put(null, { delayMs: 300 }));
  await wait(
    Promise.all(
      Array.from(
        { length: 120 },
        (_, n) => node.schedule(`s${n}`).set({ queue: "q", everyMs: 100 }),
      ),
    ),
  );
  await world.run(600);
  assertEquals((await wait(queue.job(id))).state, "ready");
  assert((await wait(node.schedules())).every(({ runs }) => runs > 0));
});

Deno.test("occurrences that are due together do not overlap", async () => {
  const { world, node, clock, wait } = await withQueue();
  await wait(node.schedule("s").set({ queue: "q", everyMs: 1_000 }));
  clock.setWall(4_000);
  await world.run(1_500);
  assertEquals((await wait(node.schedule("s").show())).runs, 1);
});

Deno.test("resuming a schedule on a slightly slower clock repeats no occurrence", async () => {
  const { world, node, clock, wait } = await withQueue();
  const schedule = node.schedule("s");
  await import("npm:croner@11.2.0");
  const { next } = await wait(schedule.set({ queue: "q", cron: "* * * * *", overlap: "allow" }));
  await world.run(next! - clock.wallTime() + 500);
  clock.setWall(-3_000);
  await wait(schedule.pause());
  assertEquals((await wait(schedule.resume())).next, next! + 60_000);
});

Deno.test("a repeated bulk request acts once, and repeats its count", async () => {
  const { node, wait, queue } = await withQueue();
  await wait(node.queue("other").create());
  const jobs = await wait(queue.putMany(Array(9).fill({ body: null, delayMs: 60_000 })));
  const first = { state: "delayed", limit: 1 };
  const requests = [{ op: "purge", ...first }, { op: "retry", ...first }, {
    op: "move",
    to: "other",
    ids: [jobs[8]!.id],
  }];
  for (const request of requests) {
    const send = () =>
      wait(node.call("muster.queue", { ...request, queue: "q", requestId: "r" } as JsonObject));
    assertEquals(await send(), await send());
  }
  const { counts } = await wait(queue.show());
  assertEquals([counts.ready, counts.delayed], [1, 6]);
});

Deno.test("metrics fit a message with the most queues, and keep those that have jobs", async () => {
  const { node, wait } = await withQueue();
  const names = Array.from({ length: MAX_QUEUES - 1 }, (_, n) => `customer-notifications-${n}`);
  await wait(Promise.all(names.map((name) => node.queue(name).create())));
  await wait(node.queue(names.at(-1)!).put(null));
  const text = JSON.stringify(await node.call("muster.metrics", null, { node: node.id }));
  assert(text.length < 2 ** 20, `${text.length} bytes`);
  assert(text.includes(names.at(-1)!));
});
