/**
 * Benchmarks elections and write latency on an overloaded machine. Three secured, durable Muster
 * members and three etcd members run at the same time, while other processes saturate the disk or
 * the CPU. Each run starts new clusters, because Muster adapts its timeouts to earlier stalls.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { ETCD_VERSION, EtcdServer } from "../../tests/support/etcd_server.ts";
import { DeployedShop } from "../../tests/prove/support/deployed_shop.ts";
import { EtcdClient } from "./etcd_client.ts";
import { HOST_LOADS, type HostLoad, LOAD_MS, loadHost, probe, SETTLE_MS } from "./host_load.ts";
import { medianSample, quantile } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const VALUE = "x".repeat(100);

type WriteFigures = Record<"elections" | "failed" | "slowestMs", number>;

/** One run under a load, or the medians of several. `etcd` is null if it is not installed. */
export interface BusyHostRow {
  readonly load: HostLoad;
  readonly muster: WriteFigures;
  readonly etcd: WriteFigures | null;
  /**
   * Service calls to Muster. Null under the CPU load, where serving them would cost Muster CPU time
   * that etcd does not have to spend.
   */
  readonly calls: Record<"p99Ms" | "failed", number> | null;
}

/** A cluster, reached through a member that starts as a follower. */
interface Store {
  put(): Promise<unknown>;
  term(): Promise<number>;
}

/** Returns the medians for each load, and prints each run to stderr. */
export async function measureBusyHost(rounds: number, ms = LOAD_MS): Promise<BusyHostRow[]> {
  const rows: BusyHostRow[] = [];
  for (const load of HOST_LOADS) {
    const runs: BusyHostRow[] = [];
    for (let round = 1; round <= rounds; round++) {
      runs.push(await measureRun(load, ms));
      console.error(`busy-host: round ${round} of ${rounds}\n${busyHostTable(runs.slice(-1))}`);
    }
    const etcd = runs.flatMap(({ etcd }) => etcd ?? []);
    const calls = runs.flatMap(({ calls }) => calls ?? []);
    rows.push({
      load,
      muster: medianSample(runs.map(({ muster }) => muster)),
      etcd: etcd.length === 0 ? null : medianSample(etcd),
      calls: calls.length === 0 ? null : medianSample(calls),
    });
  }
  return rows;
}

async function measureRun(load: HostLoad, ms: number): Promise<BusyHostRow> {
  await using stack = new AsyncDisposableStack();
  const shop = stack.use(await DeployedShop.prepare());
  // The service `parrot` echoes each request.
  await shop.deploy({ parrot: { command: ["cat"], protocol: "plain", minHealthyMs: 0 } });
  const { voters } = shop;
  const client = await voters.connect(voters.addresses.toSpliced(await voters.master(), 1));
  const ours: Store = {
    put: () => client.kv.put("probe", VALUE),
    term: async () => (await client.members()).term,
  };
  const theirs = ETCD_VERSION === undefined ? null : await startEtcd(stack);
  const call = (): Promise<unknown> => client.call("parrot", 1);
  await Promise.all([ours.put(), theirs?.put(), call()]);
  await delay(SETTLE_MS);
  const termsBefore = { ours: await ours.term(), theirs: await theirs?.term() ?? 0 };
  const loading = loadHost(load, shop.directory, ms);
  const write = async (store: Store, termBefore: number): Promise<WriteFigures> => {
    const [{ errors, slowestMs }] = await Promise.all([probe(ms, store.put), loading]);
    return { elections: await store.term() - termBefore, failed: errors.length, slowestMs };
  };
  const [muster, etcd, called] = await Promise.all([
    write(ours, termsBefore.ours),
    theirs && write(theirs, termsBefore.theirs),
    load === "disk" ? probe(ms, call) : null,
  ]);
  const calls = called &&
    { p99Ms: quantile(called.latenciesMs, 0.99), failed: called.errors.length };
  return { load, muster, etcd, calls };
}

async function startEtcd(stack: AsyncDisposableStack): Promise<Store> {
  const server = stack.use(await EtcdServer.start({ members: 3 }));
  const [follower = ""] = server.addresses.toSpliced(await server.leader(), 1);
  const client = await EtcdClient.connect(follower);
  stack.defer(() => client.close());
  return {
    put: () => client.put("probe", VALUE),
    async term() {
      const url = `http://${follower}/v3/maintenance/status`;
      const response = await fetch(url, { method: "POST", body: "{}" });
      return Number((await response.json()).raftTerm);
    },
  };
}

/** The results as text. */
export function busyHostTable(rows: readonly BusyHostRow[]): string {
  const cells = ({ elections, failed, slowestMs }: WriteFigures): string[] =>
    [elections, failed, slowestMs].map(whole);
  return layOut([
    ["load", "", "elections", "failed writes", "slowest write ms", "call p99 ms", "failed calls"],
    ...rows.flatMap(({ load, muster, etcd, calls }) => [
      [
        load,
        "muster",
        ...cells(muster),
        ...calls ? [calls.p99Ms.toFixed(1), whole(calls.failed)] : [],
      ],
      [load, "etcd", ...etcd === null ? ["not installed"] : cells(etcd)],
    ]),
  ]);
}
