import { assertEquals } from "@std/assert";
import { ClusterError, type Json } from "../../../lib/base/core/mod.ts";
import type { CallFollower, OutgoingRequest } from "../../../lib/base/rpc/outgoing_call.ts";
import { QueuedCall } from "../../../lib/base/rpc/queued_call.ts";
import { listenersOf } from "../../support/listeners_of.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("a call that waited is sent with the time that is left: whole milliseconds, one at the least", async () => {
  for (const [at, leftMs] of [[0, 100], [40, 60], [40.5, 60], [99, 1], [99.5, 1]]) {
    const clock = new ManualClock();
    let overs = 0;
    const call = new QueuedCall(clock, { service: "s", body: 1, timeoutMs: 100 }, () => overs++);
    clock.time = at as number;
    const sent: OutgoingRequest[] = [];
    const send = (request: OutgoingRequest) => {
      sent.push(request);
      return Promise.resolve<Json>("reply");
    };
    call.send(send);
    call.send(send);
    assertEquals(sent.map(({ timeoutMs }) => timeoutMs), [leftMs], `${at}`);
    assertEquals([await call.reply, overs, clock.due], ["reply", 1, []]);
  }
});

Deno.test("a call that leaves the queue removes its abort listener, and a cancelled one reports as unsent", async () => {
  const aborts = [1, 2, 3].map(() => new AbortController());
  const counts = aborts.map(({ signal }) => listenersOf(signal));
  const listeners = () => counts.map((count) => count());
  const [sent, late, given] = aborts.map(({ signal }) =>
    new QueuedCall(new ManualClock(), { service: "s", body: 1, signal })
  );
  assertEquals(listeners(), [1, 1, 1]);
  sent?.send(() => Promise.resolve("reply"));
  for (const why of ["no link", "again"]) late?.fail(new ClusterError("TIMEOUT", why));
  assertEquals(listeners(), [0, 0, 1]);
  assertEquals((await failureOf(late?.reply as Promise<Json>)).code, "TIMEOUT");
  const outcome = failureOf(given?.reply as Promise<Json>);
  aborts[2]?.abort();
  assertEquals([(await outcome).code, (await outcome).details], ["CANCELLED", undefined]);
});

Deno.test("a follower learns once that an expired queued call was never sent, and can replace the outcome", async () => {
  const clock = new ManualClock();
  clock.time = 7_000;
  const heard: unknown[] = [];
  const follower: CallFollower = {
    answered: () => void heard.push("answered"),
    failed: (_, { error, ...how }) => {
      heard.push([error.code, how]);
      return Promise.resolve("elsewhere");
    },
  };
  let overs = 0;
  const request = { service: "s", body: 1, timeoutMs: 100, follower };
  const call = new QueuedCall(clock, request, () => overs++);
  clock.time += 40;
  for (let time = 0; time < 2; time++) call.fail(new ClusterError("UNREACHABLE", "no link"));
  const how = { isUnstarted: true, isAnswered: false, sentAt: 7_040, deadline: 7_100 };
  assertEquals([await call.reply, heard, overs], ["elsewhere", [["UNREACHABLE", how]], 1]);
});

Deno.test("a call that is given up or late is never sent, and tells it once", async () => {
  const clock = new ManualClock();
  const abort = new AbortController();
  const aborted = AbortSignal.abort();
  let overs = 0;
  const calls = [undefined, abort.signal, aborted].map((signal) =>
    new QueuedCall(clock, { service: "s", body: 1, timeoutMs: 100, signal }, () => overs++)
  );
  const codes = calls.map(({ reply }) => failureOf(reply).then(({ code }) => code));
  abort.abort();
  clock.advance(100);
  for (const call of calls) call.send(() => Promise.reject(new Error("It was sent")));
  assertEquals(await Promise.all(codes), ["TIMEOUT", "CANCELLED", "CANCELLED"]);
  assertEquals([overs, clock.due], [3, []]);
});

Deno.test("a call whose time is over when its turn comes is not sent, although no timer said so yet", async () => {
  const clock = new ManualClock();
  const call = new QueuedCall(clock, { service: "s", body: 1, timeoutMs: 100 });
  const code = failureOf(call.reply).then(({ code }) => code);
  clock.time = 100;
  call.send(() => Promise.reject(new Error("It was sent")));
  assertEquals([await code, clock.due], ["TIMEOUT", []]);
});
