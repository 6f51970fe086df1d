import { NEEDS_PLAIN_SERVER, runPythonTests } from "./plain_server.ts";

Deno.test("a copy archives its WAL, and reports only what it has", NEEDS_PLAIN_SERVER, async () => {
  await runPythonTests("archive_rules_test", "archive_test");
});
