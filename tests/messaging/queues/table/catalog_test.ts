import { assert, assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import {
  MAX_DELAY_MS,
  MAX_JOBS,
  MAX_QUEUES,
  REQUEST_WINDOW_MS,
} from "../../../../lib/messaging/queues/protocol/mod.ts";
import {
  logJobs,
  payloadText,
  type QueueTable,
} from "../../../../lib/messaging/queues/table/mod.ts";
import { State } from "../../../../lib/cluster/state/store/mod.ts";
import { REGISTRY, START, Table } from "./table.ts";

/** Makes a collection report a size that would take too long to reach. */
function setSize(collection: object, size: number): void {
  Object.defineProperty(collection, "size", { value: size, configurable: true });
}

Deno.test("create is repeatable, and neither it nor alter accepts contradictions", () => {
  const table = new Table({ attempts: 2 });
  const codeOf = (name: string, options: object, fields = {}) =>
    table.apply(name, { options, ...fields }).code;
  assertEquals([2, 3].map((attempts) => codeOf("create", { attempts })), [
    undefined,
    "QUEUE_EXISTS",
  ]);
  assertEquals(codeOf("create", { transactional: true }, { queue: "new" }), "BAD_REQUEST");
  assertEquals(codeOf("alter", { transactional: true }), "BAD_REQUEST");
  codeOf("alter", { transactional: true, to: "s" }, { principal: "ann" });
  codeOf("alter", { attempts: 9 }, { principal: "bob" });
  const { options, definer } = table.queue.record;
  assertEquals([options.to, options.attempts, definer], ["s", 9, "ann"]);
});

Deno.test("a command that names an unknown queue changes nothing", () => {
  const table = new Table();
  const commands = {
    "pause": { queue: "none" },
    "put": { queue: "none", jobs: [] },
    "move": { to: "none", state: "ready" },
    "complete": { done: [{ queue: "none", token: "c.1" }] },
    "schedule-set": { name: "s", options: { queue: "none" } },
  };
  for (const [name, fields] of Object.entries(commands)) {
    assertEquals(table.apply(name, fields).code, "QUEUE_NOT_FOUND", name);
  }
  assert(table.apply("pause", { queue: "other" }).message?.endsWith("muster queue create other"));
  assertEquals([table.tryPut([{}, { queue: "none" }]).code, table.queue.jobs.size], [
    "QUEUE_NOT_FOUND",
    0,
  ]);
});

Deno.test("a put fills a queue exactly to each limit, and is refused whole beyond it", () => {
  for (const [option, limit] of [["maxJobs", 3], ["maxBytes", 6], ["maxIds", 3]] as const) {
    const table = new Table({ [option]: limit, dedupWindowMs: 100 });
    table.put({ id: "a" });
    const { code, message, details } = table.tryPut([{ id: "b" }, { id: "c" }, { id: "d" }]);
    assertEquals([code, details, table.queue.jobs.size], ["QUEUE_FULL", { option, limit }, 1]);
    assert(message?.endsWith(`--${option.replace("max", "max-").toLowerCase()} N`));
    table.put({ id: "b" }, { id: "c" });
    table.apply("alter", { options: { [option]: 1 } });
    table.put({ id: "a" });
    table.now += 100;
    assertEquals(table.tryPut([{ id: "e" }]).code, option === "maxIds" ? undefined : "QUEUE_FULL");
  }
  const atIn = (ms: number) => new Table().tryPut([{ at: START + ms }]).code;
  assertEquals([atIn(MAX_DELAY_MS), atIn(MAX_DELAY_MS + 1)], [undefined, "BAD_REQUEST"]);
});

Deno.test("a job makes room for one successor, even in a queue that is over its limits", () => {
  const table = new Table();
  table.put({}, {});
  table.apply("alter", { options: { maxJobs: 1, maxBytes: 1 } });
  const done = { queue: "q", token: table.take().tokens[0] };
  const complete = (done: object[], ...payloads: string[]) =>
    table.apply("complete", { done, jobs: payloads.map((payload) => ({ queue: "q", payload })) })
      .code;
  assertEquals(complete([done, done]), "BAD_REQUEST");
  assertEquals([complete([done], "1", "2"), complete([done], "123")], ["QUEUE_FULL", "QUEUE_FULL"]);
  assertEquals(complete([done], "12"), undefined);
});

Deno.test("queues, schedules, consumers, jobs and request ids are limited in the cluster", () => {
  const table = new Table({ topics: ["t"] });
  const { catalog, queue } = table;
  const jobs = [{ payload: "{}" }];
  const requests = catalog.requests.rows;
  const cases: [object, number, string, (n: number) => object, string][] = [
    [catalog.queues, MAX_QUEUES, "create", (n) => ({ queue: `q${n}` }), "BAD_REQUEST"],
    [
      catalog.schedules,
      MAX_QUEUES,
      "schedule-set",
      (n) => ({ name: `s${n}`, options: { queue: "q" } }),
      "BAD_REQUEST",
    ],
    [queue.deliveries.consumers, 10_000, "open", () => ({}), "TOO_MANY"],
    [queue.jobs, MAX_JOBS, "put", () => ({ queue: "q1", jobs }), "QUEUE_FULL"],
    [requests, 4e6, "put", (n) => ({ jobs, requestId: `${n}` }), "OVERLOADED"],
    [requests, 4e6, "purge", (n) => ({ ids: [], requestId: `${n}` }), "OVERLOADED"],
    [requests, 4e6, "publish", (n) => ({ topics: ["t"], jobs, requestId: `${n}` }), "OVERLOADED"],
  ];
  for (const [collection, limit, name, fields, code] of cases) {
    const codes = [0, 1].map((room) => {
      setSize(collection, limit - room);
      catalog.record.next = MAX_JOBS + 1 - room;
      return table.apply(name, fields(room)).code;
    });
    assertEquals(codes, [code, undefined], name);
    Reflect.deleteProperty(collection, "size");
  }
});

Deno.test("a repeated put gets its first reply for a minute of uptime, whatever the date", () => {
  const table = new Table();
  table.put({ id: "known" });
  const jobs = [{}, { id: "known" }, { id: "new" }, { id: "new" }];
  const put = (fields = {}) => table.tryPut(jobs, { requestId: "r", ...fields });
  const first = put();
  assertEquals(first.jobs.map(({ duplicate }) => duplicate), [false, true, false, true]);
  const isRepeated = (fields = {}) =>
    table.catalog.isRepeated({ queue: "q", requestId: "r", jobs, ...fields });
  const others = [{ principal: "bob" }, { queue: "other" }, { jobs: [{}] }, {
    requestId: undefined,
  }];
  assertEquals([{}, ...others].map(isRepeated), [true, false, false, false, false]);
  table.apply("tick", { queue: undefined, uptime: REQUEST_WINDOW_MS - 1 });
  assertEquals([put({ now: 1e12 }), table.queue.jobs.size], [first, 3]);
  table.apply("tick", { queue: undefined, uptime: REQUEST_WINDOW_MS });
  assertEquals([isRepeated(), table.catalog.requests.rows.size], [false, 0]);
});

Deno.test("an event is stored once in each bound queue, or in none", () => {
  const table = new Table({ topics: ["a.*", "a.b"] });
  table.apply("create", { queue: "all", options: { topics: [">"], maxJobs: 3 } });
  table.apply("create", { queue: "unbound" });
  const publish = (topics: string[], requestId?: string) =>
    table.apply<{ jobs?: number; code?: string }>("publish", {
      topics,
      requestId,
      jobs: topics.map((body) => ({ payload: { body } })),
    });
  assertEquals(table.catalog.boundTo(["a.b", "c"]), [["all", "q"], ["all"]]);
  for (const _ of [1, 2]) assertEquals(publish(["a.b", "c"], "r"), { jobs: 3 });
  assertEquals(publish(["a.b", "a.c"], "s").code, "QUEUE_FULL");
  assertEquals(publish(["a.b"]), { jobs: 2 });
  assertEquals(Array.from(table.catalog.queues.values(), ({ jobs }) => jobs.size), [2, 3, 0]);
  for (let n = 0; n < 62; n++) {
    table.apply("create", { queue: `q${n}`, options: { topics: [">"] } });
  }
  assertEquals(publish([...Array(1_000).fill("a.b"), "c"]).code, "TOO_LARGE");
});

Deno.test("bulk operations keep the order of jobs, act once a request, and skip no check", () => {
  const table = new Table({ attempts: 1 });
  table.apply("create", { queue: "to", options: { maxJobs: 3, maxBytes: 4 } });
  const target = table.catalog.queues.get("to")!;
  const [a, b, running, ready, delayed] = table.put({}, {}, {}, {}, { delayMs: 99 });
  for (const token of table.take(3).tokens.slice(0, 2).reverse()) {
    table.settle(token, "fail");
    table.pass(1);
  }
  const codeOf = (to: string, ...ids: unknown[]) =>
    table.apply("move", { to, ids, requestId: "r" }).code;
  assertEquals(
    [codeOf("q", a), codeOf("to", a, running), codeOf("to", a, "x-9"), codeOf("to", a, b, ready)],
    ["BAD_REQUEST", "BAD_REQUEST", "JOB_NOT_FOUND", "QUEUE_FULL"],
  );
  const ended: number[] = [];
  table.queue.onEnded.subscribe((serial) => void ended.push(serial));
  for (const _ of [1, 2]) {
    const reply = table.apply("move", { to: "to", state: "dead", requestId: "r" });
    assertEquals([reply, ended], [{ count: 2, remaining: 0 }, [1, 2]]);
  }
  const { serial, at, history } = target.jobs.next()!;
  assertEquals([serial, at, history?.failures, history?.reason], [1, table.now, 0, undefined]);
  assertEquals(table.apply("retry", { ids: [delayed, ready, ready] }), { count: 2, remaining: 0 });
  assertEquals([table.job(ready)?.at, table.job(delayed)?.at], [START, table.now]);
  const purge = { state: "ready", limit: 1, requestId: "r" };
  for (const _ of [1, 2]) assertEquals(table.apply("purge", purge), { count: 1, remaining: 1 });
  assertEquals(table.states([a, b, ready, delayed]), [undefined, undefined, undefined, "ready"]);
});

Deno.test("a queue that is in use is deleted only by force", () => {
  const table = new Table();
  const refusal = () => table.apply("delete").message;
  table.apply("schedule-set", { name: "s", options: { queue: "q" }, next: 1 });
  assertEquals(refusal(), 'Queue "q" is used by schedule "s"; --force deletes it anyway');
  table.apply("schedule-remove", { name: "s" });
  for (const use of ["1 job", "2 jobs"]) {
    table.put({});
    assertEquals(refusal(), `Queue "q" has ${use}; --force deletes it anyway`);
  }
  table.take();
  assertEquals(table.apply("delete", { force: true }), { count: 2 });
  assertEquals([table.queue.deliveries.consumers.size, table.queue.deliveries.holds.size], [0, 0]);
  table.apply("create");
  assertEquals(table.apply("delete"), { count: 0 });
});

Deno.test("a snapshot restores everything, including a queue that is being deleted", () => {
  const table = new Table({ rate: { limit: 9, perMs: 99 } });
  table.tryPut([{ id: "a" }, { key: "k" }, { ttlMs: 5 }], { requestId: "r" });
  table.run("done", { result: 1 });
  table.take();
  table.apply("schedule-set", { name: "s", options: { queue: "q" }, next: 1 });
  table.apply("create", { queue: "gone" });
  table.tryPut([{}], { queue: "gone" });
  table.apply("delete", { queue: "gone", force: true });
  const copy = State.restore(JSON.parse(JSON.stringify([...table.state.snapshot()])), REGISTRY);
  const { catalog, indexBytes } = copy.table("queues") as QueueTable;
  assertEquals([copy.digest(), catalog.deleted.length], [table.state.digest(), 1]);
  assertEquals(indexBytes, 5 * 48, "three jobs, one id and one request");
  const damaged = [null, { kind: "queue" }, { kind: "other", record: {} }, {
    kind: "rows",
    index: 99,
  }];
  for (const item of [...damaged, { kind: "rows", index: 0, data: [1] }]) {
    assertThrows(() => table.table.fill("queues", [item]), ClusterError, "invalid");
  }
});

Deno.test("queues need an epoch and a stamp, and write no snapshot until they are used", () => {
  const state = new State(REGISTRY);
  const { outcome } = state.apply(
    1,
    { type: "queues-create", queue: "q", now: 1, seed: 1 },
    "queues",
  );
  assertEquals(!outcome.ok && outcome.error.code, "NOT_READY");
  assertEquals((state.table("queues") as QueueTable).snapshot().map(({ count }) => count), [0]);
  const table = new Table();
  for (const stamp of [{ now: 0.5 }, { seed: undefined }]) {
    assertEquals(table.apply("pause", stamp).code, "BAD_REQUEST");
  }
  table.apply("pause", { seed: 8 });
  assertEquals(table.catalog.record.salt, 7, "the first command chooses the salt");
});

Deno.test("after a restore, jobs keep their ids, and everything waits for an operator", () => {
  const table = new Table();
  table.apply("schedule-set", { name: "s", options: { queue: "q" }, next: 1 });
  const [id] = table.put({});
  table.take();
  const { state, catalog, queue } = table;
  state.apply(state.appliedIndex + 1, { type: "advance", revisions: 1 });
  state.apply(state.appliedIndex + 1, { type: "epoch-begin", epoch: "11111111" }, "epoch");
  assertEquals([queue.record.paused, catalog.schedules.get("s")?.info.paused], [true, true]);
  assertEquals([table.job(id)?.state, table.job(id)?.at, queue.deliveries.consumers.size], [
    "ready",
    START,
    0,
  ]);
  assertEquals(table.put({})[0]?.slice(0, 8), "11111111");
  assertEquals([table.apply("cancel", { id }).state, catalog.record.epochs.length], [
    "cancelled",
    2,
  ]);
});

Deno.test("a logged job carries its context, as text unless the entry would grow too large", () => {
  const caller = { principal: "ann", traceparent: "shared" };
  const { jobs } = logJobs([{ body: 1, id: "i", key: "k" }, { body: 2 }], caller, [null, "own"]);
  assertEquals(jobs.map((job) => JSON.parse(job.payload as string)), [
    { body: 1, key: "k", dedupId: "i", ...caller },
    { body: 2, principal: "ann", traceparent: "own" },
  ]);
  const large = logJobs([{ body: "x".repeat(131_072 - 11) }, { body: 1 }], {});
  assertEquals([typeof large.jobs[0]?.payload, large.jobs[1]?.payload], ["string", { body: 1 }]);
  assertEquals([large.characters, payloadText(large.jobs[1]!)], [131_082, '{"body":1}']);
  logJobs([{ body: "x".repeat(500_000) }], {});
  assertThrows(() => logJobs([{ body: '"'.repeat(261_000) }], {}), ClusterError, "too large");
});
