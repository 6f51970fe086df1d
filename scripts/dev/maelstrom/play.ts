/**
 * A stand-in for Maelstrom: runs node processes, partitions them repeatedly while clients send
 * requests, and checks the history.
 *
 *     deno run --allow-all scripts/dev/maelstrom/play.ts [--nodes 5] [--seconds 30] [--seed 1] [--stale] [--history DIR]
 *
 * `--stale` injects stale reads, which the checker must find. `--history` saves the history for
 * other checkers; see `README.md`.
 */
import { randomBelow, randomBetween, sample, SeededRandom } from "../../../lib/base/core/mod.ts";
import type { HistoryLine } from "../../../tests/support/chaos/workload.ts";
import { checkHistory } from "../../../tests/support/linearizability/checker.ts";
import { appendToLists, useRegisters } from "./clients.ts";
import { FalseMaelstrom } from "./false_maelstrom.ts";
import { listFaults, type TransactionLine } from "./list_append.ts";
import { flagNumber } from "../../../tests/prove/support/table.ts";
import { writeHistories } from "./jepsen_history.ts";

/** Seconds that the network stays as it is: from, to. An election fits into them. */
const CHANGE_SECONDS = [1, 4] as const;

const seed = flagNumber("seed", 1);
const random = new SeededRandom(seed);
const at = Deno.args.indexOf("--history");
const folder = at < 0 ? undefined : Deno.args[at + 1];
const stale = Deno.args.includes("--stale") ? ["--stale"] : [];
const nodes = flagNumber("nodes", 5);

await using maelstrom = await FalseMaelstrom.start({ nodes, args: ["lin-kv", ...stale], seed });
const endsAt = performance.now() + flagNumber("seconds", 30) * 1_000;
const isOver = () => performance.now() >= endsAt;
const registers: HistoryLine[] = [];
const lists: TransactionLine[] = [];
const clients = Promise.all([
  useRegisters(maelstrom, { random, perNode: 2, isOver }, registers),
  appendToLists(maelstrom, { random, perNode: 1, isOver }, lists),
]);
let cuts = 0;
while (!isOver()) {
  const leftMs = endsAt - performance.now();
  const forMs = Math.min(randomBetween(random, ...CHANGE_SECONDS) * 1_000, leftMs);
  await new Promise((resolve) => setTimeout(resolve, forMs));
  maelstrom.heal();
  if (random.next() < 0.3) continue;
  cuts++;
  const apart = 1 + randomBelow(random, Math.max(1, Math.floor(nodes / 2)));
  maelstrom.isolate(...sample(random, maelstrom.nodes, apart));
}
maelstrom.heal();
await clients;

const lines = [...registers, ...lists];
if (folder !== undefined) {
  const files = writeHistories(lines, folder);
  const text = lines.map((line) => `${JSON.stringify(line)}\n`).join("");
  Deno.writeTextFileSync(`${folder}/history.jsonl`, text);
  console.log(`${files.length} histories in ${folder}`);
}
const unknown = lines.filter(({ ok }) => ok === null).length;
const refused = lines.filter(({ ok }) => ok === false).length;
const { verdict, violations } = checkHistory(registers.map((line) => JSON.stringify(line)));
const faults = listFaults(lists);
console.log(
  `${lines.length} operations through ${cuts} cuts: ${refused} refused, ${unknown} of unknown outcome`,
);
console.log(
  `Registers: ${verdict}; lists: ${faults.length === 0 ? "no fault" : faults.join("; ")}`,
);
for (const violation of violations.slice(0, 3)) console.log(JSON.stringify(violation));
Deno.exitCode = verdict === "linearizable" && faults.length === 0 ? 0 : 1;
