import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { NewJob } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { settle } from "../../../support/settle.ts";
import { type Call, later, outcomeOf, ScriptedEngine } from "./scripted_engine.ts";

/** Removes the waiting puts, and describes each by its bodies. */
async function puts(engine: ScriptedEngine): Promise<string[]> {
  await settle();
  const requests = Array.from(engine.calls, ({ request }) => request);
  engine.calls.clear();
  return requests.map(({ op, jobs, each }) => {
    const bodies = (jobs as NewJob[] | undefined)?.map(({ body }) => `${body}`.slice(0, 2));
    return bodies === undefined ? `${op}` : each ? `[${bodies}]` : `${bodies}`;
  });
}

const putAll = ({ queue }: ScriptedEngine, ...bodies: (number | string)[]) =>
  bodies.map((body) => later(queue.put(body)));

Deno.test("the puts of one turn share a request, and each gets its own reply", async () => {
  const engine = new ScriptedEngine();
  const replies = putAll(engine, 1, 2, 3);
  await engine.answer("put", { jobs: ["a", "c"], refused: { 1: { code: "QUEUE_FULL" } } });
  assertEquals(await Promise.all(replies.map(outcomeOf)), ["a", "QUEUE_FULL", "c"]);
  const [single] = putAll(engine, 4);
  assertEquals((await engine.answer("put", { jobs: ["d"] }))["each"], undefined);
  assertEquals(await outcomeOf(single!), "d");
});

Deno.test("a batch ends at another queue, another request, or its limits", async () => {
  const engine = new ScriptedEngine();
  putAll(engine, 1, 2);
  later(engine.client.queue("other").put(3));
  putAll(engine, 4, 5);
  later(engine.queue.show());
  putAll(engine, 6);
  later(engine.queue.put(7, { timeoutMs: 100 }));
  assertEquals(await puts(engine), ["[1,2]", "3", "[4,5]", "show", "6", "7"]);
  putAll(engine, ...Array(33).fill(0));
  assertEquals(await puts(engine), [`[${Array(32).fill(0)}]`, "0"]);
  putAll(engine, ...["a", "b", "c"].map((letter) => letter.repeat(30_000)));
  assertEquals(await puts(engine), ["[aa,bb]", "cc"]);
  putAll(engine, 1, "d".repeat(33_000), 2, 3);
  assertEquals(await puts(engine), ["1", "dd", "[2,3]"]);
});

Deno.test("puts with deduplication ids share a request only if the engine allows it", async () => {
  const cases = [
    { answer: (probe: Call) => probe.reply({ withIds: true }), first: ["[1,2]"], next: ["[5,6]"] },
    {
      answer: (probe: Call) => probe.reply({ withIds: false }),
      first: ["1", "2"],
      next: ["5", "6"],
    },
    { answer: (probe: Call) => probe.fail("TIMEOUT"), first: ["1", "2"], next: ["[]", "5", "6"] },
  ];
  for (const { answer, first, next } of cases) {
    const engine = new ScriptedEngine();
    later(engine.queue.put(0, { id: "alone" }));
    assertEquals(await puts(engine), ["0"]);
    putAll(engine, 1);
    later(engine.queue.put(2, { id: "a" }));
    const probe = await engine.next("put");
    putAll(engine, 3, 4);
    await engine.pass(400);
    assertEquals([probe.request["jobs"], probe.caller.timeoutMs, engine.ops], [[], 1_000, []]);
    await answer(probe);
    assertEquals(
      new Set(Array.from(engine.calls, ({ caller }) => caller.timeoutMs)),
      new Set([9_600]),
    );
    assertEquals(await puts(engine), [...first, "[3,4]"]);
    putAll(engine, 5);
    later(engine.queue.put(6, { id: "b" }));
    assertEquals(await puts(engine), next);
  }
});

Deno.test("the error of a batch is that of each of its puts", async () => {
  const engine = new ScriptedEngine();
  const replies = putAll(engine, 1, 2);
  await (await engine.next("put")).fail("NO_SPACE");
  assertEquals(await Promise.all(replies.map(outcomeOf)), ["NO_SPACE", "NO_SPACE"]);
});

Deno.test("a request has its own id, and is retried for at most half the time that ids are kept", async () => {
  const engine = new ScriptedEngine();
  const { queue } = engine;
  for (const [timeoutMs, given] of [[1, 1], [undefined, 10_000], [90_000, 30_000]]) {
    later(queue.putMany([{ body: 1 }], { timeoutMs }));
    assertEquals([...engine.calls].at(-1)?.caller.timeoutMs, given);
  }
  assertEquals(new Set(Array.from(engine.calls, ({ request }) => request["requestId"])).size, 3);
  const put = queue.put(1, { timeoutMs: 5 });
  await [...engine.calls].at(-1)?.reply({ jobs: ["a"] });
  assertEquals(await outcomeOf(put), "a");
  engine.calls.clear();
  assertEquals(await outcomeOf(queue.put(1, { timeoutMs: 0 })), "RangeError");
  assertEquals(await outcomeOf(queue.put(1, { signal: AbortSignal.abort() })), "CANCELLED");
  assertEquals(await outcomeOf(queue.put(1, { signal: 1 as never })), "TypeError");
  assertEquals(await outcomeOf(queue.put(1, { priority: 10 })), "BAD_REQUEST");
  assertEquals(engine.ops, []);
});

Deno.test("result polls through outages until the job is done", async () => {
  const engine = new ScriptedEngine();
  const result = later(engine.queue.result("j"));
  assertEquals((await engine.answer("result", { state: "running" }))["waitMs"], 20_000);
  await (await engine.next("result")).fail("NO_QUORUM");
  assertEquals(engine.ops, []);
  await engine.pass(250);
  await engine.answer("result", { state: "done" });
  assertEquals(await outcomeOf(result), null);
});

Deno.test("result says why a job failed", async () => {
  const engine = new ScriptedEngine();
  const cases = [
    [{ state: "dead", reason: "failures", error: "boom" }, "Job j is dead (failures): boom"],
    [{ state: "cancelled" }, "Job j was cancelled"],
  ] as const;
  for (const [job, message] of cases) {
    const result = later(engine.queue.result("j"));
    await engine.answer("result", { id: "j", ...job });
    assertEquals(await outcomeOf(result), "JOB_FAILED");
    assertEquals((await assertRejects(() => result, ClusterError)).message, message);
  }
});

Deno.test("result ends at its timeout, or when the client stops", async () => {
  const engine = new ScriptedEngine();
  for (const code of ["TIMEOUT", "NO_QUORUM"]) {
    const result = later(engine.queue.result("j", { timeoutMs: 500 }));
    const { request, caller, reply, fail } = await engine.next("result");
    await engine.pass(500);
    await (code === "TIMEOUT" ? reply({ state: "ready" }) : fail("NO_QUORUM"));
    assertEquals([request["waitMs"], caller.timeoutMs, await outcomeOf(result)], [
      500,
      1_500,
      code,
    ]);
  }
  const result = later(engine.queue.result("j"));
  await (await engine.next("result")).fail("NO_QUORUM");
  engine.client.stop();
  assertEquals(await outcomeOf(result), "SHUTTING_DOWN");
});

Deno.test("a bulk operation ends at the number of jobs that it first found", async () => {
  const engine = new ScriptedEngine();
  const progress: number[][] = [];
  const purged = engine.queue.purge({ state: "ready", onProgress: (...at) => progress.push(at) });
  const first = await engine.answer("purge", { count: 1_000, remaining: 200 });
  const second = await engine.answer("purge", { count: 200, remaining: 900 });
  assertEquals([first["limit"], second["limit"], await outcomeOf(purged)], [1_000, 200, 1_200]);
  assertEquals(progress, [[1_000, 1_200], [1_200, 1_200]]);
});

Deno.test("a migration reports its progress until it is done", async () => {
  const engine = new ScriptedEngine();
  const progress: number[][] = [];
  const migrated = engine.client.migrate((...at) => progress.push(at));
  await engine.answer("migrate", { count: 3, remaining: 2, done: false });
  await engine.answer("migrate", { count: 2, remaining: 0, done: true });
  assertEquals([await outcomeOf(migrated), progress], [5, [[3, 5], [5, 5]]]);
});
