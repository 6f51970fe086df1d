import { assertEquals, assertThrows } from "@std/assert";
import { type ClusterError, type Json, SeededRandom } from "../../../lib/base/core/mod.ts";
import { ServedCall, ServiceRegistry } from "../../../lib/base/rpc/mod.ts";
import { collectGarbage } from "../../support/collect_garbage.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { CallQueue } from "../../../lib/base/rpc/bulkhead.ts";

/** A service that runs one call at once, each until the test ends it, and lets two wait. */
class Narrow {
  readonly clock = new ManualClock();
  readonly registry = new ServiceRegistry({ self: { name: "here" } }, this.clock);
  /** Ends each call that was started, by its body. */
  readonly started = new Map<Json, (reply: Json) => void>();
  readonly ended: Array<[body: Json, how: Json, isUnstarted: boolean]> = [];

  constructor() {
    const run = (body: Json) => new Promise<Json>((resolve) => this.started.set(body, resolve));
    this.registry.handle("narrow", run, { concurrency: 1, queue: 2 });
  }

  call(body: Json, timeoutMs = 1_000): ServedCall {
    const context = new ServedCall("narrow", "n", this.clock.now() + timeoutMs, body);
    const fate = { isUnstarted: true };
    const end = (how: Json) => this.ended.push([body, how, fate.isUnstarted]);
    try {
      const result = this.registry.serve(body, context, fate) as Promise<Json>;
      result.then(end, (error: ClusterError) => end(error.code));
    } catch (error) {
      end((error as ClusterError).code);
    }
    return context;
  }

  async end(body: Json): Promise<void> {
    this.started.get(body)?.("done");
    for (let turn = 0; turn < 10; turn++) await null;
  }
}

Deno.test("calls wait for their turn, and past the queue they are refused, unstarted", async () => {
  const service = new Narrow();
  for (const body of ["a", "b", "c", "d"]) service.call(body);
  assertEquals([[...service.started.keys()], service.ended], [["a"], [["d", "OVERLOADED", true]]]);
  assertEquals([service.registry.isFree("narrow"), service.registry.loadOf("narrow")], [false, 3]);
  for (const body of ["a", "b", "c"]) await service.end(body);
  assertEquals(service.ended.slice(1), ["a", "b", "c"].map((body) => [body, "done", false]));
  assertEquals([service.registry.isFree("narrow"), service.registry.loadOf("narrow")], [true, 0]);
});

Deno.test("a call that expires in the queue is reported as unstarted before its deadline", async () => {
  const service = new Narrow();
  service.call("a", 60_000);
  service.call("b", 1_000);
  service.call("c", 100);
  service.clock.advance(80);
  await service.end("none");
  assertEquals(service.ended, [["c", "TIMEOUT", true]]);
  service.clock.advance(900);
  await service.end("none");
  assertEquals(service.ended.at(-1), ["b", "TIMEOUT", true]);
  await service.end("a");
  assertEquals([...service.started.keys()], ["a"]);
  service.registry.stop();
});

Deno.test("a call waits for its turn until a fifth of its time is left, and 100 ms at most", () => {
  for (
    const [timeoutMs, waitsMs] of [[50, 40], [100, 80], [500, 400], [1_000, 900], [9_000, 8_900]]
  ) {
    const { clock, registry } = new Narrow();
    clock.time = 7_000;
    for (let call = 0; call < 2; call++) {
      const context = new ServedCall("narrow", "n", clock.time + (timeoutMs as number), null);
      void registry.serve(null, context, { isUnstarted: true });
    }
    assertEquals(clock.due, [7_000 + (waitsMs as number)], `${timeoutMs} ms`);
  }
});

Deno.test("overload and queue timeout errors name the service and its load", async () => {
  const { clock, registry } = new Narrow();
  const serve = async () => {
    const context = new ServedCall("narrow", "n", 1_000, null);
    await registry.serve(null, context, { isUnstarted: true });
  };
  const [, waiting, , refused] = [1, 2, 3, 4].map(() => serve().catch(({ message }) => message));
  assertEquals(await refused, '1 calls to "narrow" are running here, and 2 are queued');
  clock.advance(900);
  assertEquals(await waiting, '"narrow" could not start the call before its deadline');
});

Deno.test("a call that its caller gave up is never started, and makes room", async () => {
  const service = new Narrow();
  const cancelled = { code: "CANCELLED" } as ClusterError;
  service.call("a");
  const waiting = service.call("b");
  service.call("c");
  waiting.abandon(cancelled);
  service.call("d");
  assertEquals(service.registry.loadOf("narrow"), 3);
  // Its turn comes in the moment in which it is given up.
  const last = service.started.get("a");
  last?.("done");
  await null;
  await service.end("a");
  await service.end("c");
  assertEquals([...service.started.keys()], ["a", "c", "d"]);
  assertEquals(service.ended.find(([body]) => body === "b"), ["b", "CANCELLED", true]);
});

Deno.test("a call cancelled at any moment leaks no slot", async () => {
  // Between the end of a call and the start of the next lie a few turns of promises.
  for (let turns = 0; turns < 10; turns++) {
    const service = new Narrow();
    service.call("a");
    const given = service.call("b");
    service.call("c");
    service.started.get("a")?.("done");
    for (let turn = 0; turn < turns; turn++) await null;
    given.abandon({ code: "CANCELLED" } as ClusterError);
    await service.end("b");
    assertEquals(service.started.has("c"), true, `${turns} turns`);
  }
});

Deno.test("a handler that throws at once gives its place to the next", async () => {
  const service = new Narrow();
  service.registry.handle("fails", () => {
    throw new TypeError("on purpose");
  }, { concurrency: 1 });
  const serve = () => {
    const context = new ServedCall("fails", "n", 1_000, null);
    return service.registry.serve(null, context, { isUnstarted: true });
  };
  assertThrows(serve, TypeError);
  assertThrows(serve, TypeError);
  assertEquals(service.registry.isFree("fails"), true);
  await service.end("none");
});

Deno.test("calls that wait when their service is withdrawn keep no timer once the node stops", () => {
  const { clock, registry } = new Narrow();
  const withdraw = registry.handle("brief", () => new Promise(() => {}), {
    concurrency: 1,
    queue: 1,
  });
  for (let call = 0; call < 2; call++) {
    const context = new ServedCall("brief", "n", 1_000, null);
    void registry.serve(null, context, { isUnstarted: true });
  }
  withdraw();
  assertEquals(clock.due.length, 1);
  registry.stop();
  assertEquals(clock.due, []);
});

Deno.test("a handler that was withdrawn while calls waited is kept no longer than they need it", async () => {
  const service = new Narrow();
  const offer = async () => {
    const handler = (body: Json) => new Promise<Json>((end) => service.started.set(body, end));
    const withdraw = service.registry.handle("busy", handler, { concurrency: 1, queue: 2 });
    for (const body of ["a", "b"]) {
      const context = new ServedCall("busy", "n", 1_000, body);
      void service.registry.serve(body, context, { isUnstarted: true });
    }
    withdraw();
    for (const body of ["a", "b"]) await service.end(body);
    service.started.clear();
    return new WeakRef(handler);
  };
  const handler = await offer();
  service.clock.advance(1_000);
  service.registry.handle("next", () => null, { concurrency: 1 })();
  await collectGarbage();
  assertEquals(handler.deref(), undefined);
});

Deno.test("bounds that make no sense are refused when the service is offered", () => {
  const { registry } = new Narrow();
  for (const options of [{ concurrency: 0 }, { concurrency: 1.5 }, { queue: 5 }, { queue: -1 }]) {
    assertThrows(() => registry.handle("x", () => 1, options), RangeError, "Invalid");
  }
  registry.handle("x", () => 1, { concurrency: 1, queue: 0 })();
});

interface Call {
  readonly id: number;
  readonly deadline: number;
}

Deno.test("the queue limits running and waiting calls, and rejects the next", () => {
  const queue = new CallQueue<Call>(2, 1);
  const entries = [1, 2, 3, 4].map((id) => queue.enter({ id, deadline: 10 }));
  assertEquals(entries, ["runs", "runs", "waits", "full"]);
  assertEquals([queue.running, queue.size], [2, 1]);
  assertEquals([queue.leave()?.id, queue.running, queue.size], [3, 2, 0]);
  assertEquals([queue.leave(), queue.leave(), queue.running], [undefined, undefined, 0]);
  assertEquals(new CallQueue<Call>(1, 0).enter({ id: 1, deadline: 1 }), "runs");
});

Deno.test("a call that is given up, or whose time is over, makes room and never runs", () => {
  const queue = new CallQueue<Call>(1, 3);
  const calls = [0, 30, 10, 20].map((deadline, id) => ({ id, deadline }));
  for (const call of calls) queue.enter(call);
  assertEquals(queue.earliest, 10);
  assertEquals(queue.expire(10), [calls[2] as Call]);
  assertEquals([queue.remove(calls[1] as Call), queue.remove(calls[1] as Call)], [true, false]);
  assertEquals([queue.size, queue.earliest], [1, 20]);
  assertEquals(queue.leave(), calls[3]);
  assertEquals([queue.leave(), queue.earliest], [undefined, Infinity]);
});

Deno.test("under random arrivals, no call waits while a slot is free, and waiting calls run in order", () => {
  const random = new SeededRandom(5);
  const queue = new CallQueue<Call>(3, 5);
  let [running, waiting]: [number, Call[]] = [0, []];
  for (let id = 0; id < 10_000; id++) {
    const [act, now] = [random.next(), id];
    if (act < 0.5) {
      const call = { id, deadline: now + random.next() * 50 };
      const expected = running < 3 ? "runs" : waiting.length < 5 ? "waits" : "full";
      assertEquals(queue.enter(call), expected);
      if (expected === "runs") running++;
      if (expected === "waits") waiting.push(call);
    } else if (act < 0.9 && running > 0) {
      const next = waiting.shift();
      assertEquals(queue.leave(), next);
      if (next === undefined) running--;
    } else {
      const expired = waiting.filter(({ deadline }) => deadline <= now);
      assertEquals(queue.expire(now), expired);
      waiting = waiting.filter((call) => !expired.includes(call));
    }
    assertEquals([queue.running, queue.size], [running, waiting.length]);
  }
});
