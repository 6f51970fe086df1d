/**
 * Runs the quick tests, or with `--slow` the others, and prints their failures and a summary.
 *
 *     deno run -A scripts/dev/test.ts [--slow] [--verbose] [--shard=INDEX/COUNT] [FLAGS]
 *
 * `--verbose` also prints each test, with its time and output. `--shard=2/4` runs the second of
 * four parts of the files. Further flags go to each batch's `deno test`.
 *
 * @module
 */
import "../../tests/support/own_state.ts";
import { bundleProgram } from "../package/bundle.ts";
import { installedMain } from "../package/installed.ts";
import { type BatchResult, runBatch } from "./test_batch.ts";
import { failuresIn, totalOf } from "./test_output.ts";
import { findTests, isSlowTest, planSlowTests, shardOf, splitRoundRobin } from "./test_plan.ts";
import { type PoolOptions, runInPool } from "./test_pool.ts";

const isSlow = Deno.args.includes("--slow");
// Only the output of Deno's default reporter can be shortened.
const isVerbose = Deno.args.some((flag) => /^--(verbose|reporter)/.test(flag));
const shard = Deno.args.find((flag) => flag.startsWith("--shard="))?.split("=")[1] ?? "1/1";
const denoFlags = Deno.args.filter((flag) => !/^--(slow$|verbose$|shard=)/.test(flag));

/** Batches that run at once, per core: many tests wait for a clock or another process. */
const JOBS_PER_CORE = 2;
const JOBS = Number(Deno.env.get("DENO_JOBS") ?? navigator.hardwareConcurrency * JOBS_PER_CORE);
/** Slow batches that run at once while the cores are partly idle, unless `DENO_JOBS` is set. */
const MOST_JOBS = Deno.env.has("DENO_JOBS") ? JOBS : 2 * JOBS;
/** The time limit of a suite: well over its duration on two cores, but within CI's own limit. */
const SUITE_TIMEOUT_MS = (isSlow ? 70 : 15) * 60_000;
/** How long an interrupted suite waits for its batches: longer than they get to exit. */
const INTERRUPTED_EXIT_MS = 15_000;
/**
 * Only simulations run the same code long enough for V8's top-tier compiler to pay off. A larger
 * young generation saves collections of the tests' short-lived objects.
 */
const SHORT_RUN_FLAGS = ["--v8-flags=--no-turbofan,--min-semi-space-size=32"];

if (!Number.isInteger(JOBS) || JOBS < 1) throw new RangeError("DENO_JOBS takes a positive integer");
const suite = findTests("tests").filter((file) => isSlowTest(file) === isSlow);
const files = shardOf(suite, shard);
console.log(`Running ${files.length} test files${isVerbose ? "" : "; --verbose lists each test"}`);

// After Ctrl-C this process stays, to print the lists of pending tests.
const interruption = new AbortController();
for (const name of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(name, () => interruption.abort());
}
const deadline = AbortSignal.timeout(SUITE_TIMEOUT_MS);
const signal = AbortSignal.any([deadline, interruption.signal]);
signal.addEventListener("abort", () => {
  // A bundler may hang, or an orphan may keep a batch's output open.
  Deno.unrefTimer(setTimeout(() => Deno.exit(printTotal()), INTERRUPTED_EXIT_MS));
});

const results: BatchResult[] = [];
const directory = await Deno.makeTempDir({ prefix: "muster-tests-" });
try {
  await (isSlow ? runSlow() : runBatches(splitRoundRobin(files, JOBS), { jobs: JOBS }));
} finally {
  await Deno.remove(directory, { recursive: true });
}
// The deadline's timer would keep this process alive.
Deno.exit(printTotal());

/** Runs three sets of tests side by side, so that no core idles while tests wait. */
async function runSlow(): Promise<void> {
  // One at a time: with an empty cache, concurrent bundlers race to install esbuild.
  await bundleProgram(directory, "");
  const installed = await installedMain();
  const env = { MUSTER_TEST_MAIN: `${directory}/main.js`, MUSTER_TEST_INSTALLED: installed };
  const { first, main, waiting, simulated } = planSlowTests(files);
  await Promise.all([
    runBatches(first, { jobs: 1, env })
      .then(() => runBatches(main, { jobs: JOBS, mostJobs: MOST_JOBS, env })),
    runBatches(waiting, { jobs: 1, env }),
    runBatches(simulated, { jobs: JOBS, isSimulation: true }),
  ]);
}

/** Starts the batches in their order, and prints each one's outcome. */
async function runBatches(
  batches: readonly (readonly string[])[],
  { env = {}, isSimulation = false, ...pool }: PoolOptions & {
    env?: Record<string, string>;
    isSimulation?: boolean;
  },
): Promise<void> {
  const flags = isSimulation ? denoFlags : [...SHORT_RUN_FLAGS, ...denoFlags];
  const options = { directory, flags, env, isLowPriority: isSimulation, signal };
  await runInPool(batches, pool, async (batch) => {
    if (signal.aborted || batch.length === 0) return;
    const result = await runBatch(batch, options);
    results.push(result);
    printBatch(batch, result);
  });
}

function printBatch(batch: readonly string[], { hasPassed, status, lines }: BatchResult): void {
  if (isVerbose) console.log([`Batch: ${batch.join(" ")}`, ...lines].join("\n"));
  else if (!hasPassed) console.log(failuresIn(lines).join("\n"));
  if (hasPassed) return;
  const ending = status.signal ?? `exit code ${status.code}`;
  console.log(`FAILED: the batch that starts with ${batch[0]} (${ending}, DENO_JOBS=${JOBS})`);
}

/** Prints the line that `.ci/run` counts, and returns the exit code. */
function printTotal(): number {
  if (deadline.aborted) console.log("The tests were interrupted at their time limit");
  const hasPassed = !signal.aborted && results.every((result) => result.hasPassed);
  const total = totalOf(results.map(({ lines }) => lines));
  const seconds = Math.round(performance.now() / 1000);
  console.log(`Tests ${hasPassed ? "ok" : "FAILED"}: ${total} (${seconds} s)`);
  return hasPassed ? 0 : 1;
}
