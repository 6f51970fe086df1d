import { assert, assertEquals } from "@std/assert";
import type { Json, QueueOptions } from "../../../lib/mod.ts";
import { connectTo } from "../../../lib/messaging/client/mod.ts";
import "../../../lib/messaging/client/serving/mod.ts";
import "../../../lib/hosting/workers/offers/mod.ts";
import { parseAddress } from "../../../lib/base/core/mod.ts";
import { portsOf, type Scripts } from "../../support/simulation/mod.ts";
import "../../../lib/hosting/workers/programs/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";

/** A service whose workers sleep for their body's milliseconds, and ignore cancellation. */
async function served(workers: number, concurrency: number, options: Partial<QueueOptions> = {}) {
  const runs: { body: Json; at: number }[] = [];
  const scripts: Scripts = {
    sleeper: (world) => {
      const say = (message: object) => world.say(JSON.stringify(message));
      say({ type: "ready", protocol: 1 });
      return {
        line(text) {
          const { type, id, body } = JSON.parse(text);
          if (type === "ping") say({ type: "pong" });
          if (type !== "call") return;
          runs.push({ body, at: world.now });
          if (body === "poison") world.after(50, () => world.exit(1));
          else if (body === "reject") say({ type: "error", id, code: "REJECT", message: "no" });
          else world.after(body, () => say({ type: "reply", id, body }));
        },
      };
    },
  };
  const cluster = await SimCluster.of(1, 1, { scripts });
  const { world } = cluster;
  const { node } = cluster.member(1);
  const wait = <T>(promise: Promise<T>) => world.complete(promise, 300_000, "a step");
  const program = await wait(node.serve("s", { command: ["sleeper"], workers, concurrency }));
  const put = async (name: string, ...bodies: Json[]) => {
    await wait(node.queue(name).create({ to: "s", backoffMs: 10, ...options }));
    await wait(node.queue(name).putMany(bodies.map((body) => ({ body }))));
  };
  const show = (name: string) => wait(node.queue(name).show());
  return { world, node, program, runs, wait, put, show };
}

Deno.test("a job that kills its worker dies; its neighbours in any queue do not", async () => {
  const { world, node, wait, put, show } = await served(1, 8);
  await put("other", 20_000);
  await put("q", 500, "poison", 500, "reject");
  await world.run(90_000);
  const { jobs } = await wait(node.queue("q").peek({ state: "dead" }));
  assertEquals(jobs.map(({ body, reason }) => [body, reason]), [["reject", "rejected"], [
    "poison",
    "crashes",
  ]]);
  const queues = [await show("q"), await show("other")];
  assertEquals(queues.map(({ counts, totals }) => [counts.done, totals.crashes]), [[2, 3], [1, 0]]);
});

Deno.test("a timed-out job is held until its worker answers or is killed", async () => {
  const { world, runs, put, show } = await served(4, 1, { runTimeoutMs: 1_000, attempts: 2 });
  await put("q", 3_000, 1e9);
  await world.run(120_000);
  for (const body of [3_000, 1e9]) {
    const [first, second] = runs.filter((run) => run.body === body);
    assert(second!.at - first!.at >= 3_000);
  }
  const { counts, totals } = await show("q");
  assertEquals([counts.dead, totals.failures, totals.crashes], [2, 4, 0]);
});

Deno.test("a reload that cuts a job short costs it no attempt", async () => {
  const { world, program, runs, wait, put, show } = await served(1, 1);
  await put("q", 100_000);
  await world.run(2_000);
  await wait(program.reload());
  await world.run(200_000);
  const { counts, totals: { failures, crashes, losses } } = await show("q");
  assertEquals([runs.length, counts.done, failures + crashes + losses], [2, 1, 0]);
});

Deno.test("a backlog uses all workers until direct calls need their share", async () => {
  const { world, node, wait, put, show } = await served(4, 1);
  await put("q", ...Array(100).fill(2_000));
  await world.run(1_000);
  assertEquals((await show("q")).counts.running, 4);
  assertEquals(await wait(node.call("s", 1)), 1);
  await world.run(2_500);
  assertEquals((await show("q")).counts.running, 3);
  assertEquals(await wait(node.call("s", 1, { timeoutMs: 50 })), 1);
});

Deno.test("a timed-out job is held until an offering client's handler returns", async () => {
  const { world, node, wait, put, show } = await served(1, 1, {
    to: "offered",
    runTimeoutMs: 1_000,
    attempts: 3,
  });
  const process = world.boot(9);
  const client = await wait(connectTo(portsOf(process), [parseAddress(node.address)], 10_000));
  const runs: { signal: AbortSignal; end: (result: null) => void }[] = [];
  await wait(
    client.offer({ offered: (_, { signal }) => new Promise((end) => runs.push({ signal, end })) }),
  );
  await put("q", null);
  await world.run(10_000);
  assertEquals(runs.map(({ signal }) => signal.aborted), [true]);
  runs[0]!.end(null);
  await world.run(10_000);
  assertEquals([runs.length, (await show("q")).totals.failures], [2, 1]);
  process.kill();
  await world.run(2_000);
  assertEquals((await show("q")).counts.running, 0);
});
