// deno-lint-ignore-file explicit-module-boundary-types -- JavaScript has no type annotations.
import { once } from "node:events";
import { inspect } from "node:util";

class Declined extends Error {
  status = 402;
  code = 51;
}

/** The handler of `workflow_cases.ts`. */
export function flowHandler(cluster) {
  return (job) => {
    const instructions = {
      step: (name, attempts) =>
        job.step(name, () => cluster.call(job.queue, name), { attempts, backoffMs: 1 }),
      big: async (name, size) => (await job.step(name, () => "x".repeat(size))).length,
      forget: (name) => void delete job.checkpoint[name],
      clear: () => job.save({}),
      sleep: (name, ms) => job.sleep(name, ms),
      wait: (name, signal, timeoutMs) => job.waitFor(name, { signal, timeoutMs }),
      async children(name, ...bodies) {
        const ended = await job.children(name, bodies.map((body) => ({ queue: job.queue, body })));
        return ended.map(({ state, result }) => [state, result ?? null]);
      },
      log: (message) => job.log(message),
      all: (...branches) => Promise.all(branches.map(run)),
      try: (body, undo) =>
        run(body).catch(async (error) => {
          await run(undo);
          if (error.code === "CANCELLED") throw error;
          return error.code;
        }),
      finally: (body, cleanup) => run(body).finally(() => run(cleanup)),
      outer: (name, flow, attempts) =>
        job.step(name, () => cluster.call(job.queue, name).then(() => run(flow)), {
          attempts,
          backoffMs: 1,
        }),
      send: (name, body) => job.step(name, () => cluster.call(job.queue, body)),
      async declined(name, attempts) {
        const decline = async () => {
          await cluster.call(job.queue, name);
          throw new Declined("Declined", { cause: new RangeError("Over the limit") });
        };
        try {
          await job.step(name, decline, { attempts });
        } catch (error) {
          if (attempts === undefined && !(error instanceof Declined)) throw error;
          return [error.status, error.code, error.cause.message];
        }
      },
      original(body, flow) {
        const decline = () => Promise.reject(Object.assign(new Error(), { list: [] }));
        const receipt = (value) => job.step("receipt", () => value);
        return job.step("card", () => cluster.call(job.queue, body).then(receipt, decline))
          .catch((error) => error.list ? run(flow).then(() => "caught") : Promise.reject(error));
      },
      async awkward(name) {
        const value = await job.step(name, () => ({
          907: -0,
          15: [undefined, 2 ** 60],
          at: new Date(0),
          none: undefined,
        }));
        const { status } = await job.step("declined", () => Promise.reject(new Declined()))
          .catch((error) => error);
        await cluster.call(job.queue, inspect([value, status]));
        value.changed = true;
      },
      hang: (name) =>
        job.step(name, async () => {
          await Promise.all([once(job.signal, "abort"), cluster.call(job.queue, name)]);
          throw job.signal.reason;
        }),
      throw: () => Promise.reject(new Error("Given up")),
      nested: () => job.step("outer", () => job.sleep("inner", 0)),
    };
    async function run(flow) {
      const values = [];
      for (const [name, ...given] of flow) values.push(await instructions[name](...given) ?? null);
      return values;
    }
    return run(job.body);
  };
}

/** The Node.js operations of `workflow_cases.ts`. */
export function workflowOperations(cluster) {
  return {
    async "administer-flows"(name) {
      const queue = cluster.queue(name);
      const { options } = await queue.create({
        historyMs: 60_000,
        historyBytes: 1_000_000,
        groupConcurrency: 2,
        groupRate: { limit: 3, perMs: 1_000 },
      });
      const put = (reuseId) => queue.put(null, { id: "order", group: "tenant", reuseId });
      const signal = async () => (await queue.signal("order", "go", null, { id: "s" })).duplicate;
      const { id } = await put();
      const cancelled = async (filter) =>
        (await queue.peek({ state: "cancelled", ...filter })).jobs;
      return [
        [options.historyMs, options.historyBytes, options.groupConcurrency, options.groupRate],
        [(await queue.job("order")).group, await signal(), await signal()],
        (await queue.timeline("order")).obstacle.reason,
        [await queue.cancel("order"), (await put()).duplicate, (await put(true)).duplicate],
        await queue.cancel("order"),
        (await cancelled({ reverse: true }))[1].id === id,
        (await cancelled({ since: Date.now() + 3_600_000 })).length,
      ];
    },
    signal: async (name, id, signal, value) =>
      void await cluster.queue(name).signal(id, signal, value),
    rerun: (name, id, from) => cluster.queue(name).rerun(id, { from }),
    kill: (name, id) => cluster.queue(name).cancel(id, { kill: true }),
    steps: async (name, id) => (await cluster.queue(name).steps(id)).map(({ type }) => type),
  };
}
