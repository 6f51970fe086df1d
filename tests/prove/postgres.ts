/**
 * Runs `muster postgres` on three hosts with `--secure` and `--isolate` through faults and
 * maintenance, while a client on each host inserts numbered rows. Exits with 1 if an acknowledged
 * row is lost, or if the primary and both standbys do not recover by themselves. Last comes a
 * negative control: with synchronous replication off, the same check must find lost rows. A host
 * that "loses power" keeps its page cache, so this tests no fsync.
 *
 *     deno run -A tests/prove/postgres.ts [--only NAME,…] [--faults] [--operations] [--unisolated]
 *
 * If the first scenario in `--only` is `upgrade`, release 0.6.0 creates the database. With
 * `--released`, the last release does.
 *
 * It needs root, bubblewrap, restic, Debian's PostgreSQL, and Patroni 4.0.7 or later under `/usr`.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { LAST_RELEASE, mainOf } from "../support/release.ts";
import { NetworkLab } from "./support/network_lab.ts";
import { ARCHIVE } from "./postgres/archive.ts";
import { DatabaseLab, type Scenario } from "./postgres/database_lab.ts";
import { FAULTS, withoutSynchronousMode } from "./postgres/faults.ts";
import { HEALTH, upgrade } from "./postgres/health.ts";
import { LOADING } from "./postgres/loading.ts";
import { OPERATIONS } from "./postgres/operations.ts";
import { packageUpdate, usePrivatePackages } from "./postgres/packages.ts";
import { purge } from "./postgres/purge.ts";

const CONTROL = "without-synchronous-mode";
const PACKAGES = "package-update";
const SCENARIOS: Record<string, Scenario> = {
  upgrade,
  ...HEALTH,
  ...ARCHIVE,
  ...LOADING,
  purge,
  [PACKAGES]: packageUpdate,
  ...OPERATIONS,
  ...FAULTS,
};
const flags = parseArgs(Deno.args, {
  string: ["only"],
  boolean: ["faults", "operations", "unisolated", "released"],
});
const names = (flags["only"] as string | undefined)?.split(",") ?? defaultNames();
for (const name of names) assert(name === CONTROL || name in SCENARIOS, `No scenario ${name}`);

await using lab = new DatabaseLab(await NetworkLab.enter(), names.includes("fill-disk"));
if (names.includes(PACKAGES)) await usePrivatePackages();
if (flags["unisolated"]) lab.isolation = "--isolate=false";
if (names[0] === "upgrade") lab.useOldRelease(await mainOf("cdff3962"));
else if (flags["released"]) lab.program = `deno run -A --quiet ${await mainOf(LAST_RELEASE)}`;
try {
  await lab.nodes.scenario(() => lab.create().then(() => lab.startWriters()), "create");
  let roles = await lab.settled();
  for (const name of names.filter((each) => each !== CONTROL)) {
    await lab.nodes.scenario(async () => {
      const startedAt = Date.now();
      await SCENARIOS[name]?.(lab, roles);
      roles = await lab.settled();
      assertEquals(await lab.lostRows(), [], "Acknowledged rows are lost");
      const pause = lab.writers.longestPause(startedAt).toFixed(1);
      console.log(`  all ${lab.writers.rows.length} rows are there; writes paused for ${pause} s`);
    }, name);
  }
  if (names.includes(CONTROL)) {
    await lab.nodes.scenario(() => withoutSynchronousMode(lab, roles), CONTROL);
  }
} catch (error) {
  console.error(
    await lab.run("muster logs db --lines 150 || true; muster postgres status || true"),
  );
  throw error;
}
console.log("Passed");

/** All scenarios but `upgrade`, unless `--faults` or `--operations` selects one group. */
function defaultNames(): string[] {
  const operations = Object.keys({ ...HEALTH, ...ARCHIVE, ...LOADING, purge, ...OPERATIONS });
  operations.push(PACKAGES);
  const faults = [...Object.keys(FAULTS), CONTROL];
  if (flags["faults"] && !flags["operations"]) return faults;
  if (flags["operations"] && !flags["faults"]) return operations;
  return [...operations, ...faults];
}
