import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { RaftNode } from "../../../lib/cluster/consensus/raft_node.ts";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import type { Job, QueueOptions } from "../../../lib/mod.ts";
import {
  JOB_RECORD_BYTES,
  needsOfQueueRequest,
  RESULT_BYTES,
  STEP_BYTES,
} from "../../../lib/messaging/queues/protocol/mod.ts";
import { RecordCache } from "../../../lib/messaging/queues/client/record_cache.ts";
import { WORKFLOWS_GATE } from "../../../lib/messaging/queues/table/mod.ts";
import { MasterLog } from "../../../lib/cluster/state/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { failureOf } from "../../support/local_cluster.ts";

/** A simulated cluster with the queue "q", seen from its last member. */
async function withQueue(options: Partial<QueueOptions> = {}, members = 1, isDurable = false) {
  const cluster = await SimCluster.of(members, 1, { isDurable });
  const { world } = cluster;
  const { node, process: { clock } } = cluster.member(members);
  const wait = <T>(step: Promise<T>) => world.complete(step, 120_000, "a request");
  const queue = node.queue("q");
  await wait(queue.create(options));
  const pass = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve));
  const work = (handler: (job: Job) => unknown, concurrency = 1) =>
    queue.work(handler, { concurrency, onFailure: () => {}, onError: () => {} });
  const run = async (body = "job") => queue.result((await queue.put(body, { id: body })).id);
  return { cluster, node, world, wait, queue, pass, work, run };
}

/** Replaces a method of every node's log until the result is disposed of. */
function replace<Name extends "checkRoom" | "enable">(
  name: Name,
  method: MasterLog[Name],
): Disposable {
  const original = MasterLog.prototype[name];
  MasterLog.prototype[name] = method;
  return { [Symbol.dispose]: () => MasterLog.prototype[name] = original };
}

const noSpace = () => {
  throw new ClusterError("NO_SPACE", "The disk is full");
};

Deno.test("plain jobs, their steps and reads do not pass the gate", async () => {
  const { wait, queue, work, run } = await withQueue();
  const gates: string[] = [];
  using _ = replace("enable", ({ name }) => Promise.resolve(void gates.push(name)));
  work(async (job) => [await job.step("a", () => 1), job.checkpoint]);
  assertEquals(await wait(run()), [1, { a: 1, "muster.step:muster.steps#0": true }]);
  await wait(queue.put(null, { id: "later", delayMs: 60_000 }));
  await wait(
    Promise.all([
      queue.steps("job"),
      queue.timeline("job"),
      queue.peek({ state: "waiting" }),
      queue.purge({ state: "waiting" }),
    ]),
  );
  assertEquals([await wait(queue.cancel("later", { kill: true })), gates], ["cancelled", []]);
});

Deno.test("a transaction's job with a group passes the gate", async () => {
  const { node, wait } = await withQueue({}, 1, true);
  const gates: string[] = [];
  using _ = replace("enable", ({ name }) => Promise.resolve(void gates.push(name)));
  for (const options of [{}, { group: "a" }]) {
    await wait(node.transact((tx) => tx.queue("q").put(null, options)));
    assertEquals(gates.includes(WORKFLOWS_GATE.name), "group" in options);
  }
});

Deno.test("the first workflow runs while a replica that the master has never heard from is down", async () => {
  const { cluster, wait, work, run } = await withQueue({}, 3);
  await cluster.world.run(3_000);
  cluster.member(1).process.kill();
  work((job) => job.sleep("nap", 10).then(() => "rested"));
  assertEquals(await wait(run()), "rested");
});

Deno.test("a job parks only when its running steps have finished", async () => {
  const { wait, pass, work, run } = await withQueue();
  const ran: string[] = [];
  work(async (job) => {
    const slow = (name: string) => job.step(name, () => pass(20_000).then(() => ran.push(name)));
    ran.push("run");
    await Promise.all([job.sleep("nap", 1_000), slow("a"), slow("b")]);
  });
  await wait(run());
  assertEquals(ran, ["run", "a", "b", "run"]);
});

Deno.test("the loser of a race parks its job only once it is awaited again", async () => {
  const { world, wait, queue, pass, work, run } = await withQueue();
  const never = (job: Job) => job.waitFor("never");
  const shared = () => 1;
  const cases: Record<string, (job: Job) => Promise<unknown>> = {
    sleep: (job) => Promise.race([never(job), job.sleep("nap", 10)]),
    any: (job) => Promise.any([never(job).then(String), job.sleep("nap", 10).then(String)]),
    failure: (job) =>
      Promise.all([never(job), job.step("a", () => Promise.reject(new Error()))]).catch(() => {}),
    async "awaited again"(job) {
      const loser = never(job);
      await Promise.race([loser, job.sleep("nap", 10)]);
      await pass(100);
      await loser;
    },
    "awaited by all": (job) =>
      Promise.all([never(job), job.sleep("nap", 10)].map((each) => each.then(shared, shared))),
  };
  work(async (job) => {
    await cases[job.body as string]!(job);
    await pass(100);
  });
  for (const name of Object.keys(cases)) {
    const result = run(name);
    await world.run(1_000);
    const isAwaited = name.startsWith("awaited");
    assertEquals((await wait(queue.job(name))).state, isAwaited ? "waiting" : "done", name);
    if (isAwaited) await wait(queue.signal(name, "never"));
    await wait(result);
  }
});

Deno.test("the loser of a race takes no cancellation and no signal from a later wait", async () => {
  const { world, wait, queue, pass, work, run } = await withQueue();
  work(async (job) => {
    await Promise.race([job.waitFor("early", { signal: "go" }), job.sleep("nap", 10)]);
    await pass(100);
    return await job.waitFor("go");
  }, 2);
  const [signalled, cancelled] = [run("signalled"), failureOf(run("cancelled"))];
  await world.run(1_000);
  await wait(Promise.all([queue.signal("signalled", "go", 7), queue.cancel("cancelled")]));
  assertEquals(await wait(signalled), { value: 7 });
  assertEquals((await wait(cancelled)).details?.["state"], "cancelled");
});

Deno.test("a job does not park while its handler saves, logs or reports progress", async () => {
  const { world, wait, queue, work, run } = await withQueue({}, 3);
  // As in a real event loop, promises settle before the next timer.
  const step = world.step.bind(world);
  world.step = (end) => {
    queueMicrotask(() => world.allowTurns(100));
    return step(end);
  };
  work(async (job) => {
    const ask = async () => {
      await job.progress("asking");
      await job.log("asking");
      await job.step("ask", () => queue.signal(job.id, "answer"));
    };
    await Promise.all([job.waitFor("answer"), ask()]);
    const never = async () => await job.waitFor("never");
    await Promise.race([never(), job.sleep("deadline", 10)]);
    await job.save({ late: true });
    return "finished";
  });
  assertEquals(await wait(run()), "finished");
});

Deno.test("progress reports do not prolong a run that has timed out", async () => {
  const { wait, queue, pass, work } = await withQueue({ runTimeoutMs: 5_000 });
  let [runs, reports] = [0, 0];
  work(async (job) => {
    if (++runs > 1) return reports;
    const poll = async () => {
      while (runs === 1 && ++reports < 60) {
        await pass(1_000);
        await job.progress(reports).catch(() => {});
      }
    };
    return await Promise.all([job.waitFor("never"), job.step("poll", poll)]);
  });
  const { id } = await wait(queue.put(null));
  const before = await wait(queue.result<number>(id, { timeoutMs: 100_000 }));
  assert(before < 30, `the retry began after ${before} reports`);
});

Deno.test("a handler that goes on after its job has parked is reported", async () => {
  const { world, wait, queue, pass } = await withQueue();
  const errors: string[] = [];
  queue.work(async (job) => {
    await Promise.race([job.waitFor("stop"), ...job.body === "waits" ? [] : [pass(100)]]);
    if (job.body === "step") await job.step("next", () => errors.push("ran"));
  }, { onError: ({ message }) => void errors.push(message) });
  const jobs = await wait(queue.putMany(["step", "return", "waits"].map((body) => ({ body }))));
  await world.run(1_000);
  assertEquals(errors.map((text) => text.split(" ")[1]), [jobs[0]!.id, jobs[1]!.id]);
  assertStringIncludes(errors[0]!, "outside a step");
});

Deno.test("shutdown, a timeout and a storage error end a run without reaching its catch", async () => {
  for (const fault of ["shutdown", "timeout", "storage", "nested wait"]) {
    const { world, wait, queue, pass, work, run } = await withQueue({
      historyMs: 60_000,
      runTimeoutMs: 5_000,
    });
    const seen: unknown[] = [];
    let isFaulty = true;
    const handler = async (job: Job) => {
      try {
        await job.step("charge", () => seen.push("charge"), { attempts: 1 });
        await job.step("ship", async () => {
          if (!isFaulty || fault === "storage") return "x".repeat(9_000);
          await pass(fault === "nested wait" ? 1 : 6_000);
          if (fault === "nested wait") await job.sleep("inside", 1);
          throw job.signal.reason;
        });
      } catch (error) {
        seen.push(error);
      }
    };
    const worker = work(handler);
    const result = run();
    await world.run(0);
    {
      await wait(queue.show());
      using _ = fault === "storage"
        ? replace("checkRoom", (bytes) => bytes > 9_000 && bytes < 10_000 ? noSpace() : undefined)
        : undefined;
      await world.run(500);
      if (fault !== "shutdown") await world.run(fault === "timeout" ? 4_700 : 0);
      isFaulty = false;
      if (fault === "shutdown") await wait(worker.close({ timeoutMs: 0 }));
    }
    if (fault === "shutdown") work(handler);
    await wait(result);
    const { attempts } = await wait(queue.timeline("job"));
    assertEquals([seen, attempts.map(({ outcome }) => outcome)], [["charge"], [
      fault === "shutdown" ? "release" : "fail",
      "done",
    ]], fault);
  }
});

Deno.test("with history, a plain step still throws after a cancel, so that finally runs", async () => {
  const { world, wait, queue, pass, work } = await withQueue({ historyMs: 60_000 });
  const seen: unknown[] = [];
  work(async (job) => {
    await job.step("a", () => pass(5_000));
    await job.step("b", () => seen.push("b")).catch(({ code }) => seen.push(code));
  });
  const { id } = await wait(queue.put(null));
  await world.run(1_000);
  await wait(queue.cancel(id));
  await world.run(5_000);
  // The interrupted run throws it, and so does the one that may compensate.
  assertEquals([seen, (await wait(queue.job(id))).state], [
    ["CANCELLED", "CANCELLED"],
    "cancelled",
  ]);
});

Deno.test("a plain step that is not stored throws, but starts no compensation", async () => {
  for (
    const [code, historyMs] of [["UNAVAILABLE", 0], ["NO_SPACE", 0], ["NO_SPACE", 60_000]] as const
  ) {
    const { world, wait, work, run } = await withQueue(historyMs > 0 ? { historyMs } : {});
    const ran: string[] = [];
    work(async (job) => {
      try {
        await job.step("ship", () => `${ran.push("ship")}`.padEnd(9_000));
      } catch (error) {
        await job.step("refund", () => ran.push("refund"));
        await job.dead(error);
      } finally {
        ran.push("finally");
      }
    });
    const result = run();
    {
      using _ = replace("checkRoom", (bytes) => {
        if (bytes > 9_000 && ran.length === 1) throw new ClusterError(code, "Not stored");
      });
      await world.run(20_000);
    }
    await wait(result);
    assertEquals(ran, ["ship", "finally", ...code === "NO_SPACE" ? ["ship", "finally"] : []]);
  }
});

Deno.test("after a stall beyond the lease no step begins, even before a timer has fired", async () => {
  const { cluster, wait, work, run } = await withQueue({ leaseMs: 2_000 });
  let runs = 0;
  work(async (job) => {
    if (++runs === 1) cluster.member(1).process.clock.jump(3_000);
    return await job.step("a", () => runs);
  });
  assertEquals(await wait(run()), 2);
});

Deno.test("a workflow that cannot go on is dead with the reason, which it cannot catch", async () => {
  const { wait, work, run } = await withQueue({ attempts: 1, historyMs: 60_000 });
  const child = { queue: "q", body: "child" };
  const cases: Record<string, (job: Job) => Promise<unknown>> = {
    [`the limit is ${STEP_BYTES}`]: (job) => job.step("a", () => "x".repeat(STEP_BYTES)),
    "quotes are escaped": (job) => job.step("a", () => '"'.repeat(262_000)),
    "The step cannot be stored": (job) => job.step("a", () => 1n),
    "at most 1000 items": (job) => job.children("a", Array(1_001).fill(child)),
    "children's bodies have 600020 bytes": (job) =>
      job.children("a", Array(10).fill({ ...child, body: "x".repeat(60_000) })),
    'There is no queue "none"': (job) => job.children("a", [{ ...child, queue: "none" }]),
    '"signal" must be': (job) => job.waitFor("a", { signal: "" }),
    [`${JOB_RECORD_BYTES} bytes of records`]: (job) => job.children("a", Array(520).fill(child)),
  };
  work(
    (job) =>
      job.body === "child"
        ? "x".repeat(RESULT_BYTES - 2)
        : job.sleep("start", 0).then(() => cases[job.body as string]!(job)).catch(() => "caught"),
    100,
  );
  for (const reason of Object.keys(cases)) {
    assertStringIncludes((await wait(failureOf(run(reason)))).message, reason);
  }
});

Deno.test("steps that outgrow the checkpoint become records, and none runs twice", async () => {
  const { wait, queue, work, run } = await withQueue();
  let count = 0;
  work(async (job) => {
    for (let n = 0; n < 10; n++) await job.step("part", () => `${count++}`.padEnd(10_000));
    if (job.attempt === 1) throw new Error("once more");
    return [count, job.checkpoint, (await queue.steps(job.id)).length];
  });
  assertEquals(await wait(run()), [10, {}, 10]);
});

Deno.test("without history, the checkpoint shows steps that fit it, and a save clears them", async () => {
  const { wait, work, run } = await withQueue();
  let count = 0;
  const shown: unknown[] = [];
  work(async (job) => {
    for (let n = 0; n < 50; n++) await job.step(`part ${n}`, () => `${count++}`.padEnd(1_000));
    shown.push((job.checkpoint as Record<string, string>)["part 0"]?.trim());
    if (job.attempt === 2) await job.save({});
    if (job.attempt < 3) throw new Error("once more");
    return count;
  });
  assertEquals([await wait(run()), shown], [100, ["0", "0", "50"]]);
});

Deno.test("a worker reads each record of a long workflow about once", async () => {
  const { wait, work, run } = await withQueue();
  const { read } = RecordCache.prototype;
  using _ = { [Symbol.dispose]: () => RecordCache.prototype.read = read };
  let count = 0;
  RecordCache.prototype.read = function (id, fetch) {
    return read.call(this, id, async (from) => {
      const page = await fetch(from);
      count += page.records.length;
      return page;
    });
  };
  work(async (job) => {
    for (let n = 0; n < 100; n++) await job.sleep("nap", 1);
  });
  await wait(run());
  assert(count >= 200 && count < 300, `it read ${count} records of 200`);
});

Deno.test("a cancellation is thrown at the wait, not at an earlier step that was caught", async () => {
  const { world, wait, queue, work, run } = await withQueue();
  work(async (job) => {
    await job.step("optional", () => Promise.reject(new Error())).catch(() => {});
    await job.waitFor("approval");
  });
  const failure = failureOf(run());
  await world.run(1_000);
  await wait(queue.cancel("job"));
  assertEquals((await wait(failure)).details?.["state"], "cancelled");
});

Deno.test("a cancellation is not lost when the run no longer reaches its wait", async () => {
  const { world, wait, queue, work, run } = await withQueue();
  let runs = 0;
  work(async (job) => {
    await job.step("check", () => assert(runs++ > 0)).catch(() => job.waitFor("repair"));
    await job.step("ship", () => {});
  });
  const failure = failureOf(run());
  await world.run(1_000);
  await wait(queue.cancel("job"));
  assertEquals((await wait(failure)).details?.["state"], "cancelled");
});

Deno.test("when space is short, history goes, results stay and new jobs are taken", async () => {
  const { node, world, wait, queue, work, run } = await withQueue(
    { historyMs: 3_600_000 },
    1,
    true,
  );
  work((job) => job.body === "job" ? 7 : null);
  await wait(run());
  for (let n = 0; n < 3; n++) {
    await wait(queue.result((await wait(queue.put("x".repeat(500_000)))).id));
  }
  let isFull = true;
  using _ = replace("checkRoom", () => isFull ? noSpace() : undefined);
  const puts = Promise.all([queue.put(null), node.transact((tx) => tx.queue("q").put(null))]);
  await world.run(2_000);
  assertEquals((await wait(queue.show())).historyBytes, undefined);
  isFull = false;
  await wait(puts);
  const { body, result } = await wait(queue.job("job"));
  assertEquals([body, result], [undefined, 7]);
});

Deno.test("a new master waits for the space of history that was just dropped", async () => {
  const { cluster, world, wait, queue } = await withQueue({ historyMs: 3_600_000 }, 3);
  await world.run(3_000);
  let freeAt: number | undefined;
  using _ = replace("checkRoom", () => {
    if (world.now < (freeAt ??= world.now + 2_000)) noSpace();
  });
  cluster.member(1).process.kill();
  await wait(queue.put(null));
  using _full = replace("checkRoom", noSpace);
  assertEquals((await wait(failureOf(queue.put(null)))).code, "NO_SPACE");
});

Deno.test("history does not fill the disk of the master or of a follower", async () => {
  for (const small of [1, 2]) {
    const { cluster, world, node, wait, queue, work } = await withQueue(
      { historyMs: 3_600_000 },
      3,
      true,
    );
    await world.run(3_000);
    cluster.disks!.get(small)!.blobCapacity = 6_000_000;
    work(() => {});
    const body = "x".repeat(300_000);
    for (let n = 0; n < 20; n++) {
      await wait(queue.put(body));
      await wait(node.transact((tx) => tx.queue("q").put(body)));
      await world.run(300);
    }
    assertEquals((await wait(queue.show())).totals.put, 40);
  }
});

Deno.test("history causes no NO_SPACE while the snapshot that frees it is slow", async () => {
  const { reclaimSpace } = RaftNode.prototype;
  using _ = { [Symbol.dispose]: () => RaftNode.prototype.reclaimSpace = reclaimSpace };
  for (const small of [1, 2]) {
    const { cluster, world, wait, queue, work } = await withQueue(
      { historyMs: 3_600_000 },
      3,
      true,
    );
    await world.run(3_000);
    const body = "x".repeat(300_000);
    RaftNode.prototype.reclaimSpace = () => {};
    const worker = work(() => {});
    for (let n = 0; n < 40; n++) await wait(queue.put(body));
    await wait(worker.close());
    cluster.disks!.get(small)!.blobCapacity = 2_500_000;
    await world.run(20_000);
    const put = queue.put(body);
    await world.run(2_000);
    RaftNode.prototype.reclaimSpace = reclaimSpace;
    await wait(put);
    // Jobs that have yet to run do fill the disk.
    const fill = async () => {
      while (true) await queue.put(body);
    };
    assertEquals((await wait(failureOf(fill()))).code, "NO_SPACE");
  }
});

Deno.test("workflows finish with the right results when the master stalls", async () => {
  const { cluster, world, wait, queue, work } = await withQueue({}, 3);
  await world.run(3_000);
  const ran = new Map<string, number>();
  work(async (job) => {
    if (job.dedupId === undefined) return job.body;
    await job.step("a", () => void ran.set(job.id, (ran.get(job.id) ?? 0) + 1));
    const [child] = await job.children("b", [{ queue: "q", body: job.body }]);
    await job.sleep("c", 50);
    return [
      child?.result,
      (await job.waitFor("d"))?.value,
      await job.waitFor("d", { timeoutMs: 10 }),
    ];
  }, 4);
  const ids = Array.from({ length: 20 }, (_, n) => `${n}`);
  await wait(queue.putMany(ids.map((id) => ({ body: id, id }))));
  await world.run(10);
  const signals = Promise.all(ids.map((id) => queue.signal(id, "d", id)));
  await world.run(2);
  cluster.member(1).process.pause();
  await wait(signals);
  assertEquals(
    await wait(Promise.all(ids.map((id) => queue.result(id)))),
    ids.map((id) => [id, id, null]),
  );
  assert([...ran.values()].every((count) => count === 1));
  assertEquals((await wait(queue.show())).totals.put, 40);
});

Deno.test("a signal needs the right to enqueue, and children need it on their queues", () => {
  assertEquals(needsOfQueueRequest({ op: "signal", queue: "q", id: "a", name: "go" }), [{
    action: "enqueue",
    name: "q",
  }]);
  assertEquals(
    needsOfQueueRequest({
      op: "spawn",
      queue: "q",
      token: "t",
      version: 1,
      name: "a",
      jobs: [{ queue: "other", body: 1 }],
    }),
    [{ action: "consume", name: "q" }, { action: "enqueue", name: "other" }],
  );
});
