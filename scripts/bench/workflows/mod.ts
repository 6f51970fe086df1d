/**
 * Measures workflows with history beside Restate and DBOS, and what history costs plain jobs.
 * `application.mjs` is the load, and runs on Deno for every engine; `contenders.ts` starts them.
 *
 * Restate asks GitHub for its latest release whenever it starts, and has no setting against that.
 * So everything runs in a network namespace that has only loopback.
 *
 * @module
 */
import { runOffline } from "../offline.ts";
import { medianSample } from "../statistics.ts";
import { layOut, whole } from "../table.ts";
import { type Application, Contenders, installPeers } from "./contenders.ts";

const IN_FLIGHT = 64;
/** The unmeasured load before the first round, in multiples of `--seconds`. */
const WARM_UP = 4;

/** For each setup of Muster, its peer and the multiple of that peer's rate to reach. */
const TARGETS = {
  "Muster, 1 node": ["Restate, 1 node", 6],
  "Muster, 3 replicas": ["Restate, 1 node", 3],
  "Muster, PostgreSQL": ["DBOS, PostgreSQL", 2],
} as const;

/** The rate and latency of three steps, and the time of one step in a short and a long workflow. */
type WorkflowSample = { perSecond: number; p50Ms: number; step10Ms: number; step1000Ms: number };

/** Plain jobs that are put and run per second. */
type JobSample = { withoutHistory: number; withHistory: number };

/** The medians of all rounds, by contender. */
export interface WorkflowReport {
  workflows: Record<string, WorkflowSample>;
  jobs: Record<string, JobSample>;
  /** The contenders that failed during the warm-up, and so were not measured. */
  failed: string[];
}

/** Installs the peers, and runs this file in a new network namespace. */
export async function measureWorkflows(
  { seconds, rounds }: { seconds: number; rounds: number },
): Promise<WorkflowReport> {
  const directory = await Deno.makeTempDir({ prefix: "muster-bench-" });
  try {
    await installPeers(directory);
    return await runOffline(import.meta.url, { directory, seconds, rounds });
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

/** Starts all contenders, and measures them in turns. */
async function measureAll(
  directory: string,
  seconds: number,
  rounds: number,
): Promise<WorkflowReport> {
  await using stack = new AsyncDisposableStack();
  const start = new Contenders(stack, directory);
  const started = Object.entries({
    "Muster, 1 node": await start.muster(1),
    "Muster, 3 replicas": await start.muster(3),
    "Restate, 1 node": await start.restate(),
    "Muster, PostgreSQL": await start.musterOnPostgres(),
    "DBOS, PostgreSQL": await start.dbos(),
  });
  const applications: [string, Application][] = [];
  const failed: string[] = [];
  for (const [name, run] of started) {
    await run({ inFlight: IN_FLIGHT, steps: 3, seconds: WARM_UP * seconds })
      .then(() => applications.push([name, run]), () => failed.push(name));
  }
  const workflows = await inTurns("workflows", applications, rounds, async (run) => ({
    perSecond: (await run({ inFlight: IN_FLIGHT, steps: 3, seconds: 2 * seconds })).perSecond,
    p50Ms: (await run({ inFlight: 1, steps: 3, seconds: seconds / 2 })).p50Ms,
    step10Ms: (await run({ inFlight: 1, steps: 10, seconds: seconds / 2 })).stepMs,
    step1000Ms: (await run({ inFlight: 1, steps: 1_000, seconds: seconds / 2 })).stepMs,
  }));
  const ours = applications.filter(([name]) => name in TARGETS);
  for (const [, run] of ours) await measureJobs(run, seconds / 4, false);
  const jobs = await inTurns(
    "plain jobs",
    ours,
    rounds,
    (run, isReversed) => measureJobs(run, seconds / 2, isReversed),
  );
  return { workflows, jobs, failed };
}

/** The report as two tables. */
export function workflowTables({ workflows, jobs, failed }: WorkflowReport): string {
  const workflowRows = Object.entries(workflows).map(([name, sample]) => {
    const { perSecond, p50Ms, step10Ms, step1000Ms } = sample;
    const [peer, target] = name in TARGETS ? TARGETS[name as keyof typeof TARGETS] : [];
    const peerRate = peer && workflows[peer]?.perSecond;
    return [
      name,
      whole(perSecond),
      peerRate === undefined ? "-" : (perSecond / peerRate).toFixed(2),
      `${target ?? "-"}`,
      ...[p50Ms, step10Ms, step1000Ms, step1000Ms / step10Ms].map((value) => value.toFixed(2)),
    ];
  });
  const jobRows = Object.entries(jobs).map(([name, { withoutHistory, withHistory }]) => [
    name,
    ...[withoutHistory, withHistory].map(whole),
    `${whole(100 * withHistory / withoutHistory)} %`,
    "80 %",
  ]);
  const stepHeader = ["ms/step at 10", "at 1,000", "ratio"];
  return [
    [["", "workflows/s", "× peer", "target", "p50 alone ms", ...stepHeader], ...workflowRows],
    [["", "plain jobs/s", "with history", "ratio", "target"], ...jobRows],
  ].map(layOut).concat(failed.map((name) => `FAILED, see its error above: ${name}`)).join("\n\n");
}

async function measureJobs(
  run: Application,
  seconds: number,
  isHistoryFirst: boolean,
): Promise<JobSample> {
  const first = (await run({ hasHistory: isHistoryFirst, seconds })).perSecond;
  const second = (await run({ hasHistory: !isHistoryFirst, seconds })).perSecond;
  return isHistoryFirst
    ? { withoutHistory: second, withHistory: first }
    : { withoutHistory: first, withHistory: second };
}

/** The median of each application's samples. Every other round is in reverse order. */
async function inTurns<Sample extends Record<keyof Sample, number>>(
  what: string,
  applications: [name: string, run: Application][],
  rounds: number,
  measure: (run: Application, isReversed: boolean) => Promise<Sample>,
): Promise<Record<string, Sample>> {
  const turns = applications.map(([name, run]) => ({ name, run, samples: [] as Sample[] }));
  for (let round = 1; round <= rounds; round++) {
    console.error(`${what}: round ${round} of ${rounds}`);
    const isReversed = round % 2 === 0;
    for (const { run, samples } of isReversed ? turns.toReversed() : turns) {
      samples.push(await measure(run, isReversed));
    }
  }
  return Object.fromEntries(turns.map(({ name, samples }) => [name, medianSample(samples)]));
}

if (import.meta.main) {
  const { directory, seconds, rounds } = JSON.parse(Deno.args[0] ?? "");
  console.log(JSON.stringify(await measureAll(directory, seconds, rounds)));
}
