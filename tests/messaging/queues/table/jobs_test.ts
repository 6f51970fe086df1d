import { assert, assertEquals } from "@std/assert";
import {
  BATCH_JOBS,
  JOB_BATCH_BYTES,
  JOB_ERROR_CHARACTERS,
  MAX_LOSSES,
} from "../../../../lib/messaging/queues/protocol/mod.ts";
import { State } from "../../../../lib/cluster/state/store/mod.ts";
import type { QueueTable } from "../../../../lib/messaging/queues/table/mod.ts";
import { REGISTRY, START, Table } from "./table.ts";

Deno.test("backoff doubles up to its limit, with a jitter of 20 %", () => {
  const table = new Table({ attempts: 9, backoffMs: 1_000, maxBackoffMs: 6_000 });
  const ids = table.put(...Array(40).fill({}));
  for (const backoffMs of [1_000, 2_000, 4_000, 6_000]) {
    for (const token of table.take(40).tokens) table.settle(token, "fail");
    const factors = ids.map((id) => (table.job(id)!.at - table.now) / backoffMs);
    const [least, most] = [Math.min(...factors), Math.max(...factors)];
    assert(least >= 0.8 && least < 0.9 && most > 1.1 && most <= 1.2, `${least} to ${most}`);
    table.pass(10_000);
  }
  assertEquals([table.queue.record.totals.failures, table.state.blobs.count], [160, 80]);
});

Deno.test("lost leases back off for at most 30 s, and make a job dead only after 20", () => {
  const table = new Table({ backoffMs: 100_000 });
  const [id] = table.put({});
  for (let losses = 0; losses < MAX_LOSSES; losses++) {
    table.pass(36_000);
    assertEquals(table.states([id]), ["ready"]);
    table.apply("expire", { consumer: table.take().consumer });
  }
  assertEquals([table.job(id)?.history?.reason, table.job(id)?.at], ["losses", table.now]);
  table.apply("retry", { ids: [id] });
  table.run("fail");
  assert(table.dueInMs() >= 80_000, "failures have the full backoff");
});

Deno.test("a queue says when its next job is due or expires, to the millisecond", () => {
  const table = new Table();
  assertEquals(table.dueInMs(), Infinity);
  const ids = table.put({ at: START + 100 }, { delayMs: 50, ttlMs: 150 }, { at: 1, ttlMs: 300 });
  const steps = [
    [50, "delayed ready ready"],
    [50, "ready ready ready"],
    [100, "ready dead ready"],
    [100, "ready dead dead"],
  ] as const;
  for (const [dueInMs, states] of steps) {
    const before = table.states(ids);
    assertEquals(table.dueInMs(), dueInMs);
    table.pass(dueInMs - 1);
    assertEquals(table.states(ids), before);
    table.pass(1);
    assertEquals(table.states(ids).join(" "), states);
  }
  assertEquals([table.job(ids[1])?.history?.reason, table.dueInMs()], ["expired", Infinity]);
  const [id] = table.put({ priority: 1, at: table.now + 500, ttlMs: 10 });
  table.pass(509);
  table.run("release", { delayMs: 1 });
  assertEquals([table.states([id]), table.dueInMs()], [["delayed"], 1]);
});

Deno.test("nothing expires while the time is in doubt, but delays still end", () => {
  const table = new Table();
  const ids = table.put({ ttlMs: 10 }, { delayMs: 10 });
  table.apply("tick", { now: START + 99, frozenAt: START });
  assertEquals(table.states(ids), ["ready", "ready"]);
  const stamp = { now: START - 500, trustedAt: START };
  const { jobs } = table.tryPut([{ delayMs: 5, ttlMs: 10 }], stamp);
  assertEquals(table.job(jobs[0]?.id)?.expiresAt, START + 15);
});

Deno.test("one command expires one batch, and a take never delivers the expired rest", () => {
  const table = new Table();
  table.put(...Array(BATCH_JOBS + 1).fill({ ttlMs: 10 }));
  table.now += 10;
  assertEquals([table.take().ids, table.queue.jobs.byState.dead.size], [[], BATCH_JOBS]);
});

Deno.test("results are kept for their time and within their bytes, the oldest going first", () => {
  const table = new Table({ keepResultsMs: 500, keepResultsBytes: 1_000 });
  const ids = table.put({}, {}, {}, {});
  const ended: number[] = [];
  table.queue.onEnded.subscribe((serial) => void ended.push(serial));
  // A finished job counts 256 bytes beside its result.
  for (const result of ["x".repeat(242), null, "x".repeat(242)]) {
    table.run("done", { result });
    table.pass(10);
  }
  assertEquals([table.queue.jobs.resultBytes, table.state.blobs.count], [1_256, 3]);
  table.apply("cancel", { id: ids[3] });
  assertEquals(table.states(ids), [undefined, "done", "done", "cancelled"]);
  assertEquals([ended, table.dueInMs()], [[1, 2, 3, 1, 4], 480 + 1_000]);
  table.pass(489);
  assertEquals(table.states(ids), [undefined, undefined, "done", "cancelled"]);
  const totals = { put: 4, done: 3, failures: 0, crashes: 0, losses: 0, cancelled: 1 };
  assertEquals(table.queue.record.totals, totals);
  assertEquals(table.apply("cancel", { id: ids[2] }).state, "done");
  for (const id of [ids[0], "11111111-3"]) {
    assertEquals(table.apply("cancel", { id }).code, "JOB_NOT_FOUND");
  }
});

Deno.test("a deduplication id lasts for its window, or in a unique queue until its job ends", () => {
  for (const unique of [false, true]) {
    const table = new Table({ dedupWindowMs: 100, unique });
    const [first, second] = table.put({ id: "a" }, { id: "a" });
    table.pass(99);
    assertEquals([second, ...table.put({ id: "a" })], [first, first]);
    assertEquals(table.dueInMs(), unique ? Infinity : 1);
    table.pass(1);
    assertEquals(table.queue.ids.rows.size, unique ? 1 : 0);
    if (unique) assertEquals(table.put({ id: "a" }), [first]);
    table.run("dead");
    assertEquals(table.dueInMs(), unique ? 0 : Infinity);
    assertEquals(table.tryPut([{ id: "a" }]).jobs[0]?.duplicate, false);
  }
});

Deno.test("a take that is repeated returns the same deliveries, within its limits", () => {
  const table = new Table();
  const ids = table.put({}, {}, {}, {});
  const first = table.take(3);
  const { consumer, tokens } = first;
  assertEquals(table.take(9, consumer), first);
  const one = { consumer, cursor: 2, ids: [ids[1]!], tokens: [tokens[1]!] };
  assertEquals(table.take(1, consumer, 1), one);
  assertEquals(table.apply("take", { consumer, cursor: 4, max: 1 }).code, "BAD_REQUEST");
  const { deliveries } = table.queue;
  const owes = (cursor: number) =>
    deliveries.owes(deliveries.consumers.get(consumer)!, cursor, START);
  assertEquals([owes(2), owes(3)], [true, false]);
});

Deno.test("a reply holds 512 KiB of jobs and checkpoints, or one larger job", () => {
  const table = new Table();
  const sizes = [JOB_BATCH_BYTES + 1, JOB_BATCH_BYTES - 4, 1, 1];
  const ids = table.put(...sizes.map((size) => ({ payload: "1".repeat(size) })));
  const first = table.take(9);
  const { tokens } = table.take(1);
  table.apply("save", { token: tokens[0], checkpoint: 123 });
  table.settle(tokens[0], "release");
  // Each take happens twice: the second time as a repetition.
  for (let round = 0; round < 2; round++) {
    const batches = [1, 3].map((cursor) => table.take(9, first.consumer, cursor).ids);
    assertEquals(batches, [ids.slice(1, 3), ids.slice(3)]);
  }
  assertEquals([first.ids, table.take(9, first.consumer).ids], [[ids[0]], [ids[0]]]);
});

Deno.test("only its owner or a member uses a consumer, and a stale token says why", () => {
  const table = new Table();
  table.put({}, {});
  const { consumer, tokens } = table.take(2, table.apply("open", { principal: "ann" }).consumer);
  const wasSettled = (token: string | undefined, principal?: string) =>
    table.apply("save", { token, principal }).details?.["settled"];
  const asBob = { consumer, principal: "bob", cursor: 2, max: 1 };
  table.apply("close", asBob);
  assertEquals(table.apply("take", asBob).code, "LEASE_NOT_FOUND");
  table.settle(tokens[1], "done");
  assertEquals([wasSettled(tokens[0], "ann"), wasSettled(tokens[0], "bob")], [undefined, false]);
  assertEquals([0, 2, 3].map((number) => wasSettled(`${consumer}.${number}`)), [
    false,
    true,
    false,
  ]);
  for (const how of ["close", "close", "expire"]) assertEquals(table.apply(how, { consumer }), {});
  assertEquals(wasSettled(tokens[1]), false);
});

Deno.test("a save that was overtaken is ignored, and a checkpoint counts against the queue", () => {
  const table = new Table();
  const [id] = table.put({});
  const [token] = table.take().tokens;
  const saves = [
    { version: 1, progress: "a" },
    { version: 2, checkpoint: "old" },
    { version: 2, progress: "b", checkpoint: "ignored" },
    { checkpoint: 12 },
    { version: 1, progress: "c" },
  ];
  for (const save of saves) table.apply("save", { token, ...save });
  const [hold] = table.queue.deliveries.holds.values();
  assertEquals([hold?.progress, table.queue.jobs.bytes, table.state.blobs.count], ["a", 4, 2]);
  table.settle(token, "done");
  assertEquals([table.job(id)?.history?.checkpoint, table.state.blobs.count], [0, 0]);
});

Deno.test("a paused queue delivers nothing, and a dispatcher serves only the queue's service", () => {
  const table = new Table({ to: "new" });
  const ids = table.put({}, {});
  const takeFor = (service: string) => table.take(1, table.apply("open", { service }).consumer).ids;
  table.apply("pause");
  assertEquals(takeFor("new"), []);
  table.apply("resume");
  assertEquals([takeFor("old"), takeFor("new")], [[], [ids[0]]]);
});

Deno.test("a crash counts only against a job that ran alone", () => {
  const table = new Table({ backoffMs: 0 });
  const [id, other] = table.put({}, {});
  const history = () => [table.job(id)?.history?.crashes, table.job(id)?.history?.isSuspect];
  const { consumer, tokens } = table.take(2);
  table.settle(tokens[0], "crash");
  assertEquals([history(), table.take(1, consumer, 2).ids], [[0, true], []]);
  table.settle(tokens[1], "done");
  table.apply("pause");
  assertEquals(table.take(1, consumer, 2).ids, []);
  table.apply("resume");
  assertEquals(table.take(0, consumer, 2).ids, []);
  table.settle(table.take(1, consumer, 2).tokens[0], "crash");
  assertEquals(history(), [1, true]);
  table.run("crash", { alone: true });
  assertEquals([history(), table.states([other])], [[2, false], ["done"]]);
});

Deno.test("the rate limit holds in every period, and says when the next job may start", () => {
  const rate = { limit: 3, perMs: 6_400 };
  const table = new Table({ rate });
  table.put(...Array(9).fill({}));
  const { starts } = table.queue.deliveries;
  const take = (afterMs: number, max: number) => {
    table.now = START + afterMs;
    return [table.take(max).ids.length, starts.refillInMs(rate, table.now)];
  };
  // Starts within one 64th of the period expire together, with the last of them.
  assertEquals([take(0, 1), take(99, 1), take(100, 9)], [[1, Infinity], [1, Infinity], [1, 6_399]]);
  assertEquals([take(6_498, 9), take(6_499, 9), take(6_500, 9)], [[0, 1], [2, 1], [1, 6_399]]);
  assertEquals(take(-60_000, 1), [1, Infinity], "a clock that was set back stops nothing");
  assertEquals(starts.refillInMs(null, START), Infinity);
});

Deno.test("a queue counts the jobs that could be delivered, and finds the oldest ready one", () => {
  const table = new Table();
  const { jobs } = table.queue;
  assertEquals(jobs.oldestReady(), Infinity);
  const [plain] = table.put({});
  table.pass(1);
  table.put({ priority: 9 });
  assertEquals([jobs.deliverable(1), jobs.deliverable(9), jobs.oldestReady()], [1, 2, START]);
  table.pass(1);
  table.put({ key: "k" }, { key: "k" });
  assertEquals([jobs.deliverable(1), jobs.deliverable(9)], [1, 3]);
  table.apply("cancel", { id: plain });
  assertEquals(jobs.oldestReady(), START + 1);
  table.pass(5);
  assertEquals(table.take(9).ids.map((id) => table.job(id)?.at), [table.now, table.now]);
  assertEquals([jobs.deliverable(9), jobs.oldestReady()], [0, START + 2]);
});

Deno.test("a batch of delayed jobs takes those of one key in their order", () => {
  const table = new Table();
  const { jobs } = table.queue;
  const keyed = (delayMs: number) => ({ key: "k", delayMs });
  const ids = table.put({ key: "k" }, keyed(50), keyed(30), keyed(10), { delayMs: 20 }, {
    delayMs: 90,
  });
  const first = (limit: number) => jobs.firstInKeyOrder("delayed", limit);
  assertEquals([1, 2, 3, 4, 5].map(first), [[2], [2, 5], [2, 5, 3], undefined, undefined]);
  table.apply("cancel", { id: ids[1] });
  assertEquals(first(1), [3]);
  table.run("release", { delayMs: 70 });
  assertEquals(first(1), [1]);
  table.apply("create", { queue: "to" });
  table.apply("move", { to: "to", state: "delayed" });
  assertEquals(table.catalog.queues.get("to")?.jobs.firstInKeyOrder("delayed", 3), [1, 5, 3]);
});

Deno.test("a job keeps the start of its last error, while it waits and when it is dead", () => {
  const table = new Table({ attempts: 3, backoffMs: 0 });
  const [id] = table.put({});
  const errors = [undefined, "x".repeat(9_000), "last"].map((error) => {
    table.run("fail", { error });
    return JSON.parse(table.state.blobs.read(table.job(id)!.history!.error)!);
  });
  assertEquals(errors, ["The handler failed", "x".repeat(JOB_ERROR_CHARACTERS), "last"]);
  assertEquals([table.job(id)?.history?.reason, table.state.blobs.count], ["failures", 2]);
});

Deno.test("a take by id delivers only that job, and only if it may run", () => {
  const table = new Table();
  const ids = table.put({ key: "k" }, { key: "k" }, { delayMs: 50 }, {});
  const take = (job?: string) => {
    const { consumer } = table.apply("open");
    return table.apply<{ jobs: unknown[] }>("take", { consumer, cursor: 0, max: 9, job }).jobs
      .length;
  };
  assertEquals([ids[1], ids[2], "absent", ids[3], ids[3]].map(take), [0, 0, 0, 1, 0]);
  assertEquals(table.take(9).ids, [ids[0]]);
});

Deno.test("before cluster version 9, entries have the outcomes that older replicas give them", () => {
  for (const isRaised of [false, true]) {
    const table = new Table({ unique: true, dedupWindowMs: 0 });
    const { state, catalog } = table;
    if (isRaised) {
      state.apply(
        state.appliedIndex + 1,
        { type: "version-raise", version: 9 } as never,
        "version",
      );
    }
    table.apply("create", { queue: "other" });
    const { unique, keepIds } = catalog.queues.get("other")?.record.options ?? {};
    assertEquals([unique, keepIds], isRaised ? [true, true] : [false, undefined]);

    const [first, second] = table.put({ id: "a" }, {});
    const { consumer } = table.apply("open");
    const avoid = { serials: [table.job(first)?.serial], lastAttempts: false };
    table.apply("take", { consumer, cursor: 0, max: 2, avoid });
    assertEquals(table.states([first, second]), [isRaised ? "ready" : "running", "running"]);

    const token = table.take().tokens[0] ?? `${consumer}.1`;
    const jobs = [{ queue: "q", id: "a", payload: "{}" }];
    table.apply("complete", { done: [{ queue: "q", token }], jobs });
    assertEquals(table.queue.jobs.byState.ready.size, Number(isRaised));
  }
});

Deno.test("what was appended to a checkpoint is in snapshots, and goes with it in batches", () => {
  const table = new Table();
  const { state, catalog } = table;
  const [id] = table.put({});
  const [token] = table.take().tokens;
  const keys = Array.from({ length: 40 }, (_, index) => `step ${index}`);
  let version = 0;
  for (const checkpoint of [{ replaced: 0 }, { first: 0 }]) {
    const writes = [{ checkpoint }, ...keys.map((key) => ({ append: { [key]: 0 } }))];
    table.apply("record", {
      writes: writes.map((each) => ({ ...each, token, version: ++version })),
    });
  }
  const replica = State.restore(JSON.parse(JSON.stringify([...state.snapshot()])), REGISTRY);
  const { journal } = (replica.table("queues") as QueueTable).catalog;
  assertEquals(Object.keys(JSON.parse(journal.readCheckpoint(table.job(id)!)!)), [
    "first",
    ...keys,
  ]);
  table.settle(token, "done");
  assert(catalog.hasChores);
  table.apply("tick", { queue: undefined });
  assertEquals([state.blobs.count, catalog.journal.appended.size, table.queue.jobs.bytes], [
    0,
    0,
    0,
  ]);
});
