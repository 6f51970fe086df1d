/**
 * What every library must do with queues. `library/queue_driver.*` add these operations to those of
 * `library_cases.ts`:
 *
 * | do | arguments | result |
 * | --- | --- | --- |
 * | enqueue | queue, body | `{id, duplicate}` |
 * | enqueue-with | queue, id and key, at, traceparent | the same, with priority 3 |
 * | result | queue, id, timeoutMs | the job's result |
 * | work | queue, concurrency, drainMs | once the worker has stopped |
 * | stop | queue | at once |
 * | administer | queue, another queue | what each administrative method returned |
 *
 * A job's body selects what its handler does. "gate" calls the service named like the queue, and
 * "hang" does so once it is told to stop; other bodies are explained by their cases.
 *
 * @module
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { EnqueuedJob, JobInfo, Json, Node, QueueOptions } from "../../lib/mod.ts";
import {
  parseQueueRequest,
  QUEUE_OPERATIONS,
  QUEUE_SERVICE,
  type QueueOp,
  type QueueRequest,
  takesRequestId,
} from "../../lib/messaging/queues/protocol/mod.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/local_cluster.ts";
import type { ClientProgram } from "../support/clients/client_program.ts";
import type { LibraryFixture } from "./library_cases.ts";
import { lossyProxy } from "./lossy_proxy.ts";
import { MISREAD_TIMES } from "./misread_times.ts";
import { flowQueue } from "./workflow_cases.ts";

const PATIENCE_MS = 30_000;
/** Only members send `publish`, and only the CLI `migrate`. */
const NOT_IN_LIBRARIES: readonly QueueOp[] = ["publish", "migrate"];

/** A new queue with a worker of two slots. */
async function workedQueue(
  { node, client }: { node: Node; client: ClientProgram },
  options: Partial<QueueOptions> = {},
  drainMs = PATIENCE_MS,
) {
  const name = `q-${crypto.randomUUID()}`;
  const queue = node.queue(name);
  await queue.create({ attempts: 2, backoffMs: 0, ...options });
  const gate = Promise.withResolvers<Json>();
  const arrived: Json[] = [];
  node.handle(name, (id) => {
    arrived.push(id);
    return gate.promise;
  });
  const stopped = client.do("work", [name, 2, drainMs]);
  const put = async (body: Json) =>
    (await client.do("enqueue", [name, body]) as unknown as EnqueuedJob).id;
  const result = (id: string, timeoutMs = PATIENCE_MS) =>
    client.do("result", [name, id, timeoutMs]);
  return {
    queue,
    put,
    result,
    stopped,
    run: async (body: Json) => await result(await put(body)),
    atGate: (count: number) =>
      eventually("handlers are at the gate", () => arrived.length >= count),
    openGate: () => gate.resolve("passed"),
    stop: () => client.do("stop", [name]),
    async until(id: string, condition: (job: JobInfo) => boolean) {
      let job = await queue.job(id);
      await eventually(String(condition), () => {
        queue.job(id).then((current) => job = current, () => {});
        return condition(job);
      });
    },
    async [Symbol.asyncDispose]() {
      this.openGate();
      await this.stop();
      await stopped;
    },
  };
}

const isHanging = ({ progress }: JobInfo) => progress === "hanging";

/** The cases, by name. */
export const QUEUE_CASES: Record<string, (fixture: LibraryFixture) => Promise<void>> = {
  async "queues and schedules are administered"({ node, client }) {
    await node.queue("0-first").create();
    // With these, the list of queues exceeds a frame.
    const topics = Array.from({ length: 16 }, (_, n) => `${n}`.padEnd(128, "x"));
    await Promise.all(
      Array.from({ length: 500 }, (_, n) => node.queue(`z${n}`).create({ topics })),
    );
    assertEquals(await client.do("administer", ["admin", "0-first"]), [
      ...[1_500, { limit: 2, perMs: 1_000 }, null], // create, alter
      ...[true, false, 1_001, 2], // pause, resume, retry, peek
      ...[1, 0, 1_000], // move, purge of no ids, purge
      ...[3_600_000, "Europe/Riga", 7, "cancelled", true, false, 1], // a schedule
      ...[1_002, 0, "z99"], // show, delete, list
    ]);
    assertEquals((await failureOf(client.do("enqueue", ["admin", 1]))).code, "QUEUE_NOT_FOUND");
    assertEquals((await failureOf(client.do("work", ["admin", 1, 1]))).code, "QUEUE_NOT_FOUND");
  },

  async "a time that more likely has another unit is refused"({ node, client }) {
    await node.queue("misread").create();
    const trace = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
    for (const { at, reading } of MISREAD_TIMES) {
      const error = await failureOf(client.do("enqueue-with", ["misread", "a", at, trace]));
      assertEquals(error.code, "BAD_REQUEST");
      assertMatch(error.message, reading);
    }
    assertEquals(await node.queue("misread").delete(), 0);
  },

  async "every operation of the table is sent, valid and safe to repeat"({ node, start }) {
    const sent: QueueRequest[] = [];
    await using proxy = await lossyProxy(node.address, ({ service, body }) => {
      if (service === QUEUE_SERVICE) sent.push(body as QueueRequest);
    });
    await using client = start([proxy.address]);
    const hasSent = (wanted: QueueOp) => sent.some(({ op }) => op === wanted);
    {
      await using jobs = await workedQueue({ node, client });
      await jobs.run("steps");
      await jobs.run("then");
      // A library may send settlements with its next take, unless the worker is stopping.
      await jobs.put("gate");
      await jobs.atGate(1);
      await eventually("a heartbeat", () => hasSent("heartbeat"));
      await jobs.stop();
    }
    {
      await using flows = await flowQueue({ node, client });
      await flows.put("flow", [["step", "first"], ["children", "parts", [["step", "part"]]]]);
      await flows.result("flow");
      await flows.do("steps", "flow");
      await flows.do("rerun", "flow", "parts");
    }
    await client.do("administer-flows", ["recorded-flows"]);
    await node.queue("0-first").create();
    await client.do("administer", ["recorded", "0-first"]);
    for (const request of sent.map(parseQueueRequest)) {
      // The empty put asks what the cluster supports.
      if (request.op === "put" && request.jobs.length === 0) continue;
      if (takesRequestId(request)) assert(request.requestId, `${request.op} has no requestId`);
    }
    const lacking = Object.keys(QUEUE_OPERATIONS).filter((op) => !hasSent(op as QueueOp));
    assertEquals(lacking, [...NOT_IN_LIBRARIES]);
  },

  async "a job keeps its options and trace, and a full queue refuses more"({ node, client }) {
    await node.queue("small").create({ maxJobs: 1 });
    const [at, trace] = [Date.now() + 3_600_000, `00-${"a".repeat(32)}-${"b".repeat(16)}-01`];
    const put = () => client.do("enqueue-with", ["small", "é", at, trace]);
    const { id } = await put() as unknown as EnqueuedJob;
    assertEquals(await put(), { id, duplicate: true });
    const job = await node.queue("small").job(id);
    assertEquals([job.key, job.priority, job.at, job.traceparent], ["é", 3, at, trace]);
    assertEquals((await failureOf(client.do("result", ["small", id, 50]))).code, "TIMEOUT");
    assertEquals((await failureOf(client.do("enqueue", ["small", 1]))).code, "QUEUE_FULL");
  },

  async "an id holds beyond its window while its job waits"({ node, client }) {
    await node.queue("reminders").create({ dedupWindowMs: 0 });
    const [at, trace] = [Date.now() + 3_600_000, `00-${"a".repeat(32)}-${"b".repeat(16)}-01`];
    const put = () => client.do("enqueue-with", ["reminders", "ada", at, trace]);
    const { id } = await put() as unknown as EnqueuedJob;
    assertEquals(await put(), { id, duplicate: true });
  },

  async "a worker that fails every job kills none beside a healthy one"(fixture) {
    await using jobs = await workedQueue(fixture, { attempts: 3 });
    const gate = Promise.withResolvers<void>();
    let isBusy = false;
    await using _ = jobs.queue.work(() => {
      isBusy = true;
      return gate.promise;
    });
    try {
      // The library has only two slots, so the healthy worker gets one of these.
      await jobs.queue.putMany(Array(3).fill({ body: "gate" }));
      await eventually("the healthy worker is busy", () => isBusy);
      jobs.openGate();
      const enqueued = await jobs.queue.putMany(Array(30).fill({ body: "fail" }));
      await jobs.until(enqueued[4]!.id, ({ failures }) => failures > 0);
      gate.resolve();
      for (const { id } of enqueued) await jobs.result(id);
    } finally {
      gate.resolve();
    }
  },

  async "a handler's outcome settles its job"(fixture) {
    await using jobs = await workedQueue(fixture);
    for (const body of [null, false, 0, "é"]) assertEquals(await jobs.run(body), body);
    assertEquals(await jobs.run("steps"), [1, 2]);
    assertEquals(await jobs.run("opaque"), { files: [{}] });
    const failures = {
      fail: /failures.*boom/,
      reject: /rejected.*boom/,
      odd: /failures/,
      quit: /failures/,
      // These would fail again, so they are dead after one attempt.
      huge: /rejected.*cannot be stored.*65536/,
      nan: /rejected.*cannot be stored.*(json|nan)/i,
      unencodable: /rejected.*cannot be stored.*(files\[0\]|unsupported)/,
      "huge step": /rejected.*cannot be stored.*524288/,
    };
    for (const [body, pattern] of Object.entries(failures)) {
      const { code, message } = await failureOf(jobs.run(body));
      assertEquals(code, "JOB_FAILED");
      assertMatch(message, pattern);
    }
    await jobs.until(
      await jobs.put("release"),
      (job) => job.state === "delayed" && job.failures === 0,
    );
  },

  async "puts and jobs that run at once each have their own outcome"({ node, client }) {
    const queue = node.queue("at-once");
    await queue.create({ maxJobs: 60 });
    const bodies = Array.from({ length: 64 }, (_, n) => n % 8 === 3 ? "huge" : n);
    const puts = await Promise.allSettled(
      bodies.map((body) => client.do("enqueue", [queue.name, body])),
    );
    const refusals = puts.flatMap((put) => put.status === "rejected" ? [put.reason.code] : []);
    assertEquals(refusals, Array(4).fill("QUEUE_FULL"));
    const stopped = client.do("work", [queue.name, 16, PATIENCE_MS]);
    for (const [at, put] of puts.entries()) {
      if (put.status === "rejected") continue;
      const result = queue.result((put.value as unknown as EnqueuedJob).id);
      if (bodies[at] === "huge") assertMatch((await failureOf(result)).message, /cannot be stored/);
      else assertEquals(await result, bodies[at]);
    }
    await Promise.all([client.do("stop", [queue.name]), stopped]);
    assertEquals((await queue.show()).totals.losses, 0);
  },

  async "repeated steps are numbered alike in every language"(fixture) {
    await using jobs = await workedQueue(fixture, { attempts: 1 });
    // Each action fails once, and then returns its position and whether a checkpoint was delivered.
    // The first run releases the job after its last step.
    const names = [
      "mail",
      "mail",
      "mail#2",
      "mail",
      "__proto__",
      "constructor",
      "muster.step:mail#2",
    ];
    const { id } = await jobs.queue.put(names);
    const values = names.map((_, position) => [position, false]);
    assertEquals(await jobs.result(id), {
      values,
      checkpoint: {
        mail: values[0],
        "muster.step:muster.steps#0": true,
        "muster.step:mail#2": values[1],
        "mail#2": values[2],
        "muster.step:mail#3": values[3],
        "muster.step:__proto__#1": values[4],
        constructor: values[5],
        "muster.step:muster.step:mail#2#1": values[6],
      } as unknown as Json,
    } as Json);
  },

  async "lost replies neither repeat nor lose a job or its effects"({ node, start }) {
    await using proxy = await lossyProxy(node.address);
    await using client = start([proxy.address]);
    await using jobs = await workedQueue({ node, client });
    let dropped = 0;
    for (const text of ['"duplicate"', '"token"']) {
      proxy.dropNext(text).then(() => dropped++);
      assertEquals(await jobs.run(1), 1);
    }
    proxy.dropNext('"duplicate"').then(() => dropped++);
    const { id } = await jobs.queue.put("then");
    assertEquals(await jobs.result(id), "committed");
    assertMatch((await failureOf(jobs.run("then"))).message, /condition/);
    assertEquals([dropped, (await node.kv.get(jobs.queue.name))?.value], [3, id]);
    assertEquals((await jobs.queue.show()).counts, {
      ready: 0,
      delayed: 1,
      running: 0,
      dead: 1,
      done: 3,
    });
  },

  async "a timed-out or cancelled job stays held until its handler stops"(fixture) {
    await using late = await workedQueue(fixture, { runTimeoutMs: 50, attempts: 1 });
    await using unwanted = await workedQueue(fixture);
    const [lateId, unwantedId] = [await late.put("hang"), await unwanted.put("hang")];
    await unwanted.until(unwantedId, isHanging);
    await unwanted.queue.cancel(unwantedId);
    for (
      const [jobs, id, pattern] of [[unwanted, unwantedId, /cancelled/], [
        late,
        lateId,
        /ran longer/,
      ]] as const
    ) {
      await jobs.atGate(1);
      assertEquals((await jobs.queue.job(id)).state, "running");
      jobs.openGate();
      assertMatch((await failureOf(jobs.result(id))).message, pattern);
    }
  },

  async "a worker keeps to its slots, and finishes its jobs before it stops"(fixture) {
    await using jobs = await workedQueue(fixture);
    await jobs.queue.putMany(Array(3).fill({ body: "gate" }));
    await jobs.atGate(2);
    await jobs.stop();
    assertEquals((await jobs.queue.show()).counts.running, 2);
    jobs.openGate();
    await jobs.stopped;
    const { counts } = await jobs.queue.show();
    assertEquals([counts.done, counts.ready], [2, 1]);
  },

  async "a job that outlasts the drain is released at no cost"(fixture) {
    await using jobs = await workedQueue(fixture, {}, 1);
    const id = await jobs.put("hang");
    await jobs.until(id, isHanging);
    jobs.openGate();
    await jobs.stop();
    await jobs.until(
      id,
      ({ state, failures, losses }) => state === "ready" && failures + losses === 0,
    );
  },

  async "without heartbeat replies, a worker stops its handlers and opens a new lease"(
    { node, start },
  ) {
    await using proxy = await lossyProxy(node.address);
    await using client = start([proxy.address]);
    await using jobs = await workedQueue({ node, client }, { leaseMs: 2_000 }, 1);
    await jobs.until(await jobs.put("hang"), isHanging);
    proxy.dropAll('"cancelled":[');
    await jobs.atGate(1);
    proxy.dropAll(undefined);
    jobs.openGate();
    assertEquals(await jobs.run(1), 1);
  },
};

/** What a worker does to save requests. */
export const SETTLEMENT_CASES: typeof QUEUE_CASES = {
  async "settlements travel with the next take, also if its reply is lost"({ node, start }) {
    let carried = 0;
    await using proxy = await lossyProxy(node.address, ({ service, body }) => {
      const request = body as QueueRequest;
      if (service !== QUEUE_SERVICE || request.op !== "take" || !request.settle?.length) return;
      if (carried++ === 0) void proxy.dropNext('"token"');
    });
    await using client = start([proxy.address]);
    await using jobs = await workedQueue({ node, client });
    const enqueued = await jobs.queue.putMany(Array.from({ length: 40 }, (_, body) => ({ body })));
    for (const [body, { id }] of enqueued.entries()) {
      assertEquals(await jobs.queue.result(id), body);
    }
    const { failures, losses } = (await jobs.queue.show()).totals;
    assertEquals([carried > 0, failures, losses], [true, 0, 0]);
  },
};
