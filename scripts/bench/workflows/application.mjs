// The application of the workflow benchmark: the same workflow and load for every engine. It reads
// one measurement per line of stdin, and prints the result as a line of JSON.
import { randomUUID } from "node:crypto";
import process from "node:process";
import { createInterface } from "node:readline";

const IN_FLIGHT = 64;
const DAY_MS = 86_400_000;

/** Each step adds its number to the result of the one before. */
async function workflow({ seed, steps }, step) {
  const startedAt = performance.now();
  let sum = seed;
  for (let number = 1; number <= steps; number++) {
    sum = await step(`step-${number}`, () => Promise.resolve(sum + number));
  }
  return { sum, stepsMs: performance.now() - startedAt };
}

/** Each has `run`, which starts a workflow under an id and waits for its result. */
const ENGINES = {
  async muster({ address }) {
    const { connect } = await import("../../../lib/mod.ts");
    const { BODY, consume, produce } = await import("../queue_load.mjs");
    const client = await connect(address);
    const queue = client.queue("workflows");
    await queue.create({ historyMs: DAY_MS });
    queue.work((job) => workflow(job.body, (name, action) => job.step(name, action)), {
      concurrency: IN_FLIGHT,
    });
    return {
      run: async (id, input) => queue.result((await queue.put(input, { id })).id),
      countSteps: async (id) => (await queue.steps(id)).length,
      async jobsPerSecond(hasHistory, seconds) {
        const jobs = client.queue(hasHistory ? "jobs-with-history" : "jobs");
        const before = await jobs.create(hasHistory ? { historyMs: DAY_MS } : {});
        const work = (concurrency, handler) => jobs.work(handler, { concurrency });
        const put = await produce(() => jobs.put(BODY), seconds);
        const workSeconds = await consume({ work }, put.count);
        const after = await jobs.show();
        check("finished jobs", after.counts.done - before.counts.done, put.count);
        check("history kept", after.historyBytes > 0, hasHistory);
        return put.count / (put.seconds + workSeconds);
      },
    };
  },

  async restate({ ingress, admin, port }) {
    const restate = await import("@restatedev/restate-sdk/fetch");
    const run = (context, input) => workflow(input, (name, action) => context.run(name, action));
    const handler = restate.createEndpointHandler({
      services: [restate.workflow({ name: "bench", handlers: { run } })],
      bidirectional: true,
      logger: () => {},
    });
    Deno.serve({ hostname: "127.0.0.1", port, onListen: () => {} }, (request) => handler(request));
    const post = async (url, body) => {
      const headers = { "content-type": "application/json", accept: "application/json" };
      const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
      if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
      return await response.json();
    };
    await post(`${admin}/deployments`, { uri: `http://127.0.0.1:${port}` });
    return {
      // One request that starts and waits: cheaper than submitting and then attaching.
      run: (id, input) => post(`${ingress}/bench/${id}/run`, input),
      async countSteps(id) {
        const query = "select j.index from sys_journal j join sys_invocation i on j.id = i.id " +
          `where i.target_service_key = '${id}' and j.entry_type = 'Command: Run'`;
        return (await post(`${admin}/query`, { query })).rows.length;
      },
    };
  },

  async dbos({ url }) {
    const { DBOS } = await import("@dbos-inc/dbos-sdk");
    const bench = DBOS.registerWorkflow(
      (input) => workflow(input, (name, action) => DBOS.runStep(action, { name })),
      { name: "bench" },
    );
    DBOS.setConfig({
      name: "bench",
      systemDatabaseUrl: url,
      systemDatabasePoolSize: IN_FLIGHT,
      runAdminServer: false,
      enableOTLP: false,
      tracingEnabled: false,
      logLevel: "error",
    });
    await DBOS.launch();
    return {
      // Runs in this process at once, which is cheaper than a DBOS queue.
      run: (id, input) => DBOS.withNextWorkflowID(id, () => bench(input)),
      countSteps: async (id) => (await DBOS.listWorkflowSteps(id)).length,
    };
  },
};

function check(what, actual, expected) {
  if (actual !== expected) throw new Error(`Wrong ${what}: ${actual}, expected ${expected}`);
}

/** Runs workflows for a time, at least one for each caller. Checks every result and one history. */
async function runWorkflows(engine, { inFlight, steps, seconds }) {
  const prefix = randomUUID();
  const [latenciesMs, stepMs] = [[], []];
  const startedAt = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: inFlight }, async () => {
    do {
      const [seed, calledAt] = [count++, performance.now()];
      const { sum, stepsMs } = await engine.run(`${prefix}-${seed}`, { seed, steps });
      latenciesMs.push(performance.now() - calledAt);
      stepMs.push(stepsMs / steps);
      check("result", sum, seed + steps * (steps + 1) / 2);
    } while (performance.now() - startedAt < seconds * 1_000);
  }));
  const perSecond = count / (performance.now() - startedAt) * 1_000;
  check("steps in the history", await engine.countSteps(`${prefix}-0`), steps);
  return {
    perSecond,
    p50Ms: latenciesMs.sort((a, b) => a - b)[count >> 1],
    stepMs: stepMs.reduce((sum, ms) => sum + ms) / count,
  };
}

const { engine: name, ...addresses } = JSON.parse(process.argv[2]);
const engine = await ENGINES[name](addresses);
for await (const line of createInterface({ input: process.stdin })) {
  const load = JSON.parse(line);
  const result = "hasHistory" in load
    ? { perSecond: await engine.jobsPerSecond(load.hasHistory, load.seconds) }
    : await runWorkflows(engine, load);
  console.log(JSON.stringify(result));
}
process.exit(0);
