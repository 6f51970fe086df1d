/**
 * Runs the quick tests, or with `--slow` the others. Further flags go to `deno test`.
 *
 *     deno run -A scripts/dev/test.ts [--slow] [FLAGS]
 *
 * @module
 */
import { SLOW_TESTS } from "../../tests/slow_tests.ts";

/** Test files per core: many tests wait for a clock or another process. */
const JOBS_PER_CORE = 1.5;

const [first, ...rest] = Deno.args;
const selection = first === "--slow"
  ? [...rest, ...SLOW_TESTS]
  : [...Deno.args, `--ignore=${SLOW_TESTS.join()}`, "tests"];
const jobs = Deno.env.get("DENO_JOBS") ?? Math.ceil(navigator.hardwareConcurrency * JOBS_PER_CORE);
const tests = new Deno.Command(Deno.execPath(), {
  args: ["test", "-P", "--no-check", "--parallel", ...selection],
  env: { DENO_JOBS: String(jobs) },
}).spawn();
Deno.exit((await tests.status).code);
