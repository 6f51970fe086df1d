/**
 * Deploys of 20,000 files with the installed command, beside `rsync -a` to one directory for each
 * member, and beside a deploy without files.
 *
 * @module
 */
import { deepStrictEqual } from "node:assert";
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "../../lib/mod.ts";
import { Process } from "../../tests/support/line_process.ts";
import { residentBytes } from "../../tests/support/resident_bytes.ts";
import { withVersions } from "./against.ts";
import type { BenchFlags } from "./flags.ts";
import { buildCommand } from "./matrix/builds.ts";
import { programPath } from "./peers.ts";
import { medianSample } from "./statistics.ts";
import { layOut } from "./table.ts";

const MAIN = new URL("../../main.ts", import.meta.url).pathname;
const FILES = 20_000;
const DIRECTORIES = 2_000;
const FILE_BYTES = 10_000;
const MEMBERS = ["ada", "bob", "cy"];
/** The least that a daemon is watched on each member. It is subtracted from a rollout's time. */
const HEALTHY_MS = 1_000;
/** Before each round, so that each member has made its spare copy of the latest release. */
const PAUSE_MS = 15_000;

/** The first deploy, which is made once. */
export interface FirstDeploy {
  readonly firstMs: number;
  /** The most that a member's resident memory grew meanwhile. */
  readonly grownBytes: number;
  /** The slowest of one client's key writes meanwhile, one every 10 ms; infinite if one failed. */
  readonly slowestWriteMs: number;
}

/** The deploys of one round. rsync's times are NaN if it is not installed. */
interface Redeploys {
  readonly emptyMs: number;
  readonly unchangedMs: number;
  readonly changedMs: number;
  /** What all members received during that deploy, for any purpose. */
  readonly changedBytes: number;
  /** With one file changed, directly after another deploy. */
  readonly backToBackMs: number;
  readonly rsyncUnchangedMs: number;
  readonly rsyncChangedMs: number;
}

/** The first deploy and the medians of the rounds, for one version on a number of members. */
export interface DeployResult extends FirstDeploy, Redeploys {
  readonly version: string;
  readonly nodes: number;
  readonly rsyncFirstMs: number;
}

/** A running node. */
export interface Member {
  readonly pid: number;
  readonly address: string;
  readonly url: string;
}

/** Measures each version on each number of members, one after the other. */
export function measureDeploy({ rounds, against, matrix }: BenchFlags): Promise<DeployResult[]> {
  return withVersions(against, async (trees) => {
    const results: DeployResult[] = [];
    for (const nodes of matrix.nodes) {
      for (const tree of trees) {
        const figures = await measureCluster(await buildCommand(tree), nodes, rounds);
        results.push({ version: tree.label, nodes, ...figures });
      }
    }
    return results;
  });
}

async function measureCluster(
  installed: readonly string[],
  nodes: number,
  rounds: number,
): Promise<Omit<DeployResult, "version" | "nodes">> {
  await using stack = new AsyncDisposableStack();
  const top = Deno.makeTempDirSync({ prefix: "muster-deploy-" });
  stack.defer(() => removeTrees(top));
  await writeApplication(top, "bench", FILES);
  await writeApplication(top, "empty", 1);
  const names = MEMBERS.slice(0, nodes);
  const members: Member[] = [];
  for (const name of names) {
    members.push(await start(stack, top, name, members[0]?.address, installed));
  }
  // Deno's own cache would move too, and the first deploy would compile everything.
  const env = { XDG_CACHE_HOME: `${top}/cache`, DENO_DIR: await denoDirectory() };
  const [program = "", ...args] = [...installed, "deploy", "--clusterip", `${members[0]?.address}`];
  const deploy = (app: string) => timed(program, [...args, `${top}/${app}`], env);
  const rollOut = async (app: string) => {
    const ms = await deploy(app) - nodes * HEALTHY_MS;
    for (const name of names) checkRelease(top, name, app);
    return ms;
  };
  const rsync = async () => {
    if (programPath("rsync") === undefined) return NaN;
    let ms = 0;
    for (const name of names) {
      ms += await timed("rsync", ["-a", `${top}/bench/`, `${top}/${name}-rsync`]);
    }
    return ms;
  };
  // Neither rsync nor the deploy should pay for writing out earlier files.
  await timed("sync", ["--file-system", top]);
  const rsyncFirstMs = await rsync();
  await timed("sync", ["--file-system", top]);
  await rollOut("empty");
  const first = await underWrites(members, () => rollOut("bench"));
  console.error(`deploy: the first took ${first.firstMs.toFixed(0)} ms`);
  const samples: Redeploys[] = [];
  while (samples.length < rounds) {
    console.error(`deploy: round ${samples.length + 1} of ${rounds}`);
    await delay(PAUSE_MS);
    await rsync();
    const rsyncUnchangedMs = await rsync();
    const unchangedMs = await deploy("bench");
    await writeFile(`${top}/empty`, 0);
    const emptyMs = await rollOut("empty");
    await writeFile(`${top}/bench`, 0);
    const rsyncChangedMs = await rsync();
    const before = await receivedBytes(members);
    const changedMs = await rollOut("bench");
    const changedBytes = await receivedBytes(members) - before;
    await writeFile(`${top}/bench`, 0);
    const backToBackMs = await rollOut("bench");
    const rsyncs = { rsyncUnchangedMs, rsyncChangedMs };
    samples.push({ emptyMs, unchangedMs, changedMs, changedBytes, backToBackMs, ...rsyncs });
  }
  console.error("deploy: removing the files");
  return { ...first, rsyncFirstMs, ...medianSample(samples) };
}

/** One table for each result. */
export function deployTable(results: readonly DeployResult[]): string {
  const seconds = (ms: number) => Number.isNaN(ms) ? "-" : (ms / 1_000).toFixed(2);
  return results.map((result) => {
    const { version, nodes, emptyMs, grownBytes, slowestWriteMs, changedBytes } = result;
    const row = (name: string, ms: number, rsyncMs: number) => [
      name,
      seconds(ms),
      seconds(ms - emptyMs),
      ...Number.isNaN(rsyncMs) ? ["-", "-"] : [seconds(rsyncMs), (ms / rsyncMs).toFixed(1)],
    ];
    return [
      `${version} on ${nodes} of one machine's nodes, no TLS; times are without minHealthyMs`,
      layOut([
        ["20,000 files, 200 MB", "s", "over empty", "rsync s", "× rsync"],
        row("first deploy", result.firstMs, result.rsyncFirstMs),
        row("unchanged", result.unchangedMs, result.rsyncUnchangedMs),
        row("one changed", result.changedMs, result.rsyncChangedMs),
        row("the same, directly after", result.backToBackMs, result.rsyncChangedMs),
        row("empty deploy", emptyMs, NaN),
      ]),
      `In the first deploy, a member grew by up to ${(grownBytes / 1e6).toFixed(0)} MB, and the ` +
      `slowest key write took ${slowestWriteMs.toFixed(0)} ms.`,
      `With one file changed, the members received ${(changedBytes / 1e6).toFixed(2)} MB.`,
    ].join("\n");
  }).join("\n\n");
}

/** Throws unless a member's newest release has the file that each round changes. */
function checkRelease(top: string, member: string, app: string): void {
  const releases = `${top}/${member}/apps/${app}/releases`;
  const newest = Array.from(Deno.readDirSync(releases), ({ name }) => name)
    .filter((name) => /^\d+-/.test(name)).sort((a, b) => parseInt(b) - parseInt(a))[0];
  const read = (directory: string) => Deno.readFileSync(pathOf(directory, 0));
  deepStrictEqual(
    read(`${releases}/${newest}`),
    read(`${top}/${app}`),
    `${member} has an old file`,
  );
}

async function denoDirectory(): Promise<string> {
  const { stdout } = await new Deno.Command(Deno.execPath(), { args: ["info", "--json"] }).output();
  return JSON.parse(new TextDecoder().decode(stdout)).denoDir;
}

/** Removes side by side: a disk that discards freed blocks takes a millisecond for each file. */
async function removeTrees(top: string): Promise<void> {
  const releases = MEMBERS.map((name) => `${top}/${name}/apps/bench/releases`);
  for (const directories of [releases, [top]]) {
    const paths = await Promise.all(directories.map(async (directory) => {
      const entries = await Array.fromAsync(Deno.readDir(directory)).catch(() => []);
      return entries.map(({ name }) => `${directory}/${name}`);
    }));
    await Promise.all(paths.flat().map((path) => Deno.remove(path, { recursive: true })));
  }
  await Deno.remove(top);
}

async function writeApplication(top: string, name: string, files: number): Promise<void> {
  const directory = `${top}/${name}`;
  for (let at = 0; at < files; at++) {
    if (at < DIRECTORIES) Deno.mkdirSync(dirname(pathOf(directory, at)), { recursive: true });
    await writeFile(directory, at);
  }
  const programs = { [name]: { command: ["cat"], protocol: "none", minHealthyMs: HEALTHY_MS } };
  Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify({ name, programs }));
}

function writeFile(directory: string, at: number): Promise<void> {
  return Deno.writeFile(pathOf(directory, at), crypto.getRandomValues(new Uint8Array(FILE_BYTES)));
}

function pathOf(directory: string, at: number): string {
  return `${directory}/${at % DIRECTORIES}/${at}.bin`;
}

/** Starts a node that accepts deploys, with its data in `top`. */
export async function start(
  stack: AsyncDisposableStack,
  top: string,
  name: string,
  through: string | undefined,
  installed?: readonly string[],
): Promise<Member> {
  const flags = [
    ...["--name", name, "--myport", "0", "--http", "0", "--deploys"],
    ...["--data", `${top}/${name}`, "--clusterip", through ?? "127.0.0.1:1"],
    ...through === undefined ? ["--makeMasterOnError"] : [],
  ];
  const allowed = ["read", "write", "run", "env", "sys=statfs"].map((name) => `--allow-${name}`);
  const process = stack.use(
    new Process(
      installed === undefined
        ? [...allowed, MAIN, ...flags]
        : { command: [...installed, ...flags], env: { NO_COLOR: "1" } },
    ),
  );
  let [address, url]: (string | undefined)[] = [];
  while (address === undefined || url === undefined) {
    const line = await process.lineLike(/^ready |http:\/\//);
    address ??= /^ready \S+ (\S+)/.exec(line)?.[1];
    url ??= /http:\/\/[\w.:]+/.exec(line)?.[0];
  }
  return { pid: process.pid, address, url };
}

/** Runs a deploy while a client writes a key and the members' memory is sampled. */
export async function underWrites(
  members: readonly Member[],
  deploy: () => Promise<number>,
): Promise<FirstDeploy> {
  await using client = await connect({ clusterip: members.map(({ address }) => address) });
  const sizes = () => Promise.all(members.map(async ({ pid }) => await residentBytes(pid) ?? 0));
  for (let at = 0; at < 100; at++) await client.kv.put("bench", at);
  const before = await sizes();
  let [isOver, grownBytes, slowestWriteMs] = [false, 0, 0];
  const write = async () => {
    while (!isOver) {
      const startedAt = performance.now();
      await client.kv.put("bench", 0).catch(() => slowestWriteMs = Infinity);
      slowestWriteMs = Math.max(slowestWriteMs, performance.now() - startedAt);
      const grown = (await sizes()).map((bytes, at) => bytes - (before[at] as number));
      grownBytes = Math.max(grownBytes, ...grown);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  };
  const [firstMs] = await Promise.all([deploy().finally(() => isOver = true), write()]);
  return { firstMs, grownBytes, slowestWriteMs };
}

/** The bytes that these members have received from clients and other members. */
export async function receivedBytes(members: readonly Member[]): Promise<number> {
  let total = 0;
  for (const { url } of members) {
    const text = await (await fetch(`${url}/metrics`)).text();
    total += Number(/^muster_link_bytes_total\{.*direction="in".*\} (\S+)/m.exec(text)?.[1]);
  }
  return total;
}

/** Runs a command that must succeed, and returns its milliseconds. */
export async function timed(command: string, args: string[], env = {}): Promise<number> {
  const startedAt = performance.now();
  const { success, stderr } = await new Deno.Command(command, { args, env }).output();
  if (!success) throw new Error(`${command} failed: ${new TextDecoder().decode(stderr)}`);
  return performance.now() - startedAt;
}
