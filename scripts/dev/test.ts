/**
 * Runs the quick tests, or with `--slow` the others. Further flags go to `deno test`.
 *
 *     deno run -A scripts/dev/test.ts [--slow] [FLAGS]
 *
 * @module
 */
import { SLOW_TESTS } from "../../tests/slow_tests.ts";
import { bundleProgram } from "../package/bundle.ts";
import { installedMain } from "../package/installed.ts";
import { enforceDeadline } from "./test_deadline.ts";
import {
  findTests,
  groupTests,
  isAmong,
  LATER_WAITING_TESTS,
  PAUSE_TESTS,
  SERIAL_TESTS,
  SIMULATED_TESTS,
  WAITING_TESTS,
} from "./test_plan.ts";

const isSlow = Deno.args[0] === "--slow";
/**
 * Test files per core: many tests wait for a clock or another process. Slow tests get fewer, since
 * they start more processes, and other sets run beside them.
 */
const JOBS_PER_CORE = isSlow ? 1.5 : 2;
/** The time limit of each `deno test`: about three times its duration on two cores, or more. */
const RUN_TIMEOUT_MS = (isSlow ? 60 : 15) * 60_000;

const CORES = navigator.hardwareConcurrency;
const JOBS = Deno.env.get("DENO_JOBS") ?? String(Math.ceil(CORES * JOBS_PER_CORE));
const flags = Deno.args.slice(isSlow ? 1 : 0);
const DENO_TEST = [Deno.execPath(), "test", "-P", "--no-check", "--parallel", ...flags];

const files = findTests("tests").filter((file) => isAmong(file, SLOW_TESTS) === isSlow);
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
  const beside = start([...DENO_TEST, ...serial], { DENO_JOBS: "1" }, "piped").output();
  const { success } = await start([...DENO_TEST, ...alone, directory], { DENO_JOBS: JOBS }).status;
  return report(await beside) && success;
}

/** Runs three sets of tests side by side, so that no core idles while tests wait. */
async function runSlow(): Promise<boolean> {
  // One at a time: with an empty cache, concurrent bundlers race to install esbuild.
  await bundleProgram(directory, "");
  const installed = await installedMain();
  const env = { MUSTER_TEST_MAIN: `${directory}/main.js`, MUSTER_TEST_INSTALLED: installed };
  const waiting = files.filter((file) => isAmong(file, [...WAITING_TESTS, ...SERIAL_TESTS]));
  const simulated = files.filter((file) => isAmong(file, SIMULATED_TESTS));
  const planned = [...waiting, ...LATER_WAITING_TESTS, ...simulated, ...PAUSE_TESTS];
  const others = files.filter((file) => !planned.includes(file));
  const runSerially = (set: readonly string[]): Promise<Deno.CommandOutput> =>
    start([...DENO_TEST, ...set], { ...env, DENO_JOBS: "1" }, "piped").output();
  const waited = runSerially(waiting);
  const simulate = ["nice", "-n", "19", ...DENO_TEST, ...simulated];
  const beside = [
    waited,
    waited.then(() => runSerially(LATER_WAITING_TESTS)),
    start(simulate, { DENO_JOBS: String(CORES) }, "piped").output(),
  ];
  let success = true;
  for (const set of [PAUSE_TESTS, others]) {
    const status = await start([...DENO_TEST, ...set], { ...env, DENO_JOBS: JOBS }).status;
    success &&= status.success;
  }
  return (await Promise.all(beside)).map(report).every(Boolean) && success;
}

/** Prints the output of a run, and returns whether it passed. */
function report({ stdout, success }: Deno.CommandOutput): boolean {
  console.log(new TextDecoder().decode(stdout));
  return success;
}

function start(
  [program = "", ...args]: readonly string[],
  env: Record<string, string>,
  stdout: "inherit" | "piped" = "inherit",
): Deno.ChildProcess {
  const run = new Deno.Command(program, { args, env, stdout }).spawn();
  const deadline = AbortSignal.timeout(RUN_TIMEOUT_MS);
  void enforceDeadline(run, deadline).then(() => {
    if (deadline.aborted) console.error("A test run was interrupted at its time limit");
  });
  return run;
}
