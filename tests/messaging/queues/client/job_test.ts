import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { ClusterError, DRAIN_MS } from "../../../../lib/base/core/mod.ts";
import { type JobWrite, STEPS_MARK } from "../../../../lib/messaging/queues/protocol/mod.ts";
import type { Job } from "../../../../lib/messaging/queues/client/mod.ts";
import {
  JOB_ERROR_CHARACTERS,
  RESULT_BYTES,
} from "../../../../lib/messaging/queues/protocol/mod.ts";
import { RETRY_PAUSE_MS } from "../../../../lib/messaging/queues/client/requester.ts";
import { settle } from "../../../support/settle.ts";
import { later, outcomeOf, ScriptedEngine } from "./scripted_engine.ts";

/** Gives a handler one job, with the token "1". */
async function run(handler: (job: Job) => unknown, fields: object = {}) {
  const engine = new ScriptedEngine();
  let job!: Job;
  await engine.work((given) => handler(job = given));
  await engine.deliver(1, fields);
  /** Confirms the settlements of the next request, and returns them. */
  const settlements = async () => {
    await settle();
    const request = engine.ops.includes("settle") ? engine.answer("settle") : engine.deliver(0);
    return (await request)["settle"] as Record<string, unknown>[];
  };
  return { engine, job, settlements };
}

const forever = () => new Promise<never>(() => {});
const throwing = (error: unknown) => () => Promise.reject(error);
const written = async (engine: ScriptedEngine) =>
  (await engine.answer("record"))["writes"] as unknown as JobWrite[];

Deno.test("what a handler returns or throws settles its job", async () => {
  const hostile = Object.defineProperty({}, "code", { get: () => assert(false) });
  const cases: [handler: (job: Job) => unknown, action: string, text: string][] = [
    [() => ({ n: 1 }), "done", '"result":{"n":1}'],
    [throwing(new Error("boom")), "fail", "job_test.ts"],
    [throwing(new ClusterError("TIMEOUT", "slow")), "fail", '"error":"slow"'],
    [throwing(hostile), "fail", ""],
    [throwing("x".repeat(9_000)), "fail", `"${"x".repeat(JOB_ERROR_CHARACTERS)}"`],
    [throwing(Object.assign(new Error("bad"), { code: "REJECT" })), "dead", "bad"],
    [() => [NaN], "dead", "The result cannot be stored"],
    [() => "x".repeat(RESULT_BYTES), "dead", "The result cannot be stored"],
    [(job) => job.step("a", () => 1n), "dead", "The checkpoint cannot be stored"],
    [(job) => job.save(1).then(() => job.step("a", () => 1)), "fail", "Steps need a checkpoint"],
  ];
  for (const [handler, action, text] of cases) {
    const { engine, settlements } = await run(handler);
    if (engine.ops.includes("record")) await engine.answer("record");
    const [settlement] = await settlements();
    assertEquals(settlement?.["action"], action, text);
    assertStringIncludes(JSON.stringify(settlement), text);
    assertEquals(engine.failures.length, action === "done" ? 0 : 1, text);
  }
});

Deno.test("a checkpoint that is too large is refused with its code, and never sent", async () => {
  const { engine, job } = await run(forever);
  assertEquals([await outcomeOf(job.save("x".repeat(RESULT_BYTES))), engine.ops], [
    "TOO_LARGE",
    [],
  ]);
});

Deno.test("a handler that settles its own job does so once, whatever it returns", async () => {
  const cases: [(job: Job) => Promise<void>, object][] = [
    [(job) => job.done(), { action: "done", result: null }],
    [(job) => job.fail(), { action: "fail", error: "The handler failed" }],
    [(job) => job.dead("why"), { action: "dead", error: "why" }],
    [(job) => job.release(), { action: "release", delayMs: 0 }],
    [(job) => job.release({ delayMs: 5 }), { action: "release", delayMs: 5 }],
  ];
  for (const [settle, expected] of cases) {
    const { job, settlements } = await run((job) => void later(settle(job)));
    assertEquals(await outcomeOf(job.done()), "NOT_HELD");
    assertEquals(await settlements(), [{ token: "1", ...expected }]);
    assertEquals(await settlements(), []);
  }
  const { job } = await run(() => {});
  assertEquals(await outcomeOf(job.fail()), "NOT_HELD", "after the handler has returned");
});

Deno.test("a job stays held if its atomic completion fails, and a repeated one succeeds", async () => {
  const then = { jobs: [{ queue: "next", body: 1 }] };
  const { engine, job } = await run(forever, { traceparent: "trace" });
  const attempts = [
    ["COMPARE_FAILED", true, "COMPARE_FAILED"],
    ["NOT_HELD", false, "NOT_HELD"],
    ["NOT_HELD", true, undefined],
  ] as const;
  for (const [code, settled, expected] of attempts) {
    const completing = later(job.done(2, { then }));
    const { request, caller, fail } = await engine.next("complete");
    assertEquals(request, { op: "complete", queue: "q", token: "1", result: 2, then });
    await fail(code, { settled });
    assertEquals([await outcomeOf(completing), caller.traceparent], [expected, "trace"]);
  }
});

Deno.test("a completion that fails after its handler has returned fails the attempt", async () => {
  const { engine, settlements } = await run((job) => void later(job.done(1, { then: {} })));
  await (await engine.next("complete")).fail("COMPARE_FAILED");
  assertEquals(await settlements(), [{ token: "1", action: "fail", error: "COMPARE_FAILED" }]);
});

Deno.test("saves go one at a time with rising versions, and before the settlement", async () => {
  for (const isExplicit of [false, true]) {
    const checkpoint = { n: 1 };
    const { engine, job, settlements } = await run((job) => {
      later(job.save(checkpoint));
      later(job.progress(50));
      checkpoint.n++;
      return isExplicit ? job.done() : undefined;
    });
    const save = { op: "save", queue: "q", token: "1" };
    assertEquals([engine.ops, job.checkpoint], [["record"], { n: 1 }]);
    assertEquals(await written(engine), [{ token: "1", version: 1, checkpoint: { n: 1 } }]);
    assertEquals(engine.ops, ["save"]);
    assertEquals(await engine.answer("save"), { ...save, version: 2, progress: 50 });
    assertEquals((await settlements()).length, 1);
  }
});

Deno.test("jobs share a request for small checkpoints, and save a large one alone", async () => {
  const engine = new ScriptedEngine();
  const sizes = [10, 10, 5_000];
  await engine.work((job) => job.step("a", () => "x".repeat(sizes.shift() ?? 0)), {
    concurrency: 3,
  });
  await engine.deliver(3);
  assertEquals((await written(engine)).map(({ token }) => token), ["1", "2"]);
  assertEquals((await engine.answer("save"))["token"], "3");
});

Deno.test("a step sends only its key, unless the engine may have another checkpoint", async () => {
  const engine = new ScriptedEngine();
  engine.appends = true;
  let job!: Job;
  await engine.work((given) => (job = given, forever()));
  await engine.deliver(1);
  const start = (name: string) => later(job.step(name, () => 0));
  const sent = async () => {
    const [{ append, checkpoint }] = await written(engine) as [JobWrite];
    const keys = Object.keys(append ?? checkpoint as object).join("").replace(STEPS_MARK, "!");
    return append ? `+${keys}` : keys;
  };
  const step = (name: string) => (start(name), sent());
  assertEquals([await step("a"), await step("b"), await step("c")], ["a!", "+b", "+c"]);

  const seen = job.checkpoint as Record<string, unknown>;
  delete seen["b"];
  assertEquals([await step("d"), await step("e")], ["a!cd", "+e"]);
  assertEquals(Object.keys(seen), ["a", STEPS_MARK, "c"]);

  // A key must not land on the checkpoint that a failed save has left.
  later(job.save({ x: 0, [STEPS_MARK]: true }));
  start("f");
  await (await engine.next("record")).fail("NO_SPACE");
  assertEquals([await sent(), await step("g")], ["x!f", "+g"]);

  const steps = Promise.all([start("h"), start("i")]);
  await (await engine.next("record")).fail("TIMEOUT");
  assertEquals(await sent(), "x!fghi");
  await engine.pass(RETRY_PAUSE_MS);
  assertEquals([await sent(), await outcomeOf(steps)], ["x!fghi", [0, 0]]);
});

Deno.test("a step runs unless an earlier attempt saved it, and one that throws does not count", async () => {
  const { engine, job } = await run(forever, { checkpoint: { a: "old" } });
  const step = async (name: string, value: unknown) => {
    const running = job.step(name, () => value);
    await engine.answer("record");
    assertEquals(await outcomeOf(running), value ?? null);
  };
  assertEquals(await outcomeOf(job.step("a", throwing(new Error()))), "old");
  assertEquals(await outcomeOf(job.step("a", throwing(new RangeError()))), "RangeError");
  const retry = job.step("a", () => 2);
  const caught = {
    "muster.step:muster.caught:1:a#2#0": {
      after: 2,
      error: { message: "", name: "RangeError", classes: ["RangeError"] },
    },
  };
  assertEquals((await written(engine))[0]?.checkpoint, { a: "old", ...caught });
  await engine.answer("record");
  assertEquals(await outcomeOf(retry), 2);
  await step("a", 3);
  await step("b", undefined);
  await step("__proto__", 4);
  await step("muster.step:a#2", 5);
  assertEquals(job.checkpoint, {
    "a": "old",
    [STEPS_MARK]: true,
    ...caught,
    "muster.step:a#2": 2,
    "muster.step:a#3": 3,
    "b": null,
    "muster.step:__proto__#1": 4,
    "muster.step:muster.step:a#2#1": 5,
  });
  const refused = later(job.step("c", () => 6));
  await (await engine.next("record")).fail("NOT_HELD");
  assertEquals(await outcomeOf(refused), "NOT_HELD");
  engine.client.stop();
  assertEquals(await outcomeOf(job.step("d", () => 7)), "SHUTTING_DOWN");
  assertEquals(job.signal.reason?.code, "SHUTTING_DOWN", "a signal that is first read afterwards");
});

Deno.test("a failed attempt waits a while for its other steps to be saved", async () => {
  for (const isStuck of [false, true]) {
    const slow = Promise.withResolvers<number>();
    const { engine, settlements } = await run((job) =>
      Promise.all([job.step("slow", () => slow.promise), job.step("bad", throwing("bad"))])
    );
    await engine.pass(DRAIN_MS - 1);
    assertEquals(engine.ops, ["heartbeat"]);
    if (isStuck) await engine.pass(1);
    else {
      slow.resolve(1);
      assertEquals((await written(engine))[0]?.checkpoint, { slow: 1, [STEPS_MARK]: true });
    }
    assertEquals(await settlements(), [{ token: "1", action: "fail", error: "bad" }]);
  }
});

Deno.test("a failed attempt is printed by default, as is a callback that throws", async () => {
  const { error } = console;
  const lines: string[] = [];
  console.error = (line) => lines.push(line);
  try {
    for (const onFailure of [undefined, throwing("oops")]) {
      const engine = new ScriptedEngine();
      await engine.work(throwing("boom"), { onFailure });
      await engine.deliver(1);
      assertEquals(engine.ops, ["take"]);
    }
  } finally {
    console.error = error;
  }
  assertEquals(lines, [
    'muster: Job job-1 of queue "q" failed on attempt 1: boom',
    "muster: onFailure failed: oops",
  ]);
});
