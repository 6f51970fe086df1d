import { assert, assertEquals } from "@std/assert";
import { sum } from "../../../../lib/base/core/mod.ts";
import { Program, type ProgramInput } from "../../../../lib/hosting/workers/supervision/mod.ts";
import { OPTIONS } from "./options.ts";
import { judgeMemory } from "../../../../lib/hosting/workers/supervision/program.ts";

Deno.test("a program says which process each worker is, and sets no timer while nothing is due", () => {
  const program = new Program(OPTIONS, { next: () => 0.5 });
  assertEquals(program.nextDeadline(), undefined);
  program.handle(0, { type: "start" });
  program.handle(1, { type: "spawned", worker: 1, pid: 4_711 });
  assertEquals(program.view(5).workers.map(({ pid, sinceMs }) => [pid, sinceMs]), [[4_711, 5]]);
  assertEquals(program.nextDeadline(), OPTIONS.startTimeoutMs);
  program.handle(10, { type: "ready", worker: 1 });
  assertEquals(program.nextDeadline(), undefined);
});

Deno.test("a daemon is not ready while its start is prepared, however long that takes", () => {
  const program = new Program({ ...OPTIONS, protocol: "none" }, { next: () => 0.5 });
  const stateAt = (now: number) => {
    program.handle(now, { type: "tick" });
    return program.view(now).workers[0]?.state;
  };
  const seeded = 2 * OPTIONS.startTimeoutMs;
  program.handle(0, { type: "start" });
  assertEquals([stateAt(seeded - 1_000), stateAt(seeded)], ["starting", "starting"]);
  program.handle(seeded, { type: "spawned", worker: 1, pid: 4_711 });
  assertEquals(program.nextDeadline(), seeded + 200);
  assertEquals([stateAt(seeded + 199), stateAt(seeded + 200)], ["starting", "ready"]);
});

/** What becomes of a worker that may have 100 bytes. */
const FATES = { 0: "kept", 100: "kept", 101: "replaced", 150: "replaced", 151: "killed" };

for (const [bytes, fate] of Object.entries(FATES)) {
  Deno.test(`a worker that has ${bytes} bytes of 100 is ${fate}`, () => {
    assertEquals(judgeMemory(Number(bytes), 100), fate);
  });
}

Deno.test("a worker without a limit is kept", () => {
  assertEquals(judgeMemory(1e15), "kept");
});

Deno.test("a slow filter has time for a call that it got just before the deadline", () => {
  const options = { ...OPTIONS, protocol: "plain", maySkipCalls: true } as const;
  const rows = [
    { replyTimes: [500], killedAt: 1_750 },
    { replyTimes: [5_000, 5_500], killedAt: 6_750 },
    { replyTimes: [20_000], killedAt: 25_250 },
  ];
  for (const { replyTimes, killedAt } of rows) {
    const program = new Program(options, { next: () => 0.5 });
    program.handle(0, { type: "start" });
    program.handle(0, { type: "ready", worker: 1 });
    const late = replyTimes.at(-1)! + 10;
    for (const [call, deadline] of [...replyTimes.map(() => 60_000), late, 60_000].entries()) {
      program.handle(0, { type: "call", call, deadline });
    }
    replyTimes.forEach((now, call) => program.handle(now, { type: "answered", worker: 1, call }));
    const killsAt = (now: number) =>
      program.handle(now, { type: "tick" }).some(({ type }) => type === "kill");
    assertEquals([late, killedAt - 1, killedAt].map(killsAt), [false, false, true]);
  }
});

Deno.test("an unhealthy worker is shown as failing, but keeps running and stays routed", () => {
  for (const kind of [{ isWeb: true }, { checkRestartMs: 1_000 }]) {
    const program = new Program({ ...OPTIONS, protocol: "none", ...kind }, { next: () => 0.5 });
    const effectsOf = (now: number, type: "checked" | "health", failure?: string) =>
      program.handle(now, { type, worker: 1, failure }).map(({ type }) => type);
    program.handle(0, { type: "start" });
    effectsOf(0, "checked");
    assertEquals(effectsOf(1, "health", "no database"), ["tell"]);
    for (const now of [2_000, 4_000, 6_000, 600_000]) {
      assertEquals([...effectsOf(now, "checked"), ...effectsOf(now, "health", "still none")], []);
      assertEquals(program.view(now).workers[0]?.state, "failing");
    }
    assertEquals(program.failing?.fault, "still none");
    assertEquals(effectsOf(600_001, "health"), ["tell"]);
    assertEquals(program.view(600_001).workers[0]?.state, "ready");
  }
});

/** Two workers get calls. Worker 1 answers in 1 ms, and worker 2 succeeds in 100 ms. */
function twoWorkers() {
  const program = new Program({ ...OPTIONS, workers: [2, 2], queue: 256 }, { next: () => 0.5 });
  let now = 0;
  let lastCall = 0;
  const answers = new Map<number, { at: number; worker: number }>();
  const feed = (input: ProgramInput) => {
    for (const effect of program.handle(now, input)) {
      if (effect.type !== "dispatch") continue;
      const { call, worker } = effect;
      answers.set(call, { at: now + (worker === 1 ? 1 : 100), worker });
    }
  };
  feed({ type: "start" });
  for (const worker of [1, 2]) feed({ type: "ready", worker });
  /** Makes calls at once, and returns how many of them worker 1 got. */
  return (calls: number, outcome: "failed" | "succeeded"): number => {
    for (let count = 0; count < calls; count++) {
      feed({ type: "call", call: ++lastCall, deadline: now + 60_000, service: "a" });
    }
    let atFirst = 0;
    while (answers.size > 0) {
      now++;
      if (now >= (program.nextDeadline() ?? Infinity)) feed({ type: "tick" });
      for (const [call, { at, worker }] of [...answers]) {
        if (at > now) continue;
        answers.delete(call);
        if (worker === 1) atFirst++;
        feed({ type: "answered", worker, call, outcome: worker === 1 ? outcome : "succeeded" });
      }
    }
    return atFirst;
  };
}

Deno.test("single calls leave a worker that only fails, although it was used last", () => {
  const run = twoWorkers();
  const failures = sum(Array.from({ length: 200 }, () => run(1, "failed")));
  assertEquals(failures, 3);
});

Deno.test("a worker that fails at once does not empty the queue, and serves once it heals", () => {
  const run = twoWorkers();
  const failures = run(100, "failed");
  assert(failures <= 12, `${failures} calls failed`);
  assert(run(200, "succeeded") > 140);
});
