/**
 * The latency of a call that stores nothing, while another client writes keys to the same node and
 * each sync takes 5 ms. The calls are paced, so that they sample time evenly: back to back, most
 * would fall between two syncs.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../lib/mod.ts";
import { inFolder } from "../../tests/support/in_folder.ts";
import { ProcessCluster } from "../../tests/support/process_cluster.ts";
import { installedMain } from "../package/installed.ts";
import { medianSample, quantile } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

/** The numbers of writes in flight. */
const WRITERS: readonly number[] = [0, 1, 16];

/** The medians for one number of writers. */
export type SlowDiskRow = Record<"writers" | "writesPerSecond" | "p50Ms" | "p99Ms", number>;

/** Measures each number of writers in turn, after a round of warm-up. */
export async function measureSlowDisk(seconds: number, rounds: number): Promise<SlowDiskRow[]> {
  const samples: SlowDiskRow[] = [];
  await inFolder(async (folder) => {
    const [library, services] = [`${folder}/slow_sync.so`, `${folder}/services.json`];
    const args = ["-shared", "-fPIC", "-o", library, `${import.meta.dirname}/slow_sync.c`];
    const { success } = await new Deno.Command("cc", { args, stderr: "inherit" }).output();
    if (!success) throw new Error("Cannot compile slow_sync.c");
    const programs = { parrot: { command: ["cat"], protocol: "plain" } };
    Deno.writeTextFileSync(services, JSON.stringify({ programs }));
    await using cluster = new ProcessCluster(await installedMain());
    cluster.prefixes.set("n0", ["env", `LD_PRELOAD=${library}`]);
    const flags = ["--data", `${folder}/data`, "--services", services];
    const { address } = await cluster.start("n0", undefined, ...flags);
    for (let round = 0; round <= rounds; round++) {
      for (const writers of WRITERS) samples.push(await sample(address, writers, seconds));
    }
  });
  const counted = samples.slice(WRITERS.length);
  return WRITERS.map((count) => medianSample(counted.filter(({ writers }) => writers === count)));
}

async function sample(address: string, writers: number, seconds: number): Promise<SlowDiskRow> {
  await using caller = await connect(address);
  await using writer = await connect(address);
  const end = performance.now() + 1_000 * seconds;
  let writes = 0;
  const writing = Array.from({ length: writers }, async (_, index) => {
    for (; performance.now() < end; writes++) await writer.kv.put(`key${index}`, "x".repeat(100));
  });
  const times: number[] = [];
  while (performance.now() < end) {
    await delay(1 + Math.random() * 6);
    const startedAt = performance.now();
    await caller.call("parrot", 1);
    times.push(performance.now() - startedAt);
  }
  await Promise.all(writing);
  times.sort((a, b) => a - b);
  const [p50Ms, p99Ms] = [quantile(times, 0.5), quantile(times, 0.99)];
  return { writers, writesPerSecond: writes / seconds, p50Ms, p99Ms };
}

/** The results as text. */
export function slowDiskTable(rows: readonly SlowDiskRow[]): string {
  return layOut([
    ["writers", "writes/s", "call p50 ms", "of idle", "call p99 ms"],
    ...rows.map(({ writers, writesPerSecond, p50Ms, p99Ms }) => [
      ...[writers, writesPerSecond].map(whole),
      ...[p50Ms, p50Ms / (rows[0]?.p50Ms ?? NaN), p99Ms].map((each) => each.toFixed(2)),
    ]),
  ]);
}
