import { parseArgs } from "@std/cli/parse-args";
import { ProgressLine, progressTerminal } from "../../lib/cli/terminal/mod.ts";
import { MACHINE_SCENARIOS } from "./machine_scenarios.ts";
import { forgoStacks, type Outcome, Player, playHere } from "./player.ts";
import { GROUPS, type Run } from "./plays.ts";

/** Members of real nodes at the most: each keeps its links to many others. */
const MOST_NODES = 200;
/** Members of the membership machine alone at the most. */
const MOST_MACHINES = 1_000;
/** Runs at one time at the most. */
const MOST_JOBS = 256;

const NAMES = GROUPS.flatMap(({ names }) => names);

const USAGE = `Real nodes in a simulated world: one seed is one run.

  deno task sim [--seeds N] [--seed S] [--nodes N] [--scenario NAME] [--jobs N]

  --seeds N        seeds to run, from --seed on (20)
  --seed S         the first seed (1)
  --nodes N        members of each cluster (5): 3 to ${MOST_NODES}, of "machines: …" to ${MOST_MACHINES}
  --scenario NAME  one of those below; all by default
  --jobs N         runs at one time, each in its thread; by default one for each processor

${GROUPS.map(({ title, names }) => `  ${title}:  ${names.join(", ")}`).join("\n")}`;

/** What to run. */
interface Campaign {
  first: number;
  seeds: number;
  nodes: number;
  names: readonly string[];
  jobs: number;
}

function readCampaign(args: string[]): Campaign {
  const unknown: string[] = [];
  const flags = parseArgs(args, {
    string: ["seeds", "seed", "nodes", "scenario", "jobs"],
    boolean: ["help"],
    alias: { help: "h" },
    default: { seeds: "20", seed: "1", nodes: "5", jobs: `${navigator.hardwareConcurrency}` },
    unknown: (argument) => void unknown.push(argument),
  });
  if (flags["help"]) {
    console.log(USAGE);
    Deno.exit(0);
  }
  if (unknown.length > 0) fail(`There is no ${unknown.join(", ")}`);
  const scenario = flags["scenario"] as string | undefined;
  if (scenario !== undefined && !NAMES.includes(scenario)) {
    fail(`There is no scenario "${scenario}"`);
  }
  const names = scenario === undefined ? NAMES : [scenario];
  const most = names.every((name) => Object.hasOwn(MACHINE_SCENARIOS, name))
    ? MOST_MACHINES
    : MOST_NODES;
  const seeds = whole("seeds", String(flags["seeds"]), 1);
  const jobs = whole("jobs", String(flags["jobs"]), 1, MOST_JOBS);
  return {
    first: whole("seed", String(flags["seed"]), 0),
    seeds,
    nodes: whole("nodes", String(flags["nodes"]), 3, most),
    names,
    jobs: Math.min(jobs, seeds * names.length),
  };
}

function whole(flag: string, text: string, low: number, high = Number.MAX_SAFE_INTEGER): number {
  const value = Number(text);
  if (text !== "" && Number.isSafeInteger(value) && value >= low && value <= high) return value;
  const range = high === Number.MAX_SAFE_INTEGER ? `from ${low} on` : `from ${low} to ${high}`;
  return fail(`--${flag} is a whole number ${range}, not "${text}"`);
}

function fail(what: string): never {
  console.error(`${what}\n(--help says what there is)`);
  Deno.exit(2);
}

function* runsOf({ first, seeds, nodes, names }: Campaign): Generator<Run> {
  for (let seed = first; seed < first + seeds; seed++) {
    for (const name of names) yield { name, seed, nodes };
  }
}

/** Runs them all; says how many failed. */
async function run(campaign: Campaign): Promise<number> {
  const { seeds, names, jobs } = campaign;
  const startedAt = performance.now();
  let [runs, failed, simulatedMs] = [0, 0, 0];
  const progress = new ProgressLine(progressTerminal(), performance, "sim");
  const waiting = runsOf(campaign);
  const playAll = async (play: (run: Run) => Promise<Outcome>) => {
    // Not `for … of`: the first that is done would end it for the others.
    for (let next = waiting.next(); !next.done; next = waiting.next()) {
      const { name, seed, nodes } = next.value;
      progress.tell(runs, seeds * names.length, `seed ${seed}, ${name}, ${failed} failed`);
      const outcome = await play(next.value);
      runs++;
      if ("simulatedMs" in outcome) {
        simulatedMs += outcome.simulatedMs;
        continue;
      }
      failed++;
      progress[Symbol.dispose]();
      console.log(`${name}, seed ${seed}: ${outcome.failure}`);
      const flags = `--seeds 1 --seed ${seed} --nodes ${nodes} --scenario "${name}"`;
      console.log(`  deno task sim ${flags}`);
    }
  };
  if (jobs === 1) {
    forgoStacks();
    await playAll(playHere);
  } else {
    await Promise.all(Array.from({ length: jobs }, async () => {
      using player = new Player();
      await playAll((next) => player.play(next));
    }));
  }
  const tookSeconds = (performance.now() - startedAt) / 1_000;
  const simulated = simulatedMs / 1_000;
  progress[Symbol.dispose]();
  console.log(
    `${runs} runs, ${failed} failed; ` +
      `${simulated.toFixed(0)} simulated seconds in ${tookSeconds.toFixed(1)} s ` +
      `(${(simulated / tookSeconds).toFixed(0)} a second)`,
  );
  return failed;
}

if (import.meta.main) Deno.exit(await run(readCampaign(Deno.args)) > 0 ? 1 : 0);
