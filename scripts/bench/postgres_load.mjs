// One run of postgres_queues.ts: enqueues jobs, runs them, and prints the seconds that each took.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const { contender, target, jobs, batch, producers, consumers } = JSON.parse(process.argv[2]);
/** Jobs that a consumer fetches at once, as in Graphile Worker's own benchmark. */
const FETCH = 500;
const BODY = { text: "x".repeat(89) };

const times = (count, make) => Array.from({ length: count }, make);

const CONTENDERS = {
  async muster() {
    const { connect } = await import("../../lib/mod.ts");
    const queue = (await connect(target)).queue("bench");
    const before = await queue.create({ maxJobs: 1e9, maxBytes: 1e12 });
    const workers = [];
    return {
      put: (count) => queue.putMany(times(count, () => ({ body: BODY }))),
      work: (ran) => workers.push(queue.work(() => ran(1), { concurrency: FETCH })),
      async isSettled() {
        await Promise.all(workers.map((worker) => worker.close()));
        return (await queue.show()).counts.done - before.counts.done >= jobs;
      },
    };
  },

  async "pg-boss"() {
    const { PgBoss } = await import("pg-boss");
    const boss = await new PgBoss({ connectionString: target, max: 25 }).start();
    await boss.createQueue("bench", { partition: true });
    const query = (text) => boss.getDb().executeSql(text);
    const options = { batchSize: FETCH, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
    return {
      put: (count) =>
        count === 1
          ? boss.send("bench", BODY)
          : boss.insert("bench", times(count, () => ({ data: BODY }))),
      analyze: () => query("analyze pgboss.job"),
      work: (ran) => boss.work("bench", options, (fetched) => Promise.resolve(ran(fetched.length))),
      isSettled: async () =>
        (await query("select from pgboss.job where name = 'bench' and state = 'active' limit 1"))
          .rows.length === 0,
    };
  },

  async "graphile-worker"() {
    const { Logger, makeWorkerUtils, run } = await import("graphile-worker");
    const shared = {
      connectionString: target,
      maxPoolSize: 25,
      logger: new Logger(() => () => {}),
    };
    const utils = await makeWorkerUtils(shared);
    await utils.migrate();
    const query = (text) => utils.withPgClient((client) => client.query(text));
    const worker = {
      concurrentJobs: 24,
      localQueue: { size: FETCH },
      completeJobBatchDelay: 0,
      failJobBatchDelay: 0,
    };
    return {
      put: (count) =>
        count === 1
          ? utils.addJob("bench", BODY)
          : utils.addJobs(times(count, () => ({ identifier: "bench", payload: BODY }))),
      analyze: () => query("analyze graphile_worker._private_jobs"),
      work: (ran) => run({ ...shared, preset: { worker }, taskList: { bench: () => ran(1) } }),
      isSettled: async () =>
        (await query("select from graphile_worker._private_jobs limit 1")).rows.length === 0,
    };
  },
};

async function secondsOf(work) {
  const startedAt = performance.now();
  await work();
  return (performance.now() - startedAt) / 1_000;
}

const queue = await CONTENDERS[contender]();
let [unsent, waiting] = [jobs, jobs];
const put = await secondsOf(() =>
  Promise.all(times(producers, async () => {
    while (unsent > 0) {
      const count = Math.min(batch, unsent);
      unsent -= count;
      await queue.put(count);
    }
  }))
);
// Not timed: the peers' query plans depend on statistics.
await queue.analyze?.();
const work = consumers === 0 ? 0 : await secondsOf(async () => {
  await new Promise((resolve) => {
    times(consumers, () => queue.work((count) => void ((waiting -= count) <= 0 && resolve())));
  });
  while (!await queue.isSettled()) await sleep(5);
});
process.stdout.write(JSON.stringify({ put, work }), () => process.exit(0));
