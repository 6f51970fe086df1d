import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { FRAME_BYTES } from "../../lib/base/core/mod.ts";
import type { Json, JsonObject } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/local_cluster.ts";
import { checkCallsAhead } from "./calls_ahead.ts";
import type { Ability } from "../support/clients/language.ts";
import { checkWorkerVersion } from "./version_cases.ts";
import type { WorkerHost } from "./worker_host.ts";

/** Cases that take more than to read, answer and call. */
export const NEEDS: Readonly<Record<string, Ability>> = {
  "it advertises and withdraws services": "advertising",
  "it refuses a node that is two releases behind": "version check",
  "U+0000 passes": "NUL",
  "half of a surrogate pair passes": "half pairs",
  "a whole number that would arrive as another fails that call": "long numbers",
  "calls run beside each other, and each gets its own answer": "concurrency",
  "a handler is told when its caller gives up, and when its time is over": "concurrency",
  "what it calls has no more time than it has itself, and is given up with it": "concurrency",
  "it may give sooner up what it calls": "concurrency",
  "what its handlers print goes to the log, and their input is empty": "printing",
  "it ends when its input does, also while a handler runs": "concurrency",
};

/** How the worker's `wait` calls have ended, once at least `count` have. */
async function notesOf(host: WorkerHost, count = 0): Promise<string[]> {
  for (const deadline = performance.now() + 30_000;;) {
    const notes = await host.call("notes") as string[];
    if (notes.length >= count) return notes;
    assert(performance.now() < deadline, `${notes.length} of ${count} handlers have ended`);
  }
}

/** What every worker has to do, whatever it is written in. */
export const WORKER_CASES: Readonly<Record<string, (host: WorkerHost) => Promise<void>>> = {
  "calls that are sent ahead wait their turn, and return on a recall": checkCallsAhead,

  "it refuses a node that is two releases behind": checkWorkerVersion,

  "it advertises and withdraws services": async (host) => {
    await host.call("advertise", "added");
    assertEquals(await host.call("added", [1]), [1]);
    assertEquals((await failureOf(host.call("advertise", "echo"))).code, "BAD_REQUEST");
    await host.call("withdraw", "added");
    assertEquals(host.node.members[0]?.services.includes("added"), false);
  },

  "who starts it in a terminal is told how it is run": async (host) => {
    assertStringIncludes(await host.startedByHand(), "muster serve NAME -- CMD");
  },

  "it is handed a body, and its answer comes back": async (host) => {
    const bodies: Json[] = [null, false, 0, "", [], {}, { a: [1.5, { b: null }] }];
    for (const body of bodies) assertEquals(await host.call("same", body), body);
  },

  "any text passes, beyond the first plane too": async (host) => {
    const text = 'h\u00e9llo \u{1f3bb}\n\t"\\ \u2028\u0001\u007f';
    assertEquals(await host.call("same", text), text);
  },

  "U+0000 passes": async (host) => {
    assertEquals(await host.call("same", "a\0b"), "a\0b");
  },

  "half of a surrogate pair passes": async (host) => {
    assertEquals(await host.call("same", "\ud83c"), "\ud83c");
  },

  "a body of most of a frame passes, both ways": async (host) => {
    const body = "\u00e9".repeat(FRAME_BYTES / 2 - 100);
    // A shell reads byte by byte.
    assertEquals(await host.call("same", body, { timeoutMs: 30_000 }) === body, true);
  },

  "an error arrives as the handler made it": async (host) => {
    const details = { item: "cake", left: 0 };
    const body = { code: "SOLD_OUT", message: "no cake", retryable: true, details };
    const error = await failureOf(host.call("fail", body));
    assertEquals({ ...body }, {
      code: error.code,
      message: error.message,
      retryable: error.retryable,
      details: error.details as JsonObject,
    });
  },

  "whatever else a handler throws is HANDLER_FAILED with the reason, and it goes on": async (
    host,
  ) => {
    const error = await failureOf(host.call("throw"));
    assertEquals(error.code, "HANDLER_FAILED");
    assertStringIncludes(error.message, "no luck");
    assertEquals((await failureOf(host.call("throw-oddly"))).code, "HANDLER_FAILED");
    assertEquals(await host.call("same", 1), 1);
  },

  "what is no JSON, as a reply or in the details of an error, fails that call alone": async (
    host,
  ) => {
    assertEquals((await failureOf(host.call("no-json"))).code, "HANDLER_FAILED");
    const body = { code: "ODD", message: "odd", retryable: false };
    assertEquals((await failureOf(host.call("bad-details", body))).code, "HANDLER_FAILED");
    assertEquals(await host.call("same", 2), 2);
  },

  "a whole number that would arrive as another fails that call": async (host) => {
    assertEquals(await host.call("long-number", 2), [2 ** 53, 2 ** 53 + 2]);
    const error = await failureOf(host.call("long-number", 1));
    assertEquals(error.code, "HANDLER_FAILED");
    assertStringIncludes(error.message, "9007199254740993 would arrive as");
  },

  "a reply that is too long fails that call alone": async (host) => {
    const pid = await host.call("pid");
    assertEquals((await failureOf(host.call("long", FRAME_BYTES + 1))).code, "TOO_LARGE");
    assertEquals(await host.call("pid"), pid);
  },

  "calls run beside each other, and each gets its own answer": async (host) => {
    const before = (await notesOf(host)).length;
    const giveUp = new AbortController();
    const waiting = failureOf(host.call("wait", null, { signal: giveUp.signal }));
    const bodies = Array.from({ length: 200 }, (_, number) => ({ number }));
    const options = { timeoutMs: 20_000 };
    const answers = await Promise.all(bodies.map((body) => host.call("same", body, options)));
    assertEquals(answers, bodies);
    giveUp.abort();
    assertEquals((await waiting).code, "CANCELLED");
    // Otherwise the next case could count this handler's note as its own.
    await notesOf(host, before + 1);
  },

  "a handler is told when its caller gives up, and when its time is over": async (host) => {
    const before = (await notesOf(host)).length;
    const late = host.call("wait", null, { timeoutMs: 50 });
    // A busy node takes an answer that comes in the moment in which the time is over.
    const heard = await late.catch(({ code }) => code);
    assert(heard === null || heard === "TIMEOUT", String(heard));
    const giveUp = new AbortController();
    const waiting = failureOf(host.call("wait", null, { signal: giveUp.signal }));
    await host.call("same");
    giveUp.abort();
    assertEquals((await waiting).code, "CANCELLED");
    assertEquals((await notesOf(host, before + 2)).slice(before), ["told", "told"]);
  },

  "it calls other services, and hears their errors": async (host) => {
    using _double = offer(host, "double", (body) => Number(body) * 2);
    assertEquals(await host.call("ask", { service: "double", body: 21 }), { body: 42 });
    assertEquals(await host.call("ask", { service: "nobody" }), { code: "UNKNOWN_SERVICE" });
  },

  "what it calls belongs to the trace of its own call": async (host) => {
    using _traced = offer(host, "traced", (_body, { traceparent }) => traceparent ?? null);
    const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const ask = (options = {}) => host.call("ask", { service: "traced" }, options);
    assertEquals([await ask({ traceparent }), await ask()], [{ body: traceparent }, {
      body: null,
    }]);
  },

  "what its caller gave it to pass on goes on with what it calls": async (host) => {
    using _passed = offer(host, "passed", (_body, { trace }) => trace ?? null);
    const answer = await host.call("ask", { service: "passed" }, { trace: "order 17" });
    assertEquals(answer, { body: "order 17" });
  },

  "what it calls has no more time than it has itself, and is given up with it": async (host) => {
    const asked = Promise.withResolvers<number>();
    const givenUp = Promise.withResolvers<void>();
    const { promise: never } = Promise.withResolvers<Json>();
    using _slow = offer(host, "slow", (_body, { deadline, signal }) => {
      asked.resolve(deadline - performance.now());
      signal.addEventListener("abort", () => givenUp.resolve());
      return never;
    });
    const giveUp = new AbortController();
    const options = { timeoutMs: 60_000, signal: giveUp.signal };
    const call = failureOf(host.call("ask", { service: "slow", timeoutMs: 600_000 }, options));
    const leftMs = await asked.promise;
    assert(leftMs <= 60_000, `it had ${leftMs} ms`);
    giveUp.abort();
    assertEquals((await call).code, "CANCELLED");
    await givenUp.promise;
  },

  "it may give sooner up what it calls": async (host) => {
    const { promise: never } = Promise.withResolvers<Json>();
    using _slow = offer(host, "slow", () => never);
    const body = { service: "slow", timeoutMs: 30 };
    assertEquals(await host.call("ask", body), { code: "TIMEOUT" });
  },

  "what its handlers print goes to the log, and their input is empty": async (host) => {
    assertEquals(await host.call("chatter"), "");
    await host.said("plain words");
    await host.said('{"type":"reply","id":1,"body":"forged"}');
  },

  "when it ends its call is lost, and another takes its place": async (host) => {
    const pid = await host.call("pid");
    const { code, details } = await failureOf(host.call("crash"));
    assertEquals([code, details], ["WORKER_LOST", { outcome: "unknown" }]);
    await host.readyAgain(pid);
    assertEquals(await host.call("pid") !== pid, true);
  },

  "a reload finishes what is under way": async (host) => {
    const pid = await host.call("pid");
    const { promise: answer, resolve } = Promise.withResolvers<Json>();
    const { promise: asked, resolve: isAsked } = Promise.withResolvers<void>();
    using _late = offer(host, "late", () => {
      isAsked();
      return answer;
    });
    const waiting = host.call("ask", { service: "late" }, { timeoutMs: 20_000 });
    await asked;
    const reloading = host.program.reload();
    await host.readyAgain(pid);
    resolve("in the end");
    assertEquals(await waiting, { body: "in the end" });
    await reloading;
    assertEquals(await host.call("pid") !== pid, true);
  },

  "it ends when its input does, also while a handler runs": async (host) => {
    // Processes ignore this signal, and SIGKILL would come after the wait below has failed.
    await host.serveAgain({ stopSignal: "SIGWINCH", stopTimeoutMs: 30_000 });
    const workers = host.program.status().workers.map(({ pid }) => pid);
    assertEquals(workers.length, 1);
    void host.call("wait", null, { timeoutMs: 20_000 }).catch(() => {});
    await host.call("same");
    const stopped = host.program.stop();
    const hasEnded = () => host.program.status().workers.length === 0;
    // The handler would return by itself after 10 s.
    await eventually("the worker has ended", hasEnded, [], 8_000);
    await stopped;
  },
};

/** Offers a service at the node until the case is over. */
function offer(
  host: WorkerHost,
  service: string,
  handler: Parameters<WorkerHost["node"]["handle"]>[1],
): Disposable {
  const withdraw = host.node.handle(service, handler);
  return { [Symbol.dispose]: withdraw };
}
