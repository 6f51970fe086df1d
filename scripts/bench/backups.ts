/**
 * The first backup of a volume on three secured, isolating nodes, in turns with restic alone. Each
 * goes into a new repository. A client writes keys during both, so both meet the same load.
 *
 * @module
 */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { BACKUPS_SERVICE, type BackupStatus } from "../../lib/hosting/backups/protocol/mod.ts";
import { type ClusterClient, connect } from "../../lib/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../tests/support/bubblewrap.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { ProcessCluster } from "../../tests/support/process_cluster.ts";
import { installedCommand, installedMain } from "../package/installed.ts";
import { medianSample } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const FILE_BYTES = 50_000;
const FILES_PER_DIRECTORY = 200;
const WRITE_PAUSE_MS = 20;
const POLL_MS = 50;
const PASSWORD = { RESTIC_PASSWORD: "only for this benchmark" };

interface Sample {
  readonly backupMs: number;
  readonly slowestWriteMs: number;
}

/** The medians of each side, and its slowest key write in any round. */
export interface BackupTimes
  extends Record<"restic" | "muster", Sample & { worstWriteMs: number }> {
  readonly files: number;
}

/** Returns null without restic or isolation. */
export async function measureBackups(rounds: number, files = 20_000): Promise<BackupTimes | null> {
  if (NEEDS_BUBBLEWRAP.ignore || spawnSync("restic", ["version"]).status !== 0) return null;
  await using stack = new AsyncDisposableStack();
  const top = Deno.makeTempDirSync({ prefix: "muster-bench-" });
  stack.defer(() => Deno.remove(top, { recursive: true }));
  const { client, muster } = await deploy(stack, top);
  const volume = `${top}/ada/volumes/bench/files/data`;
  for (let file = 0; file < files; file++) {
    const directory = `${volume}/${Math.floor(file / FILES_PER_DIRECTORY)}`;
    Deno.mkdirSync(directory, { recursive: true });
    await Deno.writeFile(`${directory}/${file}`, randomBytes(FILE_BYTES));
  }
  const repository = `${top}/repository`;
  const restic = (...args: string[]) =>
    outputOf(["restic", "-r", repository, "--cache-dir", `${top}/cache`, ...args], top, PASSWORD);
  const reset = async () => {
    await outputOf(["sh", "-c", "rm -rf repository && sync -f ."], top);
    await restic("init");
  };
  const [alone, ours]: [Sample[], Sample[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    await reset();
    alone.push(await underWrites(client, () => restic("backup", volume)));
    await reset();
    await muster("backups", "setup", repository);
    // The schedule starts the first run within a second, and `backups run` would add another.
    await untilStatus(client, ({ progress, last }) => progress !== null || last !== null);
    ours.push(
      await underWrites(client, async () => {
        const { last } = await untilStatus(client, ({ progress }) => progress === null);
        assertEquals(last?.state, "complete", JSON.stringify(last));
      }),
    );
    await muster("backups", "off");
  }
  const summary = (samples: Sample[]) => ({
    ...medianSample(samples),
    worstWriteMs: Math.max(...samples.map(({ slowestWriteMs }) => slowestWriteMs)),
  });
  return { files, restic: summary(alone), muster: summary(ours) };
}

/** The results as text. */
export function backupsTable(times: BackupTimes | null): string {
  if (times === null) return "The backups benchmark needs restic, bubblewrap and user namespaces";
  const { files, restic, muster } = times;
  const row = (
    title: string,
    figure: keyof typeof restic,
    target: number,
  ) => [title, ...[restic[figure], muster[figure], target].map(whole)];
  return layOut([
    [
      `${whole(files * FILE_BYTES / 1e6)} MB in ${whole(files)} files, ms`,
      "restic",
      "muster",
      "target",
    ],
    row("first backup, median", "backupMs", 1.3 * restic.backupMs + 5_000),
    row("slowest key write, median", "slowestWriteMs", 250),
    row("slowest key write, all rounds", "worstWriteMs", 250),
  ]);
}

/** The volume is on the master, where its backup can delay writes the most. */
async function deploy(
  stack: AsyncDisposableStack,
  top: string,
): Promise<{ client: ClusterClient; muster(...args: string[]): Promise<string> }> {
  const main = await installedMain();
  const cluster = stack.use(new ProcessCluster(main));
  const flagsOf = (name: string) => ["--deploys", "--isolate", "--data", `${top}/${name}`];
  const first = await cluster.start("ada", undefined, "--secure", ...flagsOf("ada"));
  const token = Deno.readTextFileSync(`${top}/ada/admin.token`).trim();
  const env = { MUSTER_CLUSTERIP: first.address, MUSTER_TOKEN: token, ...PASSWORD };
  const muster = (...args: string[]) => outputOf([...installedCommand(main), ...args], top, env);
  for (const name of ["grace", "alan"]) {
    const voter = (await muster("token", "create", "--voter")).trim();
    await cluster.start(name, first, "--token", voter, ...flagsOf(name));
  }
  await muster("health", "--wait", "--may-fail", "1", "--timeout", "1m");
  const programs = { parrot: { command: "cat", protocol: "plain", minHealthyMs: 0 } };
  const file = { name: "bench", programs, volumes: { files: { path: "storage" } } };
  Deno.mkdirSync(`${top}/app`);
  Deno.writeTextFileSync(`${top}/app/services.json`, JSON.stringify(file));
  await muster("deploy", "app", "--volume-on", "ada");
  return { client: stack.use(await connect({ clusterip: [first.address], token })), muster };
}

async function underWrites(client: ClusterClient, work: () => Promise<unknown>): Promise<Sample> {
  const startedAt = performance.now();
  let [backupMs, slowestWriteMs] = [0, 0];
  const write = async () => {
    for (; backupMs === 0; await delay(WRITE_PAUSE_MS)) {
      const sentAt = performance.now();
      await client.kv.put("bench", sentAt);
      slowestWriteMs = Math.max(slowestWriteMs, performance.now() - sentAt);
    }
  };
  await Promise.all([write(), work().finally(() => backupMs = performance.now() - startedAt)]);
  return { backupMs, slowestWriteMs };
}

async function untilStatus(
  client: ClusterClient,
  holds: (status: BackupStatus) => boolean,
): Promise<BackupStatus> {
  for (;; await delay(POLL_MS)) {
    const status = await client.call<BackupStatus>(BACKUPS_SERVICE.name, { op: "status" });
    if (holds(status)) return status;
  }
}
