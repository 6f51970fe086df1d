import { NEEDS_PLAIN_SERVER, runPythonTests } from "../../support/plain_postgres.ts";

Deno.test("a copy archives its WAL, and reports only what it has", NEEDS_PLAIN_SERVER, async () => {
  await runPythonTests("archive_rules_test", "archive_test");
});
