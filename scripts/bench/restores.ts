/**
 * Measures PostgreSQL's archive and `muster postgres restore` on three hosts in network namespaces.
 * Each part takes three to four minutes. Linux only.
 *
 *     deno run -A scripts/bench/restores.ts [--only idle,pgbench,restore] [--megabytes 1000]
 *       [--minutes 2] [--rounds 1] [--json]
 *
 * `--minutes` is the duration of `idle`, and of each side of `pgbench`. `--megabytes` and
 * `--rounds` apply to `restore`.
 *
 * @module
 */
import { readdirSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { parseArchives } from "../../lib/hosting/backups/repository/archive_catalog.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { sh } from "../../tests/prove/machines/shell.ts";
import { DatabaseLab, enterWithBundle } from "../../tests/prove/postgres/database_lab.ts";
import { typeOn, until } from "../../tests/prove/support/host_nodes.ts";
import { IsolatedHost } from "../../tests/prove/support/isolated_host.ts";
import { flagNumber } from "../../tests/prove/support/table.ts";
import { programPath } from "./peers.ts";
import { medianSample } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const PROGRAMS = ["bwrap", "patroni", "pgbench", "restic", "zstd"];
const PARTS = ["idle", "pgbench", "restore"];
const BY_HAND = new URL("restore_by_hand.sh", import.meta.url).pathname;
const PASSWORD = "RESTIC_PASSWORD=only-for-this-benchmark";
const CLIENTS = 8;
/** The size of pgbench's tables and indexes for each unit of `--scale`. */
const MEGABYTES_PER_SCALE = 15.7;
const MINUTES_PER_DAY = 1_440;

/** The results of the parts that ran. */
export interface RestoresReport {
  idleBytesPerDay?: number;
  transactionsPerSecond?: { archived: number; plain: number };
  restore?: { bytes: number; musterSeconds: number; byHandSeconds: number };
}

/** A linked database, and the host of its primary. */
interface Server {
  readonly url: string;
  readonly host: IsolatedHost;
}

/** Runs this module as a child process. Returns null unless it has root and all `PROGRAMS`. */
export async function measureRestores(): Promise<RestoresReport | null> {
  if (Deno.uid() !== 0 || !PROGRAMS.every(programPath)) return null;
  const command = [Deno.execPath(), "run", "-A", import.meta.url, "--json"];
  const lines = (await outputOf(command, Deno.cwd())).trim().split("\n");
  return JSON.parse(lines.at(-1) ?? "");
}

/** The results as text. */
export function restoresTable(report: RestoresReport | null): string {
  if (report === null) return `The benchmark of restores needs root, and ${PROGRAMS.join(", ")}`;
  const { idleBytesPerDay, transactionsPerSecond, restore } = report;
  const rows = [["", "muster", "baseline", "ratio", "target"]];
  const compare = (title: string, ours: number, baseline: number, target: string): number =>
    rows.push([title, whole(ours), whole(baseline), (ours / baseline).toFixed(2), target]);
  if (idleBytesPerDay !== undefined) {
    rows.push(["archive of an idle server, MB a day", whole(idleBytesPerDay / 1e6), "", "", "100"]);
  }
  if (transactionsPerSecond !== undefined) {
    const { archived, plain } = transactionsPerSecond;
    compare(`pgbench -N -c ${CLIENTS} against no archive, per second`, archived, plain, "0.90");
  }
  if (restore !== undefined) {
    const title = `restore of ${whole(restore.bytes / 1e6)} MB against one by hand, s`;
    compare(title, restore.musterSeconds, restore.byHandSeconds, "1.50");
  }
  return layOut(rows);
}

async function measure(parts: readonly string[]): Promise<RestoresReport> {
  const minutes = flagNumber("minutes", 2);
  const network = await enterWithBundle();
  await using stack = new AsyncDisposableStack();
  const repository = await Deno.makeTempDir({ prefix: "muster-bench-" });
  stack.defer(() => Deno.remove(repository, { recursive: true }));
  const lab = stack.use(new DatabaseLab(network, false));
  // All hosts share a few processors, and an election would interrupt a restore.
  await lab.create("--profile wan");
  const archived = await serverOf(lab, "db", lab.url);
  const plain = parts.includes("pgbench") ? await createPlain(lab) : undefined;
  await pgbench(archived, "-i -q");
  await lab.run(`${PASSWORD} muster backups setup ${repository}`);
  await lab.untilArchived(0);

  const report: RestoresReport = {};
  // These two parts measure whole cycles, from the end of one upload to the end of another.
  if (plain || parts.includes("idle")) await nextUpload(repository);
  if (parts.includes("idle")) report.idleBytesPerDay = await measureIdle(repository, minutes);
  if (plain) {
    report.transactionsPerSecond = await measureRates({ archived, plain }, repository, minutes);
    await lab.run("muster undeploy plain; muster volume delete plain/data");
  }
  if (parts.includes("restore")) report.restore = await measureRestore(lab, archived, repository);
  return report;
}

/** Creates a second server on the same hosts, without an archive. */
async function createPlain(lab: DatabaseLab): Promise<Server> {
  await lab.run("muster postgres create plain; muster postgres set plain archive_mode=off");
  await lab.run(`muster postgres link plain other
    mkdir other; sed s/shop/other/ shop/services.json > other/services.json; muster deploy other`);
  const url = await lab.run("muster exec other -- printenv DATABASE_URL");
  const server = await serverOf(lab, "plain", url);
  await pgbench(server, "-i -q");
  return server;
}

async function serverOf(lab: DatabaseLab, database: string, url: string): Promise<Server> {
  const primary = (await lab.status(database)).copies.find(({ role }) => role === "primary");
  const host = lab.hosts.find(({ name }) => name === primary?.member.name);
  assert(host, `${database} has no primary`);
  return { url, host };
}

function pgbench({ host, url }: Server, flags: string): Promise<string> {
  return typeOn(host, `pgbench ${flags} '${url}'`);
}

function nextUpload(repository: string): Promise<void> {
  const snapshots = (): string[] =>
    readdirSync(`${repository}/snapshots`).filter((name) => /^[0-9a-f]{64}$/.test(name));
  const known = new Set(snapshots());
  return until("the archive is uploaded", () => snapshots().some((name) => !known.has(name)));
}

/** Extrapolates the repository's growth, before any snapshot is deleted. */
async function measureIdle(repository: string, minutes: number): Promise<number> {
  const size = async (): Promise<number> =>
    parseInt(await sh('du --summarize --bytes --exclude locks "$1"', repository));
  const before = await size();
  for (let minute = 0; minute < minutes; minute++) await nextUpload(repository);
  return (await size() - before) / minutes * MINUTES_PER_DAY;
}

/**
 * The servers take turns. A turn of the plain one includes an upload of the other's idle minute.
 */
async function measureRates(
  servers: Record<"archived" | "plain", Server>,
  repository: string,
  minutes: number,
): Promise<Record<"archived" | "plain", number>> {
  const rates = { archived: 0, plain: 0 };
  const order: (keyof typeof rates)[] = ["plain", "archived"];
  for (let minute = 0; minute < minutes; minute++) {
    for (const name of order) {
      const rate = await rateUntilUpload(servers[name], repository);
      console.error(`${name}: ${whole(rate)} per second`);
      rates[name] += rate / minutes;
    }
    order.reverse();
  }
  return rates;
}

async function rateUntilUpload({ host, url }: Server, repository: string): Promise<number> {
  await typeOn(host, `psql '${url}' -Xc 'TRUNCATE pgbench_history'`);
  const startedAt = performance.now();
  const load = host.start(`pgbench -n -N -c ${CLIENTS} -T 600 '${url}'`);
  await nextUpload(repository);
  assertEquals(load.code, undefined, load.lines.join("\n"));
  await load.kill();
  const seconds = (performance.now() - startedAt) / 1_000;
  return await countTransactions({ host, url }) / seconds;
}

async function countTransactions({ host, url }: Server): Promise<number> {
  return Number(await typeOn(host, `psql '${url}' -XAtc 'SELECT count(*) FROM pgbench_history'`));
}

/** Both sides recover from the same base to the same time, and load into the same three copies. */
async function measureRestore(
  lab: DatabaseLab,
  server: Server,
  repository: string,
): Promise<NonNullable<RestoresReport["restore"]>> {
  const scale = Math.ceil(flagNumber("megabytes", 1_000) / MEGABYTES_PER_SCALE);
  await pgbench(server, `-i -q -s ${scale}`);
  await lab.runSlow("muster backups run");
  await pgbench(server, `-n -N -c ${CLIENTS} -T 5`);
  const time = new Date().toISOString();
  // The baseline reads only whole segments, and needs a later commit in them.
  await lab.superuser("SELECT pg_logical_emit_message(true, '', '')", "SELECT pg_switch_wal()");
  const bytes = Number(await lab.sql("SELECT pg_database_size('shop')"));
  const restored = { ...server, url: server.url.replace("/shop?", "/restored?") };
  const secondsOf = async (restore: () => Promise<unknown>): Promise<number> => {
    await lab.superuser("CHECKPOINT");
    await sh('sync --file-system "$1"', repository);
    const startedAt = performance.now();
    await restore();
    const seconds = (performance.now() - startedAt) / 1_000;
    assertEquals(await countTransactions(restored), await countTransactions(server));
    await lab.superuser("DROP DATABASE restored");
    return seconds;
  };

  const variables = `${PASSWORD} RESTIC_REPOSITORY=${repository}`;
  const samples = [];
  while (samples.length < flagNumber("rounds", 1)) {
    const restore = `muster postgres restore db shop --at ${time} --as restored`;
    const musterSeconds = await secondsOf(() => lab.run(restore));
    const words = `${await snapshotAfter(variables, time)} ${time.replace("Z", "+00")}`;
    const command = IsolatedHost.unprivileged(
      `env ${variables} sh ${BY_HAND} ${words} '${restored.url}'`,
    );
    await lab.superuser("CREATE DATABASE restored OWNER shop");
    const byHandSeconds = await secondsOf(() => typeOn(server.host, command));
    samples.push({ musterSeconds, byHandSeconds });
  }
  return { bytes, ...medianSample(samples) };
}

/** The first snapshot of the archive that reaches `time`. Later ones hold needless WAL. */
async function snapshotAfter(variables: string, time: string): Promise<string> {
  const listed = await sh(`${variables} restic snapshots --no-cache --no-lock --json`);
  const snapshot = parseArchives(JSON.parse(listed))
    .find(({ spans }) => spans.some((span) => span.time >= Date.parse(time)));
  assert(snapshot, `The archive does not reach ${time}`);
  return snapshot.id;
}

if (import.meta.main) {
  const flags = parseArgs(Deno.args, { string: ["only"], boolean: ["json"] });
  const parts = (flags["only"] as string | undefined)?.split(",") ?? PARTS;
  for (const part of parts) {
    assert(PARTS.includes(part), `No part ${part}: use ${PARTS.join(", ")}`);
  }
  const report = await measure(parts);
  console.log(flags["json"] ? JSON.stringify(report) : restoresTable(report));
}
