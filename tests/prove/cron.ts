/**
 * Programs with `cron` on three secured hosts, while the master, the running member, or one that is
 * both is killed, cut off silently or frozen. No occurrence may run twice or overlap another, and
 * each must have a recorded outcome. It needs root.
 *
 *     deno run -A tests/prove/cron.ts [--postgres] [--short]
 *
 * `--short` only cuts off a member that is both, and then single links.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { CRON_LEASE_MS } from "../../lib/hosting/apps/cron/limits.ts";
import { readRecord } from "../../lib/hosting/apps/cron/run_record.ts";
import {
  cronName,
  type JobInfo,
  type ScheduleInfo,
} from "../../lib/messaging/queues/protocol/mod.ts";
import { DatabaseServer } from "../support/database_server.ts";
import { isAlive } from "../support/is_alive.ts";
import { secondsUntil } from "../support/polling.ts";
import { DeployedShop } from "./support/deployed_shop.ts";
import { DATABASE_HOSTS, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { VOTER_NAMES } from "./support/secured_voters.ts";

/**
 * Adds its start to the file `$1`, and whether a process of another run still holds the lock. It
 * then works for `$2` seconds, under `timeout`, which leaves the process group.
 */
const JOB = `exec 9>> "$1"; flock -n 9 && state=alone || state=overlaps
echo "$(date +%s%3N) $$ $state $PWD" >&9; timeout 2h sleep "$2"; exit`;
/** Seconds of a run: `long` is running in every fault, and `short` may be in any phase. */
const SECONDS = { long: 3_600, short: 0.5 };
type Program = keyof typeof SECONDS;
const PROGRAMS = Object.keys(SECONDS) as Program[];

const lab = await NetworkLab.enter();
await using database = Deno.args.includes("--postgres")
  ? await DatabaseServer.start("postgres")
  : undefined;
const url = await database?.expose(DATABASE_HOSTS.postgres);
await using shop = await DeployedShop.prepare(lab, url === undefined ? [] : ["--queues", url]);
const { voters, directory } = shop;
await shop.deploy(Object.fromEntries(PROGRAMS.map((name) => {
  Deno.writeTextFileSync(`${directory}/${name}`, "");
  const command = ["sh", "-c", JOB, "sh", `${directory}/${name}`, `${SECONDS[name]}`];
  return [name, { command, cron: "* * * * * *" }];
})));
const scheduleOf = (program: Program) => voters.admin.schedule(cronName("shop", program));
const queueOf = (program: Program) => voters.admin.queue(cronName("shop", program));

/** What the processes themselves have written. */
function startsOf(program: Program) {
  return Deno.readTextFileSync(`${directory}/${program}`).split("\n").slice(0, -1).map((line) => {
    const [at, pid, state, cwd = ""] = line.split(" ");
    assertEquals(state, "alone", `${program}: ${line}`);
    const member = VOTER_NAMES.findIndex((name) => cwd.startsWith(`${directory}/${name}/`));
    return { at: Number(at), pid: Number(pid), member };
  });
}

/** Returns how to repair the fault. */
type Fault = (victim: number, master: number) => (() => unknown) | Promise<() => unknown>;

let byHand = 0;

async function inflict(
  target: "master" | "runner" | "master and runner",
  what: string,
  fault: Fault,
  isLost = target !== "master",
): Promise<void> {
  await secondsUntil("a run starts", () => startsOf("long").some(({ pid }) => isAlive(pid)));
  const starts = startsOf("long");
  const { member: runner, pid } = starts.at(-1)!;
  const master = target === "master and runner" ? runner : (runner + 1) % 3;
  await secondsUntil("the master moves", async () => {
    await shop.command(["transfer", VOTER_NAMES[master]!]).output();
    return await voters.master() === master;
  });
  // A run that is already waiting starts at the earliest moment.
  if (isLost && target === "runner") await scheduleOf("long").run().then(() => byHand++);
  await delay(Math.random() * 3_000);
  const repair = await fault(target === "master" ? master : runner, master);
  let outcome = "the run goes on";
  if (isLost) {
    const [gone, next] = await Promise.all([
      secondsUntil("the run is killed", () => !isAlive(pid)),
      secondsUntil("the next run starts", () => startsOf("long").length > starts.length),
    ]);
    outcome = `the run is killed after ${gone} s, and the next starts after ${next} s`;
  } else {
    await delay(CRON_LEASE_MS + 2_000);
    assert(isAlive(pid), `The ${target} ${what}: the run was interrupted`);
  }
  await repair();
  await voters.master();
  console.log(`The ${target} ${what}: ${outcome}`);
}

/** Compares the cluster's records with the processes that ran. */
async function check(program: Program, first: ScheduleInfo): Promise<void> {
  const queue = queueOf(program);
  const { next, runs, misses } = await scheduleOf(program).show();
  const requested = program === "long" ? byHand : 0;
  assertEquals(
    runs + misses - first.runs - first.misses - requested,
    (next! - first.next!) / 1_000,
  );
  const paused = await scheduleOf(program).pause();
  await secondsUntil("all runs end", async () => {
    const { pid } = startsOf(program).at(-1)!;
    if (program === "long" && isAlive(pid)) Deno.kill(pid);
    const { ready, delayed, running } = (await queue.show()).counts;
    return ready + delayed + running === 0;
  });
  const jobs: JobInfo[] = [];
  for (let page = await queue.peek({ state: "done" });;) {
    jobs.push(...page.jobs);
    if (!page.next) break;
    page = await queue.peek({ state: "done", after: page.next });
  }
  assertEquals(jobs.length, paused.runs);
  assertEquals(new Set(jobs.map(({ schedule }) => schedule?.at)).size, jobs.length);
  const records = jobs.map(({ result }) => readRecord(result)!)
    .sort((a, b) => a.startedAt - b.startedAt);
  const starts = startsOf(program);
  // Each process belongs to the last start that its member recorded before it.
  const owners = new Set(
    starts.map(({ at, member }) =>
      records.findLast((each) => each.startedAt <= at && each.member === VOTER_NAMES[member])
    ),
  );
  assert(!owners.has(undefined) && owners.size === starts.length, "A run has no record of its own");
  for (const record of records) {
    assert(record.state !== "running" && (owners.has(record) || record.state === "unknown"));
  }
  const states = Object.entries(Object.groupBy(records, ({ state }) => state))
    .map(([state, all]) => `${all.length} ${state}`).join(", ");
  console.log(`${program}: ${starts.length} processes; ${states}, ${paused.misses} skipped`);
}

const firsts = await Promise.all(PROGRAMS.map((program) => scheduleOf(program).show()));
const cut = (victim: number, ...from: string[]) => lab.cut(MEMBER_HOSTS[victim]!, from);
if (Deno.args.includes("--short")) {
  await inflict("master and runner", "is cut off", (at) => cut(at, "all"));
} else {
  for (const target of ["master", "runner", "master and runner"] as const) {
    await inflict(target, "is killed", (at) => voters.kill(at).then(() => () => voters.start(at)));
    await inflict(target, "is cut off", (at) => cut(at, "all"));
    await inflict(target, "is frozen", (at) => shop.freeze(at));
  }
}
// Without one link, it renews its lease through another member.
await inflict("runner", "loses the master", (at, master) => cut(at, MEMBER_HOSTS[master]!), false);
if (database) {
  await inflict("runner", "loses PostgreSQL", (at) => cut(at, DATABASE_HOSTS.postgres), false);
}
for (const [at, first] of firsts.entries()) await check(PROGRAMS[at]!, first);
