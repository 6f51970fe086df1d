// The clients of etcd, NATS and BullMQ, for driver.mjs. Each encodes and parses the JSON.
// deno-lint-ignore-file explicit-module-boundary-types -- driver.mjs shows each method's use
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { env } from "node:process";

const CALL = { timeout: 60_000 };
const address = env.BENCH_ADDRESS;
const ca = env.BENCH_CA ? readFileSync(env.BENCH_CA) : undefined;

function etcd(require) {
  const secured = {
    hosts: `https://${address}`,
    credentials: { rootCertificate: ca },
    grpcOptions: { "grpc.ssl_target_name_override": "localhost" },
  };
  const client = new (require("etcd3").Etcd3)(ca ? secured : { hosts: address });
  return {
    put: (key, value) => client.put(key).value(JSON.stringify(value)).exec(),
    get: (key) => client.get(key).json(),
    lockAndRelease: async (name) => (await client.lock(name).acquire()).release(),
    async watch(prefix, onValue, onError) {
      const watcher = await client.watch().prefix(prefix).create();
      watcher.on("put", ({ value }) => onValue(JSON.parse(value.toString()))).on("error", onError);
      return () => watcher.cancel();
    },
  };
}

async function nats(require) {
  const options = ca ? { servers: address, tls: { ca } } : { servers: address };
  const connection = await require("@nats-io/transport-node").connect(options);
  return {
    call: async (subject, body) =>
      (await connection.request(subject, JSON.stringify(body), CALL)).json(),
    serve(name) {
      const callback = (_, message) => message.respond(JSON.stringify(message.json()));
      connection.subscribe(`${name}.echo`, { callback });
      return connection.flush();
    },
    publishAll(subject, body, count) {
      for (let sent = 0; sent < count; sent++) connection.publish(subject, JSON.stringify(body));
      return connection.flush();
    },
    async subscribe(subject, onEvent, onError) {
      const callback = (error, message) => error ? onError(error) : onEvent(message.json());
      const subscription = connection.subscribe(subject, { callback });
      await connection.flush();
      // A cluster does not confirm that its other servers know a subscription.
      if (ca) await new Promise((resolve) => setTimeout(resolve, 100));
      return () => subscription.unsubscribe();
    },
  };
}

function bullmq(require) {
  const { Queue, Worker } = require("bullmq");
  const [host, port] = address.split(":");
  const options = { host, port: Number(port), tls: ca && { ca }, maxRetriesPerRequest: null };
  // Queues share one connection, so that a batch does not pay for opening one.
  const connection = new (require("ioredis").Redis)(options);
  const settings = { connection, defaultJobOptions: { removeOnComplete: true } };
  const queues = new Map();
  const queue = (name) => queues.get(name) ?? queues.set(name, new Queue(name, settings)).get(name);
  connection.setMaxListeners(0);
  return {
    createQueue: (name) => queue(name).waitUntilReady(),
    deleteQueue: (name) => queue(name).obliterate({ force: true }),
    enqueue: (name, body) => queue(name).add("job", body),
    firstJob: async (name) => (await queue(name).getWaiting(0, 0))[0].data,
    countJobs: async (name) => ({
      unfinished: await queue(name).getJobCountByTypes("waiting", "delayed", "active", "failed"),
    }),
    work(name, concurrency, handler, onError) {
      const worker = new Worker(name, (job) => handler(job.data), { connection, concurrency });
      worker.on("error", onError);
      return () => worker.close();
    },
  };
}

export function connect(project) {
  return { etcd, nats, bullmq }[env.BENCH_PEER](createRequire(`${project}/`));
}
