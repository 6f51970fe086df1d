/**
 * Starts many nodes, a few per second, on one overloaded machine (loopback only):
 *
 *     deno run --allow-all tests/prove/crowd.ts [--nodes 50] [--rate 5] [--seconds 60] [--main MAIN]
 *
 * `--seconds` after all have joined or given up, it prints how many joined, the resources per node,
 * and the running nodes that were declared dead. Then it kills one, and waits until all others have
 * noticed. Last, all leave at once. `--main` is the program of another version, for comparison.
 * It fails if a node gives up joining, is still considered dead after `--seconds`, disagrees about
 * the members or the master, misses the death, or cannot leave.
 */
import { setTimeout as delay } from "node:timers/promises";
import { connectClient } from "./crowd/connect_client.ts";
import { CrowdNode } from "./crowd/crowd_node.ts";
import { useOf } from "../support/process_use.ts";
import { flagNumber, median } from "./support/table.ts";

/** Bounds what a slip of the finger starts: a node takes 60 MB. */
const NODES_MAX = 120;
/** Milliseconds over which processor time is measured. */
const MEASURED_MS = 10_000;
/** Milliseconds for the first node to found, for all to join, and for the others to see a death. */
const PATIENCE_MS = 90_000;
const OURS = new URL("../../main.ts", import.meta.url).pathname;

const at = Deno.args.indexOf("--main");
const main = at < 0 ? OURS : String(Deno.args[at + 1]);
const count = Math.min(flagNumber("nodes", 50), NODES_MAX);
const rate = flagNumber("rate", 5);
const founder = new CrowdNode(main, "n0", "--makeMasterOnError", "--clusterip", "127.0.0.1:1");
const nodes = [founder];
const rows: [what: string, found: string][] = [];
const progress = setInterval(tellProgress, 5_000);
try {
  if (!await until(() => founder.readyAt !== undefined)) {
    throw new Error(`Nobody founds: ${founder.failure}`);
  }
  for (let number = 1; number < count; number++) {
    nodes.push(new CrowdNode(main, `n${number}`, "--clusterip", founder.address));
    await delay(1_000 / rate);
  }
  await until(() =>
    nodes.every(({ readyAt, code }) => readyAt !== undefined || code !== undefined)
  );
  const inAt = performance.now();
  let wrongUntil = inAt;
  const restMs = flagNumber("seconds", 60) * 1_000 - MEASURED_MS;
  while (performance.now() < inAt + restMs) {
    await delay(250);
    if (wronglyDead().length > 0) wrongUntil = performance.now();
  }
  const cpuSeconds = () => running().reduce((sum, { pid }) => sum + useOf(pid).cpu, 0);
  const before = cpuSeconds();
  await delay(MEASURED_MS);
  const cpuShare = (cpuSeconds() - before) / (MEASURED_MS / 1_000) / running().length;

  const ended = nodes.filter(({ code }) => code !== undefined);
  const names = new Set(running().map(({ name }) => name));
  tellJoins(ended);
  rows.push(["members, to the first", await membersOf(founder)]);
  const wrong = nodes.flatMap(({ verdicts }) => verdicts.filter((name) => names.has(name)));
  const suspicions = nodes.reduce((sum, node) => sum + node.suspicions, 0);
  const terms = Math.max(...nodes.map(({ term }) => term));
  rows.push([
    "wrong verdicts meanwhile",
    `${wrong.length}, about ${
      new Set(wrong).size
    } members; ${suspicions} suspicions; term ${terms}`,
  ]);
  const stillWrong = wronglyDead();
  rows.push([
    "run, and are dead to others",
    stillWrong.length > 0
      ? `in the end ${stillWrong.length}: ${stillWrong.slice(0, 10).join(", ")}`
      : `none from ${seconds(wrongUntil - inAt)} after the last join on`,
  ]);
  rows.push(["processor time a node", `${(cpuShare * 100).toFixed(2)} % of a core`]);
  tellMemory();
  await checkAgreement();
  await tellDeath();
  await leaveAtOnce();
  console.log([`| ${count} nodes, ${rate} a second | |`, "| --- | --- |"].join("\n"));
  for (const [what, found] of rows) console.log(`| ${what} | ${found} |`);
  for (const reason of new Set(ended.map(({ code, failure }) => `${code}: ${failure}`))) {
    console.log(`gave up: ${reason.slice(0, 400)}`);
  }
  if (ended.length > 0 || stillWrong.length > 0) Deno.exitCode = 1;
} finally {
  clearInterval(progress);
  await Promise.all(nodes.map((node) => node.end()));
}

/** A run takes minutes: whoever waits sees how far it is. */
function tellProgress(): void {
  const ready = nodes.filter(({ readyAt }) => readyAt !== undefined).length;
  const suspicions = nodes.reduce((sum, node) => sum + node.suspicions, 0);
  const term = Math.max(...nodes.map((node) => node.term));
  console.error(
    `${seconds(performance.now() - founder.startedAt)}: ${nodes.length} started, ${ready} ready, ` +
      `${wronglyDead().length} wrongly dead, ${suspicions} suspicions, term ${term}`,
  );
}

function running(): CrowdNode[] {
  return nodes.filter(({ code }) => code === undefined);
}

/** Who runs and is dead to another one that runs. */
function wronglyDead(): string[] {
  const names = new Set(running().map(({ name }) => name));
  return running().flatMap(({ name, dead }) =>
    [...dead].filter((other) => names.has(other)).map((other) => `${other} to ${name}`)
  );
}

function tellJoins(ended: readonly CrowdNode[]): void {
  const joined = nodes.filter(({ readyAt }) => readyAt !== undefined);
  const tookMs = joined.map(({ readyAt = 0, startedAt }) => readyAt - startedAt);
  const lastAt = Math.max(...joined.map(({ readyAt = 0 }) => readyAt));
  rows.push([
    "ready",
    `${joined.length} of ${count}, ${seconds(lastAt - founder.startedAt)} after the first start; ` +
    `each after ${seconds(median(tookMs))}, the slowest after ${seconds(Math.max(...tookMs))}`,
  ]);
  rows.push(["gave up joining", `${ended.length}`]);
}

async function viewOf(node: CrowdNode): Promise<{ alive: { role: string }[]; master: unknown }> {
  await using client = await connectClient(node.address);
  const { members, master } = await client.request({ type: "members" }, 10_000);
  const alive = (members as { state: string; role: string }[])
    .filter(({ state }) => state === "alive");
  return { alive, master };
}

/** How many are alive to one member, by role. */
async function membersOf(node: CrowdNode): Promise<string> {
  const { alive } = await viewOf(node);
  const roles = [...Map.groupBy(alive, ({ role }) => role)].map(([role, { length }]) =>
    `${length} ${role}`
  );
  return `${alive.length} alive: ${roles.join(", ")}`;
}

function tellMemory(): void {
  const megabytes = (bytes: number) => `${(bytes / 1e6).toFixed(0)} MB`;
  const resident = running().map(({ pid }) => useOf(pid).memory);
  const shares = running().map(({ pid }) => proportionalBytes(pid));
  const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0);
  rows.push([
    "memory a node",
    `${megabytes(sum(resident) / resident.length)} resident, ${megabytes(Math.max(...resident))} ` +
    `at the most; ${megabytes(sum(shares) / shares.length)} with its share of what is common`,
  ]);
}

/** Bytes of a process, where what it shares with others is divided by their number. */
function proportionalBytes(pid: number): number {
  const text = Deno.readTextFileSync(`/proc/${pid}/smaps_rollup`);
  return Number(/^Pss:\s+(\d+)/m.exec(text)?.[1]) * 1_024;
}

/** Kills one, and waits until all others hold it for dead. */
async function tellDeath(): Promise<void> {
  const victim = running().findLast(({ readyAt }) => readyAt !== undefined);
  if (victim === undefined || victim === founder) return;
  const killedAt = performance.now();
  await victim.end();
  const others = running().filter(({ readyAt }) => readyAt !== undefined);
  const isSeen = await until(() => others.every(({ dead }) => dead.has(victim.name)));
  if (!isSeen) Deno.exitCode = 1;
  const seen = others.filter(({ dead }) => dead.has(victim.name)).length;
  const tookMs = Math.max(...others.map(({ deathAt }) => deathAt.get(victim.name) ?? 0)) - killedAt;
  rows.push([
    "`kill -9` of one",
    isSeen
      ? `all ${seen} others list it dead after ${seconds(tookMs)}`
      : `${seen} of ${others.length} others list it dead after ${seconds(PATIENCE_MS)}`,
  ]);
}

/** Every node must list all as alive, and name the same master. */
async function checkAgreement(): Promise<void> {
  const agree = await until(async () => {
    const views = await Promise.all(running().map(viewOf));
    return views.every(({ alive, master }) =>
      alive.length === views.length && master !== null && master === views[0]?.master
    );
  });
  rows.push(["all agree on the members and the master", agree ? "yes" : "no"]);
  if (!agree) Deno.exitCode = 1;
}

async function leaveAtOnce(): Promise<void> {
  const leaving = running();
  const startedAt = performance.now();
  for (const { pid } of leaving) Deno.kill(pid, "SIGTERM");
  await until(() => running().length === 0);
  const failed = leaving.filter(({ code }) => code !== 0).length;
  rows.push(["all leave at once", `${seconds(performance.now() - startedAt)}; ${failed} failed`]);
  if (failed > 0) Deno.exitCode = 1;
}

async function until(condition: () => boolean | Promise<boolean>): Promise<boolean> {
  const giveUpAt = performance.now() + PATIENCE_MS;
  while (!await condition()) {
    if (performance.now() > giveUpAt) return false;
    await delay(20);
  }
  return true;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
