/**
 * Benchmarks the failover time and throughput of `muster postgres` against the same Patroni on etcd
 * behind HAProxy, each on three hosts in network namespaces. The client and the Raft leader (of
 * Muster or etcd) are on the asynchronous standby's host, which no fault touches and which never
 * becomes the primary. Linux only.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert } from "@std/assert";
import { outputOf } from "../../../tests/support/output_of.ts";
import { typeOn } from "../../../tests/prove/support/host_nodes.ts";
import { NetworkLab } from "../../../tests/prove/support/network_lab.ts";
import { DatabaseLab, type Roles } from "../../../tests/prove/postgres/database_lab.ts";
import { RowWriters } from "../../../tests/prove/postgres/row_writers.ts";
import type { BenchFlags } from "../flags.ts";
import { inTurns, programPath } from "../peers.ts";
import { medianSample } from "../statistics.ts";
import { layOut, whole } from "../table.ts";
import type { Contender } from "./contender.ts";
import { PatroniOnEtcd } from "./patroni_on_etcd.ts";

const PROGRAMS = ["bwrap", "curl", "openssl", "patroni", "etcd", "haproxy", "pgbench"];
const CLIENTS = 8;
/** pgbench's duration includes its logins, which can take a second and would skew a shorter run. */
const MIN_SECONDS = 5;
/** Patroni's `loop_wait`. A fault comes at a random point of that cycle. */
const CYCLE_MS = 2_000;

/** One value for `muster`, and one for `peer`, which is Patroni on etcd. */
type Pair<T> = Readonly<Record<Contender["name"], T>>;

/** The medians over all rounds, for both contenders. */
export interface PostgresReport {
  readonly transactionsPerSecond: Pair<number>;
  /** The longest time without an acknowledged write, by its cause. */
  readonly pauseSeconds: Readonly<Record<string, Pair<number>>>;
}

/** Runs this module as a child process. Returns null unless it has root and all `PROGRAMS`. */
export async function measurePostgres(flags: BenchFlags): Promise<PostgresReport | null> {
  if (Deno.uid() !== 0 || !PROGRAMS.every(programPath)) return null;
  const seconds = Math.max(MIN_SECONDS, Math.ceil(flags.seconds));
  // The benchmark section `postgres` includes the faults; `pgbench` measures only throughput.
  const args = [seconds, flags.rounds, flags.sections.has("postgres")];
  const command = [Deno.execPath(), "run", "-A", import.meta.url, ...args.map(String)];
  const lines = (await outputOf(command, Deno.cwd())).trim().split("\n");
  return JSON.parse(lines.at(-1) ?? "");
}

/** The results as text. */
export function postgresTable(report: PostgresReport | null): string {
  if (report === null) return `The benchmark of PostgreSQL needs root, and ${PROGRAMS.join(", ")}`;
  const row = (
    title: string,
    { muster, peer }: Pair<number>,
    format: typeof whole,
  ) => [title, format(muster), format(peer), (muster / peer).toFixed(2)];
  return layOut([
    ["", "muster", "etcd and HAProxy", "ratio"],
    ...Object.entries(report.pauseSeconds).map(([cause, pair]) =>
      row(`writes resume after ${cause}, s`, pair, (seconds) => seconds.toFixed(1))
    ),
    row(`pgbench -N -c ${CLIENTS}, per second`, report.transactionsPerSecond, whole),
  ]);
}

async function measure(
  seconds: number,
  rounds: number,
  hasFaults: boolean,
): Promise<PostgresReport> {
  const network = await NetworkLab.enter();
  await using lab = new DatabaseLab(network, false);
  await lab.create();
  const muster = contenderOf(lab);
  await muster.settled();
  const read = async (file: string) =>
    JSON.parse(await lab.run(`muster exec db -- cat data/pg/${file}`));
  await using peer = new PatroniOnEtcd(network);
  // The peer gets the same PostgreSQL version and Patroni settings as Muster's database.
  await peer.create(await read("PG_VERSION"), await read("patroni.dynamic.json"));
  const both = { muster, peer };
  // pgbench comes last, since its dirty pages would prolong the next checkpoint.
  return {
    pauseSeconds: hasFaults ? await measurePauses(both, rounds) : {},
    transactionsPerSecond: await measureRates(both, seconds, rounds),
  };
}

function contenderOf(lab: DatabaseLab): Contender {
  return {
    name: "muster",
    url: lab.url,
    async settled(): Promise<Roles> {
      // `lab.settled` needs clients that write. They are stopped when this function returns.
      await using _writers = lab.writers;
      await lab.startWriters();
      const roles = await lab.settled();
      await lab.run(`muster transfer ${roles.asynchronous.name}`);
      return roles;
    },
    powerOff: (host) => lab.powerOff(host),
    switchOver: () => lab.run("muster postgres switchover db"),
  };
}

async function measurePauses(
  both: Pair<Contender>,
  rounds: number,
): Promise<Record<string, Pair<number>>> {
  const medianOf = async (take: (roles: Pair<Roles>) => Promise<Pair<number>>) => {
    const samples: Pair<number>[] = [];
    while (samples.length < rounds) {
      samples.push(await take(await forBoth(both, (each) => each.settled())));
    }
    return medianSample(samples);
  };
  return {
    "the primary's host dies": await medianOf((roles) => loseHost(both, roles, "primary")),
    "the synchronous standby's host dies": await medianOf((roles) =>
      loseHost(both, roles, "synchronous")
    ),
    "a switchover": await medianOf(async (roles) => ({
      peer: await switchOver(both.peer, roles.peer),
      muster: await switchOver(both.muster, roles.muster),
    })),
  };
}

/**
 * Powers off one host of each contender, and returns how long writes paused. A failover mostly
 * waits for timeouts, so both run at once. The hosts boot only when both contenders accept writes
 * again, so that a boot cannot slow the other's failover.
 */
async function loseHost(
  both: Pair<Contender>,
  roles: Pair<Roles>,
  victim: keyof Roles,
): Promise<Pair<number>> {
  await using boots = new AsyncDisposableStack();
  return await forBoth(both, (each) => {
    const hosts = roles[each.name];
    return pauseOf(each, hosts, async () => boots.defer(await each.powerOff(hosts[victim])));
  });
}

function switchOver(contender: Contender, roles: Roles): Promise<number> {
  return pauseOf(contender, roles, () => contender.switchOver(roles));
}

/** Injects a fault while a client writes, and returns the longest pause of writes in seconds. */
async function pauseOf(
  { url }: Contender,
  { asynchronous }: Roles,
  fault: () => Promise<unknown>,
): Promise<number> {
  await using writers = new RowWriters();
  writers.start(asynchronous, url);
  await writers.progress([asynchronous]);
  await delay(CYCLE_MS * (1 + Math.random()));
  const startedAt = Date.now();
  await fault();
  await writers.progress([asynchronous]);
  return writers.longestPause(startedAt);
}

async function measureRates(
  both: Pair<Contender>,
  seconds: number,
  rounds: number,
): Promise<Pair<number>> {
  const roles = await forBoth(both, (each) => each.settled());
  const pgbench = ({ name, url }: Contender, flags: string): Promise<string> =>
    typeOn(roles[name].asynchronous, `pgbench ${flags} '${url}'`);
  await forBoth(both, (each) => pgbench(each, "-i -q"));
  const { muster, peer } = await inTurns(Object.values(both), rounds, async (each) => {
    const output = await pgbench(each, `-n -N -c ${CLIENTS} -T ${seconds}`);
    const rate = Number(/^tps = ([\d.]+)/m.exec(output)?.[1]);
    assert(rate > 0, output);
    return { rate };
  });
  return { muster: muster?.rate ?? NaN, peer: peer?.rate ?? NaN };
}

async function forBoth<T>(
  both: Pair<Contender>,
  work: (contender: Contender) => Promise<T>,
): Promise<Pair<T>> {
  const [muster, peer] = await Promise.all([work(both.muster), work(both.peer)]);
  return { muster, peer };
}

if (import.meta.main) {
  const [seconds, rounds, hasFaults] = Deno.args;
  console.log(JSON.stringify(await measure(Number(seconds), Number(rounds), hasFaults === "true")));
}
