import { assertEquals } from "@std/assert";
import {
  CALL_TIMEOUT_MAX_MS,
  CALL_TIMEOUT_MS,
  CALLS_WAITING,
  ClusterError,
  type Json,
} from "../../../lib/base/core/mod.ts";
import { LocalCall } from "../../../lib/base/rpc/in_process_calls.ts";
import { ConnectionCalls, DrainingCalls, type OutgoingRequest } from "../../../lib/base/rpc/mod.ts";
import { Connection } from "../../../lib/base/transport/mod.ts";
import { collectGarbage } from "../../support/collect_garbage.ts";
import { FakeLink } from "../../support/fake_link.ts";
import { listenersOf } from "../../support/listeners_of.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** When the node called: no time of it is 0. */
const NOW = 7_000;
const REQUEST = { service: "s", body: 1, timeoutMs: 500 };

/** Calls over a fake link, which this side opened. */
class Caller {
  readonly clock = new ManualClock();
  readonly link = new FakeLink();
  readonly underWay = new DrainingCalls();
  readonly calls = new ConnectionCalls(this.clock, this.underWay);
  readonly connection: Connection;

  constructor() {
    this.clock.time = NOW;
    const peer = { role: "member", node: "n", name: "far", channel: "data", isDialled: true };
    this.connection = new Connection(this.link, peer as Connection["peer"], {
      message: (_, message) => this.calls.receive(this.connection, message),
      closed: (_, failure) => this.calls.closed(this.connection, failure),
    });
  }

  /** Makes a call, and gives the code of its error, or its reply. */
  ask(request: Partial<OutgoingRequest> = {}): Promise<Json> {
    return this.calls.call(this.connection, { ...REQUEST, ...request }).catch(({ code }) => code);
  }
}

/** All ways in which a call ends that was sent, and what the other side has to be told then. */
const ENDS: [how: string, end: (caller: Caller) => void, code: Json, told: string[]][] = [
  ["a reply", ({ link }) => link.receive({ type: "reply", id: 1, body: "here" }), "here", []],
  [
    "an error",
    ({ link }) => link.receive({ type: "error", id: 1, code: "OVERLOADED", message: "no" }),
    "OVERLOADED",
    [],
  ],
  ["its deadline", ({ clock }) => clock.advance(NOW + 500), "TIMEOUT", ["cancel"]],
  [
    "the end of its link",
    ({ link }) => link.end({ kind: "reset", message: "gone" }),
    "UNREACHABLE",
    [],
  ],
];

for (const [how, end, code, told] of ENDS) {
  Deno.test(`a call that ends by ${how} leaves nothing behind that waits for it`, async () => {
    const caller = new Caller();
    const { signal } = new AbortController();
    const listeners = listenersOf(signal);
    const outcome = caller.ask({ signal });
    assertEquals([listeners(), caller.connection.awaited], [1, 1]);
    caller.underWay.begin(caller.calls.ofPrograms);
    caller.connection.receiveBye("bye");
    assertEquals([caller.underWay.size, caller.link.isClosed], [1, false]);
    caller.link.take();
    end(caller);
    assertEquals(await outcome, code);
    assertEquals([listeners(), caller.connection.awaited, caller.underWay.size], [0, 0, 0]);
    assertEquals(caller.link.take().map(({ type }) => type).filter((type) => type !== "bye"), told);
    assertEquals(caller.link.isClosed, true);
  });
}

Deno.test("a failed call's promise gets its handlers synchronously, so mass failures stay cheap", async () => {
  /** What a follower answers with, and whether anybody waits for it. */
  const elsewhere = () => {
    let isAwaited = false;
    const outcome = Promise.reject(new ClusterError("OVERLOADED", "no"));
    const then = outcome.then.bind(outcome);
    outcome.then = ((...of: Parameters<typeof then>) => {
      isAwaited = true;
      return then(...of);
    }) as typeof outcome.then;
    return { outcome, isAwaited: () => isAwaited };
  };
  const answers = [elsewhere(), elsewhere(), elsewhere()];
  const left = [...answers];
  const follower = {
    answered: () => {},
    failed: () => left.shift()?.outcome ?? Promise.resolve(null),
  };
  const caller = new Caller();
  const sent = caller.ask({ follower });
  caller.link.isWritable = false;
  const waiting = caller.ask({ follower });
  caller.link.end({ kind: "reset", message: "gone" });
  const local = new LocalCall({ ...REQUEST, follower }, caller.clock);
  local.fail(new ClusterError("TIMEOUT", "late"), false);
  assertEquals(answers.map(({ isAwaited }) => isAwaited()), [true, true, true]);
  assertEquals([await sent, await waiting], ["OVERLOADED", "OVERLOADED"]);
  assertEquals((await failureOf(local.reply)).code, "OVERLOADED");
});

Deno.test("a timeout error names the service, the member and the duration", async () => {
  const { calls, connection, clock } = new Caller();
  const late = failureOf(calls.call(connection, REQUEST));
  clock.advance(NOW + 500);
  assertEquals((await late).message, 'No answer from "s" of far in 500 ms');
});

Deno.test("a call that its caller gives up is cancelled there, and its link closes after a good-bye", async () => {
  const caller = new Caller();
  const abort = new AbortController();
  const outcome = caller.ask({ signal: abort.signal });
  caller.underWay.begin(caller.calls.ofPrograms);
  caller.connection.receiveBye("bye");
  caller.link.take();
  abort.abort();
  assertEquals([await outcome, caller.underWay.size], ["CANCELLED", 0]);
  assertEquals(caller.link.take()[0], { type: "cancel", id: 1 });
  assertEquals(caller.link.isClosed, true);
});

Deno.test("a call that is answered in the moment in which it is given up is not cancelled", async () => {
  const caller = new Caller();
  const abort = new AbortController();
  abort.signal.addEventListener("abort", () => {
    caller.link.receive({ type: "reply", id: 1, body: "here" });
  });
  const outcome = caller.ask({ signal: abort.signal });
  caller.link.take();
  abort.abort();
  assertEquals([await outcome, caller.link.take()], ["here", []]);
});

Deno.test("a link that has said good-bye is closed too when the last call that waited for room is over", async () => {
  const caller = new Caller();
  caller.link.isWritable = false;
  const abort = new AbortController();
  const waiting = [caller.ask({ signal: abort.signal }), caller.ask()];
  assertEquals(caller.connection.awaited, 2);
  caller.connection.receiveBye("bye");
  abort.abort();
  assertEquals([await waiting[0], caller.link.isClosed], ["CANCELLED", false]);
  caller.clock.advance(NOW + 500);
  assertEquals([await waiting[1], caller.link.isClosed], ["TIMEOUT", true]);
});

Deno.test("queued calls share one drain callback, and set none once they are sent", () => {
  for (const count of [1, 3]) {
    const caller = new Caller();
    const { link } = caller;
    link.isWritable = false;
    let asked = 0;
    const drained = link.drained.bind(link);
    link.drained = (callback) => {
      asked++;
      drained(callback);
    };
    for (let call = 0; call < count; call++) void caller.ask();
    assertEquals(asked, 1);
    link.drain();
    assertEquals([link.take().length, asked], [count, 1]);
    link.end({ kind: "closed", message: "over" });
  }
});

Deno.test("the send queue is bounded, and a cancelled call frees its place", async () => {
  const { calls, connection, link } = new Caller();
  link.isWritable = false;
  const abort = new AbortController();
  const call = (signal?: AbortSignal) => calls.call(connection, { ...REQUEST, signal });
  const codes: string[] = [];
  const first = failureOf(call(abort.signal));
  for (let count = 1; count < CALLS_WAITING; count++) {
    call().catch(({ code }) => codes.push(code));
  }
  const { code, message } = await failureOf(call());
  assertEquals([code, message], [
    "OVERLOADED",
    `${CALLS_WAITING} calls are queued on a connection`,
  ]);
  abort.abort();
  await first;
  call().catch(({ code }) => codes.push(code));
  assertEquals([connection.awaited, codes], [CALLS_WAITING, []]);
  link.end({ kind: "closed", message: "over" });
});

Deno.test("a short timeout is not reduced by a long event-loop turn", () => {
  const { calls, connection, clock, link } = new Caller();
  const late = Object.assign(clock, { turn: () => NOW - 40 });
  const ask = (timeoutMs?: number) =>
    void calls.call(connection, { ...REQUEST, timeoutMs }).catch(() => {});
  // Of a long one it does not matter, and a look at the clock costs each call something.
  ask();
  assertEquals(late.due, [NOW - 40 + CALL_TIMEOUT_MS]);
  ask(CALL_TIMEOUT_MS - 1);
  ask(CALL_TIMEOUT_MS);
  assertEquals(late.due, [NOW - 40 + CALL_TIMEOUT_MS]);
  ask(100);
  assertEquals(late.due, [NOW + 100]);
  calls.stop();
  assertEquals(late.due, []);
  link.end({ kind: "closed", message: "over" });
});

Deno.test("only what was sent counts as made, and what cannot be sent takes no place", async () => {
  const caller = new Caller();
  const { calls, connection, link } = caller;
  const deep = JSON.parse("[".repeat(80) + "]".repeat(80));
  const heard: unknown[] = [];
  const follower = {
    answered: () => {},
    failed: (_: OutgoingRequest, failure: Failure) => {
      const { error, isUnstarted, isAnswered, sentAt, deadline } = failure;
      heard.push([error.code, isUnstarted, isAnswered, sentAt, deadline]);
      return Promise.resolve("elsewhere");
    },
  };
  assertEquals(await caller.ask({ body: deep }), "BAD_REQUEST");
  assertEquals(await caller.ask({ body: deep, follower }), "elsewhere");
  assertEquals(heard, [["BAD_REQUEST", true, false, NOW, NOW + 500]]);
  const send = link.send.bind(link);
  link.send = () => {
    throw new TypeError("no JSON");
  };
  assertEquals(await caller.ask(), "BAD_REQUEST");
  assertEquals([await caller.ask({ follower }), heard.length], ["elsewhere", 2]);
  link.send = send;
  assertEquals([calls.made, connection.awaited, link.take()], [0, 0, []]);
  const sent = caller.ask();
  assertEquals([calls.made, connection.awaited], [1, 1]);
  link.end({ kind: "closed", message: "over" });
  assertEquals([await sent, calls.made], ["UNREACHABLE", 1]);
});

type Failure = Parameters<NonNullable<OutgoingRequest["follower"]>["failed"]>[1];

Deno.test("routing options are sent only if the receiver is to route the call", () => {
  const { calls, connection, link } = new Caller();
  const follower = { answered: () => {}, failed: () => Promise.resolve(null) };
  const wish = { key: "ada", idempotent: true };
  for (const request of [{ ...REQUEST, ...wish }, { ...REQUEST, ...wish, follower }]) {
    calls.call(connection, request).catch(() => {});
  }
  const call = { type: "call", ...REQUEST };
  assertEquals(link.take(), [{ ...call, id: 1, ...wish }, { ...call, id: 2 }]);
  link.end({ kind: "closed", message: "over" });
});

Deno.test("a closed connection is not retained until its calls' deadlines", async () => {
  const call = async () => {
    const caller = new Caller();
    const outcome = caller.ask({ timeoutMs: CALL_TIMEOUT_MAX_MS });
    caller.link.end({ kind: "reset", message: "gone" });
    await outcome;
    return { calls: caller.calls, connection: new WeakRef(caller.connection) };
  };
  const { calls, connection } = await call();
  await collectGarbage();
  assertEquals([connection.deref(), calls.made], [undefined, 1]);
});

Deno.test("a node that leaves waits for the calls of programs, not for those that keep the cluster", () => {
  const { calls, connection, link } = new Caller();
  for (const service of ["shop", "muster.state", "musterless"]) {
    calls.call(connection, { ...REQUEST, service }).catch(() => {});
  }
  assertEquals(calls.ofPrograms.map(({ service }) => service), ["shop", "musterless"]);
  link.end({ kind: "closed", message: "over" });
  assertEquals(calls.ofPrograms, []);
});
