/**
 * Runs a few scenarios of `tests/prove/postgres.ts`, which injects faults into a real PostgreSQL
 * cluster under Patroni. The tests are skipped on a machine that cannot run one.
 */
import { assertStringIncludes } from "@std/assert";
import { NEEDS_BUBBLEWRAP } from "../../support/bubblewrap.ts";
import { isInstalled } from "../../support/is_installed.ts";
import { outputOf } from "../../support/output_of.ts";
import { HAS_RELEASES } from "../../support/release.ts";

const ROOT = new URL("../../../", import.meta.url).pathname;
const PREREQUISITES_CHECK = "unshare --net --mount true && command -v ip pg_ctlcluster && " +
  "/usr/bin/python3 -c 'import etcd, patroni.quorum'";
const ignore = NEEDS_BUBBLEWRAP.ignore ||
  !new Deno.Command("sh", { args: ["-c", PREREQUISITES_CHECK] }).outputSync().success;

// The longer test takes about 4 minutes on idle cores, and 5 more if a base backup is retried.
// The proof's own timeouts print the nodes' logs, so they should expire first.
const options = { ignore, timeout: 20 * 60_000 };

async function prove(scenarios: string): Promise<void> {
  const proof = ["run", "-A", "tests/prove/postgres.ts", "--only", scenarios];
  const output = await outputOf([Deno.execPath(), ...proof], ROOT);
  // The output has each scenario's duration, which shows where a slow run spent its time.
  console.log(output);
  assertStringIncludes(output, "Passed");
}

Deno.test(
  "muster postgres reports a database that new clients cannot reach, and switches to a named copy",
  options,
  () => prove("lockout,exhausted-connections,switchover-to"),
);

// The database defaults to serializable isolation, which prevents failovers under 0.6.0's scripts.
Deno.test(
  "a database created by 0.6.0 is updated, loses no row in a failover, and undoes a DELETE",
  { ...options, ignore: ignore || !HAS_RELEASES || !isInstalled("restic") },
  () => prove("upgrade,kill-primary,undo"),
);
