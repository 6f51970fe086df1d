import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError, DRAIN_MS, LEASE_STEP_MS } from "../../../../lib/base/core/mod.ts";
import type { Job } from "../../../../lib/messaging/queues/client/mod.ts";
import { settle } from "../../../support/settle.ts";
import { later, outcomeOf, ScriptedEngine } from "./scripted_engine.ts";

const done = (token: string) => ({ token, action: "done" });
const released = (token: string) => ({ token, action: "release" });

/** A worker whose handlers run until the test finishes them. */
async function start(concurrency = 1, leaseMs?: number) {
  const engine = new ScriptedEngine();
  const jobs: Job[] = [];
  const ends: ((result: unknown) => void)[] = [];
  const reasons: (string | undefined)[] = [];
  const handler = (job: Job) => {
    const [at, { signal }] = [jobs.push(job) - 1, job];
    signal.addEventListener("abort", () => reasons[at] = signal.reason.code);
    return new Promise((resolve) => ends.push(resolve));
  };
  const worker = await engine.work(handler, { concurrency }, leaseMs);
  const finish = (tokens: number[], result?: unknown) => {
    for (const token of tokens) ends[token - 1]!(result);
    return settle();
  };
  const aborts = () => jobs.map((_, at) => reasons[at]);
  return { engine, worker, jobs, finish, aborts };
}

Deno.test("a worker takes jobs for its free slots, and settles with the next take", async () => {
  const { engine, finish } = await start(2);
  const take = { op: "take", queue: "q", consumer: "c", workflows: true };
  assertEquals(await engine.deliver(2), { ...take, cursor: 0, max: 2, settle: [], waitMs: 5_000 });
  assertEquals(engine.ops, []);
  await finish([1, 2]);
  const settle = [done("1"), done("2")];
  assertEquals(await engine.deliver(1), { ...take, cursor: 2, max: 2, settle, waitMs: 0 });
  assertEquals([...engine.calls][0]?.caller.timeoutMs, 15_000, "a poll has its wait in addition");
  assertEquals(await engine.deliver(0), { ...take, cursor: 3, max: 1, settle: [], waitMs: 5_000 });
  assertEquals([engine.ops, engine.errors], [["take"], []]);
});

Deno.test("settlements do not wait for a poll, and go one request at a time", async () => {
  const { engine, finish } = await start(4);
  await engine.deliver(3);
  await finish([1]);
  await finish([2]);
  await engine.deliver(0);
  await finish([3]);
  assertEquals(engine.ops, ["settle"]);
  assertEquals((await engine.answer("settle"))["settle"], [done("1")]);
  assertEquals((await engine.deliver(2))["settle"], [done("2"), done("3")]);
  await finish([4]);
  await engine.answer("settle");
  assertEquals(engine.ops, ["take"], "still one poll");
});

Deno.test("while large jobs wait, two takes share the free slots", async () => {
  const { engine, worker, jobs, finish } = await start(6);
  const reply = (...tokens: number[]) => ({
    jobs: tokens.map((token) => ({ id: `${token}`, token: `${token}`, attempt: 1, body: null })),
    cursor: tokens.at(-1),
    runTimeoutMs: 60_000,
    refused: {},
    ahead: 2,
  });
  const takes = () =>
    Array.from(engine.calls, ({ request }) => [request["cursor"], request["max"]]);
  await engine.answer("take", reply(1, 2, 3));
  assertEquals(takes(), [[3, 2], [5, 1]]);
  const first = await engine.next("take");
  await engine.answer("take", reply(6));
  assertEquals(jobs.length, 3, "a reply that overtakes another waits for it");
  await first.reply(reply(4, 5));
  assertEquals([jobs.map(({ id }) => id).join(""), takes()], ["123456", []]);

  await finish([1, 2, 3, 4]);
  assertEquals(takes(), [[6, 2], [8, 2]]);
  await engine.answer("take", reply(7));
  assertEquals(takes(), [[8, 2]], "no take follows one whose cursor is wrong");
  await (await engine.next("take")).fail("BAD_REQUEST");
  assertEquals([takes(), engine.errors], [[[7, 3]], []]);

  await engine.answer("take", reply(8, 9, 10));
  await finish([5, 6]);
  await finish([7, 8, 9, 10]);
  void worker.close();
  await engine.answer("take", reply(11, 12));
  assertEquals(engine.ops, ["take"], "it does not close before its settlements are confirmed");
  await engine.answer("take", reply(13, 14));
  assertEquals([engine.ops, jobs.length], [["close"], 10]);
});

Deno.test("large results are settled in several requests", async () => {
  const { engine, finish } = await start(5);
  await engine.deliver(5);
  await finish([1, 2, 3, 4, 5], "x".repeat(50_000));
  const sizeOfNext = async () => ((await engine.deliver(0))["settle"] as unknown[]).length;
  assertEquals([await sizeOfNext(), await sizeOfNext()], [4, 1]);
});

Deno.test("a settlement is repeated after an outage, and only a real refusal is reported", async () => {
  const { engine, finish } = await start(3);
  await engine.deliver(2);
  await finish([1, 2]);
  await (await engine.next("settle")).fail("UNAVAILABLE");
  await engine.pass(249);
  assertEquals(engine.ops, ["take"]);
  await engine.pass(1);
  const notHeld = (settled: boolean) => ({ code: "NOT_HELD", message: "", details: { settled } });
  const request = await engine.answer("settle", {
    refused: { 1: notHeld(true), 2: notHeld(false) },
  });
  assertEquals(request["settle"], [done("1"), done("2")]);
  assertEquals(engine.errors, ["UNAVAILABLE", "NOT_HELD"]);
});

Deno.test("a take that is refused stops the worker, which still tries to settle", async () => {
  const { engine, worker, finish, aborts } = await start(2);
  await engine.deliver(2);
  await finish([1]);
  await (await engine.next("take")).fail("FORBIDDEN");
  const settle = await engine.next("settle");
  assertEquals([settle.request["settle"], aborts()], [[done("1")], [undefined, "FORBIDDEN"]]);
  await settle.fail("QUEUE_NOT_FOUND");
  await engine.pass(DRAIN_MS + 1_000);
  assertEquals([engine.ops, await outcomeOf(worker.closed)], [["close"], "pending"]);
  await engine.answer("close");
  assertEquals(await outcomeOf(worker.closed), "FORBIDDEN");
  assertEquals([engine.errors, engine.clock.due], [["FORBIDDEN", "QUEUE_NOT_FOUND"], []]);
});

Deno.test("heartbeats renew the lease from when they were sent, and bring cancellations", async () => {
  const { engine, aborts } = await start(2, 900 + LEASE_STEP_MS);
  await engine.deliver(2);
  await engine.pass(299);
  assertEquals(engine.ops, []);
  await engine.pass(101);
  await engine.answer("heartbeat", { cancelled: ["2", "unknown"] });
  assertEquals(aborts(), [undefined, "CANCELLED"]);
  await engine.pass(300);
  await (await engine.next("heartbeat")).fail("UNAVAILABLE");
  await engine.pass(499);
  assertEquals([engine.ops, aborts()], [["heartbeat"], [undefined, "CANCELLED"]]);
  await engine.pass(1);
  assertEquals(aborts(), ["LEASE_NOT_FOUND", "CANCELLED"]);
  assertEquals(engine.errors, ["UNAVAILABLE", "LEASE_NOT_FOUND"]);
});

Deno.test("after a lost lease, a new consumer gets a slot once the old handler stops", async () => {
  const { engine, finish } = await start();
  await engine.deliver(1);
  await engine.pass(1_000);
  await (await engine.next("heartbeat")).fail("LEASE_NOT_FOUND");
  assertEquals(engine.ops, []);
  await engine.pass(1_000);
  await engine.answer("open", { consumer: "d", leaseMs: 100_000 });
  assertEquals(engine.ops, []);
  await finish([1]);
  assertEquals((await engine.answer("settle"))["settle"], [released("1")]);
  assertEquals((await engine.answer("close"))["consumer"], "c");
  assertEquals((await engine.deliver(0))["consumer"], "d");
});

Deno.test("jobs that arrive after the lease has ended are not run, even if the timer is late", async () => {
  const { engine, jobs } = await start(1, 5_000);
  engine.clock.time = 5_000 - LEASE_STEP_MS;
  await engine.deliver(1);
  assertEquals([jobs, engine.ops, engine.errors], [[], ["close"], ["LEASE_NOT_FOUND"]]);
});

Deno.test("the run timeout fails the jobs that still run, even if they then return", async () => {
  const { engine, jobs, finish, aborts } = await start(2);
  await engine.pass(100);
  await engine.deliver(2, {}, 500);
  await finish([1]);
  await engine.deliver(0);
  await engine.pass(499);
  assertEquals([aborts(), Reflect.get(jobs[1]!, "deadline")], [[undefined, undefined], 600]);
  await engine.pass(1);
  await finish([2], "late");
  assertEquals(aborts(), [undefined, "TIMEOUT"]);
  assertEquals((await engine.answer("settle"))["settle"], [
    { token: "2", action: "fail", error: "The job ran longer than 500 ms" },
  ]);
});

Deno.test("finished jobs and empty polls leave no timers behind", async () => {
  const { engine, finish } = await start();
  const idle = engine.clock.due;
  await engine.deliver(1);
  await finish([1]);
  await engine.deliver(0);
  assertEquals(engine.clock.due, idle);
});

Deno.test("close stops polling, and waits for running jobs and their settlements", async () => {
  const { engine, worker, finish, aborts } = await start(2, 1e9);
  await engine.deliver(1, {}, 1e9);
  const closing = worker.close({ timeoutMs: Infinity });
  await settle();
  assertEquals(engine.ops, []);
  await engine.pass(60_000);
  await finish([1]);
  assertEquals([engine.ops, aborts()], [["heartbeat", "settle"], [undefined]]);
  await engine.answer("settle");
  assertEquals([engine.ops, await outcomeOf(closing)], [["close"], "pending"]);
  await (await engine.next("close")).fail("UNAVAILABLE");
  assertEquals([await outcomeOf(closing), await outcomeOf(worker.closed)], [undefined, undefined]);
  assertEquals([engine.errors, engine.clock.due, engine.client.drain()], [[], [], undefined]);
});

Deno.test("a drain aborts handlers after its timeout, and leaves them a second later", async () => {
  const { engine, finish, aborts } = await start(2);
  await engine.deliver(2);
  const draining = engine.client.drain(100)!;
  await engine.pass(99);
  assertEquals(aborts(), [undefined, undefined]);
  await engine.pass(1);
  assertEquals(aborts(), ["SHUTTING_DOWN", "SHUTTING_DOWN"]);
  await finish([1]);
  assertEquals((await engine.answer("settle"))["settle"], [released("1")]);
  await engine.pass(999);
  assertEquals(engine.ops, ["heartbeat"]);
  await engine.pass(1);
  await engine.answer("close");
  assertEquals([await outcomeOf(draining), engine.clock.due], [[undefined], []]);
});

Deno.test("stopping the client closes consumers at once, and fails later settlements", async () => {
  const { engine, worker, jobs, aborts } = await start();
  await engine.deliver(1);
  engine.client.stop();
  engine.client.stop();
  assertEquals([await outcomeOf(jobs[0]!.done()), aborts()], ["SHUTTING_DOWN", ["SHUTTING_DOWN"]]);
  await engine.answer("close");
  assertEquals([await outcomeOf(worker.closed), engine.ops], [undefined, []]);
  assertEquals([engine.errors, engine.clock.due], [[], []]);
  assertThrows(() => engine.queue.work(() => {}), ClusterError, "stopped");
});

Deno.test("a worker opens again after an outage, but not after a permanent error", async () => {
  const engine = new ScriptedEngine();
  const plan = { queue: "q", service: "s", handler() {}, concurrency: () => 1 };
  const closed = later(engine.client.startWorker(plan).closed);
  await (await engine.next("open")).fail("NO_QUORUM");
  await engine.pass(250);
  const open = await engine.next("open");
  await open.fail("QUEUE_NOT_FOUND");
  assertEquals(open.request, { op: "open", queue: "q", service: "s" });
  assertEquals([await outcomeOf(closed), engine.ops], ["QUEUE_NOT_FOUND", []]);
});

Deno.test("a worker that is disposed of while it opens takes no job and leaves no consumer", async () => {
  for (const isAnswered of [true, false]) {
    const engine = new ScriptedEngine();
    const worker = engine.queue.work(() => {}, { onError: ({ code }) => engine.errors.push(code) });
    const open = await engine.next("open");
    if (isAnswered) void open.reply({ consumer: "c", leaseMs: 10_000 });
    const disposed = Promise.resolve(worker[Symbol.asyncDispose]());
    if (isAnswered) await engine.answer("close");
    assertEquals([await outcomeOf(disposed), await outcomeOf(worker.closed)], [
      undefined,
      undefined,
    ]);
    assertEquals([engine.ops, engine.errors], [[], []]);
  }
});

Deno.test("work checks its arguments, and runs one job at a time by default", async () => {
  const engine = new ScriptedEngine();
  const { work } = engine.queue;
  assertThrows(() => work(1 as never), TypeError, "handler");
  for (const name of ["onError", "onFailure"]) {
    assertThrows(() => work(() => {}, { [name]: 1 }), TypeError, name);
  }
  for (const concurrency of [0, 1.5, 1_001]) {
    assertThrows(() => work(() => {}, { concurrency }), RangeError);
  }
  await engine.work(() => {});
  assertEquals((await engine.deliver(0))["max"], 1);
});

Deno.test("a single refused settlement is reported, and closed sessions are forgotten", async () => {
  const { engine, worker, finish } = await start();
  await engine.deliver(1);
  await finish([1]);
  await engine.answer("take", { jobs: [], cursor: 1, refused: { 1: { code: "NOT_HELD" } } });
  assertEquals(engine.errors, ["NOT_HELD"]);
  void worker.close();
  await engine.answer("close");
  assertEquals([await outcomeOf(worker.close()), engine.clock.due], [undefined, []]);
});

Deno.test("with onError, a worker that stops causes no unhandled rejection", async () => {
  const engine = new ScriptedEngine();
  await engine.work(() => {});
  await (await engine.next("take")).fail("FORBIDDEN");
  await engine.answer("close");
  assertEquals(engine.errors, ["FORBIDDEN"]);
});
