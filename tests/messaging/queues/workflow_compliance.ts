import { assert, assertEquals, assertMatch } from "@std/assert";
import { type Json, utf8Bytes } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { type Job, QueueClient } from "../../../lib/messaging/queues/client/mod.ts";
import {
  DELIVERED_RECORDS,
  type Delivery,
  JOB_LOG_BYTES,
  JOB_RECORD_BYTES,
  KEPT_ATTEMPTS,
  MAILBOX_BYTES,
  MAILBOX_SIGNALS,
  MAX_ANCESTORS,
  MAX_STEPS,
  type NewJob,
  type NewStep,
  RESULT_BYTES,
  type StepRecord,
  STEPS_MARK,
  type Wait,
} from "../../../lib/messaging/queues/protocol/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { bodies, type Create, HOUR, numbered, type Subject } from "./engine_subject.ts";

const step = (name: string, value: Json = null): NewStep => ({ type: "step", name, value });
const waitFor = (name: string, timeoutMs?: number): Wait => ({
  type: "wait",
  name,
  signal: name,
  ...timeoutMs !== undefined && { timeoutMs },
});

async function write(q: Subject, { token }: Delivery, version: number, ...steps: NewStep[]) {
  return (await q.ask("record", { writes: [{ token, version, steps }] })).refused[token];
}

async function park(q: Subject, job: Delivery, ...waits: Wait[]) {
  assertEquals(await q.settle(job, "park", { waits }), undefined);
}

/** Creates children, and parks on them. */
async function fanOut(q: Subject, job: Delivery, home: Subject, ...jobs: NewJob[]) {
  const request = {
    token: job.token,
    version: 1,
    name: "all",
    jobs: jobs.map((job) => ({ ...job, queue: home.name })),
  };
  const { index } = await q.ask("spawn", request);
  assertEquals(await q.ask("spawn", request), { index });
  await park(q, job, { type: "recorded", index });
}

/** Each record as its type, followed by its name, value or state. */
function outline(records: StepRecord[] = []): string[] {
  return records.map((record) => {
    const { name, value, state } = record as { name?: string; value?: Json; state?: string };
    return [record.type, name ?? value ?? state, record.cleared && "cleared"].filter(Boolean).join(
      " ",
    );
  });
}

const stateOf = async (q: Subject, id: string) => (await q.ask("job", { id })).state;
const obstacleOf = async (q: Subject, id: string) => (await q.ask("timeline", { id })).obstacle;

/** Polls with `result`, which waits for a job that is not going to end. */
async function until(q: Subject, condition: () => Promise<boolean>) {
  const [id] = await q.put({ body: null, delayMs: HOUR });
  for (let polls = 0; !await condition(); polls++) {
    assert(polls < 1_000, `Timed out: ${condition}`);
    await q.ask("result", { id, waitMs: 25 });
  }
  await q.ask("purge", { ids: [id] });
}

/** Runs a handler with one slot, through the TypeScript library. */
function working(q: Subject, handler: (job: Job) => unknown) {
  const queue = new QueueClient(systemPorts(), q.engine, 30_000).queue(q.name);
  const worker = queue.work(handler, { onFailure: () => {} });
  return { queue, [Symbol.asyncDispose]: () => worker.close() };
}

/** What an engine with workflows, history and groups must do. */
export const WORKFLOW_CASES: Record<string, (create: Create) => Promise<void>> = {
  async "before the first workflow, a producer's id outlasts its window"(create) {
    const [q, other] = [
      await create({ dedupWindowMs: 0, unique: false }),
      await create({ dedupWindowMs: 0, unique: false }),
    ];
    const names = ["cancel", "retry", "move", "purge", "twice"];
    const ids = await q.put(...names.map((id) => ({ body: id, id, delayMs: HOUR })));
    // The ids are forgotten once a new one fits.
    await q.ask("alter", { options: { maxIds: 1 } });
    const put = () => q.put({ body: 0, id: "twice", delayMs: HOUR }).then(Boolean, () => false);
    await until(q, put);
    assertEquals(await other.refusal("job", { id: "move" }), "JOB_NOT_FOUND");
    for (const op of ["job", "result", "timeline"] as const) {
      assertEquals((await q.ask(op, { id: "cancel" })).id, ids[0]);
    }
    assertEquals((await q.ask("steps", { id: "cancel" })).records, []);
    assertEquals(await q.ask("cancel", { id: "cancel" }), { state: "cancelled" });
    assertEquals(await q.refusal("cancel", { id: "twice" }), "BAD_REQUEST");
    await q.ask("retry", { ids: ["retry"] });
    await q.ask("purge", { ids: ["purge"] });
    await q.ask("move", { ids: ["move"], to: other.name });
    assertEquals(await q.counts(), { ready: 1, delayed: 2 });
    assertEquals(await q.refusal("job", { id: "move" }), "JOB_NOT_FOUND");
    assertEquals((await other.ask("job", { id: "move" })).id, ids[2]);
    // The first of these is the cluster's first use of workflows.
    assertEquals((await other.ask("signal", { id: "move", name: "go" })).id, ids[2]);
    assertEquals(await q.ask("rerun", { id: "retry" }), { id: ids[1] });
  },

  async "a job from before the first workflow is found by its id, and a purged id reused"(create) {
    const q = await create();
    await q.put({ body: 1, id: "purged" }, { body: 2, id: "old" });
    await q.ask("purge", { ids: ["purged"] });
    await q.put({ body: 3, id: "purged", reuseId: true, delayMs: HOUR });
    const job = await (await q.open(true)).next();
    await park(q, job, waitFor("go"));
    assertEquals(await q.ask("signal", { id: "old", name: "go" }), {
      id: job.id,
      duplicate: false,
    });
    assertEquals(await q.counts(), { ready: 1, delayed: 1 });
  },

  async "parking forgets lost leases, and the woken job is listed as ready"(create) {
    const q = await create({ leaseMs: 2_000, backoffMs: 1 });
    const [id] = await q.put({ body: 1 });
    await (await q.open(true)).next();
    await q.ask("alter", { options: { leaseMs: HOUR } });
    const job = await (await q.open(true)).next();
    await park(q, job, { type: "sleep", name: "nap", ms: 0 });
    const { jobs } = await q.ask("peek", { since: 0 });
    assertEquals([job.attempt, jobs.map(({ id, losses }) => [id, losses])], [2, [[id, 0]]]);
  },

  async "steps are recorded once, in order, and come with later deliveries in pages"(create) {
    const q = await create();
    const [id] = await q.put({ body: 1 });
    const { next } = await q.open(true);
    const first = await next();
    assertEquals(first.workflow, undefined);
    const values = ["\u0000'\"\\ \ud800 😀", "x".repeat(400_000), "€".repeat(170_000)];
    for (const [at, value] of values.entries()) {
      assertEquals(await write(q, first, at + 1, step(`s${at}`, value)), undefined);
      assertEquals(await write(q, first, 1, step("repeated")), undefined);
    }
    await q.settle(first, "fail");
    assertEquals((await write(q, first, 9, step("stale")))?.code, "NOT_HELD");
    const pages = [(await next()).workflow!];
    for (let from; (from = pages.at(-1)!.next) !== null;) {
      pages.push(await q.ask("steps", { id, from }));
    }
    assertEquals(
      pages.map(({ records }) => records.map((it) => "value" in it && it.value)),
      values.map((value) => [value]),
    );
  },

  async "a job with records goes only to a consumer that reads them, and blocks no other"(create) {
    const q = await create();
    const [id] = await q.put(...numbered(2));
    const current = await q.open(true);
    await write(q, await current.next(), 1, step("a"));
    await q.ask("close", { consumer: current.consumer });
    assertEquals(await obstacleOf(q, id), { reason: "no-consumers" });
    assertEquals(bodies(await (await q.open()).take()), [1]);
    assertEquals(await obstacleOf(q, id), { reason: "old-consumers" });
    assertEquals(bodies(await (await q.open(true)).take()), [0]);
  },

  async "a parked job keeps its key, but no slot, attempt or TTL"(create) {
    const q = await create({ concurrency: 1 });
    const [id, behind] = await q.put({ body: 0, key: "k", ttlMs: 1_500 }, { body: 1, key: "k" }, {
      body: 2,
    });
    const { take, next } = await q.open(true);
    await park(q, await next(), waitFor("go"));
    const other = await next();
    assertEquals(await obstacleOf(q, behind!), { reason: "key", job: id });
    await q.settle(other, "done");
    await q.ask("signal", { id, name: "go", value: "now" });
    await park(q, await next(), { type: "sleep", name: "nap", ms: 50 }, waitFor("never"));
    const woken = await next();
    assertEquals([woken.attempt, outline(woken.workflow?.records)], [1, [
      "wait go",
      "signal now",
      "sleep nap",
      "elapsed",
      "wait never",
    ]]);
    await park(q, woken, { type: "recorded", index: 4 });
    assertEquals([bodies(await take()), await q.counts()], [[], { ready: 1, waiting: 1, done: 1 }]);
    assertEquals((await q.ask("timeline", { id })).waits, [4]);
    assertEquals(bodies((await q.ask("peek", { state: "waiting" })).jobs), [0]);
    assertEquals((await q.ask("purge", { state: "waiting" })).count, 1);
    assertEquals(bodies(await take()), [1]);
  },

  async "signals are buffered in order, deduplicated, and consumed once"(create) {
    const q = await create();
    const [id] = await q.put({ body: 0 });
    const send = (value: string, fields = {}) =>
      q.ask("signal", { id, name: "go", value, ...fields });
    assertEquals(await send("first", { requestId: "r" }), await send("first", { requestId: "r" }));
    await send("second", { signalId: "s" });
    assertEquals(await send("again", { signalId: "s" }), { id, duplicate: true });
    await send("ignored", { name: "other" });
    const { next } = await q.open(true);
    for (const timeoutMs of [0, HOUR, 0]) await park(q, await next(), waitFor("go", timeoutMs));
    await park(q, await next(), waitFor("go"));
    assertEquals(await stateOf(q, id), "waiting");
    await send("third");
    const job = await next();
    assertEquals(outline(job.workflow?.records).filter((text) => text !== "wait go"), [
      "signal first",
      "signal second",
      "elapsed",
      "signal third",
    ]);
    assertEquals((await q.ask("timeline", { id })).signals.map(({ signal }) => signal), ["other"]);
    await q.settle(job, "done");
    for (const target of [id, "unknown"]) {
      assertEquals(await q.refusal("signal", { id: target, name: "go" }), "JOB_NOT_FOUND");
    }
  },

  async "children are created once, and each way to end is an outcome"(create) {
    const [q, home, doomed] = [await create(), await create({ historyMs: 0 }), await create()];
    const [id] = await q.put({ body: 0 });
    const { next } = await q.open(true);
    await fanOut(q, await next(), home, ...numbered(5));
    const [done, dead] = await (await home.open()).take(2);
    const [cancelled, purged, moved] = (await home.ask("peek")).jobs.map(({ id }) => id);
    assertEquals((await home.ask("timeline", { id: done.id })).parent, { id, queue: q.name });
    await home.settle(dead, "dead", { error: "boom" });
    await home.settle(done, "done", { result: 7 });
    await home.ask("cancel", { id: cancelled! });
    await home.ask("purge", { ids: [purged!] });
    await home.ask("move", { ids: [moved!], to: doomed.name });
    assertEquals(await stateOf(q, id), "waiting");
    assertEquals(await q.refusal("rerun", { id }), "BAD_REQUEST");
    await doomed.ask("delete", { force: true });
    const outcomes = (await next()).workflow!.records.filter((it) => it.type === "child");
    assertEquals(outcomes.map(({ id, state }) => [id, state]), [
      [done.id, "done"],
      [dead.id, "dead"],
      [cancelled, "cancelled"],
      [purged, "cancelled"],
      [moved, "cancelled"],
    ]);
    assertEquals([outcomes[0]?.result, outcomes[1]?.error], [7, "boom"]);
  },

  async "children are refused together: a duplicate, an ancestor's key, a full queue"(create) {
    const q = await create({ maxJobs: 4 });
    await q.put({ body: 0, key: "k", id: "root" });
    const { next } = await q.open(true);
    await fanOut(q, await next(), q, { body: 1 });
    const { token, id } = await next();
    const refusal = (...jobs: object[]) =>
      q.refusal("spawn", {
        token,
        version: 1,
        name: "a",
        jobs: [{}, ...jobs].map((job) => ({ queue: q.name, body: 2, ...job })),
      });
    assertEquals([
      await refusal({ id: "root" }),
      await refusal({ key: "k" }),
      await refusal({}, {}),
      await refusal({ queue: "none" }),
    ], ["BAD_REQUEST", "BAD_REQUEST", "QUEUE_FULL", "QUEUE_NOT_FOUND"]);
    assertEquals([await q.counts(), (await q.ask("steps", { id })).records], [{
      running: 1,
      waiting: 1,
    }, []]);
  },

  async "cancel wakes a workflow and reaches its descendants, and kill ends it"(create) {
    const [q, home] = [await create(), await create()];
    const [id] = await q.put({ body: 0 });
    const [parents, children] = [await q.open(true), await home.open(true)];
    await fanOut(q, await parents.next(), home, { body: 1 });
    await fanOut(home, await children.next(), home, ...numbered(1_000));
    assertEquals(await q.ask("cancel", { id }), { state: "ready" });
    await until(q, async () => (await home.ask("show")).totals.cancelled === 1_000);
    const child = await children.next();
    assertEquals([child.body, child.workflow?.cancelled], [1, true]);
    await write(home, child, 1, { type: "cancelled", name: "all" });
    await home.settle(child, "done");
    const job = await parents.next();
    assertEquals(job.workflow?.records.map((it) => it.type === "child" && [it.state, it.late]), [
      false,
      ["cancelled", true],
    ]);
    await fanOut(q, job, home, { body: "compensation" });
    assertEquals(await q.ask("cancel", { id }), { state: "waiting" });
    assertEquals(await home.counts(), { ready: 1 });
    assertEquals(await q.ask("cancel", { id, kill: true }), { state: "cancelled" });
    await until(q, async () => (await home.ask("show")).counts.ready === 0);
  },

  async "a running workflow that is cancelled is interrupted, and runs again to compensate"(
    create,
  ) {
    const q = await create();
    const [id] = await q.put({ body: 0 });
    const { consumer, next } = await q.open(true);
    await park(q, await next(), waitFor("a", 0));
    const job = await next();
    await q.ask("cancel", { id });
    assertEquals((await q.ask("heartbeat", { consumer })).cancelled, [job.token]);
    const jobs = [{ queue: q.name, body: 1 }];
    assertEquals(
      await q.refusal("spawn", { token: job.token, version: 1, name: "b", jobs }),
      "CANCELLED",
    );
    await q.settle(job, "fail");
    const again = await next();
    assertEquals([again.attempt, again.workflow?.cancelled], [1, true]);
    assertEquals((await q.ask("heartbeat", { consumer })).cancelled, []);
    await q.settle(again, "dead");
    assertEquals(await stateOf(q, id), "cancelled");
  },

  async "a job that has waited for a retry compensates, also as a child"(create) {
    const [q, home] = [await create(), await create({ attempts: 1 })];
    const [parents, { next }] = [await q.open(true), await home.open(true)];
    const retry: Wait = { type: "backoff", name: "refund", ms: HOUR, error: { message: "503" } };
    const [parent] = await q.put({ body: 0 });
    await fanOut(q, await parents.next(), home, { body: "child" });
    await park(home, await next(), retry);
    await q.ask("cancel", { id: parent });
    const child = await next();
    assertEquals([child.body, child.workflow?.cancelled], ["child", true]);
    await home.settle(child, "dead");

    const [id] = await home.put({ body: "alone" });
    await park(home, await next(), retry);
    assertEquals(await home.ask("cancel", { id }), { state: "ready" });
    await park(home, await next(), { type: "recorded", index: 0 });
    assertEquals(await home.ask("cancel", { id }), { state: "waiting" });
  },

  async "keys that are appended to a checkpoint count and read as if it was saved whole"(create) {
    const q = await create({ historyMs: 0 });
    const [id] = await q.put({ body: 0 });
    const { consumer, next } = await q.open(true);
    assertEquals((await q.ask("heartbeat", { consumer })).appends, true);
    let { token } = await next();
    const append = async (version: number, append: Record<string, Json>) =>
      (await q.ask("record", { writes: [{ token, version, append }] })).refused[token]?.code;
    const stored = async () => JSON.stringify((await q.ask("job", { id })).checkpoint);
    const { bytes } = await q.ask("show");

    // Version 3 is repeated, and has overtaken version 2.
    for (
      const [version, key] of [[1, "z"], [3, "é\0"], [3, "again"], [2, "late"], [4, "7"]] as const
    ) {
      assertEquals(await append(version, { [key]: { version } }), undefined);
    }
    const whole = { z: { version: 1 }, "é\0": { version: 3 }, 7: { version: 4 } };
    assertEquals(await stored(), JSON.stringify(whole));
    const room = RESULT_BYTES - utf8Bytes(JSON.stringify({ ...whole, a: "" }));
    assertEquals(await append(5, { a: "x".repeat(room + 1) }), "TOO_LARGE");
    assertEquals(await append(5, { a: "x".repeat(room) }), undefined);
    assertEquals((await q.ask("show")).bytes, bytes + RESULT_BYTES);

    for (const [index, checkpoint] of [{}, [1], "text", { b: 0 }].entries()) {
      await q.ask("save", { token, version: 10 + 2 * index, checkpoint });
      await append(11 + 2 * index, { b: 1, c: 2 });
      assertEquals(await stored(), '{"b":1,"c":2}');
    }
    await append(20, { a: 3 });
    await q.settle({ token } as Delivery, "release");
    const job = { token } = await next();
    assertEquals(JSON.stringify(job.checkpoint), '{"b":1,"c":2,"a":3}');
    await append(1, { d: 4 });
    await q.settle(job, "dead");
    await q.ask("rerun", { id, from: "d" });
    assertEquals(await stored(), '{"b":1,"c":2,"a":3}');
  },

  async "a cancelled job compensates if it has a step, wherever and whenever that is stored"(
    create,
  ) {
    const saved = { charge: 1, [STEPS_MARK]: true };
    const save = (checkpoint: Json) => (q: Subject, { token }: Delivery) =>
      q.ask("save", { token, checkpoint });
    const record = (q: Subject, job: Delivery) => write(q, job, 1, step("charge"));
    const stores = [
      { store: record, hasStep: true },
      { store: save(saved), hasStep: true },
      { store: save({ offset: 1 }), hasStep: false },
    ];
    const q = await create({ historyMs: 0 });
    const { next } = await q.open(true);
    for (const { store, hasStep } of stores) {
      for (const when of ["delayed", "running", "in the step", "killed in the step"]) {
        const [id] = await q.put({ body: 0 });
        const job = await next();
        const kill = when.startsWith("killed");
        if (!when.endsWith("step")) await store(q, job);
        if (when === "delayed") await q.settle(job, "release", { delayMs: HOUR });
        await q.ask("cancel", { id, kill });
        if (when.endsWith("step")) await store(q, job);
        await q.settle(job, "release");
        assertEquals(await stateOf(q, id), hasStep && !kill ? "ready" : "cancelled", when);
        if (!hasStep || kill) continue;
        const again = await next();
        assertEquals(again.workflow?.cancelled, true);
        await write(q, again, 1, { type: "cancelled", name: "ship" });
        await q.settle(again, "done");
        assertEquals(await stateOf(q, id), "cancelled");
      }
    }
  },

  async "a retry is left to another consumer for a while, also in a group"(create) {
    for (const options of [{}, { group: "tenant" }]) {
      const q = await create();
      const [first, second] = [await q.open(), await q.open()];
      await second.take();
      await q.put({ body: "retried", ...options });
      await q.settle(await first.next(), "fail");
      await q.put({ body: "next" });
      assertEquals(bodies(await first.take()), ["next"]);
      await q.settle(await second.next(), "fail");
      await q.settle(await first.next(), "fail");
      // The second consumer does not come again.
      if (!("group" in options)) assertEquals((await first.next()).attempt, 4);
    }
  },

  async "a child may have the id of a job that has ended"(create) {
    const [q, home] = [await create(), await create()];
    await home.ask("alter", { options: { dedupWindowMs: 0 } });
    await home.put({ body: "first", id: "a" });
    const { next } = await home.open(true);
    await home.settle(await next(), "done");
    await q.put({ body: 0 });
    await fanOut(q, await (await q.open(true)).next(), home, { body: "child", id: "a" });
    assertEquals((await next()).body, "child");
  },

  async "a child compensates only if it has a step"(create) {
    const [q, home] = [await create(), await create()];
    const [parents, { next }] = [await q.open(true), await home.open(true)];
    const [parent] = await q.put({ body: 0 });
    await fanOut(q, await parents.next(), home, { body: "failed" }, { body: "plain" });
    const [failed, plain] = [await next(), await next()];
    await write(home, failed, 1, { type: "step", name: "hotel", error: { message: "Full" } });
    for (const job of [failed, plain]) await home.settle(job, "release", { delayMs: HOUR });
    await q.ask("cancel", { id: parent });
    await until(home, async () => await stateOf(home, plain.id) === "cancelled");
    assertEquals(await stateOf(home, failed.id), "ready");
    assertEquals((await next()).workflow?.cancelled, true);
  },

  async "failed compensation stays dead until it is retried or killed"(create) {
    const q = await create({ attempts: 1 });
    const [id] = await q.put({ body: 0 });
    const { next } = await q.open(true);
    await park(q, await next(), waitFor("a"));
    await q.ask("cancel", { id });
    await q.settle(await next(), "fail", { error: "No refund" });
    assertEquals(await q.ask("cancel", { id }), { state: "dead" });
    await q.ask("retry", { ids: [id] });
    const again = await next();
    assertEquals(again.workflow?.cancelled, true);
    await q.settle(again, "fail");
    assertEquals(await q.ask("cancel", { id, kill: true }), { state: "cancelled" });
  },

  async "a job with many records is resumed without those that its worker may have"(create) {
    const q = await create();
    const [id] = await q.put({ body: 0 });
    const { next } = await q.open(true);
    const job = await next();
    const count = DELIVERED_RECORDS - 2;
    await write(q, job, 1, ...numbered(count).map(({ body }) => step(`${body}`)));
    await park(q, job, waitFor("a", 0));
    const resumed = await next();
    assertEquals(resumed.workflow?.records.length, DELIVERED_RECORDS);
    await park(q, resumed, waitFor("b", 0));
    assertEquals((await next()).workflow, { records: [], next: 0 });
    const { records } = await q.ask("steps", { id, from: DELIVERED_RECORDS });
    assertEquals(outline(records), ["wait b", "elapsed"]);
  },

  async "retry clears the errors of steps, and rerun deletes the steps from one on"(create) {
    const q = await create();
    const [id] = await q.put({ body: "kept", id: "order" });
    await q.ask("signal", { id, name: "go", value: "yes" });
    const { next } = await q.open(true);
    let job = await next();
    await write(q, job, 1, step("a"), { type: "step", name: "b", error: { message: "boom" } });
    await park(q, job, waitFor("go"));
    await q.settle(await next(), "dead");
    await q.ask("retry", { ids: ["order"] });
    job = await next();
    assertEquals(outline(job.workflow?.records), [
      "step a",
      "step b cleared",
      "wait go",
      "signal yes",
    ]);
    assertEquals(await q.refusal("rerun", { id }), "BAD_REQUEST");
    await q.settle(job, "done");
    assertEquals(await q.refusal("rerun", { id, from: "typo" }), "BAD_REQUEST");
    const rerun = () => q.ask("rerun", { id: "order", from: "b", requestId: "r" });
    assertEquals([await rerun(), await rerun()], [{ id }, { id }]);
    job = await next();
    assertEquals([job.body, outline(job.workflow?.records)], ["kept", ["step a"]]);
    await park(q, job, waitFor("go"));
    assertEquals(await stateOf(q, id), "waiting");
    await q.ask("rerun", { id });
    assertEquals((await next()).workflow?.records ?? [], []);
  },

  async "past each limit of a job there is an error that names it"(create) {
    const q = await create();
    const [id] = await q.put({ body: 0 });
    const { next } = await q.open(true);
    const job = await next();
    const named = (
      error: { code: string; message: string } | undefined,
      code: string,
      limit: number,
    ) => assertEquals([error?.code, error?.message.includes(`${limit}`)], [code, true]);
    const steps = Array.from({ length: 1_000 }, (_, n) => step(`${n}`));
    for (let version = 1; version <= MAX_STEPS / 1_000; version++) {
      await write(q, job, version, ...steps);
    }
    named(await write(q, job, 99, step("more")), "TOO_LARGE", MAX_STEPS);
    named(await q.settle(job, "park", { waits: [waitFor("more")] }), "TOO_LARGE", MAX_STEPS);
    await Promise.all(
      numbered(MAILBOX_SIGNALS).map(({ body }) =>
        q.ask("signal", { id, name: "go", requestId: `${body}` })
      ),
    );
    named(await failureOf(q.ask("signal", { id, name: "go" })), "QUEUE_FULL", MAILBOX_SIGNALS);
    await q.put({ body: 1 });
    const large = await next();
    const signal = { id: large.id, name: "go", value: "x".repeat(65_000) };
    await Promise.all(
      numbered(64).map(({ body }) => q.ask("signal", { ...signal, requestId: `large ${body}` })),
    );
    named(await failureOf(q.ask("signal", signal)), "QUEUE_FULL", MAILBOX_BYTES);
    let error;
    for (let version = 1; !error && version < 70; version++) {
      error = await write(q, large, version, step("a", "x".repeat(524_000)));
    }
    named(error, "TOO_LARGE", JOB_RECORD_BYTES);
    await q.put({ body: 2 });
    for (let depth = 0; depth < MAX_ANCESTORS; depth++) {
      await fanOut(q, await next(), q, { body: 2 });
    }
    named(await failureOf(fanOut(q, await next(), q, { body: 2 })), "TOO_LARGE", MAX_ANCESTORS);
    await q.ask("delete", { force: true });
  },

  async "history keeps a finished job's body, attempts and log, until it is trimmed"(create) {
    const q = await create({ historyMs: HOUR, attempts: 100 });
    const [id, cancelled, last] = await q.put({ body: "kept", id: "order" }, {
      body: 1,
      delayMs: HOUR,
    }, { body: 2, delayMs: HOUR });
    const { next } = await q.open(true);
    for (let n = 0; n < KEPT_ATTEMPTS; n++) await q.settle(await next(), "fail", { error: `${n}` });
    const job = await next();
    const lines = numbered(40).map(({ body }) => `${body}`.padEnd(1_000));
    await q.ask("record", { writes: [{ token: job.token, version: 1, log: lines }] });
    await q.settle(job, "done", { result: 7 });
    const { body, result, at } = await q.ask("job", { id: "order" });
    const { attempts, log } = await q.ask("timeline", { id });
    assertEquals([body, result, attempts.length, attempts[0]?.error], [
      "kept",
      7,
      KEPT_ATTEMPTS,
      "1",
    ]);
    assertEquals([attempts.at(-1)?.outcome, typeof attempts.at(-1)?.member], ["done", "string"]);
    assertEquals(
      log.map(({ message }) => message),
      lines.slice(-Math.floor(JOB_LOG_BYTES / 1_100)),
    );
    for (const id of [cancelled!, last!]) await q.ask("cancel", { id });
    const page = await q.ask("peek", { state: "done", reverse: true, limit: 2 });
    assertEquals(bodies(page.jobs), [2, 1]);
    assertEquals(
      bodies((await q.ask("peek", { state: "done", reverse: true, after: page.next! })).jobs),
      ["kept"],
    );
    assertEquals(bodies((await q.ask("peek", { state: "cancelled", since: at })).jobs), [1, 2]);
    assertEquals((await q.ask("peek", { state: "done", since: at + HOUR })).jobs, []);
    await q.ask("alter", { options: { historyBytes: 1 } });
    await until(q, async () => (await q.ask("show")).historyBytes === undefined);
    const trimmed = await q.ask("job", { id: "order" });
    assertEquals([trimmed.body, trimmed.result, (await q.ask("timeline", { id })).log], [
      undefined,
      7,
      [],
    ]);
    assertEquals(await q.refusal("rerun", { id }), "BAD_REQUEST");
  },

  async "a producer's id names its job after the window, unless it is ambiguous"(create) {
    const q = await create({ dedupWindowMs: 0, unique: false });
    const [first] = await q.put({ body: 1, id: "a" });
    const [second] = await q.put({ body: 2, id: "a" }, { body: 3, id: first });
    assertEquals([(await q.ask("job", { id: "a" })).id, (await q.ask("job", { id: first })).body], [
      second,
      1,
    ]);
    const { code, message } = await failureOf(q.ask("cancel", { id: "a" }));
    assertEquals([code, message.includes(first), message.includes(second)], [
      "BAD_REQUEST",
      true,
      true,
    ]);
    await q.ask("cancel", { id: second });
    assertEquals((await q.ask("signal", { id: "a", name: "go" })).id, first);
  },

  async "on request, the id of a cancelled or purged job is used again"(create) {
    const q = await create();
    await q.put(...["done", "cancelled", "purged", "ready"].map((id) => ({ body: 0, id })));
    await q.settle(await (await q.open()).next(), "done");
    await q.ask("cancel", { id: "cancelled" });
    await q.ask("purge", { ids: ["purged"] });
    const duplicates = async (reuseId: boolean) => {
      const jobs = ["done", "cancelled", "purged", "ready"].map((id) => ({ body: 1, id, reuseId }));
      return (await q.ask("put", { jobs })).jobs.map(({ duplicate }) => duplicate);
    };
    assertEquals(await duplicates(false), [true, true, true, true]);
    assertEquals(await duplicates(true), [true, false, false, true]);
    assertEquals(await duplicates(true), [true, true, true, true]);
    assertEquals((await q.ask("job", { id: "cancelled" })).body, 1);
  },

  async "within a priority, groups and the jobs without one take turns"(create) {
    const q = await create();
    const jobs = (body: string, count: number, fields = {}) =>
      numbered(count).map(() => ({ body, ...body !== "-" && { group: body }, ...fields }));
    await q.put(
      ...jobs("a", 4),
      ...jobs("-", 3),
      ...jobs("b", 2),
      ...jobs("c", 2, { priority: 1 }),
    );
    const taken = await (await q.open()).take();
    assertEquals([bodies(taken).join(""), taken[0].group], ["cc-ab-ab-aa", "c"]);
  },

  async "the jobs of a key move in order, also if they have a group"(create) {
    const [q, other] = [await create(), await create()];
    await q.put(...numbered(3).map(({ body }) => ({ body, key: "k", group: "a" })));
    const { next } = await q.ask("peek", { limit: 1 });
    assertEquals(bodies((await q.ask("peek", { after: next! })).jobs), [1, 2]);
    for (const _ of numbered(3)) await q.ask("move", { state: "ready", limit: 1, to: other.name });
    assertEquals(bodies(await (await other.open()).take()), [0]);
  },

  async "the limits of a group hold across consumers, and delay no other group"(create) {
    const q = await create({ groupConcurrency: 1, groupRate: { limit: 2, perMs: HOUR } });
    const ids = await q.put(
      ...[..."aaaab"].map((group) => ({ body: group, group })),
      ...numbered(3),
    );
    const [one, two] = [await q.open(), await q.open()];
    const jobs = (await Promise.all([one.take(), two.take()])).flat();
    assertEquals(bodies(jobs).sort(), [0, 1, 2, "a", "b"]);
    assertEquals(await obstacleOf(q, ids[1]!), { reason: "group-concurrency" });
    await q.settle(jobs.find(({ body }) => body === "a")!, "done");
    await q.settle(await two.next(), "done");
    assertEquals([bodies(await one.take()), await obstacleOf(q, ids[2]!)], [[], {
      reason: "group-rate",
    }]);
    await q.ask("alter", {
      options: { groupRate: { limit: 1, perMs: 50 }, groupConcurrency: null },
    });
    const [third, fourth] = [await one.next(), await one.next()];
    const startOf = async ({ id }: Delivery) => (await q.ask("job", { id })).at;
    assert(await startOf(fourth) - await startOf(third) >= 50);
  },

  async "an awaited log line is stored"(create) {
    const q = await create();
    await using worker = working(q, async (job) => {
      await job.log("last words");
      return JSON.stringify(await worker.queue.timeline(job.id)).includes("last words");
    });
    const { queue } = worker;
    assertEquals(await queue.result((await queue.put(null)).id), true);
  },

  async "a workflow with children, a signal and a sleep finishes in one slot"(create) {
    const q = await create();
    const ran: string[] = [];
    await using worker = working(q, async (job) => {
      if (job.body !== "order") return job.body;
      const charge = await job.step("charge", () => ran.push("charge"));
      job.log("charged");
      const parts = await job.children("pack", [1, 2].map((body) => ({ queue: q.name, body })));
      const [approval, reminder] = await Promise.all([
        job.waitFor("approval"),
        job.waitFor("reminder", { timeoutMs: 5 }),
      ]);
      for (const _ of parts) await job.sleep("nap", 1);
      return [charge, parts.map(({ result }) => result), approval, reminder];
    });
    const { queue } = worker;
    await queue.put("order", { id: "order-17" });
    await until(q, async () => outline(await queue.steps("order-17")).includes("elapsed"));
    await queue.signal("order-17", "approval", { by: "ada" });
    assertEquals(await queue.result("order-17"), [1, [1, 2], { value: { by: "ada" } }, null]);
    const names = (await queue.steps("order-17")).flatMap((it) => "name" in it ? it.name : []);
    assertEquals(names, ["charge", "pack", "approval", "reminder", "nap", "nap#2"]);
    const { log, attempts } = await queue.timeline("order-17");
    assertEquals([ran, log.map(({ message }) => message), attempts.at(-1)?.outcome], [["charge"], [
      "charged",
    ], "done"]);
  },

  async "a job parks only when its other branches can go no further"(create) {
    const q = await create();
    await using worker = working(
      q,
      (job) =>
        Promise.race([
          job.sleep("long", HOUR),
          job.step("a", () => 1).then((a) => job.step("b", () => a + 1)),
        ]),
    );
    assertEquals(await worker.queue.result((await worker.queue.put(null)).id), 2);
  },

  async "a saga compensates once, after a step's last attempt or a cancellation"(create) {
    const q = await create();
    const ran: string[] = [];
    let isBroken = true;
    await using worker = working(q, async (job) => {
      try {
        if (job.body === "wait") await Promise.all([job.waitFor("a"), job.sleep("b", HOUR)]);
        return await job.step("ship", () => {
          ran.push("ship");
          if (isBroken) {
            throw Object.assign(new Error("No stock", { cause: "sold out" }), { code: "STOCK" });
          }
        }, { attempts: 3, backoffMs: 1 });
      } catch (error) {
        await job.sleep("grace", 1);
        await job.step("refund", () => ran.push(`refund ${(error as { code: string }).code}`));
        if (job.body === "wait") throw error;
        return await job.dead(error);
      }
    });
    const { queue } = worker;
    const { id } = await queue.put("ship");
    assertMatch((await failureOf(queue.result(id))).message, /No stock[^]*Caused by: sold out/);
    assertEquals(ran.splice(0), ["ship", "ship", "ship", "refund STOCK"]);
    isBroken = false;
    await queue.retry();
    await queue.result(id);
    await queue.put("wait", { id: "w" });
    await until(q, async () => await stateOf(q, "w") === "waiting");
    await queue.cancel("w");
    assertEquals((await failureOf(queue.result("w"))).details?.["state"], "cancelled");
    assertEquals(ran, ["ship", "refund CANCELLED"]);
  },

  async "steps in a checkpoint are not repeated, and can be run again by name"(create) {
    const q = await create();
    const [id] = await q.put({ body: null });
    const old = await q.open();
    await q.ask("save", { token: (await old.next()).token, checkpoint: { a: 1, b: 2 } });
    await q.ask("close", { consumer: old.consumer });
    await using worker = working(q, async (job) => {
      const a = await job.step("a", () => "new");
      await job.sleep("nap", 0);
      // More than a checkpoint holds, and more than comes with a delivery.
      const { length } = await job.step("large", () => "x".repeat(100_000));
      await job.sleep("nap", 0);
      return [a, await job.step("b", () => "new"), length];
    });
    assertEquals(await worker.queue.result(id), [1, 2, 100_000]);
    await worker.queue.rerun(id, { from: "a" });
    assertEquals(await worker.queue.result(id), ["new", "new", 100_000]);
  },
};
