import { assert, assertEquals, assertThrows } from "@std/assert";
import { ClusterError, FRAME_BYTES, type Json } from "../../../../lib/base/core/mod.ts";
import { ServedCall } from "../../../../lib/base/rpc/mod.ts";
import { ProgramCalls } from "../../../../lib/hosting/workers/programs/program_calls.ts";
import type { ProgramInput } from "../../../../lib/hosting/workers/supervision/mod.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** The calls of one program, and what the machine is told that chooses who serves them. */
function program() {
  const clock = new ManualClock();
  const told: ProgramInput[] = [];
  const calls = new ProgramCalls(clock, (input) => void told.push(input));
  /** Somebody calls, and has until then. */
  const call = (deadline = 1_000) => {
    const caller = new ServedCall("greet", "n1", deadline, "Ada", "t");
    const fate = { isUnstarted: true };
    const answer = calls.serve("Ada", caller, fate) as Promise<Json>;
    const seen: unknown[] = [];
    answer.then((body) => seen.push(body), ({ code, message, details }: ClusterError) => {
      seen.push([code, message, details]);
    });
    return { caller, fate, seen };
  };
  return { clock, told, calls, call };
}

/** Lets promises go on that wait for nothing else. */
const settle = () =>
  new Promise((resolve) => queueMicrotask(() => queueMicrotask(() => resolve(0))));

Deno.test("a call that fails says that its outcome is unknown when a worker had it, and else nothing", async () => {
  const { calls, call } = program();
  const [waiting, begun] = [call(), call()];
  calls.fail(
    { type: "fail", call: 1, code: "OVERLOADED", reason: "Too many wait", isUnstarted: true },
    "greeter",
  );
  calls.dispatch(7, 2);
  calls.fail(
    { type: "fail", call: 2, code: "WORKER_LOST", reason: "It ended", isUnstarted: false },
    "greeter",
  );
  await settle();
  assertEquals(waiting.seen, [["OVERLOADED", "Too many wait", undefined]]);
  assertEquals(begun.seen, [
    ["WORKER_LOST", "It ended (muster logs greeter)", { outcome: "unknown" }],
  ]);
});

Deno.test("a worker is told how long its caller still waits, and only its first answer counts", async () => {
  const { clock, calls, call } = program();
  const { fate, seen } = call(1_000);
  clock.time = 399.5;
  const { service, body, timeoutMs, from } = calls.dispatch(7, 1) ?? {};
  assertEquals([service, body, timeoutMs, from], ["greet", '"Ada"', 601, "n1"]);
  assertEquals(fate.isUnstarted, false);
  assertEquals(calls.servedBy(7, 1), {
    timeoutMs: 601,
    trace: "t",
    traceparent: "",
    tracestate: undefined,
  });
  assertEquals(calls.servedBy(8, 1), undefined);
  calls.answered(8, 1, "of another worker");
  calls.answered(7, 1, "Hello Ada");
  calls.answered(7, 1, "again");
  await settle();
  assertEquals([seen, calls.dispatch(7, 1)], [["Hello Ada"], undefined]);
  const failed = call();
  calls.dispatch(7, 2);
  calls.answered(7, 2, new ClusterError("NO_SPACE", "Full"));
  await settle();
  assertEquals(failed.seen, [["NO_SPACE", "Full", undefined]]);
});

Deno.test("a caller that gives up is answered at once, and its deadline is left to the machine", async () => {
  const { calls, call, told } = program();
  const [late, gone] = [call(), call()];
  late.caller.abandon(new ClusterError("TIMEOUT", "The deadline passed"));
  gone.caller.abandon(new ClusterError("CANCELLED", "The caller is gone"));
  await settle();
  assertEquals([late.seen, gone.seen], [[], [["CANCELLED", "The caller is gone", undefined]]]);
  assertEquals(told.slice(2), [{ type: "cancel", call: 2 }]);
  assertEquals(calls.dispatch(7, 2), undefined);
  assert(calls.dispatch(7, 1) !== undefined);
});

Deno.test("all calls are handed out once each has a worker, or waits no more", async () => {
  const { calls, call } = program();
  const [, gone] = [call(), call(), call()];
  let isHandedOut = false;
  void calls.handedOut().then(() => isHandedOut = true);
  calls.dispatch(7, 1);
  gone.caller.abandon(new ClusterError("CANCELLED", "The caller is gone"));
  await settle();
  assertEquals(isHandedOut, false);
  calls.fail(
    { type: "fail", call: 3, code: "TIMEOUT", reason: "late", isUnstarted: true },
    "greeter",
  );
  await settle();
  assertEquals(isHandedOut, true);
  await calls.handedOut();
});

Deno.test("a call that was answered or cancelled causes no further results or inputs", async () => {
  const { calls, call, told } = program();
  const [answered, gone] = [call(), call()];
  calls.dispatch(7, 1);
  calls.answered(7, 1, "Hello");
  answered.caller.abandon(new ClusterError("CANCELLED", "The caller is gone"));
  gone.caller.abandon(new ClusterError("CANCELLED", "The caller is gone"));
  const failure = { type: "fail", code: "WORKER_LOST", reason: "It ended" } as const;
  for (const lost of [1, 2]) calls.fail({ ...failure, call: lost, isUnstarted: false }, "greeter");
  await settle();
  assertEquals([answered.seen, gone.seen.length], [["Hello"], 1]);
  assertEquals(told.slice(2), [{ type: "cancel", call: 2 }]);
});

Deno.test("all calls are handed out as soon as the last caller that waits has gone", async () => {
  const { calls, call } = program();
  const { caller } = call();
  let isHandedOut = false;
  void calls.handedOut().then(() => isHandedOut = true);
  await settle();
  assertEquals(isHandedOut, false);
  caller.abandon(new ClusterError("CANCELLED", "The caller is gone"));
  await settle();
  assertEquals(isHandedOut, true);
});

Deno.test("a worker's timeout is at least one millisecond", () => {
  const { clock, calls, call } = program();
  call(1_000);
  clock.time = 1_000;
  assertEquals(calls.dispatch(7, 1)?.timeoutMs, 1);
});

Deno.test("a body goes to a worker up to the size that a link takes, and not beyond", () => {
  const { calls } = program();
  const serve = (body: string) => {
    void calls.serve(body, new ServedCall("greet", "n1", 1, body), { isUnstarted: true });
  };
  const largest = "x".repeat(FRAME_BYTES - '""'.length);
  serve(largest);
  const { code } = assertThrows(() => serve(`${largest}x`), ClusterError, "over the limit");
  assertEquals(code, "TOO_LARGE");
});
