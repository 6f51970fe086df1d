/**
 * What a standby costs, and what a drain and a failover cost with one, beside plain rsync of the
 * same files. `docs/reference/benchmarks.md` has the method. As a script, it prints JSON:
 *
 *     deno run -A scripts/bench/standby.ts [SAMPLES] [FILES]
 *     deno run -A scripts/bench/standby.ts wait [SAMPLES] [FILES] [REQUESTS]
 *     deno run -A scripts/bench/standby.ts million [FILES] [IDLE_SECONDS]
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { ROUND_INTERVAL_MS } from "../../lib/hosting/apps/standby/limits.ts";
import { NEEDS_BUBBLEWRAP } from "../../tests/support/bubblewrap.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { typeOn, until, untilHealthy } from "../../tests/prove/support/host_nodes.ts";
import { NetworkLab } from "../../tests/prove/support/network_lab.ts";
import { programPath } from "./peers.ts";
import { measureScale, scaleTable } from "./standby_scale.ts";
import { measureClusterCpu, requestStamp, StandbySite, Writer } from "./standby_site.ts";
import { measureWaits, waitTable } from "./standby_waits.ts";
import { median, medianSample } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const FILES = 20_000;
const FILE_BYTES = 50_000;
/** Rows of 1 kB in the database for each file, which makes it a tenth of their size. */
const ROWS_PER_FILE = 5;
/** The most samples of each kind: a failover and the next full copy take a minute. */
const SAMPLES = 3;
/** A request that takes longer has gone to the dead host. */
const PROBE_MS = 1_000;
/** The time that a drain's client writes before it. */
const WARM_UP_MS = 2_000;

/** The samples of each measurement. */
export interface StandbyReport {
  /** The cluster's median share of one core before it has a standby. */
  readonly baselinePercent: number;
  readonly idle: readonly Record<"clusterPercent" | "rsyncPercent", number>[];
  readonly busy: readonly Record<"pausedMs" | "slowestMs" | "oldestMs" | "rsyncMs", number>[];
  readonly drains: readonly Record<"slowestMs" | "failures", number>[];
  readonly failovers: readonly Record<"downMs" | "lostMs", number>[];
}

/** Runs this module in a network lab. Returns null without root, rsync or isolation. */
export async function measureStandby(rounds: number): Promise<StandbyReport | null> {
  if (Deno.uid() !== 0 || NEEDS_BUBBLEWRAP.ignore || !programPath("rsync")) return null;
  const command = [Deno.execPath(), "run", "-A", import.meta.url, `${Math.min(rounds, SAMPLES)}`];
  return JSON.parse(await outputOf(command, Deno.cwd()));
}

/** The results as text. */
export function standbyTable(report: StandbyReport | null): string {
  if (report === null) return "The standby benchmark needs root, rsync and bubblewrap";
  const { baselinePercent, idle, busy, drains, failovers } = report;
  const cells = <Key extends string>(
    samples: readonly Record<Key, number>[],
    key: Key,
    format = whole,
  ) => [medianSample(samples)[key], Math.max(...samples.map((sample) => sample[key]))].map(format);
  const added = (percent: number) => (percent - baselinePercent).toFixed(1);
  const rsyncMs = whole(medianSample(busy).rsyncMs);
  const rsyncPercent = medianSample(idle).rsyncPercent.toFixed(1);
  return layOut([
    ["standby", "median", "worst", "target", "rsync"],
    ["downtime in a failover, ms", ...cells(failovers, "downMs"), "45,000"],
    ["writes lost in it, ms", ...cells(failovers, "lostMs"), "20,000"],
    ["age just before the next round, ms", ...cells(busy, "oldestMs"), "20,000"],
    ["slowest request in a drain, ms", ...cells(drains, "slowestMs"), "5,000", rsyncMs],
    ["failed requests in a drain", ...cells(drains, "failures"), "0"],
    ["pause, ms", ...cells(busy, "pausedMs"), "250", rsyncMs],
    ["slowest request in a round, ms", ...cells(busy, "slowestMs")],
    ["idle rounds, % of a core", ...cells(idle, "clusterPercent", added), "3", rsyncPercent],
    ["idle cluster without them, % of a core", baselinePercent.toFixed(1)],
  ]);
}

async function measure(samples = SAMPLES, files = FILES): Promise<StandbyReport> {
  const lab = await NetworkLab.enter();
  await using site = new StandbySite(lab, {
    files,
    fileBytes: FILE_BYTES,
    rows: files * ROWS_PER_FILE,
  });
  const repeat = async <Sample>(take: () => Promise<Sample>): Promise<Sample[]> => {
    const taken: Sample[] = [];
    while (taken.length < samples) {
      taken.push(await take());
      console.error(`${whole(performance.now() / 1_000)} s: ${JSON.stringify(taken.at(-1))}`);
    }
    return taken;
  };
  try {
    await site.start();
    await rsync(site);
    await outputOf(["sync", "-f", "."], site.directory);
    const baselinePercent = median(await repeat(() => measureClusterCpu(ROUND_INTERVAL_MS)));
    await site.deploy({ standby: true });
    await site.awaitRound(0);
    // The second round still compares the files that had changed just before the first.
    await site.awaitRound();
    return {
      baselinePercent,
      idle: await repeat(() => measureIdleRound(site)),
      busy: await repeat(() => measureBusyRound(site)),
      drains: await repeat(() => measureDrain(site)),
      failovers: await repeat(() => measureFailover(site, lab)),
    };
  } catch (error) {
    console.error(site.nodes.lines.join("\n"));
    throw error;
  }
}

async function measureIdleRound(site: StandbySite): Promise<StandbyReport["idle"][number]> {
  const clusterPercent = await measureClusterCpu(ROUND_INTERVAL_MS);
  const { cpuMs } = await rsync(site);
  return { clusterPercent, rsyncPercent: 100 * cpuMs / ROUND_INTERVAL_MS };
}

async function measureBusyRound(site: StandbySite): Promise<StandbyReport["busy"][number]> {
  await using writer = new Writer((await site.awaitRound(0)).third);
  // The first round may come before the writer has changed much.
  await site.awaitRound();
  const { pausedMs, oldestMs } = await site.awaitRound();
  const { slowestMs, failures } = writer;
  if (failures > 0) throw new Error(`${failures} requests failed during rounds`);
  return { pausedMs, oldestMs, slowestMs, rsyncMs: (await rsync(site)).elapsedMs };
}

async function measureDrain(site: StandbySite): Promise<StandbyReport["drains"][number]> {
  const { holder, third } = await site.awaitRound(0);
  await using writer = new Writer(third);
  await delay(WARM_UP_MS);
  await typeOn(site.laptop, `muster drain ${holder.name}`);
  const drainedAt = performance.now();
  await until("the new holder accepts writes", () => writer.acknowledged > drainedAt);
  await typeOn(site.laptop, `muster drain ${holder.name} --undo`);
  return { slowestMs: writer.slowestMs, failures: writer.failures };
}

async function measureFailover(
  site: StandbySite,
  lab: NetworkLab,
): Promise<StandbyReport["failovers"][number]> {
  const { holder, third } = await site.awaitRound(0);
  await using writer = new Writer(third);
  await site.awaitRound();
  await delay(ROUND_INTERVAL_MS / 2);
  // Cut the network first, or the kernel would send TCP resets, unlike in a real power failure.
  const heal = lab.cut(holder.address);
  const diedAt = performance.now();
  await site.nodes.powerOff(holder);
  await writer[Symbol.asyncDispose]();
  let survivingStamp: number | undefined;
  await until("the standby serves", async () => {
    survivingStamp = await requestStamp(third, { signal: AbortSignal.timeout(PROBE_MS) });
    return survivingStamp !== undefined;
  });
  const downMs = performance.now() - diedAt;
  heal();
  await site.nodes.powerOn(holder);
  await untilHealthy(site.laptop);
  return { downMs, lostMs: writer.acknowledged - Number(survivingStamp) };
}

/** Updates a copy of the volume on the same disk. */
async function rsync(
  { volume, directory }: StandbySite,
): Promise<{ elapsedMs: number; cpuMs: number }> {
  const script = `TIMEFORMAT='%R %U %S'; { time rsync -a --delete "$0/" copy; } 2>&1`;
  const times = await outputOf(["env", "LC_ALL=C", "bash", "-c", script, volume], directory);
  const [elapsed = NaN, user = NaN, system = NaN] = times.split(" ").map(Number);
  return { elapsedMs: elapsed * 1_000, cpuMs: (user + system) * 1_000 };
}

if (import.meta.main) {
  const [scenario, ...rest] = Deno.args;
  const print = <Report>(report: Report, table: (report: Report) => string) => {
    console.error(table(report));
    console.log(JSON.stringify(report));
  };
  if (scenario === "wait") print(await measureWaits(...rest.map(Number)), waitTable);
  else if (scenario === "million") print(await measureScale(...rest.map(Number)), scaleTable);
  else print(await measure(...Deno.args.map(Number)), standbyTable);
}
