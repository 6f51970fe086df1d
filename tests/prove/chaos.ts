/**
 * Five node processes are killed, paused, restarted, partitioned or refused, and leave, join and
 * rejoin, while clients write. No acknowledged write may be lost, and the clients' history must be
 * linearizable. On Linux, the disk of one node, of the master or of every node also stalls for 0.2
 * to 10 s, half of the time with kills meanwhile. That needs cc.
 *
 *     deno run --allow-all tests/prove/chaos.ts [--minutes 2] [--clients 8] [--seed 1] [--memory] [--history FILE]
 *
 * The nodes have data directories, unless `--memory` is given: then a killed node is replaced by a
 * new one, and the next fault waits until there are five voters again. The seed determines the
 * faults and their targets, but not the processes' timing.
 *
 * `--history FILE` writes the history for an external checker, as JSON lines in order of
 * completion. Each key is a separate register that is initially absent (`null`).
 *
 * | field       | meaning                                                                         |
 * |-------------|---------------------------------------------------------------------------------|
 * | `client`    | the client, which has one operation in flight at a time                         |
 * | `op`        | `get`, `put`, `cas` or `delete`                                                 |
 * | `key`       | the register                                                                    |
 * | `value`     | the value read or written; `null`: absent. No value is written twice            |
 * | `expected`  | for a `cas`: the expected value; `null`: absent                                 |
 * | `succeeded` | if `ok`: whether a `cas` wrote, or a `delete` found the key                     |
 * | `ok`        | `true`: applied once, between `start` and `end`. `false`: never applied. `null`: unknown; it may be applied at any time after `start`, even after `end`, or never |
 * | `start`     | milliseconds, on one clock for all clients                                      |
 * | `end`       | when the reply arrived, or the client gave up                                   |
 * | `error`     | a message, unless `ok` is `true`                                                |
 *
 * `tests/linearizability/checker.ts` can check such a file. For Jepsen's checkers and Porcupine,
 * see `scripts/dev/maelstrom/README.md`.
 */
import { setTimeout as delay } from "node:timers/promises";
import { parseAddress, randomBelow, randomBetween, SeededRandom } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { AgreeingCluster } from "../support/chaos/agreeing_cluster.ts";
import { DiskStalls } from "../support/chaos/disk_stalls.ts";
import { Harm } from "./chaos/harm.ts";
import { type HistoryLine, Workload } from "../support/chaos/workload.ts";
import { checkHistory } from "../support/linearizability/checker.ts";
import type { ProcessNode } from "../support/process_cluster.ts";
import { flagNumber } from "./support/table.ts";

const NODES = 5;
/** The clients go on to new keys: to judge a key takes the longer, the longer its history. */
const KEYS_MS = 10_000;

const isDurable = !Deno.args.includes("--memory");
const at = Deno.args.indexOf("--history");
const historyFile = at < 0 ? undefined : Deno.args[at + 1];
const minutes = flagNumber("minutes", 2);
const random = new SeededRandom(flagNumber("seed", 1));
const folder = isDurable ? Deno.makeTempDirSync({ prefix: "muster-chaos-" }) : undefined;
const canStall = folder !== undefined && Deno.build.os === "linux";
const disks = canStall ? new DiskStalls(folder) : undefined;

await using cluster = await AgreeingCluster.of(NODES, NODES, folder, { isRelayed: true, disks });
const history: HistoryLine[] = [];
const file = historyFile === undefined
  ? undefined
  : Deno.openSync(historyFile, { create: true, write: true, truncate: true });
let isOver = false;
const workloads = Array.from({ length: flagNumber("clients", 8) }, (_, index) =>
  new Workload({
    name: `c${index + 1}`,
    ports: systemPorts(),
    isProgram: index % 2 === 1,
    random: new SeededRandom(randomBelow(random, 2 ** 32)),
    get keys() {
      const era = Math.floor(performance.now() / KEYS_MS);
      return [`${era}/a`, `${era}/b`, `${era}/c`, `${era}/d`];
    },
    addresses: () => cluster.nodes.map(({ listening }) => parseAddress(listening)),
    now: () => performance.now(),
    record,
    isOver: () => isOver,
    pauseMs: [0, 20],
  }).run());

const harm = new Harm(cluster, random, isDurable);
const endsAt = performance.now() + minutes * 60_000;
while (performance.now() < endsAt) {
  await delay(randomBetween(random, 1_000, 5_000));
  const done = await harm.next();
  if (Deno.stdout.isTerminal()) console.log(`${history.length} operations; ${done}`);
}
await harm.heal();
await cluster.settled(NODES, 60_000);
const healedAt = performance.now();
for (const node of cluster.nodes) await cluster.writes(node, performance.now());
console.log(`A write through each after healing: ${(performance.now() - healedAt).toFixed(0)} ms`);
isOver = true;
await Promise.all(workloads);
await readAll();
cluster.expectOneMasterATerm();

file?.close();
const lines = history.map((line) => JSON.stringify(line));
const unknown = history.filter(({ ok }) => ok === null).length;
const verdict = checkHistory(lines);
console.log(`Harm: ${harm.summary()}; ${cluster.mastersByTerm().size} terms with a master`);
console.log(`${history.length} operations on ${verdict.keys} keys, ${unknown} of unknown outcome`);
console.log(`The longest time without an acknowledged write: ${longestGapMs(history)} ms`);
console.log(`Verdict: ${verdict.verdict}`);
for (const violation of verdict.violations) console.log(JSON.stringify(violation, undefined, 2));
if (verdict.verdict !== "linearizable") console.log(`Undecided: ${verdict.undecided.join(", ")}`);
if (folder !== undefined && verdict.verdict === "linearizable") {
  await cluster[Symbol.asyncDispose]();
  Deno.removeSync(folder, { recursive: true });
}
Deno.exitCode = verdict.verdict === "linearizable" ? 0 : 1;

/** A run that ends in an error leaves what there is to judge. */
function record(line: HistoryLine): void {
  history.push(line);
  file?.writeSync(new TextEncoder().encode(`${JSON.stringify(line)}\n`));
}

/** Reads every key once more: what was acknowledged must still be there. */
async function readAll(): Promise<void> {
  const reader = cluster.through(cluster.nodes[0] as ProcessNode);
  for (const key of new Set(history.map((line) => line.key))) {
    const start = performance.now();
    const value = await reader.get(key);
    record({ client: "end", op: "get", key, value, ok: true, start, end: performance.now() });
  }
}

/** Milliseconds between two acknowledged writes, at the most. */
function longestGapMs(lines: readonly HistoryLine[]): number {
  const ends = lines.filter(({ ok, op }) => ok === true && op !== "get").map(({ end }) => end)
    .sort((a, b) => a - b);
  let longest = 0;
  // Half an hour's writes are too many for the arguments of one call.
  for (const [at, end] of ends.entries()) longest = Math.max(longest, end - (ends[at - 1] ?? end));
  return Math.round(longest);
}
