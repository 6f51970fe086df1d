/**
 * Runs an application with `standby` on three secured hosts through faults, while it writes to
 * SQLite in both journal modes, Redis, MariaDB, Git and an uploads directory. It checks that:
 *
 * - there is one writer. The exception is a host that was frozen as a whole, whose programs may
 *   write to their old files for some seconds after it wakes. Those writes are counted;
 * - every copy that is started passes each store's integrity check, and is from one moment;
 * - only a failover loses writes, none from before its `lostSince`, and the old holder keeps them;
 * - no program stays paused or outlasts its node's lease, and rounds go on without an operator.
 *
 * Two controls run an edited bundle: `without-pause` must find a corrupt copy, and `without-lease`
 * two writers. A host that is killed loses the data that it has not synced.
 *
 * With `--users`, the application is an image with `"users": "image"`, and each host has another
 * range of ids. Its process 1 and all its children call `setsid`. Every copy that is started must
 * also have its owners and modes, which the control `without-owners` breaks. By default it then
 * runs only `FULL_WITH_USERS`, since the protocol is the same. `--only` can name any other.
 *
 * With `--wait`, the application has a web program whose responses wait for the standby, in place
 * of Redis, MariaDB and Git. Visitors upload files and commit rows, which it never syncs. Then:
 *
 * - no acknowledged upload is lost. A standby that is behind never takes over by itself, and the
 *   alert says what is lost if a command promotes it;
 * - by default it runs a seeded sample of `standby/trials.ts`. The controls `without-wait` and
 *   `without-holder-sync` must lose uploads;
 * - `--only 'stall-*' --clusters 1` limits what visitors wait for a dead standby or a large upload.
 *
 *     deno run -A tests/prove/standby.ts [--short | --only NAME,…] [--seed N] [--shard I/N]
 *       [--users] [--wait] [--clusters N] [--list] [--verbose]
 *
 * Scenarios mostly wait, so two clusters run side by side unless `--clusters` says otherwise.
 *
 * By default it runs `standby/scenarios.ts` and a seeded sample of `standby/matrix.ts`. A name may
 * contain `*`, and `--list` only prints the selection. After a failure it saves the logs, and goes
 * on with a new cluster. It exits with 1 if a scenario fails, or does not hit its step in two
 * tries.
 *
 * It needs root, cc, and Debian's bubblewrap, rsync, restic, Git, Redis, MariaDB and PyMySQL.
 * `--users` also needs passt, skopeo and a static BusyBox.
 *
 * @module
 */
import { assert, assertRejects } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { messageOf, SeededRandom, shuffle } from "../../lib/base/core/mod.ts";
import { installedMain } from "../../scripts/package/installed.ts";
import { runChecked } from "./standby/checks.ts";
import { CONTROLS, editedBundle, OWNER_CONTROLS, WAIT_CONTROLS } from "./standby/controls.ts";
import { NotHit } from "./standby/gates.ts";
import { LAPTOP, type Scenario, StandbyLab } from "./standby/lab.ts";
import { MATRIX, sampleMatrix } from "./standby/matrix.ts";
import { SCENARIOS } from "./standby/scenarios.ts";
import { STALLS } from "./standby/stalls.ts";
import { sampleTrials, TRIALS } from "./standby/trials.ts";
import { NetworkLab } from "./support/network_lab.ts";
import { flagNumber } from "./support/table.ts";

type Result = "passed" | "FAILED" | "NOT HIT";

const SHORT = [
  "slow-copy",
  "unsynced-upload",
  "round-send-cut-holder+master",
  "paused-node-hangs",
  "drain-round-kill-standby",
  "move-start-freeze-holder",
  "without-pause",
];
const SHORT_WITH_USERS = ["node-crashes", "paused-node-hangs", "planned", "without-owners"];
const SHORT_WITH_WAIT = ["trial-sync-failover", "trial-save-return", "without-wait"];
/** What an image's users change: how files are copied and moved, and how programs are stopped. */
const FULL_WITH_USERS = [
  ...["planned", "restart-holder-standby", "slow-copy", "half-round-promoted"],
  ...["unsynced-upload", "emptied-volume", "node-*", "paused-*"],
  ...[
    "round-*-kill-holder",
    "round-replay-kill-standby",
    "round-send-kill-standby",
    "round-commit-kill-standby",
  ],
  ...["round-pause-freeze-holder", "round-send-cut-holder+master"],
  ...["promotion-rename-kill-standby", "move-commit-kill-holder", "restore-stop-kill-holder"],
  "without-*",
];

const flags = parseArgs(Deno.args, {
  string: ["only", "shard"],
  boolean: ["short", "list", "users", "wait", "verbose"],
});
const scenarios = { ...SCENARIOS, ...MATRIX, ...flags["wait"] ? { ...TRIALS, ...STALLS } : {} };
const controls = flags["wait"]
  ? WAIT_CONTROLS
  : { ...CONTROLS, ...flags["users"] ? OWNER_CONTROLS : {} };
const seed = flagNumber("seed", 1);
const random = new SeededRandom(seed);
const { shard, shards } = parseShard();
const names = selectNames().filter((_, index) => index % shards === shard - 1);
const clusters = Math.min(flagNumber("clusters", 2), names.length);
if (flags["list"]) {
  console.log(names.join("\n"));
  Deno.exit();
}

const main = await installedMain();
// The copies of this script then use the same bundle.
Deno.env.set("MUSTER_TEST_INSTALLED", main);
if (clusters > 1) Deno.exit(await runSideBySide() ? 0 : 1);
const network = await NetworkLab.enter();
network.add(LAPTOP);

let lab: StandbyLab | undefined;
const unproven: string[] = [];
for (const name of names) {
  let result = await attempt(name);
  if (result === "NOT HIT") result = await attempt(name);
  if (result !== "passed") unproven.push(name);
}
await closeLab();
console.log(
  unproven.length === 0
    ? `All ${names.length} scenarios of this cluster have passed`
    : `Not passed: --only ${unproven.join()}`,
);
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
  const control = controls[name];
  const scenario = scenarios[control?.scenario ?? name] as Scenario;
  if (control) await closeLab();
  try {
    if (lab === undefined) {
      lab = new StandbyLab(network, control ? await editedBundle(main, control) : main);
      lab.isVerbose = Boolean(flags["verbose"]);
      lab.hasImageUsers = Boolean(flags["users"]);
      if (flags["wait"]) lab.wait = !control?.isAsynchronous;
      if (name in STALLS) lab.pauseMs = undefined;
      lab.hasOneRealDisk = name in STALLS;
      lab.random = random;
      await lab.create();
    }
    lab.log(`scenario ${name}`);
    const outcome = runChecked(lab, scenario);
    if (!control) return print("passed", await outcome);
    const { message } = await assertRejects(() => outcome, Error, control.finding);
    await closeLab();
    return print("passed", `as expected: ${message.split("\n")[0]}`);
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
  if (flags["short"] && flags["wait"]) return SHORT_WITH_WAIT;
  if (flags["short"]) return flags["users"] ? SHORT_WITH_USERS : SHORT;
  if (flags["only"] !== undefined) return String(flags["only"]).split(",").flatMap(namesLike);
  if (flags["wait"]) return [...sampleTrials(random), ...Object.keys(controls)];
  if (flags["users"]) return FULL_WITH_USERS.flatMap(namesLike);
  const sample = shuffle(random, [...Object.keys(SCENARIOS), ...sampleMatrix(random)]);
  return [...sample, ...Object.keys(controls)];
}

function namesLike(glob: string): string[] {
  const pattern = new RegExp(`^${glob.replaceAll("+", "\\+").replaceAll("*", ".*")}$`);
  const found = Object.keys({ ...scenarios, ...controls }).filter((name) => pattern.test(name));
  assert(found.length > 0, `No scenario matches ${glob}`);
  return found;
}

function parseShard(): { shard: number; shards: number } {
  const [shard = 0, shards = 0] = String(flags["shard"] ?? "1/1").split("/").map(Number);
  const isValid = [shard, shards].every(Number.isInteger) && shard >= 1 && shard <= shards;
  assert(isValid, "--shard takes I/N, such as 1/2");
  return { shard, shards };
}

/** Divides the scenarios among copies of this script. Returns whether all have passed. */
async function runSideBySide(): Promise<boolean> {
  const statuses = await Promise.all(Array.from({ length: clusters }, (_, cluster) => {
    const own = names.filter((_, index) => index % clusters === cluster);
    const args = ["run", "-A", Deno.mainModule, "--only", own.join(), "--clusters", "1"];
    args.push("--seed", String(seed + cluster));
    for (const flag of ["users", "wait", "verbose"]) if (flags[flag]) args.push(`--${flag}`);
    return new Deno.Command(Deno.execPath(), { args }).spawn().status;
  }));
  return statuses.every(({ success }) => success);
}
