/** What `library/driver.c` must do as a client, on a secured cluster too, and as a worker. */
import { assertEquals, assertMatch } from "@std/assert";
import type { Json, JsonObject, Node } from "../../lib/mod.ts";
import { progressWhen } from "../base/streams/stream_cases.ts";
import { codeOf, failureOf } from "../support/local_cluster.ts";
import { hooks } from "../messaging/transactions/support.ts";
import { until } from "../support/polling.ts";
import { MISREAD_TIMES } from "./misread_times.ts";

/** Runs one function of the library. */
export type Run = (what: string, given?: Json[], options?: Record<string, Json>) => Promise<Json>;

const FOREVER = -1;
const [DONE, FAIL, RELEASE] = [0, 1, 3];

/** Offers "held", which answers once the test lets it. */
export function hold(node: Node): Disposable & Record<"called" | "told" | "answer", Signal> {
  const [called, told, answer] = [signal(), signal(), signal()];
  const withdraw = node.handle("held", (_body, context) => {
    called.resolve(null);
    context.signal.addEventListener("abort", () => told.resolve(null));
    return answer.promise;
  }, { transactional: true });
  const dispose = () => {
    answer.resolve(null);
    withdraw();
  };
  return { called, told, answer, [Symbol.dispose]: dispose };
}

type Signal = PromiseWithResolvers<Json>;

function signal(): Signal {
  return Promise.withResolvers();
}

async function newQueue(run: Run): Promise<string> {
  const queue = crypto.randomUUID();
  await run("queue", [{ op: "create", queue, options: { backoffMs: 1 } }]);
  return queue;
}

/** The cases, by name. The node offers the services of `stream_cases.ts`. */
export const C_CASES: Record<string, (run: Run, node: Node) => Promise<void>> = {
  async "64 calls in flight each get their own reply"(run) {
    assertEquals(await run("pipeline", [1_000, 64]), 1_000);
  },

  async "an unknown option of a job, and a time in another unit, are refused"(run) {
    const queue = await newQueue(run);
    for (const { at, reading } of MISREAD_TIMES) {
      assertMatch((await failureOf(run("enqueue", [queue, 1, { at }]))).message, reading);
    }
    assertMatch((await failureOf(run("enqueue", [queue, 1, { ttl: 5 }]))).message, /"ttlMs"/);
  },

  async "any reply is awaited, and a cancelled call's handler is told"(run, node) {
    using held = hold(node);
    const slow = await run("start", ["held", null], { timeoutMs: 60_000 });
    assertEquals(await run("any", [0, slow]), -1);
    const quick = await run("start", ["echo", "é"]);
    assertEquals(await run("any", [FOREVER, slow, quick]), 2);
    assertEquals(await run("finish", [quick]), "é");
    await held.called.promise;
    await run("cancel", [slow]);
    await held.told.promise;
  },

  async "a call is sent although the program never waits"(run, node) {
    using held = hold(node);
    const first = await run("start", ["echo", 1]);
    await run("any", [FOREVER, first]);
    await run("detach", [await run("start", ["held", null])]);
    await held.called.promise;
    assertEquals(await run("finish", [first]), 1);
  },

  async "a reply that C cannot hold fails alone"(run, node) {
    const withdraw = node.handle("nul", () => 'a\0"],');
    const calls = [codeOf(run("call", ["nul"])), run("call", ["echo", '\\"],{'])];
    assertEquals(await Promise.all(calls), ["BAD_MESSAGE", '\\"],{']);
    withdraw();
  },

  async "a stream carries more than its window both ways"(run) {
    const stream = await run("open", ["mirror", null]);
    assertEquals(await run("opened", [stream]), ["ok"]);
    assertEquals(await run("receive", [stream, 0]), ["wait"]);
    assertEquals(await codeOf(run("send", [stream, "x".repeat(65_536), 0])), "TOO_LARGE");
    for (let i = 0; i < 12; i++) {
      const chunk = `${i}`.padEnd(50_000);
      assertEquals(await run("send", [stream, chunk, FOREVER]), ["ok"]);
      assertEquals(await run("receive", [stream, FOREVER]), ["ok", chunk]);
    }
    await run("end", [stream]);
    assertEquals(await run("receive", [stream, FOREVER]), ["end"]);
    assertEquals(await run("finish", [stream]), null);
  },

  async "a stream ends with its result, its error or its cancellation"(run, node) {
    assertEquals(await run("finish", [await run("open", ["count", 6_000])]), "done");
    const broken = await run("open", ["broken", null]);
    assertEquals(await run("receive", [broken, FOREVER]), ["ok", 1]);
    assertEquals(await run("send", [broken, 1, FOREVER]), ["end"]);
    assertEquals(await codeOf(run("finish", [broken])), "SOLD_OUT");
    const unknown = await run("open", ["nothing", null]);
    assertEquals(await run("opened", [unknown]), ["end"]);
    assertEquals(await codeOf(run("finish", [unknown])), "UNKNOWN_SERVICE");
    const endless = await run("open", ["endless", null]);
    await progressWhen(node, ({ running }) => running);
    await run("cancel", [endless]);
    await progressWhen(node, ({ running }) => !running);
  },

  async "a transaction commits a call, a key and two queues as one"(run, node) {
    const ends: string[] = [];
    const transactional = hooks({ commit: () => void ends.push("commit") });
    const withdraw = node.handle("debit", () => "debited", { transactional });
    const [from, to] = [await newQueue(run), await newQueue(run)];
    const { id } = await run("enqueue", [from, "in"]) as JsonObject;
    const tx = await run("begin", [from]);
    assertEquals(await run("call", ["debit"], { tx }), "debited");
    assertEquals(await codeOf(run("call", ["nothing"], { tx })), "UNKNOWN_SERVICE");
    await run("put", [tx, from, 7]);
    await run("done", [tx, await run("dequeue", [from, FOREVER]), "result"]);
    await run("enqueue", [to, "out"], { tx });
    assertEquals([await run("dequeue", [to, 0]), await node.kv.get(from)], [null, undefined]);
    await run("commit", [tx]);
    assertEquals([ends, (await node.kv.get(from))?.value], [["commit"], 7]);
    assertEquals(await node.queue(from).result(id as string), "result");
    const job = await run("dequeue", [to, FOREVER]);
    assertEquals((await run("job", [job]) as JsonObject)["body"], "out");
    await run("settle", [job, DONE]);
    assertEquals(await codeOf(run("begin", [from])), "ALREADY_COMMITTED");
    withdraw();
  },

  async "an aborted transaction leaves nothing, and its job is delivered again"(run, node) {
    using _held = hold(node);
    const withdraw = node.handle("refuse", () => Promise.reject("no"), { transactional: true });
    const queue = await newQueue(run);
    await run("enqueue", [queue, "in"]);
    const commit = async (tx: Json) =>
      assertEquals(await codeOf(run("commit", [tx])), "TX_ABORTED");
    const endings = [
      (tx: Json) => run("abort", [tx]),
      (tx: Json) => codeOf(run("call", ["refuse"], { tx })).then(() => commit(tx)),
      async (tx: Json) => {
        await run("if", [tx, { key: queue, target: "version", operator: "=", operand: 5 }]);
        await commit(tx);
      },
      async (tx: Json) => {
        const unfinished = await run("start", ["held", null], { tx });
        await commit(tx);
        await run("cancel", [unfinished]);
      },
    ];
    for (const [index, end] of endings.entries()) {
      const [tx, job] = [await run("begin"), await run("dequeue", [queue, FOREVER])];
      assertEquals((await run("job", [job]) as JsonObject)["attempt"], index + 1);
      await run("done", [tx, job]);
      await run("put", [tx, queue, 1]);
      await end(tx);
      assertEquals(await node.kv.get(queue), undefined);
    }
    withdraw();
  },

  async "jobs are released, failed, cancelled and finished"(run, node) {
    assertEquals(await codeOf(run("dequeue", ["missing", 0])), "QUEUE_NOT_FOUND");
    const queue = await newQueue(run);
    assertEquals(await run("dequeue", [queue, 20]), null);
    const { id } = await run("enqueue", [queue, 1, { id: "once" }]) as { id: string };
    assertEquals(await run("enqueue", [queue, 2, { id: "once" }]), { id, duplicate: true });
    for (const [attempt, how] of [[1, RELEASE], [1, FAIL], [2, DONE]] as const) {
      const job = await run("dequeue", [queue, FOREVER]);
      assertEquals((await run("job", [job]) as JsonObject)["attempt"], attempt);
      await run("settle", [job, how, "why"]);
    }
    assertEquals(await node.queue(queue).result(id), "why");
    const other = await run("enqueue", [queue, 3]) as JsonObject;
    const job = await run("dequeue", [queue, FOREVER]);
    assertEquals(await run("is-cancelled", [job]), false);
    await node.queue(queue).cancel(other["id"] as string);
    await until(async () => await run("is-cancelled", [job]) === true);
    await run("settle", [job, RELEASE]);
  },

  async "threads share takes and settlements, and a bad job fails alone"(run, node) {
    for (const takesNext of [false, true]) {
      const queue = node.queue(`shared-${crypto.randomUUID()}`);
      await queue.create({ attempts: 1 });
      const bodies: Json[] = Array.from({ length: 200 }, (_, number) => number);
      bodies.splice(100, 2, "\0", "\ufffd");
      const enqueued = await queue.putMany(bodies.map((body) => ({ body })));
      const workOff = async () =>
        (await Promise.all([1, 2, 3, 4].map(() => run("work-off", [queue.name, takesNext]))))
          .flat();
      assertEquals(await workOff(), ["BAD_MESSAGE"]);
      for (const [at, { id }] of enqueued.entries()) {
        if (bodies[at] !== "\0") assertEquals(await queue.result(id), bodies[at]);
      }
      // This result is too large. Its job may come again, once its consumer has closed.
      await queue.putMany(bodies.with(100, "x".repeat(70_000)).map((body) => ({ body })));
      assertEquals(new Set(await workOff()), new Set(["TOO_LARGE"]));
      assertEquals((await queue.show()).counts.done, 2 * 199);
      await queue.delete({ force: true });
    }
  },

  async "events reach a subscription and a subscribed service"(run, node) {
    assertEquals(await codeOf(run("subscribe", ["a..b"])), "BAD_REQUEST");
    const heard = signal();
    const withdraw = node.handle("hear", (body: Json) => heard.resolve(body));
    const subscription = await run("subscribe", ["c.>"]);
    const service = await run("subscribe-service", ["c.new", "hear"]);
    assertEquals(await run("next", [subscription, 0]), null);
    assertEquals((await run("post", ["c.new", [1]]) as JsonObject)["deliveries"], 2);
    assertEquals(await run("next", [subscription, FOREVER]), { topic: "c.new", body: [1] });
    assertEquals(await heard.promise, [1]);
    await node.publish("c.nul", "\0");
    assertEquals(await run("next", [subscription, FOREVER]), { lost: 1 });
    for (const each of [subscription, service]) await run("unsubscribe", [each]);
    await until(async () => (await run("post", ["c.new", 2]) as JsonObject)["deliveries"] === 0);
    withdraw();
  },
};
