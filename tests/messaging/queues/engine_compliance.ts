import { assert, assertEquals } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { QueueClient } from "../../../lib/messaging/queues/client/mod.ts";
import {
  type Delivery,
  type QueueEngine,
  takesRequestId,
} from "../../../lib/messaging/queues/protocol/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { bodies, type Create, HOUR, numbered, Subject } from "./engine_subject.ts";
import { WORKFLOW_CASES } from "./workflow_compliance.ts";

const CASES: Record<string, (create: Create) => Promise<void>> = {
  async "queues are created, altered, listed and deleted"(create) {
    const q = await create({ attempts: 2 });
    await q.ask("create", { options: { attempts: 2 } });
    assertEquals(await q.refusal("create", { options: { attempts: 3 } }), "QUEUE_EXISTS");
    const { options } = await q.ask("alter", { options: { concurrency: 3 } });
    assertEquals([options.attempts, options.concurrency], [2, 3]);
    const typo = await failureOf(new Subject(q.engine, `x${q.name}`).put({ body: 1 }));
    assertEquals([typo.code, typo.message.includes(`"${q.name}"`)], ["QUEUE_NOT_FOUND", true]);
    await q.put({ body: 1, id: "a" });
    assert((await q.ask("list")).queues.some(({ name }) => name === q.name));
    assertEquals(await q.refusal("delete"), "QUEUE_IN_USE");
    assertEquals(await q.ask("delete", { force: true }), { count: 1 });
    assertEquals(await q.refusal("show"), "QUEUE_NOT_FOUND");
    await q.ask("create");
    await q.put({ body: 2, id: "a" });
    assertEquals(bodies((await q.ask("peek")).jobs), [2]);
  },

  async "the most queues and schedules are listed, with the longest names and topics"(create) {
    const { engine } = await create();
    const client = new QueueClient(systemPorts(), engine, 30_000);
    const long = (n: number) => `${n}`.padEnd(128, "x");
    const names = Array.from({ length: 1_024 - (await client.queues()).length }, (_, n) => long(n));
    const forEach = async (step: (name: string) => Promise<unknown>) => {
      for (let at = 0; at < names.length; at += 32) {
        await Promise.all(names.slice(at, at + 32).map(step));
      }
    };
    const topics = Array.from({ length: 16 }, (_, n) => long(n));
    await forEach((name) => client.queue(name).create({ topics }));
    const scheduled = names.slice(0, 3);
    for (const name of scheduled) await client.schedule(name).set({ queue: name, everyMs: 1e9 });
    const listed = (await client.queues()).map(({ name }) => name);
    assertEquals([listed.length, listed], [1_024, [...new Set(listed)].sort()]);
    const page = await engine.execute({ op: "schedule-list", after: long(0) }, {
      timeoutMs: 30_000,
    });
    assertEquals(page.schedules[0]?.name, long(1));
    for (const name of scheduled) await client.schedule(name).remove();
    await forEach((name) => client.queue(name).delete());
  },

  async "bodies and results come back unchanged"(create) {
    const q = await create();
    const values = [null, "", "\u0000'\"\\ \ud800 😀", 1e308, { b: [false, {}], a: 0.1 }];
    await q.put(...values.map((body) => ({ body })));
    const jobs = await (await q.open()).take();
    assertEquals(bodies(jobs), values);
    for (const job of jobs) {
      const waiting = q.ask("result", { id: job.id, waitMs: 20_000 });
      await q.settle(job, "done", { result: job.body });
      assertEquals((await waiting).result, job.body);
    }
    assertEquals(await q.counts(), { done: 5 });
  },

  async "large bodies arrive a frame at a time"(create) {
    const q = await create();
    const values = ["x".repeat(524_286), '"'.repeat(250_000), "€".repeat(170_000)];
    for (const body of values) await q.put({ body });
    assertEquals((await q.ask("peek")).jobs.length, 1);
    const { take } = await q.open();
    for (const body of values) assertEquals(bodies(await take()), [body]);
  },

  async "a repeated request or id enqueues nothing"(create) {
    const q = await create();
    const request = {
      jobs: [{ body: 1, id: "a" }, { body: 2, id: "a" }, { body: 3 }],
      requestId: "r",
    };
    const first = await q.ask("put", request);
    assertEquals(first.jobs.map(({ duplicate }) => duplicate), [false, true, false]);
    for (const job of await (await q.open()).take()) await q.settle(job, "done");
    assertEquals(await q.ask("put", request), first);
    assertEquals(await q.put({ body: 4, id: "a" }), [first.jobs[0]!.id]);
    assertEquals(await q.counts(), { done: 2 });
  },

  async "an id outlasts its window until its job has finished"(create) {
    const q = await create({ dedupWindowMs: 0 });
    const ids = await q.put({ body: 1, id: "a" });
    const job = await (await q.open()).next();
    assertEquals(await q.put({ body: 2, id: "a" }), ids);
    await q.settle(job, "done");
    // A new sample of the voters' clocks can set the cluster's time back to before the first put.
    const end = performance.now() + 5_000;
    while ((await q.put({ body: 3, id: "a" }))[0] === ids[0]) assert(performance.now() < end);
    assertEquals(await q.counts(), { ready: 1, done: 1 });
  },

  async "by default an id holds while its job is dead or its result is kept"(create) {
    for (const options of [{}, { unique: true }]) {
      const q = await create(options);
      await q.ask("alter", { options: { dedupWindowMs: 0 } });
      const names = ["done", "dead", "cancelled", "purged"];
      const put = () => q.put(...names.map((id) => ({ body: id, id })));
      const ids = await put();
      await q.ask("cancel", { id: "cancelled" });
      await q.ask("purge", { ids: ["purged"] });
      const { next } = await q.open();
      await q.settle(await next(), "done");
      await q.settle(await next(), "dead");
      // A queue that asks for `unique` alone wants the next job once one has ended.
      const isKept = !("unique" in options);
      await q.ask("create", { options: { keepIds: isKept } });
      assertEquals((await put()).map((id, at) => id === ids[at]), [isKept, isKept, false, false]);
      const job = await next();
      const then = { jobs: [{ queue: q.name, body: 0, id: job.body as string }] };
      const { jobs } = await q.ask("complete", { token: job.token, then });
      assertEquals(jobs[0]?.duplicate, false);
    }
  },

  async "a job hands its id to its successor, and a queue may opt out of holding ids"(create) {
    const q = await create({ dedupWindowMs: 0 });
    await q.put({ body: 1, id: "a" });
    const { next } = await q.open();
    const then = { jobs: [{ queue: q.name, body: 2, id: "a" }] };
    const { jobs } = await q.ask("complete", { token: (await next()).token, then });
    assertEquals([jobs[0]?.duplicate, (await next()).body], [false, 2]);
    const plain = await create({ unique: false });
    assertEquals((await plain.ask("create")).options.unique, false);
  },

  async "a consumer that only fails gets one job at a time, until it heals"(create) {
    const q = await create();
    const [broken, healthy] = [await q.open(), await q.open()];
    await q.put(...numbered(12));
    const failAll = async (jobs: Delivery[]) => {
      for (const job of jobs) await q.settle(job, "fail");
      return bodies(jobs);
    };
    assertEquals(await failAll(await broken.take(1)), [0]);
    // It is alone, so nothing holds it back.
    assertEquals(await failAll(await broken.take(1)), [0]);
    const [busy] = await healthy.take(1);
    assertEquals(await failAll(await broken.take(1)), [1]);
    assertEquals(await failAll(await broken.take(1_000, 5_000)), [2]);
    const probe = await broken.take(1_000, 5_000);
    assertEquals(bodies(probe), [3]);
    await q.settle(probe[0], "done");
    await q.settle(busy, "done");
    const share = await broken.take(4);
    assertEquals(share.length, 4);
    // Once jobs fail everywhere, nobody is held back.
    await failAll([...share, ...await healthy.take()]);
    assertEquals((await broken.take()).length, 10);
  },

  async "a take that follows a failure at once does not get that job back"(create) {
    const q = await create();
    const [broken, healthy] = [await q.open(), await q.open()];
    await q.put(...numbered(3));
    await healthy.take(1);
    const [first, second] = await broken.take(2);
    await q.settle(first, "fail");
    const [, taken] = await Promise.all([q.settle(second, "fail"), broken.take(1)]);
    assertEquals(bodies(taken), []);
  },

  async "priority comes first, but a key keeps its order across retries"(create) {
    const q = await create({ backoffMs: HOUR });
    await q.put({ body: "k1", key: "k" }, { body: "low" }, { body: "k2", key: "k", priority: 9 }, {
      body: "high",
      priority: 5,
    });
    const { take, next } = await q.open();
    const jobs = await take();
    assertEquals(bodies(jobs), ["high", "k1", "low"]);
    await q.settle(jobs[1], "fail");
    assertEquals(bodies(await take()), []);
    await q.ask("retry", { state: "delayed" });
    const again = await next();
    assertEquals([again.body, again.attempt], ["k1", 2]);
    await q.settle(again, "dead");
    assertEquals(bodies(await take()), ["k2"]);
    await q.ask("retry", { state: "dead" });
    assertEquals(bodies(await take()), []);
  },

  async "each key keeps its order through every command, however it is split into batches"(create) {
    for (const seed of [1, 2, 3]) {
      const random = new SeededRandom(seed);
      const pick = <T>(...items: T[]) => items[randomBelow(random, items.length)] as T;
      // `line` has a queue's unfinished jobs, in the order of their arrival or revival.
      const side = async () => {
        const q = await create({ attempts: 1_000, backoffMs: HOUR });
        const line: { id: string; key: string; isDead: boolean }[] = [];
        return { q, line, consumer: await q.open(), held: [] as Delivery[] };
      };
      const sides = [await side(), await side()];
      for (let step = 0; step < 120; step++) {
        const [from, to] = pick(sides, sides.toReversed()) as [typeof sides[0], typeof sides[0]];
        const { q, line, held } = from;
        const where = `seed ${seed}, step ${step}`;
        const remove = (id: string) => line.splice(line.findIndex((job) => job.id === id), 1)[0]!;
        const inState = async (state: "ready" | "delayed" | "dead") => {
          const { jobs } = await q.ask("peek", { state, limit: 1_000 });
          return line.filter(({ id }) => jobs.some((job) => job.id === id));
        };
        const put = async () => {
          const jobs = numbered(3).map(({ body }) => ({
            body,
            key: pick("k", "l"),
            priority: pick(0, 9),
            delayMs: pick(0, 0, HOUR, 2 * HOUR, 3 * HOUR),
          }));
          const ids = await q.put(...jobs);
          line.push(...jobs.map(({ key }, at) => ({ id: ids[at]!, key, isDead: false })));
        };
        const take = async () => {
          for (const job of await from.consumer.take()) {
            assertEquals(job.id, line.find((it) => it.key === job.key && !it.isDead)?.id, where);
            assert(held.every(({ key }) => key !== job.key), where);
            held.push(job);
          }
        };
        const settle = async () => {
          for (const job of held.splice(0, pick(1, 2))) {
            const action = pick("done", "fail", "release", "dead", "dead", "dead");
            await q.settle(job, action);
            if (action === "done") remove(job.id);
            if (action === "dead") line.find(({ id }) => id === job.id)!.isDead = true;
          }
        };
        const bulk = async () => {
          const op = pick("retry", "retry", "move", "move", "purge");
          const state = op === "retry" ? pick("delayed", "dead") : pick("ready", "delayed", "dead");
          const before = await inState(state);
          await q.ask(op, { state, limit: pick(1, 2, 5), ...op === "move" && { to: to.q.name } });
          const left = await inState(state);
          for (const job of before.filter((job) => !left.includes(job))) {
            const earlier = before.slice(0, before.indexOf(job));
            assert(!earlier.some((it) => it.key === job.key && left.includes(it)), where);
            if (op === "retry" && state === "delayed") continue;
            remove(job.id).isDead = false;
            if (op !== "purge") (op === "move" ? to : from).line.push(job);
          }
        };
        const other = pick(
          async () => {
            const job = pick(...line.filter(({ id }) => held.every((it) => it.id !== id)));
            if (job !== undefined) await q.ask("cancel", { id: remove(job.id).id });
          },
          async () => {
            await q.ask("close", { consumer: from.consumer.consumer });
            [from.consumer, from.held] = [await q.open(), []];
          },
          () => q.ask("pause").then(take).then(() => q.ask("resume")),
          () => q.ask("alter", { options: { concurrency: pick(null, 1, 5) } }),
        );
        await pick<() => Promise<unknown>>(put, take, take, settle, settle, bulk, bulk, other)();
      }
    }
  },

  async "ready and delayed jobs move together, in the order of their key"(create) {
    for (const limit of [1, 2, 1_000]) {
      const [q, other] = [await create(), await create()];
      const delays = [0, HOUR, 0, 3 * HOUR, 2 * HOUR, 0];
      await q.put(...delays.map((delayMs, body) => ({ body, key: "k", delayMs })), { body: "-" });
      for (let left = 7; left > 0; left -= limit) {
        const move = { state: "queued", limit, to: other.name, requestId: `${left}` } as const;
        const count = Math.min(limit, left);
        assertEquals(await q.ask("move", move), { count, remaining: left - count });
        assertEquals((await q.ask("move", move)).count, count);
      }
      await other.ask("retry", { state: "delayed" });
      const { next } = await other.open();
      const ran = [];
      for (const _ of numbered(7)) {
        const job = await next();
        if (job.key !== undefined) ran.push(job.body);
        await other.settle(job, "done");
      }
      assertEquals(ran, [0, 1, 2, 3, 4, 5]);
      await q.put({ body: 0 }, { body: 1, delayMs: HOUR });
      assertEquals(await q.ask("purge", { state: "queued" }), { count: 2, remaining: 0 });
    }
  },

  async "dead jobs are revived in the order of their key, not of their deaths"(create) {
    const q = await create();
    const [, id] = await q.put({ body: 1, key: "k" }, { body: 2, key: "k", ttlMs: 1 });
    await q.ask("result", { id: id!, waitMs: 20_000 });
    const { next } = await q.open();
    await q.settle(await next(), "fail");
    await q.settle(await next(), "dead");
    assertEquals(await q.ask("retry", { state: "dead", limit: 1 }), { count: 1, remaining: 1 });
    await q.ask("retry", { state: "dead", limit: 1 });
    assertEquals((await next()).body, 1);
  },

  async "a lost reply is repeated, and a repeated settlement is recognised"(create) {
    const q = await create();
    await q.put(...numbered(3));
    const { consumer, take } = await q.open();
    const lost = await q.ask("take", { consumer, cursor: 0, max: 2 });
    const jobs = [...await take(1), ...await take(1)];
    assertEquals(jobs, lost.jobs);
    assertEquals(await q.settle(jobs[0]!, "done"), undefined);
    const repeated = await q.settle(jobs[0]!, "fail");
    assertEquals([repeated?.code, repeated?.details], ["NOT_HELD", { settled: true }]);
    await q.ask("close", { consumer });
    assertEquals((await (await q.open()).take()).map(({ body, attempt }) => [body, attempt]), [[
      1,
      1,
    ], [2, 1]]);
  },

  async "a silent consumer loses its job, and its token is stale"(create) {
    const q = await create({ leaseMs: 2_000 });
    const [id] = await q.put({ body: 1 });
    const silent = await q.open();
    const stale = await silent.next();
    await q.ask("alter", { options: { leaseMs: HOUR } });
    await (await q.open()).next();
    assertEquals((await q.settle(stale, "done"))?.details, { settled: false });
    assertEquals(await q.refusal("save", { token: stale.token, checkpoint: 1 }), "NOT_HELD");
    assertEquals(await q.refusal("heartbeat", { consumer: silent.consumer }), "LEASE_NOT_FOUND");
    const { state, losses, failures } = await q.ask("job", { id });
    assertEquals([state, losses, failures], ["running", 1, 0]);
  },

  async "a failing job keeps its checkpoint, dies with its error, and can be revived"(create) {
    const q = await create({ attempts: 2, backoffMs: 20 });
    const [id] = await q.put({ body: 1 });
    const { next } = await q.open();
    const first = await next();
    await q.ask("save", { token: first.token, checkpoint: "new", progress: 50, version: 2 });
    await q.ask("save", { token: first.token, checkpoint: "old", version: 1 });
    assertEquals((await q.ask("job", { id })).progress, 50);
    await q.settle(first, "fail");
    await q.settle(await next(), "fail", { error: "boom" });
    const { state, reason, error, body } = await q.ask("job", { id });
    assertEquals([state, reason, error, body], ["dead", "failures", "boom", 1]);
    await q.ask("retry", { ids: [id] });
    const { attempt, checkpoint } = await next();
    assertEquals([attempt, checkpoint], [1, "new"]);
  },

  async "after a shared crash suspects run alone, and only the culprit dies"(create) {
    const q = await create();
    const [poison] = await q.put(...numbered(3));
    const { take } = await q.open();
    for (const job of await take()) await q.settle(job, "crash");
    for (let run = 0; run < 5; run++) {
      const jobs = await take();
      assertEquals([jobs.length, jobs[0].suspect], [1, true]);
      await q.settle(jobs[0], jobs[0].id === poison ? "crash" : "done");
    }
    assertEquals(await q.counts(), { dead: 1, done: 2 });
    assertEquals((await q.ask("job", { id: poison })).reason, "crashes");
  },

  async "delays pass, and a TTL makes a waiting job dead"(create) {
    const q = await create();
    const [id] = await q.put({ body: 0, ttlMs: 10 }, { body: 1, delayMs: HOUR }, {
      body: 2,
      delayMs: 100,
    });
    assertEquals((await q.ask("result", { id, waitMs: 20_000 })).reason, "expired");
    const { body, at, createdAt } = await q.ask("job", { id: (await (await q.open()).next()).id });
    assertEquals([body, at - createdAt >= 100], [2, true]);
    assertEquals(await q.counts(), { delayed: 1, running: 1, dead: 1 });
  },

  async "pause, concurrency and rate hold across consumers"(create) {
    const q = await create({ concurrency: 2, rate: { limit: 3, perMs: HOUR } });
    await q.ask("pause");
    await q.put(...numbered(9));
    const [a, b] = [await q.open(), await q.open()];
    assertEquals(bodies(await a.take()), []);
    await q.ask("resume");
    const jobs = (await Promise.all([a.take(), b.take()])).flat();
    assertEquals(jobs.length, 2);
    for (const job of jobs) await q.settle(job, "done");
    assertEquals(bodies(await b.take()), [2]);
  },

  async "cancel removes a waiting job, and signals a running one"(create) {
    const q = await create();
    const ids = await q.put(...numbered(2));
    const { consumer, next } = await q.open();
    const job = await next();
    assertEquals(await Promise.all(ids.map((id) => q.ask("cancel", { id }))), [
      { state: "running" },
      { state: "cancelled" },
    ]);
    assertEquals((await q.ask("heartbeat", { consumer })).cancelled, [job.token]);
    await q.settle(job, "fail");
    assertEquals((await q.ask("result", { id: job.id })).state, "cancelled");
    assertEquals(await q.counts(), {});
  },

  async "a full queue refuses whole batches and completions, and still drains"(create) {
    const [q, other] = [await create({ maxJobs: 1, maxIds: 1 }), await create({ maxBytes: 100 })];
    assertEquals(await q.refusal("put", { jobs: numbered(2) }), "QUEUE_FULL");
    await q.put({ body: 0, id: "a" });
    const { token } = await (await q.open()).next();
    const successor = { queue: q.name, body: 1 };
    for (
      const jobs of [[successor, { queue: other.name, body: "x".repeat(100) }], [{
        ...successor,
        id: "b",
      }]]
    ) {
      assertEquals(await q.refusal("complete", { token, then: { jobs } }), "QUEUE_FULL");
    }
    assertEquals(await q.counts(), { running: 1 });
    await q.ask("complete", { token, then: { jobs: [successor, { queue: other.name, body: 2 }] } });
    assertEquals([await q.counts(), await other.counts()], [{ ready: 1, done: 1 }, { ready: 1 }]);
  },

  async "jobs are paged, moved and purged in batches"(create) {
    const [q, other] = [await create(), await create()];
    const [id] = await q.put(...numbered(1_000));
    await q.put(...numbered(10));
    const first = await q.ask("peek", { limit: 3 });
    assertEquals(await q.ask("move", { state: "ready", limit: 3, to: other.name }), {
      count: 3,
      remaining: 1_007,
    });
    assertEquals(bodies((await q.ask("peek", { limit: 2, after: first.next! })).jobs), [3, 4]);
    assertEquals(await q.refusal("job", { id }), "JOB_NOT_FOUND");
    const moved = await other.ask("peek");
    assertEquals([bodies(moved.jobs), moved.jobs[0]?.id, moved.next], [[0, 1, 2], id, null]);
    assertEquals(await q.ask("purge", { state: "ready" }), { count: 1_000, remaining: 7 });
  },

  async "a repeated bulk request changes nothing more"(create) {
    const q = await create();
    await q.put(...numbered(5));
    const purge = () => q.ask("purge", { state: "ready", limit: 2, requestId: "r" });
    assertEquals(await purge(), await purge());
    assertEquals(await q.counts(), { ready: 3 });
  },

  async "a suspect waits for its consumer's other jobs, and can be cancelled meanwhile"(create) {
    const q = await create();
    await q.put(...numbered(4));
    const { take } = await q.open();
    const [busy, ...suspects] = await take(3);
    for (const job of suspects) await q.settle(job, "crash");
    assertEquals(bodies(await take()), []);
    assertEquals(await q.ask("cancel", { id: suspects[0].id }), { state: "cancelled" });
    assertEquals(bodies(await take()), []);
    assertEquals(bodies((await q.ask("peek", { state: "running" })).jobs), [0, 2]);
    await q.settle(busy, "done");
    assertEquals(bodies(await take()), [2]);
  },

  async "an overlap or a full queue makes a schedule miss"(create) {
    for (const [overlap, reason] of [["skip", "not finished"], ["allow", "limit"]] as const) {
      const q = await create({ maxJobs: 1 });
      const { name } = q;
      let info = await q.ask("schedule-set", {
        name,
        options: { queue: name, everyMs: 100, overlap },
      });
      const { next, take } = await q.open();
      await next();
      for (let polls = 0; polls < 300 && info.misses === 0; polls++) {
        await take(1, 100);
        info = await q.ask("schedule-show", { name });
      }
      await q.ask("schedule-remove", { name });
      assertEquals([info.runs, info.lastMiss?.reason.includes(reason)], [1, true]);
    }
  },

  async "an interval enqueues each occurrence once"(create) {
    const q = await create();
    const { name } = q;
    const options = {
      queue: name,
      everyMs: 100,
      body: "tick",
      missed: "all",
      overlap: "allow",
    } as const;
    const first = (await q.ask("schedule-set", { name, options })).next!;
    const { next } = await q.open();
    for (const at of [first, first + 100, first + 200]) {
      assertEquals((await next()).schedule, { name, at });
    }
    const { runs } = await q.ask("schedule-pause", { name });
    assertEquals((await q.ask("show")).totals.put, runs);
    await q.ask("schedule-remove", { name });
    assertEquals(await q.refusal("schedule-show", { name }), "SCHEDULE_NOT_FOUND");
  },

  async "a cron schedule is validated, and can be run by hand"(create) {
    const q = await create();
    const { name } = q;
    for (
      const bad of [{ cron: "0 0 30 2 *" }, { cron: "61 * * * *" }, { cron: "03:00" }, {
        cron: "@daily",
        timeZone: "Mars/Base",
      }]
    ) {
      assertEquals(
        await q.refusal("schedule-set", { name, options: { queue: name, ...bad } }),
        "BAD_REQUEST",
      );
    }
    const options = { queue: name, cron: "0 3 29 2 *", timeZone: "Asia/Kolkata" };
    const { next } = await q.ask("schedule-set", { name, options });
    assertEquals(new Date(next!).toISOString().slice(5, 16), "02-28T21:30");
    const run = () => q.ask("schedule-run", { name, requestId: "r" });
    assertEquals(await run(), await run());
    await q.ask("schedule-pause", { name });
    const resumed = await q.ask("schedule-resume", { name });
    assertEquals([resumed.paused, resumed.next, resumed.runs], [false, next, 1]);
  },
};

/** Checks what every queue engine must do, each case on queues of its own. */
export async function checkQueueEngine(t: Deno.TestContext, remote: QueueEngine): Promise<void> {
  const engine: QueueEngine = {
    // A client sends a slow request again, so it needs the id that a library would give it.
    execute: (request, caller) =>
      remote.execute(
        takesRequestId(request) ? { requestId: crypto.randomUUID(), ...request } : request,
        caller,
      ),
  };
  const create: Create = async (options) => {
    const subject = new Subject(engine, crypto.randomUUID());
    await subject.ask("create", { options: { leaseMs: HOUR, backoffMs: 0, ...options } });
    return subject;
  };
  for (const [name, check] of Object.entries(CASES)) await t.step(name, () => check(create));
  for (const [name, check] of Object.entries(WORKFLOW_CASES)) {
    await t.step(name, () => check(create));
  }
}
