/** A consumer of `workflows.ts`. Its argument is its concurrency. */
import { setTimeout as delay } from "node:timers/promises";
import { connect, type Job } from "../../../../lib/mod.ts";

const note = (event: string, step: string): void =>
  Deno.writeTextFileSync(Deno.env.get("LEDGER") as string, `${event} ${Deno.pid} ${step}\n`, {
    append: true,
  });

/** Notes when a step's action begins, and when its value is known to be stored. */
async function step(job: Job<number>, name: string, value: number): Promise<number> {
  let hasRun = false;
  const stored = await job.step(name, () => {
    hasRun = true;
    note("run", `${job.id}/${name}`);
    return delay(1, value);
  });
  if (hasRun) note("recorded", `${job.id}/${name}`);
  return stored;
}

// The script starts it again if the cluster is down just now.
const cluster = await connect().catch(() => Deno.exit(0));
// Children share their parents' queue, so that one slot has to serve both.
await cluster.queue<number>("orders").work(async (job) => {
  const { body, dedupId, queue } = job;
  const double = await step(job, "double", 2 * body);
  if (dedupId === undefined) return double;
  const parts = await job.children("parts", [{ queue, body: double }, { queue, body: double + 1 }]);
  const approval = await job.waitFor("approval");
  await job.sleep("cool-off", 100);
  const again = await job.waitFor("approval", { timeoutMs: 0 });
  return [...parts.map(({ result }) => result), approval?.value, again, await step(job, "end", -1)];
}, { concurrency: Number(Deno.args[0]) }).closed;
