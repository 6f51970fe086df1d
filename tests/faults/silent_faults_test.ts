// The short forms of the proofs with silent faults. Each makes its own network namespaces.
import { assertMatch } from "@std/assert";
import { testWith } from "../clients/conformance.ts";
import { SQL_NEEDS } from "../support/clients/transaction_programs.ts";
import { canUnshare } from "../support/namespace.ts";
import { outputOf } from "../support/output_of.ts";

const PROVE = new URL("../prove/", import.meta.url).pathname;
const HAS_NAMESPACES = canUnshare();

for (
  const [name, script, ...flags] of [
    ["transactions", "bank.ts", "--jobs", "100"],
    ["embedded queues", "queue_chaos.ts"],
    ["queues on PostgreSQL", "queue_chaos.ts", "--postgres"],
  ]
) {
  const title = `${name} go on, and lose nothing, while the master is silently cut off`;
  if (!HAS_NAMESPACES) Deno.test.ignore(`${title} (needs root and iproute2)`, () => {});
  else {
    testWith(SQL_NEEDS, title, async (folder) => {
      const command = [Deno.execPath(), "run", "-A", PROVE + script, "--silent", "--short"];
      assertMatch(await outputOf([...command, ...flags], folder), /vanishes[^]*^(Passed|ok:)/m);
    });
  }
}
