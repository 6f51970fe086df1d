import { NEEDS_PLAIN_SERVER, runPythonTests } from "../../support/plain_postgres.ts";

// `Faults` takes longer: run it with `deno run -A tests/support/plain_postgres.ts moving_test`.
Deno.test("a move brings all of a service's data, or is refused", NEEDS_PLAIN_SERVER, async () => {
  await runPythonTests("moving_test.Essentials");
});
