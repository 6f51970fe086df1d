/** The Node.js driver of `library_cases.ts`. */
import process from "node:process";
import { createInterface } from "node:readline";
import { queueOperations } from "./queue_driver.mjs";

// Only the project that the test installs can resolve this name.
const PACKAGE = "@muster/muster";
const { connect } = await import(PACKAGE);
const cluster = await connect({ clusterip: process.argv.slice(2).join() || undefined }).catch(
  ({ code }) => {
    console.error(`cannot connect: ${code}`);
    process.exit(1);
  },
);
const { kv } = cluster;
const held = new Map();

const operations = {
  ...queueOperations(cluster),
  call: (service, body) => cluster.call(service, body),
  "call-with": (service, options) => cluster.call(service, null, options),
  get: (key) => kv.get(key),
  put: async (key, value, lease) => (await kv.put(key, value, { lease })).revision,
  delete: (key) => kv.delete(key),
  "delete-prefix": (prefix) => kv.delete({ prefix }),
  async list(prefix, after) {
    const { entries, more } = await kv.list(prefix, { after });
    const keys = entries.map(({ key }) => key);
    return more ? keys.concat(await this.list(prefix, keys.at(-1))) : keys;
  },
  async cas(key, revision, value) {
    return (await kv.compareAndSet(key, revision === 0 ? { absent: true } : { revision }, value))
      .succeeded;
  },
  async transaction(key, operand, value) {
    const { succeeded } = await kv.transaction({
      if: [{ key, target: "value", operator: "=", operand }],
      then: [{ type: "put", key, value }],
      else: [{ type: "get", key }],
    });
    return succeeded;
  },
  async changes(prefix, fromRevision, count) {
    const changes = [];
    for await (const { events } of kv.watch({ prefix }, { fromRevision })) {
      changes.push(...events.map(({ type, key, value = null }) => [type, key, value]));
      if (changes.length >= count) break;
    }
    return changes;
  },
  async lease(ttlMs) {
    const lease = await cluster.lease(ttlMs);
    held.set(lease.id, lease);
    return lease.id;
  },
  revoke: (id) => held.get(id).revoke(),
  async lock(name, ttlMs, waitMs) {
    const lock = await cluster.lock(name, {
      ttlMs,
      wait: waitMs !== 0,
      timeoutMs: waitMs || undefined,
    });
    held.set(name, lock);
    return { token: lock.token, lease: lock.lease.id };
  },
  lost: (name) => held.get(name).lost.then(() => null),
  freeze(name) {
    const { signal } = held.get(name);
    process.kill(process.pid, "SIGSTOP");
    return Promise.resolve().then(() => signal.throwIfAborted()).then(() => false, () => true);
  },
  unlock: (name) => held.get(name).release(),
  unsendable: (kind) => kv.put("unsendable", kind === "nan" ? NaN : 2n ** 64n),
  publish: (topic, body) => cluster.publish(topic, body),
  async "publish-and-exit"(topic, count) {
    for (let number = 0; number < count; number++) await cluster.publish(topic, number);
    process.exit(0);
  },
  close: () => cluster.close(),
};

createInterface({ input: process.stdin }).on("line", async (line) => {
  const { id, do: name, arguments: given } = JSON.parse(line);
  const answer = await operations[name](...given).then(
    (result) => ({ result }),
    (error) => ({ error: error.code ? error : { code: "NATIVE", message: error.message } }),
  );
  console.log(JSON.stringify({ id, ...answer }));
}).on("close", () => cluster.close());
