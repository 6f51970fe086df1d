import { NEEDS_PLAIN_SERVER, runPythonTests } from "../../support/plain_postgres.ts";

Deno.test("a server stands in for a Compose service", NEEDS_PLAIN_SERVER, async () => {
  await runPythonTests("service_test");
});
