/**
 * Sends a thousand calls a second while workers and members are killed, reloaded and restarted.
 * There are three members, each with services in Python, JavaScript and `jq`.
 *
 *     deno run --allow-all tests/prove/serving.ts [--rate 1000] [--times 5] [--only PART]
 *
 * Parts: nothing, worker, member, master, reload, config, restart. Workers record the calls that
 * they run, and none may run twice. Takes two minutes. Exits with 1 if a guarantee is violated.
 */
import { setTimeout as delay } from "node:timers/promises";
import { run } from "../support/process_cluster.ts";
import { CallLoad, type LoadReport } from "./serving/call_load.ts";
import { ServingCluster } from "./serving/serving_cluster.ts";
import { flagNumber } from "./support/table.ts";

const NAMES = ["ada", "bob", "eve"];
/** Milliseconds between two deaths, so that each finds everything at work again. */
const GAP_MS = 1_000;
/** A kill fails only the calls in flight, which are far fewer than this share. */
const FAILED_SHARE_MAX = 0.1;
const times = flagNumber("times", 5);
const broken: string[] = [];

await using cluster = await ServingCluster.start(...NAMES);
const addresses = [...cluster.addresses.values()];
const load = await CallLoad.connect(addresses, ServingCluster.SERVICES, flagNumber("rate", 1_000));

/** What is done under load, and whether it may cost calls: those that were under way then. */
const PARTS: Record<
  string,
  [what: string, mayCost: boolean, act: (turn: number) => Promise<void>]
> = {
  nothing: ["nothing happens", false, () => Promise.resolve()],
  worker: ["kill -9 a worker", true, killWorker],
  member: ["kill -9 a member that does not lead", true, killMember],
  master: ["kill -9 the master", true, async () => await replace(await cluster.master())],
  reload: ["muster reload, of every service", false, reload],
  config: ["muster reload --config, all programs are others", false, reloadConfig],
  restart: ["restart the members, one after another", false, restart],
};

async function killWorker(turn: number): Promise<void> {
  const service = ServingCluster.SERVICES[turn % ServingCluster.SERVICES.length] as string;
  await cluster.killWorker(NAMES[turn % NAMES.length] as string, service);
}

async function killMember(turn: number): Promise<void> {
  const master = await cluster.master();
  const others = NAMES.filter((name) => name !== master);
  await replace(others[turn % others.length] as string);
}

/** Kills a member, and starts it again when the others had time to miss it. */
async function replace(name: string): Promise<void> {
  await cluster.kill(name);
  await delay(GAP_MS);
  await cluster.begin(name);
}

async function reload(): Promise<void> {
  for (const service of ServingCluster.SERVICES) {
    const { code, err } = await run("reload", service, "--clusterip", addresses.join());
    if (code !== 0) broken.push(`muster reload ${service} ended with ${code}: ${err}`);
  }
}

async function reloadConfig(): Promise<void> {
  await cluster.write(2);
  for (const address of addresses) {
    const { code, err } = await run("reload", "--config", "--clusterip", address);
    if (code !== 0) broken.push(`muster reload --config ended with ${code}: ${err}`);
  }
}

async function restart(): Promise<void> {
  for (const name of NAMES) {
    await cluster.leave(name);
    await cluster.begin(name);
  }
}

function row(what: string, turns: number, report: LoadReport, ranTwice: number): string {
  const { calls, failed, unknown, slowestMs } = report;
  const codes = Object.entries(failed).map(([code, count]) => `${count} ${code}`).join(", ");
  const cells = [what, turns, calls, codes || "0", unknown, ranTwice, `${slowestMs.toFixed(0)} ms`];
  return `| ${cells.join(" | ")} |`;
}

const at = Deno.args.indexOf("--only");
const only = at < 0 ? undefined : Deno.args[at + 1];
if (only !== undefined && !Object.hasOwn(PARTS, only)) {
  console.error(`--only takes one of: ${Object.keys(PARTS).join(", ")}`);
  Deno.exit(2);
}
console.log("| under load | times | calls | failed | of these unknown | ran twice | slowest |");
console.log("|---|---|---|---|---|---|---|");
for (const [name, [what, mayCost, act]] of Object.entries(PARTS)) {
  if (only !== undefined && only !== name) continue;
  const turns = ["reload", "config", "restart"].includes(name) ? 1 : times;
  const report = await load.during(async () => {
    await delay(GAP_MS);
    for (let turn = 0; turn < turns; turn++) {
      await act(turn);
      await delay(GAP_MS);
    }
  });
  const ranTwice = await cluster.ranTwice();
  console.log(row(what, turns, report, ranTwice.length));
  const failed = Object.values(report.failed).reduce((sum, count) => sum + count, 0);
  if (ranTwice.length > 0) broken.push(`${what}: ${ranTwice.length} calls ran twice`);
  if (report.failed["TIMEOUT"] !== undefined) broken.push(`${what}: calls did not end`);
  if (report.failed["WRONG_ANSWER"] !== undefined) broken.push(`${what}: wrong replies`);
  const allowed = mayCost ? report.calls * FAILED_SHARE_MAX : 0;
  if (failed > allowed) broken.push(`${what}: ${failed} calls failed`);
}
await load.close();
for (const what of broken) console.log(`BROKEN: ${what}`);
Deno.exitCode = broken.length > 0 ? 1 : 0;
