import { assertEquals } from "@std/assert";
import {
  CALL_TIMEOUT_MAX_MS,
  ClusterError,
  type Json,
  type JsonObject,
} from "../../../../lib/base/core/mod.ts";
import { type CallOptions, CallTracker } from "../../../../lib/base/rpc/mod.ts";
import { CALLS_OF_WORKER, DETACHED_CALLS } from "../../../../lib/hosting/workers/limits.ts";
import {
  type CallForWorker,
  WorkerCalls,
} from "../../../../lib/hosting/workers/programs/worker_calls.ts";

/** What a worker's call is made with, or what it is answered. */
async function ask(message: JsonObject): Promise<unknown> {
  const made: CallOptions[] = [];
  const sent: string[] = [];
  const parentOf = () => ({ timeoutMs: 100, trace: "given", traceparent: "" });
  const calls = new WorkerCalls(parentOf, (_service, _body, options) => {
    made.push(options);
    return Promise.resolve(null);
  }, (line) => sent.push(line));
  calls.call({ type: "call", id: 1, service: "s", ...message });
  await Promise.resolve();
  if (made[0] === undefined) {
    const { code, message: why } = JSON.parse(sent[0] as string);
    return [code, why];
  }
  const { key, idempotent, trace, timeoutMs } = made[0];
  return { key, idempotent, trace, timeoutMs };
}

Deno.test("a worker's call accepts the same options as a client's", async () => {
  const nothing = { key: undefined, idempotent: undefined, trace: undefined, timeoutMs: 5_000 };
  assertEquals(await ask({}), nothing);
  assertEquals(await ask({ key: "k", idempotent: true, trace: "own", parent: 1 }), {
    ...{ key: "k", idempotent: true, trace: "own", timeoutMs: 100 },
  });
  assertEquals(await ask({ parent: 1 }), { ...nothing, trace: "given", timeoutMs: 100 });
  for (
    const [field, value, rule] of [
      ["key", "", '"key" must be a string of 1 to 256 characters'],
      ["trace", "x".repeat(257), '"trace" must be a string of 1 to 256 characters'],
      ["idempotent", "yes", '"idempotent" must be true or false'],
    ] as const
  ) assertEquals(await ask({ [field]: value }), ["BAD_REQUEST", rule]);
});

Deno.test("a call that a worker gives up ends, and has no answer", async () => {
  const signals: AbortSignal[] = [];
  const sent: string[] = [];
  const calls = new WorkerCalls(() => undefined, (_service, _body, { signal }) => {
    signals.push(signal as AbortSignal);
    return new Promise((_, reject) => {
      signal?.addEventListener("abort", () => reject(signal.reason));
    });
  }, (line) => sent.push(line));
  for (const id of [1, 2]) calls.call({ type: "call", id, service: "s" });
  calls.cancel({ id: 3 });
  calls.cancel({ id: 1 });
  for (let turn = 0; turn < 5; turn++) await null;
  assertEquals([signals.map(({ aborted }) => aborted), sent], [[true, false], []]);
});

Deno.test("a call that the node refuses at once is answered", async () => {
  const sent = Promise.withResolvers<string>();
  new WorkerCalls(() => undefined, () => {
    throw new ClusterError("UNKNOWN_SERVICE", "For members only");
  }, sent.resolve).call({ id: 1, service: "s" });
  const { code, started } = JSON.parse(await sent.promise);
  assertEquals([code, started], ["UNKNOWN_SERVICE", false]);
});

/** A worker that serves call 1, and makes calls that a test answers. */
function calling() {
  const made: { options: CallOptions; answer: (body: Json) => void }[] = [];
  const sent: JsonObject[] = [];
  const parent = { timeoutMs: 100, traceparent: "" };
  const calls = new WorkerCalls((call) => call === 1 ? parent : undefined, (_, _body, options) => {
    const { promise, resolve } = Promise.withResolvers<Json>();
    made.push({ options, answer: resolve });
    return promise;
  }, (line) => sent.push(JSON.parse(line)));
  const call = (more: object) => calls.call({ type: "call", service: "s", ...more });
  const given = () => made.map(({ options }) => options.signal?.aborted);
  return { calls, call, made, sent, given };
}

Deno.test("nested calls are cancelled with their parent, and all when the worker ends", () => {
  const { calls, call, given } = calling();
  call({ id: 1, parent: 1 });
  call({ id: 2 });
  calls.abandon(2);
  assertEquals(given(), [false, false]);
  calls.abandon(1);
  assertEquals(given(), [true, false]);
  calls.end();
  assertEquals(given(), [true, true]);
});

Deno.test("a limited number of detached calls outlive a program's workers", async () => {
  const outliving = new Set<AbortController>();
  /** Starts and ends a worker that makes one call. */
  const leave = (more = {}) => {
    const { promise, resolve } = Promise.withResolvers<Json>();
    let signal: AbortSignal | undefined;
    const make: CallForWorker = (_service, _body, options) => (signal = options.signal, promise);
    const calls = new WorkerCalls(
      () => ({ timeoutMs: 1, traceparent: "" }),
      make,
      () => {},
      outliving,
    );
    calls.call({ id: 1, service: "s", meta: { detached: true }, ...more });
    calls.end();
    return { isCancelled: signal?.aborted, resolve };
  };
  assertEquals(leave({ parent: 1 }).isCancelled, true);
  const left = Array.from({ length: DETACHED_CALLS + 1 }, () => leave());
  assertEquals(left.findIndex(({ isCancelled }) => isCancelled), DETACHED_CALLS);
  await left[0]?.resolve(null);
  assertEquals([leave().isCancelled, leave().isCancelled], [false, true]);
});

Deno.test("a worker's calls in flight are limited, and need distinct ids", async () => {
  const { calls, call, made, sent } = calling();
  call({});
  for (let id = 0; id <= CALLS_OF_WORKER; id++) call({ id });
  assertEquals(sent.map(({ id, code, started }) => [id, code, started]), [
    [CALLS_OF_WORKER, "OVERLOADED", false],
  ]);
  made[0]?.answer("done");
  // The number that it gave up is that of another call by now.
  calls.cancel({ id: 1 });
  call({ id: 1 });
  made[1]?.answer("late");
  for (let turn = 0; turn < 5; turn++) await null;
  assertEquals(sent.slice(1), [{ type: "reply", id: 0, body: "done" }]);
  made.at(-1)?.answer("right");
  for (let turn = 0; turn < 5; turn++) await null;
  assertEquals(sent.slice(2), [{ type: "reply", id: 1, body: "right" }]);
});

Deno.test("what is wrong with a worker's call is told, and what is right is passed on", () => {
  const { call, made, sent } = calling();
  const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  const wrong: [more: object, why: string][] = [
    [{ service: "" }, 'A call needs the name of a "service"'],
    [{ timeoutMs: 0 }, `"timeoutMs" must be 1 to ${CALL_TIMEOUT_MAX_MS} milliseconds`],
    [{ timeoutMs: "1" }, `"timeoutMs" must be 1 to ${CALL_TIMEOUT_MAX_MS} milliseconds`],
    [{ parent: 2 }, '"parent" 2 is not a call that this worker serves'],
  ];
  for (const [more] of wrong) call({ id: 1, ...more });
  assertEquals(sent.map(({ message }) => message), wrong.map(([, why]) => why));
  call({ id: 1, timeoutMs: 1, traceparent, node: "b" });
  call({ id: 2, parent: 1, traceparent: "none", node: "" });
  call({ id: 3, node: "x".repeat(300) });
  call({ id: 4, node: "x".repeat(301) });
  const shown = made.map(({ options: { timeoutMs, traceparent, node } }) => [
    ...[timeoutMs, traceparent, node?.length],
  ]);
  assertEquals(shown, [
    [1, traceparent, 1],
    [100, "", undefined],
    [5_000, undefined, 300],
    [5_000, undefined, undefined],
  ]);
});

Deno.test("a conversation keeps its transaction from committing, but a subscription does not", () => {
  const nestedCalls = new CallTracker();
  const parent = { tx: "id.secret", nestedCalls, timeoutMs: 1_000, traceparent: undefined };
  const calls = new WorkerCalls(() => parent, () => new Promise(() => {}), () => {}, new Set());
  const running = ["muster.subscribe", "CHAT"].map((service, id) => {
    calls.call({ id, service, parent: 1, stream: true });
    return nestedCalls.running;
  });
  assertEquals(running, [0, 1]);
});
