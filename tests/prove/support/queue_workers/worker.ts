/** A consumer of `queue_chaos.ts`. */
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../../../lib/mod.ts";

const note = (line: string): void =>
  Deno.writeTextFileSync(Deno.env.get("LEDGER") as string, `${line}\n`, { append: true });

// The script starts it again if the cluster is down just now.
const cluster = await connect().catch(() => Deno.exit(0));
await cluster.queue<number>("pulled").work(async (job) => {
  const { body } = job;
  note(`start ${body}`);
  await delay(300);
  if (body < 0) Deno.kill(Deno.pid, "SIGKILL");
  await job.done(body, { then: { jobs: [{ queue: "receipts", body }] } });
  note(`done ${body}`);
}, { concurrency: 4 }).closed;
