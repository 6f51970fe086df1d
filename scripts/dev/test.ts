/**
 * Runs the quick tests, or with `--slow` the others, and prints their failures and a summary.
 *
 *     deno run -A scripts/dev/test.ts [--slow] [--verbose] [--shard=INDEX/COUNT] [FLAGS]
 *
 * `--verbose` also prints each test, with its time and output. `--shard=2/4` runs the second of
 * four parts of the files. Further flags go to `deno test`.
 *
 * @module
 */
import { TextLineStream } from "@std/streams/text-line-stream";
import { SLOW_TESTS } from "../../tests/slow_tests.ts";
import { bundleProgram } from "../package/bundle.ts";
import { installedMain } from "../package/installed.ts";
import { enforceDeadline } from "./test_deadline.ts";
import { failuresAndSummary } from "./test_output.ts";
import {
  findTests,
  groupTests,
  isAmong,
  LATER_WAITING_TESTS,
  PAUSE_TESTS,
  SERIAL_TESTS,
  shardOf,
  SIMULATED_TESTS,
  WAITING_TESTS,
} from "./test_plan.ts";

const isSlow = Deno.args.includes("--slow");
// The filter of the output knows only Deno's default reporter.
const isVerbose = Deno.args.some((flag) => /^--(verbose|reporter|junit-path)/.test(flag));
const shard = Deno.args.find((flag) => flag.startsWith("--shard="))?.split("=")[1] ?? "1/1";
const flags = Deno.args.filter((flag) => !/^--(slow$|verbose$|shard=)/.test(flag));

/**
 * Test files per core: many tests wait for a clock or another process. Slow tests get fewer, since
 * they start more processes, and other sets run beside them.
 */
const JOBS_PER_CORE = isSlow ? 1.5 : 2;
/** The time limit of each `deno test`: about three times its duration on two cores, or more. */
const RUN_TIMEOUT_MS = (isSlow ? 60 : 15) * 60_000;

const CORES = navigator.hardwareConcurrency;
const JOBS = Deno.env.get("DENO_JOBS") ?? String(Math.ceil(CORES * JOBS_PER_CORE));
const DENO_TEST = [Deno.execPath(), "test", "-A", "--no-check", "--parallel", ...flags];

/** How one `deno test` runs. */
interface RunOptions {
  /** How many files run at once. */
  readonly jobs: number | string;
  readonly env?: Readonly<Record<string, string>>;
  /** Whether it takes only the CPU time that the other runs leave. */
  readonly isLowPriority?: boolean;
}

/** The outcome of a `deno test` whose output was held back. */
interface BackgroundRun {
  readonly success: boolean;
  readonly lines: readonly string[];
}

const suite = findTests("tests").filter((file) => isAmong(file, SLOW_TESTS) === isSlow);
const files = shardOf(suite, shard);
if (!isVerbose) console.log(`Running ${files.length} test files; --verbose lists each test`);
// After Ctrl-C this process stays, to print the runs' lists of pending tests.
const interruption = new AbortController();
Deno.addSignalListener("SIGINT", () => interruption.abort());
const directory = await Deno.makeTempDir({ prefix: "muster-tests-" });
try {
  Deno.exitCode = await (isSlow ? runSlow() : runQuick()) ? 0 : 1;
} finally {
  await Deno.remove(directory, { recursive: true });
}

async function runQuick(): Promise<boolean> {
  const serial = files.filter((file) => isAmong(file, SERIAL_TESTS));
  const others = files.filter((file) => !serial.includes(file));
  const { alone, groups } = groupTests(others, Deno.readTextFileSync);
  const root = new URL("../../", import.meta.url);
  for (const [name, members] of groups) {
    const imports = members.map((file) => `import ${JSON.stringify(new URL(file, root))};\n`);
    await Deno.writeTextFile(`${directory}/${name}_test.js`, imports.join(""));
  }
  const beside = runInBackground(serial, { jobs: 1 });
  const success = await runTests([...alone, directory], { jobs: JOBS }, console.log);
  return report(await beside) && success;
}

/** Runs three sets of tests side by side, so that no core idles while tests wait. */
async function runSlow(): Promise<boolean> {
  // One at a time: with an empty cache, concurrent bundlers race to install esbuild.
  await bundleProgram(directory, "");
  const installed = await installedMain();
  const env = { MUSTER_TEST_MAIN: `${directory}/main.js`, MUSTER_TEST_INSTALLED: installed };
  const among = (paths: readonly string[]): string[] =>
    files.filter((file) => isAmong(file, paths));
  const waiting = among([...WAITING_TESTS, ...SERIAL_TESTS]);
  const simulated = among(SIMULATED_TESTS);
  const planned = [...waiting, ...LATER_WAITING_TESTS, ...simulated, ...PAUSE_TESTS];
  const others = files.filter((file) => !planned.includes(file));
  const waited = runInBackground(waiting, { jobs: 1, env });
  const beside = [
    waited,
    waited.then(() => runInBackground(among(LATER_WAITING_TESTS), { jobs: 1, env })),
    runInBackground(simulated, { jobs: CORES, isLowPriority: true }),
  ];
  let success = true;
  for (const set of [among(PAUSE_TESTS), others]) {
    if (!await runTests(set, { jobs: JOBS, env }, console.log)) success = false;
  }
  return (await Promise.all(beside)).map(report).every(Boolean) && success;
}

/** Runs tests without printing, so that the reports of concurrent runs do not mix. */
async function runInBackground(
  paths: readonly string[],
  options: RunOptions,
): Promise<BackgroundRun> {
  const lines: string[] = [];
  const success = await runTests(paths, options, (line) => lines.push(line));
  return { success, lines };
}

/** Prints the output of a run, and returns whether it passed. */
function report({ lines, success }: BackgroundRun): boolean {
  for (const line of lines) console.log(line);
  return success;
}

/** Runs one `deno test`, and returns whether it passed. */
async function runTests(
  paths: readonly string[],
  options: RunOptions,
  print: (line: string) => void,
): Promise<boolean> {
  // A shard may have no file of a set, and without paths Deno would run every test.
  if (paths.length === 0) return true;
  if (interruption.signal.aborted) return false;
  const nice = options.isLowPriority ? ["nice", "-n", "19"] : [];
  const [program = "", ...args] = [...nice, ...DENO_TEST, ...paths];
  const env = { ...options.env, DENO_JOBS: String(options.jobs) };
  const run = new Deno.Command(program, { args, env, stdout: "piped" }).spawn();
  const deadline = AbortSignal.timeout(RUN_TIMEOUT_MS);
  const ended = enforceDeadline(run, AbortSignal.any([deadline, interruption.signal]));
  const lines = run.stdout.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream());
  for await (const line of isVerbose ? lines : failuresAndSummary(lines)) print(line);
  await ended;
  if (deadline.aborted) console.error("A test run was interrupted at its time limit");
  const { success, signal } = await run.status;
  if (signal !== null) console.error(`A test run was ended by ${signal}`);
  return success;
}
