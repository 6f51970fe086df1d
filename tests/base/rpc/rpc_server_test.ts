import { assert, assertEquals } from "@std/assert";
import {
  CALL_KEY_CHARACTERS,
  CALL_TIMEOUT_MS,
  ClusterError,
  type Json,
  type Message,
  OWNER_CHARACTERS,
} from "../../../lib/base/core/mod.ts";
import {
  CALL_CHARACTERS_PER_LINK,
  CALLS_PER_CLIENT,
  CALLS_PER_LINK,
  MEMBER_CHARACTERS,
} from "../../../lib/base/rpc/limits.ts";
import type { ClientCallOptions } from "../../../lib/base/rpc/call_context.ts";
import type { ServiceCounts } from "../../../lib/base/rpc/service_counts.ts";
import { never, serverFor } from "./server_for.ts";

Deno.test("a call that would be served beyond the bound, or twice, is refused before it starts", () => {
  const { link, receive } = serverFor();
  let started = 0;
  const run = () => {
    started++;
    return never();
  };
  const serve = (id: number) => receive({ type: "call", id, service: "s" }, run);
  serve(1);
  serve(1);
  assertEquals([started, link.take()[0]?.["code"]], [1, "BAD_REQUEST"]);
  for (let id = 2; id <= CALLS_PER_LINK; id++) serve(id);
  serve(CALLS_PER_LINK + 1);
  assertEquals([started, link.take()[0]?.["code"]], [CALLS_PER_LINK, "OVERLOADED"]);
  link.end({ kind: "closed", message: "over" });
});

Deno.test("a client may have fewer calls under way than a member, so that no one client has a whole link", () => {
  const { link, receive } = serverFor("client");
  for (let id = 0; id <= CALLS_PER_CLIENT; id++) {
    receive({ type: "call", id, service: "s" }, never);
  }
  assertEquals(link.take().map(({ id, code }) => [id, code]), [[CALLS_PER_CLIENT, "OVERLOADED"]]);
  link.end({ kind: "closed", message: "over" });
});

Deno.test("calls in flight on a connection are also limited by total size", async () => {
  const { link, receive } = serverFor();
  const answer = Promise.withResolvers<Json>();
  const half = CALL_CHARACTERS_PER_LINK / 2;
  const serve = (id: number, characters: number) =>
    receive({ type: "call", id, service: "s" }, () => answer.promise, characters);
  serve(1, half);
  serve(2, half);
  serve(3, 1);
  assertEquals(link.take().map(({ id, code }) => [id, code]), [[3, "OVERLOADED"]]);
  answer.resolve("served");
  await answer.promise;
  serve(4, CALL_CHARACTERS_PER_LINK);
  await Promise.resolve();
  assertEquals(
    link.take().map(({ id, body }) => [id, body]),
    [1, 2, 4].map((id) => [id, "served"]),
  );
});

Deno.test("a handler counts until it ends, also when its caller has given up", async () => {
  const { clock, link, connection, receive, cancel } = serverFor("client");
  const answer = Promise.withResolvers<Json>();
  const serve = (id: number, timeoutMs: number) =>
    receive({ type: "call", id, service: "s", timeoutMs }, () => answer.promise);
  for (let id = 0; id < CALLS_PER_CLIENT; id++) {
    serve(id, 1_000);
    if (id % 2 === 0) cancel(id);
  }
  clock.advance(2_000);
  assertEquals(connection.owed, 0);
  serve(CALLS_PER_CLIENT, 1_000);
  assertEquals(link.take().map(({ code }) => code), ["OVERLOADED"]);
  answer.resolve(null);
  await answer.promise;
  serve(CALLS_PER_CLIENT, 1_000);
  await Promise.resolve();
  assertEquals(link.take().map(({ type }) => type), ["reply"]);
});

Deno.test("many deadlines one after another are swept together: none too early, few looks for all", () => {
  const { clock, receive } = serverFor();
  const count = 20_000;
  const abandoned: number[] = [];
  for (let id = 0; id < count; id++) {
    const call = { type: "call", id, service: "s", timeoutMs: 1_000 + id };
    receive(call, (_, context) => {
      context.signal.addEventListener("abort", () => abandoned.push(clock.time - context.deadline));
      return never();
    });
  }
  let looks = 0;
  for (let [due] = clock.due; due !== undefined; [due] = clock.due) {
    clock.advance(due);
    looks++;
  }
  assertEquals(abandoned.length, count);
  assert(abandoned.every((lateMs) => lateMs >= 0 && lateMs <= count / 1_000));
  assert(looks < count / 4, `${looks} looks`);
});

const MALFORMED: Array<[string, Record<string, unknown>]> = [
  ["no number", { id: undefined }],
  ["a negative number", { id: -1 }],
  ["no service", { service: undefined }],
  ["a service's name that is too long", { service: "s".repeat(129) }],
  ["a deadline of nothing", { timeoutMs: 0 }],
  ["a deadline of more than an hour", { timeoutMs: 3_600_001 }],
  ["a deadline that is no number", { timeoutMs: "5" }],
];

for (const [what, change] of MALFORMED) {
  Deno.test(`a call with ${what} is refused with the reason, and nothing is started`, () => {
    const { link, receive } = serverFor();
    const call = { type: "call", id: 1, service: "s", ...change } as Message;
    receive(call, () => assert(false));
    assertEquals(link.take()[0]?.["code"], "BAD_MESSAGE");
  });
}

Deno.test("a handler is told when its caller cancels or its deadline comes, and its answer is not sent", async () => {
  const { clock, link, receive, cancel } = serverFor();
  const signals: AbortSignal[] = [];
  const answers = [1, 2].map(() => Promise.withResolvers<Json>());
  for (const id of [1, 2]) {
    receive({ type: "call", id, service: "s" }, (_, context) => {
      signals.push(context.signal);
      return answers[id - 1]?.promise ?? null;
    });
  }
  cancel(1);
  cancel(99);
  assertEquals(signals.map(({ aborted }) => aborted), [true, false]);
  clock.advance(CALL_TIMEOUT_MS);
  assertEquals(signals.map(({ aborted }) => aborted), [true, true]);
  for (const answer of answers) answer.resolve("too late");
  await Promise.resolve();
  assertEquals(link.take(), []);
});

Deno.test("a caller that does not read its replies is not read either, until it does", () => {
  const { link, receive } = serverFor();
  link.isWritable = false;
  receive({ type: "call", id: 1, service: "s" }, () => 1);
  assertEquals(link.isPaused, true);
  link.drain();
  assertEquals(link.isPaused, false);
});

Deno.test("each call is counted when it ends, by what came of it, in its turn or later", async () => {
  const { registry, receive, server } = serverFor();
  const counted = () => {
    const [first] = registry.counted();
    const { replies, failures, underWay, latency } = (first as [string, ServiceCounts, unknown])[1];
    return [replies, failures, underWay, latency.upTo(Infinity)];
  };
  const failing = () => {
    throw new ClusterError("OVERLOADED", "no");
  };
  const later: ((reply: Json) => void)[] = [];
  receive({ type: "call", id: 1, service: "s" }, () => 1);
  receive({ type: "call", id: 2, service: "s" }, failing);
  receive({ type: "call", id: 3, service: "s" }, () => new Promise((end) => later.push(end)));
  assertEquals(counted(), [1, { OVERLOADED: 1 }, 1, 1]);
  later[0]?.(1);
  for (let turn = 0; turn < 5; turn++) await null;
  assertEquals(counted(), [2, { OVERLOADED: 1 }, 0, 1]);
  assertEquals(server.counters, { served: 2, failed: 1, malformedTraceparents: 0 });
});

Deno.test("a connection stays open for calls in flight, and briefly after a reply during a leave", async () => {
  const { connection, receive, underWay } = serverFor();
  const ends: ((reply: Json) => void)[] = [];
  for (const id of [1, 2]) {
    receive({ type: "call", id, service: "s" }, () => new Promise((resolve) => ends.push(resolve)));
  }
  const owed = [connection.owed];
  for (const end of ends) {
    end("done");
    for (let turn = 0; turn < 5; turn++) await null;
    owed.push(connection.owed);
    underWay.begin([]);
  }
  assertEquals(owed, [2, 1, 1]);
  const other = serverFor();
  other.receive({ type: "call", id: 1, service: "s" }, never);
  other.link.end({ kind: "closed", message: "over" });
  assertEquals(other.connection.owed, 0);
});

Deno.test("only the node itself says that a call was not started, whatever a handler throws", async () => {
  const { link, receive } = serverFor();
  const claims: unknown[] = [
    new ClusterError("OVERLOADED", "m", { details: { started: false } }),
    Object.assign(new ClusterError("SHUTTING_DOWN", "m"), { started: false }),
    ClusterError.from({ code: "OVERLOADED", message: "m", retryable: true, started: false }),
    { code: "OVERLOADED", started: false },
  ];
  for (const [id, claim] of claims.entries()) {
    receive({ type: "call", id, service: "s" }, () => {
      throw claim;
    });
    await Promise.resolve(
      receive({ type: "call", id, service: "s" }, () => Promise.reject(claim)),
    );
  }
  await Promise.resolve();
  assertEquals(link.take().map((message) => "started" in message), Array(8).fill(false));
  receive({ type: "call", id: 1, service: "s", timeoutMs: 0 }, never);
  receive({ type: "call", id: 1 }, never);
  receive({ type: "call", id: 1, service: "unknown" }, never);
  assertEquals(link.take().map(({ started }) => started), [false, false, false]);
});

Deno.test("a client's routing options are passed on, and malformed ones rejected", async () => {
  const wishes: ClientCallOptions[] = [];
  const { link, receive } = serverFor("client", {
    chooser: {
      serve: (_body, _context, _fate, wish) => {
        wishes.push(wish);
        return Promise.resolve("chosen");
      },
      callWithin: () => Promise.reject(new Error("no handler calls anything here")),
    },
  });
  const table: [wish: Record<string, unknown>, heard: ClientCallOptions | string][] = [
    [{}, { node: undefined, key: undefined, idempotent: undefined, hasTimeout: false }],
    [
      { node: "b".repeat(MEMBER_CHARACTERS), key: "ada", idempotent: true, timeoutMs: 50 },
      { node: "b".repeat(MEMBER_CHARACTERS), key: "ada", idempotent: true, hasTimeout: true },
    ],
    [
      { idempotent: "yes" },
      { node: undefined, key: undefined, idempotent: undefined, hasTimeout: false },
    ],
    [
      { key: "k".repeat(CALL_KEY_CHARACTERS) },
      {
        ...{ node: undefined, key: "k".repeat(CALL_KEY_CHARACTERS) },
        ...{ idempotent: undefined, hasTimeout: false },
      },
    ],
    [{ key: "k".repeat(CALL_KEY_CHARACTERS + 1) }, "BAD_REQUEST"],
    [{ key: 5 }, "BAD_REQUEST"],
    [{ key: "" }, "BAD_REQUEST"],
    // Nobody else is to serve it.
    [{ node: "b".repeat(MEMBER_CHARACTERS + 1) }, "BAD_REQUEST"],
    [{ node: 5 }, "BAD_REQUEST"],
    [{ node: "" }, "BAD_REQUEST"],
  ];
  for (const [id, [wish, heard]] of table.entries()) {
    receive({ type: "call", id, service: "s", ...wish }, never);
    await new Promise((resolve) => queueMicrotask(() => resolve(undefined)));
    const [answer] = link.take();
    assertEquals(answer?.["code"] ?? wishes.pop(), heard);
  }
  link.end({ kind: "closed", message: "over" });
});

Deno.test("a member can name a call's principal, and a client cannot", () => {
  const heard = (role: "member" | "client", principal: unknown) => {
    const { link, receive } = serverFor(role);
    let said: string | undefined;
    receive({ type: "call", id: 1, service: "s", principal } as Message, (_, context) => {
      said = context.principal;
    });
    link.end({ kind: "closed", message: "over" });
    return said;
  };
  assertEquals(heard("member", "client:c1"), "client:c1");
  assertEquals(heard("client", "client:c1"), undefined);
  for (const odd of [undefined, "", 5, "x".repeat(OWNER_CHARACTERS + 1)]) {
    assertEquals(heard("member", odd), undefined);
  }
});

Deno.test("a trace that is malformed is counted and dropped, and the call is served without", () => {
  for (const role of ["member", "client"] as const) {
    const { server, receive } = serverFor(role);
    const heard: unknown[] = [];
    const good = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    for (const [id, traceparent] of [good, undefined, "nonsense", 5].entries()) {
      receive({ type: "call", id, service: "s", traceparent } as Message, (_, context) => {
        heard.push(context.traceparent);
      });
    }
    assertEquals(heard, [good, undefined, undefined, undefined]);
    assertEquals(server.counters.malformedTraceparents, 2);
  }
});

Deno.test("calls that wait leave room for heartbeats, by number and by weight", () => {
  const poll = { service: "muster.queue", body: { op: "take", waitMs: 20_000 } };
  for (const count of [CALLS_PER_CLIENT, 64]) {
    const serve = (body: Json) => body === poll.body ? never() : null;
    const { link, registry, receive } = serverFor("client", { chooser: { serve } as never });
    Object.assign(registry, { checkClient() {} });
    const characters = CALL_CHARACTERS_PER_LINK / count;
    for (let id = 1; id <= count + 1; id++) {
      receive({ type: "call", id, ...poll }, never, characters);
    }
    receive({ type: "call", id: 0, service: "muster.queue", body: { op: "heartbeat" } }, never);
    const answers = link.take().map(({ id, code }) => [id, code]);
    assertEquals(answers, [[count + 1, "OVERLOADED"], [0, undefined]]);
    link.end({ kind: "closed", message: "over" });
  }
});
