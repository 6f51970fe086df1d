// Muster's TypeScript client, for driver.mjs.
// deno-lint-ignore-file explicit-module-boundary-types -- driver.mjs shows each method's use
import { ok } from "node:assert";
import { pathToFileURL } from "node:url";

const CALL = { timeoutMs: 60_000 };

export async function connect(library) {
  const cluster = await (await import(pathToFileURL(library).href)).connect();
  const tokens = new Map();
  const queues = new Map();
  const queue = (name) => queues.get(name) ?? queues.set(name, cluster.queue(name)).get(name);
  return {
    put: (key, value) => cluster.kv.put(key, value),
    get: async (key) => (await cluster.kv.get(key))?.value,
    call: (service, body) => cluster.call(service, body, CALL),
    serve: (name, concurrency) =>
      cluster.offer({
        [`${name}.echo`]: (body) => body,
        async *[`${name}.chunks`]({ count, value }) {
          for (let sent = 0; sent < count; sent++) yield value;
        },
      }, { concurrency }),
    async stream(service, body, onChunk) {
      for await (const chunk of cluster.stream(service, body)) onChunk(chunk);
    },

    createQueue: (name) => queue(name).create(),
    deleteQueue: (name) => queue(name).delete({ force: true }),
    enqueue: (name, body) => queue(name).put(body),
    firstJob: async (name) => (await queue(name).peek({ limit: 1 })).jobs[0].body,
    async countJobs(name) {
      const { ready, delayed, running, dead, done } = (await queue(name).show()).counts;
      return { unfinished: ready + delayed + running + dead, done };
    },
    work(name, concurrency, handler, onFailure) {
      const worker = queue(name).work((job) => handler(job.body, job), { concurrency, onFailure });
      return () => worker.close();
    },

    async publishAll(topic, body, count) {
      for (let sent = 0; sent < count; sent++) cluster.publish(topic, body);
      await cluster.flush();
    },
    async subscribe(topic, onEvent, onError) {
      const onLost = (count) => onError(new Error(`Lost ${count} events`));
      const subscription = await cluster.subscribe(topic, (body) => onEvent(body), { onLost });
      return () => subscription.close();
    },

    async lockAndRelease(name) {
      const lock = await cluster.lock(name);
      ok(lock.token > (tokens.get(name) ?? 0), "The fencing token did not grow");
      tokens.set(name, lock.token);
      await lock.release();
    },
    async watch(prefix, onValue, onError) {
      const { revision } = await cluster.kv.put("start", 0);
      const stop = new AbortController();
      const options = { fromRevision: revision + 1, signal: stop.signal };
      (async () => {
        for await (const { events } of cluster.kv.watch({ prefix }, options)) {
          for (const { value } of events) onValue(value);
        }
      })().catch(onError);
      return () => stop.abort();
    },
  };
}
