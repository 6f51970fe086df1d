/**
 * Three durable members with many keys of 100 bytes: their memory, and the slowest write during
 * large concurrent reads and a watched delete by prefix, with a failover in between. Alternates
 * with three members of etcd if it is installed, and prints medians. Linux only.
 *
 * Exits with 1 if a request fails or the load causes an election in Muster.
 *
 *     deno run -A tests/prove/large_state.ts [--keys 300000] [--rounds 5]
 *
 * @module
 */
import { assertEquals } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { ETCD_VERSION } from "../support/etcd_server.ts";
import { medianSample } from "../../scripts/bench/statistics.ts";
import { layOut, whole } from "../../scripts/bench/table.ts";
import { processLauncher } from "../support/durable_cluster.ts";
import { type KeyStore, startEtcd, startMuster } from "./large_state/key_stores.ts";
import { flagNumber } from "./support/table.ts";

const keys = flagNumber("keys", 300_000);
const rounds = flagNumber("rounds", 5);
/** Transactions in flight while the keys are written. */
const WRITERS = 4;

const FIGURES = {
  loadMs: "Time to write the keys, ms",
  loadedMb: "Largest member after that, MB",
  peakMb: "Peak of any member, MB",
  loadStallMs: "Slowest write while the keys are written, ms",
  readStallMs: "Slowest write during 60 reads of 500 kB, ms",
  deleteStallMs: "Slowest write during delete and compaction, ms",
  failoverMs: "Failover from a silent leader, ms",
  elections: "Elections under load",
};
type Sample = Record<keyof typeof FIGURES, number>;

await using launcher = processLauncher();
const contenders = [{
  name: "Muster",
  start: () => startMuster(launcher),
  samples: [] as Sample[],
}];
if (ETCD_VERSION === undefined) console.error("To compare with etcd: apt-get install etcd-server");
else contenders.push({ name: `etcd ${ETCD_VERSION}`, start: startEtcd, samples: [] });

for (let round = 1; round <= rounds; round++) {
  for (const { name, start, samples } of round % 2 === 1 ? contenders : contenders.toReversed()) {
    await using store = await start();
    const sample = await measure(store);
    samples.push(sample);
    const figures = Object.entries(sample).map(([figure, value]) => `${figure} ${whole(value)}`);
    console.error(`Round ${round} of ${rounds}, ${name}: ${figures.join(", ")}`);
  }
}
const medians = contenders.map(({ samples }) => medianSample(samples));
console.log(layOut([
  [`${whole(keys)} keys, medians of ${rounds}`, ...contenders.map(({ name }) => name)],
  ...Object.entries(FIGURES).map(([figure, label]) => [
    label,
    ...medians.map((sample) => whole(sample[figure as keyof Sample])),
  ]),
]));
if (contenders[0]?.samples.some(({ elections }) => elections > 0)) Deno.exitCode = 1;

async function measure(store: KeyStore): Promise<Sample> {
  await using client = await store.connect("followers");
  const load = await observe(store, () => {
    let written = 0;
    const write = async (): Promise<void> => {
      while (written < keys) {
        const length = Math.min(128, keys - written);
        await client.putAll(Array.from({ length }, () => `key/${written++}`), "x".repeat(100));
      }
    };
    return Promise.all(Array.from({ length: WRITERS }, write));
  });
  const loadedMb = largestMb(store, "VmRSS");

  await client.put("large", "x".repeat(500_000));
  await using reader = await store.connect("followers");
  const reads = await observe(
    store,
    () => Promise.all(Array.from({ length: 60 }, () => reader.read("large"))),
  );

  // The restart loses the leader's peak.
  const earlierPeakMb = largestMb(store, "VmHWM");
  const failoverMs = await store.failOver();

  const watch = await reader.watch("key/");
  const deletion = await observe(store, async () => {
    assertEquals(await client.deleteAll("key/"), keys);
    assertEquals(await watch.events, keys);
    // Enough revisions for Muster to compact past the deletion.
    for (let round = 0; round < 120; round++) {
      await Promise.all(Array.from({ length: 100 }, () => client.put("filler", "")));
    }
    await client.compact();
  });
  return {
    loadMs: load.tookMs,
    loadedMb,
    peakMb: Math.max(earlierPeakMb, largestMb(store, "VmHWM")),
    loadStallMs: load.stallMs,
    readStallMs: reads.stallMs,
    deleteStallMs: deletion.stallMs,
    failoverMs,
    elections: load.elections + reads.elections + deletion.elections,
  };
}

/** Runs a step while another client writes a key every 10 ms. */
async function observe(
  store: KeyStore,
  step: () => Promise<unknown>,
): Promise<{ tookMs: number; stallMs: number; elections: number }> {
  await using client = await store.connect("any");
  await client.put("probe", "");
  const term = await store.term();
  const startedAt = performance.now();
  let [stallMs, isOver] = [0, false];
  const probe = async (): Promise<void> => {
    for (; !isOver; await delay(10)) {
      const sentAt = performance.now();
      await client.put("probe", "");
      stallMs = Math.max(stallMs, performance.now() - sentAt);
    }
  };
  await Promise.all([probe(), step().finally(() => isOver = true)]);
  return { tookMs: performance.now() - startedAt, stallMs, elections: await store.term() - term };
}

/** The current or the peak resident size of the largest member. */
function largestMb({ pids }: KeyStore, field: "VmRSS" | "VmHWM"): number {
  return Math.max(...pids.map((pid) => {
    const status = Deno.readTextFileSync(`/proc/${pid}/status`);
    return 1_024 * parseInt(status.split(`${field}:`)[1] ?? "") / 1e6;
  }));
}
