import { NEEDS_PLAIN_SERVER, runPythonTests } from "./plain_server.ts";

Deno.test(
  "applications are linked, share databases and are unlinked",
  NEEDS_PLAIN_SERVER,
  async () => {
    await runPythonTests("links_test");
  },
);
