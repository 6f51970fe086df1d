/**
 * Runs an application with `standby` on three secured hosts through faults, while it writes to
 * SQLite in both journal modes, Redis, MariaDB, Git and an uploads directory. It checks that:
 *
 * - there is one writer. The exception is a host that was frozen as a whole, whose programs may
 *   write to their old files for some seconds after it wakes. Those writes are counted;
 * - every copy that is started passes each store's integrity check, and is from one moment;
 * - only a failover loses writes, none from before its `lostSince`, and the old holder keeps them;
 * - no program stays paused, and rounds go on without an operator.
 *
 * The scenario `control` turns the pause off, and must find a corrupt copy. A host that is killed
 * keeps its page cache, so this tests no fsync.
 *
 *     deno run -A scripts/prove/standby.ts [--short | --only NAME,…] [--seed N] [--shard I/N]
 *       [--list] [--verbose]
 *
 * By default it runs `standby/scenarios.ts` and a seeded sample of `standby/matrix.ts`. A name may
 * contain `*`, and `--list` only prints the selection. After a failure it saves the logs, and goes
 * on with a new cluster. It exits with 1 if a scenario fails, or does not hit its step in two
 * tries.
 *
 * It needs root, and Debian's bubblewrap, rsync, restic, Git, Redis, MariaDB and PyMySQL.
 *
 * @module
 */
import { assert } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { messageOf, SeededRandom, shuffle } from "../../lib/base/core/mod.ts";
import { installedMain } from "../package/installed.ts";
import { runChecked } from "./standby/checks.ts";
import { runControl, withoutPause } from "./standby/control.ts";
import { NotHit } from "./standby/gates.ts";
import { LAPTOP, StandbyLab } from "./standby/lab.ts";
import { MATRIX, sampleMatrix } from "./standby/matrix.ts";
import { SCENARIOS } from "./standby/scenarios.ts";
import { NetworkLab } from "./support/network_lab.ts";
import { flagNumber } from "./support/table.ts";

type Result = "passed" | "FAILED" | "NOT HIT";

const CONTROL = "control";
const ALL = { ...SCENARIOS, ...MATRIX };
const SHORT = [
  "slow-copy",
  "round-send-cut-holder+master",
  "paused-node-hangs",
  "drain-round-kill-standby",
  "move-start-freeze-holder",
  CONTROL,
];

const flags = parseArgs(Deno.args, {
  string: ["only", "shard"],
  boolean: ["short", "list", "verbose"],
});
const seed = flagNumber("seed", 1);
const names = shardOf(selectNames());
if (flags["list"]) {
  console.log(names.join("\n"));
  Deno.exit();
}

const main = await installedMain();
// The copy of this script inside the lab then uses the same bundle.
Deno.env.set("MUSTER_TEST_INSTALLED", main);
const network = await NetworkLab.enter();
network.add(LAPTOP);
console.log(`${names.length} scenarios, seed ${seed}`);

let lab: StandbyLab | undefined;
const unproven: string[] = [];
for (const name of names) {
  let result = await attempt(name);
  if (result === "NOT HIT") result = await attempt(name);
  if (result !== "passed") unproven.push(name);
}
await closeLab();
console.log(unproven.length === 0 ? "Passed" : `Not passed: --only ${unproven.join()}`);
Deno.exit(unproven.length === 0 ? 0 : 1);

/** Runs a scenario, and prints its result. Only one that passes leaves its cluster to the next. */
async function attempt(name: string): Promise<Result> {
  const startedAt = Date.now();
  const print = (result: Result, details: string): Result => {
    console.log(
      `${result} ${name} in ${Math.round((Date.now() - startedAt) / 1_000)} s: ${details}`,
    );
    return result;
  };
  const scenario = ALL[name];
  if (name === CONTROL) await closeLab();
  try {
    if (lab === undefined) {
      lab = new StandbyLab(network, name === CONTROL ? await withoutPause(main) : main);
      lab.isVerbose = Boolean(flags["verbose"]);
      await lab.create();
    }
    lab.log(`scenario ${name}`);
    const details = scenario ? await runChecked(lab, scenario) : await runControl(lab);
    if (name === CONTROL) await closeLab();
    return print("passed", details);
  } catch (thrown) {
    const error = lab?.witness.violation ?? thrown;
    const logs = await Deno.makeTempDir({ prefix: `muster-standby-${name}-` });
    await lab?.saveLogs(logs);
    await closeLab();
    return print(
      error instanceof NotHit ? "NOT HIT" : "FAILED",
      `${messageOf(error)}\n  see ${logs}`,
    );
  }
}

async function closeLab(): Promise<void> {
  await lab?.[Symbol.asyncDispose]();
  lab = undefined;
}

function selectNames(): string[] {
  if (flags["short"]) return SHORT;
  if (flags["only"] !== undefined) return String(flags["only"]).split(",").flatMap(namesLike);
  const random = new SeededRandom(seed);
  return [...shuffle(random, [...Object.keys(SCENARIOS), ...sampleMatrix(random)]), CONTROL];
}

function namesLike(glob: string): string[] {
  const pattern = new RegExp(`^${glob.replaceAll("+", "\\+").replaceAll("*", ".*")}$`);
  const found = [...Object.keys(ALL), CONTROL].filter((name) => pattern.test(name));
  assert(found.length > 0, `No scenario matches ${glob}`);
  return found;
}

function shardOf(all: readonly string[]): string[] {
  const [, shard = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(String(flags["shard"] ?? "1/1"))
    ?.map(Number) ?? [];
  assert(shard >= 1 && shard <= count, "--shard takes I/N, such as 1/2");
  return all.filter((_, index) => index % count === shard - 1);
}
