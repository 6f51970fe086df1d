import { assert, assertEquals } from "@std/assert";
import type { JsonObject } from "../../../lib/mod.ts";
import { ClusterError, sleep } from "../../../lib/base/core/mod.ts";
import { MasterLog } from "../../../lib/cluster/state/mod.ts";
import { MAX_QUEUES } from "../../../lib/messaging/queues/protocol/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";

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

Deno.test("a request id that is reused for other jobs yields no invented job ids", async () => {
  const { node, wait, queue } = await withQueue();
  const put = async (...jobs: JsonObject[]) =>
    (await wait(node.call("muster.queue", { op: "put", queue: "q", jobs, requestId: "r" })) as {
      jobs: { id: string }[];
    }).jobs;
  await put({ body: 1 });
  const jobs = [...await put({ body: 2 }, { body: 3 }), ...await put({ body: 4, id: "a" })];
  const found = await wait(Promise.all(jobs.map(({ id }) => queue.job(id))));
  assertEquals(found.map(({ body }) => body), [2, 3, 4]);
});

Deno.test("a job put while the clock is briefly behind keeps its TTL and its id", async () => {
  const { world, clock, wait, queue } = await withQueue();
  const put = () => wait(queue.put(null, { id: "a", ttlMs: 3_600_000 }));
  clock.setWall(-30 * 86_400_000);
  const { id } = await put();
  clock.setWall(30 * 86_400_000);
  await world.run(70_000);
  assertEquals([(await wait(queue.job(id))).state, (await put()).duplicate], ["ready", true]);
});

Deno.test("an idle consumer takes over a suspect that waits behind a long job", async () => {
  const { node, wait, queue } = await withQueue();
  const ask = async (op: string, fields = {}) =>
    await wait(node.call("muster.queue", { op, queue: "q", ...fields })) as {
      consumer: string;
      jobs: { id: string; token: string }[];
    };
  await wait(queue.putMany([{ body: "long" }, { body: "suspect" }]));
  const [busy, idle] = [(await ask("open")).consumer, (await ask("open")).consumer];
  const { id, token } = (await ask("take", { consumer: busy, cursor: 0, max: 2 })).jobs[1]!;
  await ask("take", { consumer: busy, cursor: 2, max: 1, settle: [{ token, action: "crash" }] });
  const { jobs } = await ask("take", { consumer: idle, cursor: 0, max: 1 });
  assertEquals(jobs.map((job) => job.id), [id]);
});

Deno.test("after --force-new-cluster, queues and schedules wait for the operator", async () => {
  const cluster = await SimCluster.of(3, 1, { isDurable: true });
  const { world } = cluster;
  const wait = <T>(step: Promise<T>) => world.complete(step, 60_000, "a request");
  const before = cluster.member(1).node;
  await wait(before.queue("q").create());
  await wait(before.schedule("s").set({ queue: "q", everyMs: 3_600_000 }));
  const { id } = await wait(before.queue("q").put(7));
  before.queue("q").work(() => new Promise(() => {}));
  await world.run(3_000);
  for (const { process } of cluster.running) process.kill();
  const { node } = await cluster.start(2, { isForced: true });
  const queue = node.queue("q");
  queue.work(({ body }) => body);
  await world.run(2_000);
  const { paused, counts } = await wait(queue.show());
  assertEquals([paused, counts.ready, (await wait(node.schedule("s").show())).paused], [
    true,
    1,
    true,
  ]);
  await wait(queue.resume());
  assertEquals(await wait(queue.result(id)), 7);
});

Deno.test("without disk space, only checkpoints that grow large are refused", async () => {
  const { wait, queue } = await withQueue();
  const { id } = await wait(queue.put(null));
  const { checkRoom } = MasterLog.prototype;
  using _ = { [Symbol.dispose]: () => MasterLog.prototype.checkRoom = checkRoom };
  queue.work(async (job) => {
    const save = (bytes: number) =>
      job.save("x".repeat(bytes)).then(() => "saved", ({ code }) => code);
    await save(20_000);
    MasterLog.prototype.checkRoom = () => {
      throw new ClusterError("NO_SPACE", "The disk is full");
    };
    return [await save(60_000), await save(20_000), await save(10), await save(1_000)];
  });
  assertEquals(await wait(queue.result(id)), ["NO_SPACE", "saved", "saved", "saved"]);
});

Deno.test("concurrent puts keep their order, and each is refused on its own", async () => {
  const { wait, queue } = await withQueue();
  await wait(queue.alter({ maxJobs: 5 }));
  const [first, repeated] = await wait(Promise.all([
    queue.put(1, { id: "a" }),
    queue.put(1, { id: "a" }),
    queue.putMany([{ body: 2 }]),
    queue.put(3),
  ]));
  assertEquals(repeated, { id: first.id, duplicate: true });
  const puts = [4, NaN, 5, 6].map((body) => queue.put(body).then(() => "ok", ({ code }) => code));
  assertEquals(await wait(Promise.all(puts)), ["ok", "BAD_REQUEST", "ok", "QUEUE_FULL"]);
  assertEquals((await wait(queue.peek())).jobs.map(({ body }) => body), [1, 2, 3, 4, 5]);
});

Deno.test("after a stall, only the put that is refused is in doubt", async () => {
  const cluster = await SimCluster.of(3, 1);
  const wait = <T>(step: Promise<T>) => cluster.world.complete(step, 60_000, "a request");
  const queue = cluster.member(2).node.queue("q");
  await wait(queue.create({ maxJobs: 7 }));
  await cluster.world.run(3_000);
  await wait(Promise.all([queue.put("a"), queue.put("b")]));
  cluster.member(1).process.pause();
  const puts = [0, 1, 2, 3, 4, 5, 6].map((n) =>
    queue.put(n, n === 1 ? { at: 2 ** 45 } : {})
      .then(() => "ok", ({ code, details }) => `${code} ${details?.outcome}`)
  );
  assertEquals(
    await wait(Promise.all(puts)),
    ["ok", "BAD_REQUEST unknown", "ok", "ok", "ok", "ok", "QUEUE_FULL unknown"],
  );
  cluster.member(1).process.resume();
  await cluster.world.run(3_000);
  assertEquals((await wait(queue.peek())).jobs.map(({ body }) => body), ["a", "b", 0, 2, 3, 4, 5]);
});

Deno.test("a retry finds the puts that were stored one by one, also on the next master", async () => {
  const { world, node, wait, queue } = await withQueue(3);
  await world.run(3_000);
  const jobs = [{ body: 1 }, { body: 2 }];
  const request = { op: "put", queue: "q", jobs, requestId: "first", each: true };
  const put = async () =>
    (await wait(node.call<JsonObject>("muster.queue", request, { node: node.id })))["jobs"];
  // A nearly full queue takes them one by one, and then one with room would take them together.
  await wait(queue.alter({ maxJobs: 10 }));
  const reply = await put();
  await wait(queue.alter({ maxJobs: 1_000_000 }));
  assertEquals(await put(), reply);
  await wait(node.transfer("n2"));
  assertEquals(await put(), reply);
  assertEquals((await wait(queue.show())).totals.put, 2);
});

Deno.test("a job is found by its producer's id behind a backlog, long after the window", async () => {
  const { world, wait, queue } = await withQueue();
  await wait(queue.alter({ dedupWindowMs: 1_000 }));
  for (let from = 0; from < 2_500; from += 500) {
    const job = (_: unknown, n: number) => ({ body: 0, id: `r-${from + n}`, delayMs: 3_600_000 });
    await wait(queue.putMany(Array.from({ length: 500 }, job)));
  }
  await world.run(3_000);
  for (const id of ["r-2499", "r-0"]) assertEquals(await wait(queue.cancel(id)), "cancelled");
});

Deno.test("a job whose step has failed for good is cancelled as a workflow", async () => {
  const { world, wait, queue } = await withQueue();
  const worker = queue.work(async (job) => {
    await job.step("hotel", () => Promise.reject(new Error()), { attempts: 1 }).catch(() => {});
    await job.release({ delayMs: 3_600_000 });
  });
  const { id } = await wait(queue.put(null));
  await world.run(1_000);
  await wait(worker.close());
  assertEquals(await wait(queue.cancel(id)), "ready");
});

Deno.test("a move of queued jobs succeeds while consumers take them", async () => {
  const { node, world, clock, wait, queue } = await withQueue(3);
  const other = node.queue("other");
  await wait(other.create());
  await wait(queue.putMany(Array(1_000).fill({ body: null })));
  let ran = 0;
  for (let workers = 1; workers <= 40; workers++) {
    queue.work(() => sleep(clock, workers / 10).then(() => ran++));
  }
  while (ran < 100) await world.run(1);
  const request = { op: "move", queue: "q", to: "other", state: "queued" };
  const { count } = await wait(node.call<{ count: number }>("muster.queue", request));
  await world.run(1_000);
  assert(count > 0);
  assertEquals([ran + count, (await wait(other.show())).counts.ready], [1_000, count]);
});

Deno.test("a cancellation that reaches no failed step does not end rollback", async () => {
  const { node, world, wait, queue } = await withQueue();
  await wait(node.queue("parts").create());
  const parts = Array(1_000).fill({ queue: "parts", body: null });
  queue.work(async (job) => {
    if (job.body === "wide") {
      await Promise.all([1, 2, 3, 4, 5, 6].map((n) => job.children(`${n}`, parts)));
    } else if (job.body === "done") {
      await Promise.race([job.children("all", [{ queue: "q", body: 0 }]), job.sleep("nap", 500)]);
    } else await job.step("a", () => Promise.reject("no"), { attempts: 2, backoffMs: 3_600_000 });
  });
  await wait(queue.putMany(["wide", "done"].map((id) => ({ body: id, id }))));
  await world.run(2_000);
  assertEquals(await wait(queue.cancel("done")), "done");
  assertEquals(await wait(queue.cancel("wide")), "ready");
  await world.run(2_000);
  assertEquals((await wait(node.queue("parts").show())).totals.cancelled, 6_000);
});
