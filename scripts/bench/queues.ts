import { type ClusterClient, connect } from "../../lib/mod.ts";
import { AgreeingCluster } from "../../tests/support/chaos/agreeing_cluster.ts";
import { freePort } from "../../tests/support/free_ports.ts";
import { underLoad } from "./queue_client.ts";
import { BODY, measureRates, type QueueRates } from "./queue_load.mjs";
import { median, medianSample } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

/** The npm packages of the baseline. */
export const BULLMQ: readonly string[] = ["bullmq@6.9.0", "ioredis@6.2.0"];
const BASELINE = "BullMQ, 1 Redis";
/** Jobs and key writes, one at a time, whose latency is measured in each round. */
const LATENCY_SAMPLES = 300;

/** Rates, and for Muster the median milliseconds from a put to its start and of a key write. */
type Sample = QueueRates & { startMs: number; writeMs: number };

/** The medians of all rounds, by contender. */
export type QueueReport = Record<string, Sample>;

/** Measures one and three durable members, in turns with BullMQ on a durable Redis. */
export async function measureQueues(
  { seconds, rounds }: { seconds: number; rounds: number },
): Promise<QueueReport> {
  await using stack = new AsyncDisposableStack();
  const directory = await Deno.makeTempDir({ prefix: "muster-bench-" });
  stack.defer(() => Deno.remove(directory, { recursive: true }));
  const contenders = new Map<string, () => Promise<Sample>>();
  for (const size of [1, 3]) {
    const cluster = stack.use(await AgreeingCluster.of(size, size, `${directory}/${size}`));
    const client = stack.use(await connect({ clusterip: [(await cluster.master()).address] }));
    contenders.set(
      `Muster, ${size} ${size === 1 ? "node" : "nodes"}`,
      () => measureMuster(client, seconds),
    );
  }
  const port = startRedis(stack, directory)?.port;
  if (port !== undefined) {
    await run("npm", "install", "--silent", "--prefix", directory, ...BULLMQ);
    contenders.set(BASELINE, async () => {
      const rates = await run(
        "node",
        `${import.meta.dirname}/bullmq_load.mjs`,
        directory,
        port,
        `${seconds}`,
      );
      return { ...JSON.parse(rates), startMs: NaN, writeMs: NaN };
    });
  }
  const turns = [...contenders].map(([name, measure]) => ({
    name,
    measure,
    samples: [] as Sample[],
  }));
  for (let round = 1; round <= rounds; round++) {
    console.error(`queues: round ${round} of ${rounds}`);
    for (const { measure, samples } of round % 2 === 1 ? turns : turns.toReversed()) {
      samples.push(await measure());
    }
  }
  return Object.fromEntries(turns.map(({ name, samples }) => [name, medianSample(samples)]));
}

/** The report as a table. */
export function queueTable(report: QueueReport): string {
  const fixed = (value: number): string => Number.isNaN(value) ? "-" : value.toFixed(2);
  const rows = Object.entries(report).map((
    [name, { puts, worked, cycles, batched, startMs, writeMs }],
  ) => [
    name,
    ...[puts, worked, cycles].map(whole),
    fixed(cycles / (report[BASELINE]?.cycles ?? NaN)),
    whole(batched),
    ...[batched / puts, startMs, startMs / writeMs].map(fixed),
  ]);
  const header = [
    "",
    "puts/s",
    "worked/s",
    "cycles/s",
    "× BullMQ",
    "batched/s",
    "× single",
    "start ms",
    "× key write",
  ];
  return layOut([header, ...rows]) +
    (BASELINE in report ? "" : "\nFor BullMQ, install Redis: apt-get install redis-server");
}

async function measureMuster(client: ClusterClient, seconds: number): Promise<Sample> {
  const queue = client.queue("bench");
  const subject = await underLoad(queue);
  await measureRates(subject, seconds / 2);
  const rates = await measureRates(subject, seconds);
  let startedAt = 0;
  await using _worker = queue.work(() => void (startedAt = performance.now()));
  const [starts, writes]: [number[], number[]] = [[], []];
  for (let sample = 0; sample < LATENCY_SAMPLES; sample++) {
    const writtenAt = performance.now();
    await client.kv.put("bench", BODY);
    const putAt = performance.now();
    await queue.result((await queue.put(BODY)).id);
    writes.push(putAt - writtenAt);
    starts.push(startedAt - putAt);
  }
  return { ...rates, startMs: median(starts), writeMs: median(writes) };
}

/** Starts a Redis that syncs every write. Returns `undefined` if Redis is not installed. */
export function startRedis(
  stack: AsyncDisposableStack,
  directory: string,
  tls?: { readonly certificate: string; readonly key: string },
): { pid: number; port: string } | undefined {
  const port = String(freePort());
  const durable = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""];
  const listening = tls === undefined ? ["--port", port] : [
    ...["--port", "0", "--tls-port", port, "--tls-auth-clients", "no"],
    ...["--tls-cert-file", tls.certificate, "--tls-key-file", tls.key],
  ];
  const args = ["--bind", "127.0.0.1", ...listening, "--dir", directory, ...durable];
  try {
    const { pid } = stack.use(new Deno.Command("redis-server", { args, stdout: "null" }).spawn());
    return { pid, port };
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

async function run(program: string, ...args: string[]): Promise<string> {
  const { success, stdout } = await new Deno.Command(program, { args, stderr: "inherit" }).output();
  if (!success) throw new Error(`${program} ${args.join(" ")} failed`);
  return new TextDecoder().decode(stdout);
}
