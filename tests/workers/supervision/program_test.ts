import { assertEquals } from "@std/assert";
import { Program } from "../../../lib/workers/supervision/mod.ts";
import { OPTIONS } from "./options.ts";
import { judgeMemory } from "../../../lib/workers/supervision/program.ts";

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
  const program = new Program(options, { next: () => 0.5 });
  program.handle(0, { type: "start" });
  program.handle(0, { type: "ready", worker: 1 });
  for (const [call, deadline] of [60_000, 60_000, 5_510, 60_000].entries()) {
    program.handle(0, { type: "call", call, deadline });
  }
  // The first reply includes the start-up, so only the second one's 500 ms count.
  program.handle(5_000, { type: "answered", worker: 1, call: 0 });
  program.handle(5_500, { type: "answered", worker: 1, call: 1 });
  const killsAt = (now: number) =>
    program.handle(now, { type: "tick" }).some(({ type }) => type === "kill");
  assertEquals([5_510, 6_749, 6_750].map(killsAt), [false, false, true]);
});
