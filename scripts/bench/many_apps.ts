/**
 * One node with as many applications as a cluster may have: its processor time while idle, and the
 * time of one more deploy, beside a second node that has five. The nodes and the command run as
 * installed, and the command's start is included. It needs Linux and BusyBox.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { APPS } from "../../lib/hosting/apps/limits.ts";
import { startProgram } from "../../tests/support/cli_harness.ts";
import { freePort } from "../../tests/support/free_ports.ts";
import { childrenOf, processorMsSince, processorTimes } from "../../tests/support/process_use.ts";
import { residentBytes } from "../../tests/support/resident_bytes.ts";
import { installedCommand, installedMain } from "../package/installed.ts";
import { type Member, start, timed } from "./deploy.ts";
import { median } from "./statistics.ts";
import { layOut } from "./table.ts";

const FEW = 5;
const DEPLOYS_AT_ONCE = 16;
/** Each sample spans two reports to the master. */
const SAMPLE_MS = 8_000;

/** The medians of one node. */
export interface ManyAppsResult {
  readonly apps: number;
  /** The share of a core that the node and its proxy use. */
  readonly idleShare: number;
  readonly residentBytes: number;
  /** A deploy of one changed file, which restarts a site. */
  readonly deployMs: number;
  /** A deploy of one changed header. */
  readonly inPlaceMs: number;
}

/** A node with its applications' directories. */
interface Site extends Member {
  readonly apps: number;
  readonly top: string;
  readonly port: number;
}

/** Measures both nodes in turns. */
export async function measureManyApps(rounds: number): Promise<ManyAppsResult[]> {
  await using stack = new AsyncDisposableStack();
  const folder = Deno.makeTempDirSync({ prefix: "muster-apps-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const installed = installedCommand(await installedMain());
  const sites: Site[] = [];
  for (const apps of [FEW, APPS]) {
    const top = `${folder}/${apps}`;
    const member = await start(stack, top, "ada", undefined, installed);
    sites.push({ ...member, apps, top, port: freePort() });
    await deployAll(sites.at(-1)!);
  }
  const [program = "", ...words] = installed;
  const deploy = ({ address }: Site, directory: string) =>
    timed(program, [...words, "deploy", directory, "--clusterip", address]);
  const samples = sites.map((site) => ({ site, idle: [] as number[], ms: [] as number[][] }));
  await delay(SAMPLE_MS);
  for (let round = 1; round <= rounds; round++) {
    console.error(`apps: round ${round} of ${rounds}`);
    const shares = await Promise.all(sites.map(idleShareOf));
    for (const [at, { site, idle, ms }] of samples.entries()) {
      idle.push(shares[at]!);
      const deployMs = await deploy(site, writeApplication(site, 0, round, round - 1));
      ms.push([deployMs, await deploy(site, writeApplication(site, 0, round, round))]);
    }
  }
  return await Promise.all(samples.map(async ({ site: { apps, pid }, idle, ms }) => ({
    apps,
    idleShare: median(idle),
    residentBytes: await residentBytes(pid) ?? NaN,
    deployMs: median(ms.map(([changed]) => changed!)),
    inPlaceMs: median(ms.map(([, inPlace]) => inPlace!)),
  })));
}

/** A row for each node. */
export function manyAppsTable(results: readonly ManyAppsResult[]): string {
  return layOut([
    ["applications", "idle, % of a core", "memory, MB", "deploy, ms", "in place, ms"],
    ...results.map(({ apps, idleShare, residentBytes, deployMs, inPlaceMs }) => [
      `${apps}`,
      (100 * idleShare).toFixed(1),
      ...[residentBytes / 1e6, deployMs, inPlaceMs].map((figure) => figure.toFixed(0)),
    ]),
  ]);
}

/** Runs the command in this process, since only the result matters. */
async function deployAll(site: Site): Promise<void> {
  const startedAt = performance.now();
  const numbers = Array.from({ length: site.apps }).keys();
  await Promise.all(Array.from({ length: DEPLOYS_AT_ONCE }, async () => {
    for (const number of numbers) {
      const args = ["deploy", writeApplication(site, number), "--clusterip", site.address];
      const { code, err } = await startProgram(args).done;
      if (code !== 0) throw new Error(`A deploy failed: ${err}`);
    }
  }));
  console.error(`apps: ${site.apps} took ${(performance.now() - startedAt).toFixed(0)} ms`);
}

/** As in a Compose stack: a site, a worker and a program with a volume, in turns. */
function writeApplication({ top, port }: Site, number: number, version = 0, header = 0): string {
  const name = `app-${number}`;
  const daemon = { command: ["sleep", "1000000"], protocol: "none", minHealthyMs: 0 };
  const web = {
    command: ["busybox", "httpd", "-f", "-p", "127.0.0.1:$PORT"],
    http: { port, hosts: [`${name}.test`], headers: { "X-Version": `${header}` } },
    minHealthyMs: 0,
  };
  const kinds = [
    { programs: { web: { ...web, replicas: 1 } } },
    { programs: { worker: { ...daemon, replicas: 1 } } },
    { programs: { store: daemon }, volumes: { data: { path: "data" } } },
  ];
  const directory = `${top}/${name}`;
  Deno.mkdirSync(directory, { recursive: true });
  Deno.writeTextFileSync(`${directory}/index.html`, `${version}`);
  const file = { name, ...kinds[number % kinds.length] };
  Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify(file));
  return directory;
}

async function idleShareOf({ pid }: Site): Promise<number> {
  const all = [pid, ...childrenOf(pid)];
  // A child may end meanwhile.
  const programs = await Promise.all(
    all.map((each) => Deno.realPath(`/proc/${each}/exe`).catch(() => undefined)),
  );
  const own = all.filter((_, at) => programs[at] === programs[0]);
  const before = own.map(processorTimes);
  await delay(SAMPLE_MS);
  return own.reduce((sum, each, at) => sum + processorMsSince(before[at]!, each), 0) / SAMPLE_MS;
}
