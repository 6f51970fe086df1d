import { AgreeingCluster } from "../../tests/support/chaos/agreeing_cluster.ts";
import { ETCD_VERSION, EtcdServer } from "../../tests/support/etcd_server.ts";
import { Process } from "../../tests/support/line_process.ts";
import { median, medianSample, quantile } from "./statistics.ts";
import type { WriteRequest, WriteSample } from "./write_load.ts";

/** The writes of so many clients: the medians of all rounds; etcd's where it is installed. */
export interface WriteResult {
  clients: number;
  muster: WriteSample;
  etcd: WriteSample | null;
  /** Muster's writes a second by etcd's. */
  rateRatio: number | null;
}

/** All that was measured of writes. */
export interface WriteReport {
  /** What one sync of the disk takes; null when nothing was written to it. */
  syncMs: number | null;
  etcdVersion: string | null;
  results: readonly WriteResult[];
}

const CLIENT = "scripts/bench/write_client.ts";
/** Clients that write at once, one measurement after the other. */
export const WRITERS: readonly number[] = [1, 64, 1_000];
/** Members that take the writes. */
export const WRITE_MEMBERS = 3;
/**
 * The part of a measurement that comes before it and is not counted: what the first writes cost in
 * compilation.
 */
const WARM_UP_PART = 0.5;
/** Syncs that are measured for the disk's own time, each round. */
const SYNCS = 100;
/** What a small record of a log has. */
const SYNCED_BYTES = 200;

/** Three members that run, and a process with their clients. */
class Writing implements AsyncDisposable {
  readonly #client: Process;
  readonly #cluster: AsyncDisposable;
  readonly #samples = new Map<number, WriteSample[]>();

  /** @param args what starts the clients' process. */
  constructor(args: readonly string[], cluster: AsyncDisposable) {
    this.#client = new Process(args);
    this.#cluster = cluster;
  }

  async measure(request: WriteRequest): Promise<void> {
    const sample = await this.#client.ask<WriteSample>(request);
    this.#samples.set(request.clients, [...this.#samples.get(request.clients) ?? [], sample]);
  }

  /** The medians of what was measured with so many clients, and all that failed. */
  of(clients: number): WriteSample {
    const samples = this.#samples.get(clients) ?? [];
    const failed = samples.reduce((sum, sample) => sum + sample.failed, 0);
    return { ...medianSample(samples), failed };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client[Symbol.asyncDispose]();
    await this.#cluster[Symbol.asyncDispose]();
  }
}

/**
 * Replicated writes of 100-byte values into three member processes, each client waiting for the
 * acknowledgement before its next write; beside three members of etcd where it is installed, in
 * turns.
 *
 * The data folders of both are on the disk of the temporary folder. A single client stands where a
 * program would: at a member that is not the master. The time of one sync of that disk is measured
 * in each round: what no durable write can be faster than.
 */
export async function measureWrites(
  { seconds, rounds, memory }: { seconds: number; rounds: number; memory: boolean },
): Promise<WriteReport> {
  const folder = await Deno.makeTempDir({ prefix: "muster-bench-" });
  try {
    return await measureIn(folder, { seconds, rounds, memory });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

async function measureIn(
  folder: string,
  { seconds, rounds, memory }: { seconds: number; rounds: number; memory: boolean },
): Promise<WriteReport> {
  const version = memory ? undefined : ETCD_VERSION;
  await using muster = await startMuster(memory ? undefined : folder);
  await using etcd = version === undefined ? undefined : await startEtcd();
  const durationMs = seconds * 1_000;
  const times = { durationMs, warmUpMs: WARM_UP_PART * durationMs };
  const syncsMs: number[] = [];
  for (let round = 1; round <= rounds; round++) {
    console.error(`writes: round ${round} of ${rounds}`);
    const both = round % 2 === 1 ? [muster, etcd] : [etcd, muster];
    if (!memory) syncsMs.push(measureSync(folder));
    for (const clients of WRITERS) {
      for (const contender of both) {
        await contender?.measure({ clients, ...times });
      }
    }
  }
  return {
    syncMs: memory ? null : median(syncsMs),
    etcdVersion: version ?? null,
    results: WRITERS.map((clients) => {
      const [ours, theirs] = [muster.of(clients), etcd?.of(clients) ?? null];
      const rateRatio = theirs === null ? null : ours.writesPerSecond / theirs.writesPerSecond;
      return { clients, muster: ours, etcd: theirs, rateRatio };
    }),
  };
}

async function startMuster(folder: string | undefined): Promise<Writing> {
  const cluster = await AgreeingCluster.of(WRITE_MEMBERS, WRITE_MEMBERS, folder);
  return new Writing(await writersOf(cluster), cluster);
}

/** What starts the clients of a cluster: the first is at a member that does not lead. */
export async function writersOf(cluster: AgreeingCluster): Promise<string[]> {
  const master = await cluster.master();
  const addresses = [...cluster.without(master), master].map(({ address }) => address);
  return [CLIENT, "muster", ...addresses];
}

async function startEtcd(): Promise<Writing> {
  const server = await EtcdServer.start({ members: WRITE_MEMBERS });
  const { addresses } = server;
  const [leader] = addresses.splice(await server.leader(), 1);
  return new Writing([CLIENT, "etcd", ...addresses, leader ?? ""], server);
}

/** The median time that the disk takes to sync a small append. */
function measureSync(folder: string): number {
  using file = Deno.openSync(`${folder}/sync`, { create: true, append: true });
  const record = new Uint8Array(SYNCED_BYTES);
  const tookMs = Array.from({ length: SYNCS }, () => {
    const startedAt = performance.now();
    file.writeSync(record);
    file.syncDataSync();
    return performance.now() - startedAt;
  });
  return quantile(tookMs.sort((a, b) => a - b), 0.5);
}
