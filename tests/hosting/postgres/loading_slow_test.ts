import { NEEDS_PLAIN_SERVER, runPythonTests } from "../../support/plain_postgres.ts";

// The scenario `load-dumps` of `tests/prove/postgres.ts` runs the module's other tests.
Deno.test("a load replaces a database completely or not at all", NEEDS_PLAIN_SERVER, async () => {
  await runPythonTests("loading_test.Essentials", "loading_test.Parsing");
});
