// deno-lint-ignore-file explicit-module-boundary-types -- JavaScript has no type annotations.
import { once } from "node:events";
import process from "node:process";
import { flowHandler, workflowOperations } from "../../support/clients/workflow_driver.mjs";

/** The Node.js operations of `queue_cases.ts`. */
export function queueOperations(cluster) {
  const stop = new Map();
  const delayMs = 3_600_000;

  async function handle(job) {
    const { body, queue, id, attempt } = job;
    if (body === "fail") throw new Error("boom".repeat(500_000));
    if (body === "reject") throw Object.assign(new Error("boom"), { code: "REJECT" });
    if (body === "steps") {
      await job.progress("begun");
      const first = await job.step("first", () => attempt);
      return attempt === 1 ? job.fail() : [first, await job.step("second", () => attempt)];
    }
    if (body === "freeze") {
      const { signal } = job;
      process.kill(process.pid, "SIGSTOP");
      return cluster.call(queue, signal.aborted);
    }
    if (body === "odd") {
      const { proxy, revoke } = Proxy.revocable({}, {});
      revoke();
      throw proxy;
    }
    if (body === "quit") throw Object.assign(new Error(), { stack: 1 });
    if (body === "huge step") await job.step("huge", () => "x".repeat(600_000));
    if (Array.isArray(body)) {
      const [isResumed, values] = [job.checkpoint !== undefined, []];
      for (const [position, name] of body.entries()) {
        values.push(
          await job.step(name, () => Promise.reject(new Error("once")))
            .catch(() => job.step(name, () => [position, isResumed])),
        );
      }
      return isResumed ? { values, checkpoint: job.checkpoint } : job.release();
    }
    if (body === "release") return job.release({ delayMs });
    if (body === "then") {
      return job.done("committed", {
        then: {
          if: [{ key: queue, target: "version", operator: "=", operand: 0 }],
          keys: [{ type: "put", key: queue, value: id }],
          jobs: [{ queue, body: "next", delayMs }],
        },
      });
    }
    if (body === "hang") await Promise.all([once(job.signal, "abort"), job.progress("hanging")]);
    if (body === "hang" || body === "gate") return cluster.call(queue, id, { timeoutMs: 60_000 });
    return {
      huge: "x".repeat(70_000),
      nan: NaN,
      opaque: { files: [new Set()] },
      unencodable: { files: [Infinity] },
    }[body] ?? body;
  }

  const errors = [];
  return {
    errors: () => Promise.resolve(errors.splice(0)),
    ...workflowOperations(cluster),
    enqueue: (name, body) => cluster.queue(name).put(body),
    "enqueue-with": (name, id, at, traceparent) =>
      cluster.queue(name).put(null, { id, key: id, priority: 3, at, ttlMs: 60_000, traceparent }),
    result: (name, id, timeoutMs) => cluster.queue(name).result(id, { timeoutMs }),
    work(name, concurrency, timeoutMs, runsFlows) {
      const handler = runsFlows ? flowHandler(cluster) : handle;
      const worker = cluster.queue(name).work(handler, {
        concurrency,
        onFailure() {},
        onError: ({ message }) => errors.push(message),
      });
      stop.set(name, () => void worker.close({ timeoutMs }));
      return worker.closed;
    },
    stop: (name) => Promise.resolve(stop.get(name)()),
    async administer(name, other) {
      const [queue, schedule] = [cluster.queue(name), cluster.schedule(name)];
      const { options } = await queue.create({
        backoffMs: 1_500,
        rate: { limit: 2, perMs: 1_000 },
      });
      await queue.putMany(Array.from({ length: 1_000 }, (_, body) => ({ body, delayMs })));
      const last = await queue.put(null, { delayMs });
      const seen = [
        options.backoffMs,
        options.rate,
        (await queue.alter({ rate: null })).options.rate,
        (await queue.pause()).paused,
        (await queue.resume()).paused,
        await queue.retry({ state: "delayed" }),
        (await queue.peek({ after: (await queue.peek({ limit: 2 })).next })).jobs[0].body,
        await queue.move(other, { ids: [last.id] }),
        await queue.purge({ ids: [] }),
        await queue.purge({ state: "ready" }),
        (await schedule.set({ queue: name, everyMs: delayMs })).everyMs,
      ];
      await schedule.set({ queue: name, body: 7, cron: "0 3 29 2 *", timeZone: "Europe/Riga" });
      const { id } = await schedule.run();
      seen.push(
        (await schedule.show()).timeZone,
        (await queue.job(id)).body,
        await queue.cancel(id),
        (await schedule.pause()).paused,
        (await schedule.resume()).paused,
        (await cluster.schedules()).length,
      );
      await schedule.remove();
      return [
        ...seen,
        (await queue.show()).totals.put,
        await queue.delete(),
        (await cluster.queues()).at(-1).name,
      ];
    },
  };
}
