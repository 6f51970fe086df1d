import { NEEDS_PLAIN_SERVER, runPythonTests } from "../../support/plain_postgres.ts";

// `Faults` takes longer: the scenario `move-faults` of tests/prove/postgres.ts runs it.
Deno.test("a move brings all of a service's data, or is refused", NEEDS_PLAIN_SERVER, async () => {
  await runPythonTests("moving_test.Essentials");
});
