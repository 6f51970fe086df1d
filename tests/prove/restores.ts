/**
 * Tests `muster postgres restore` on three hosts with `--secure` and `--isolate`.
 *
 * 1. Release 0.6.0 creates the database and backs it up. Then both are upgraded.
 * 2. A client on each host inserts numbered rows through the events of `restores/events.ts`.
 * 3. The database is restored to seeded times. Each result must hold exactly the rows up to its
 *    time. A time may be refused only before a generation's first base backup, or where the proof
 *    has deleted a segment.
 * 4. As a negative control, the same check must fail for a time that is one second off.
 * 5. The older part of the archive expires, and the rest must still restore.
 * 6. All hosts are destroyed, and `--at latest` must lose at most two minutes.
 *
 *     deno run -A tests/prove/restores.ts [--restic 0.14|0.18] [--seed N] [--short | --only NAME,…]
 *
 * `--only` takes events, `upgrade`, `expiry` and `disaster`. Several runs can share a machine. It
 * needs root, bubblewrap, Debian's PostgreSQL, and Patroni 4.0.7 or later under `/usr`, and
 * installs restic.
 *
 * @module
 */
import { assert, assertStringIncludes } from "@std/assert";
import { parseArgs } from "@std/cli/parse-args";
import { mainOf } from "../support/release.ts";
import { sh } from "./machines/shell.ts";
import { enterWithBundle } from "./postgres/database_lab.ts";
import { BACKUP_TOOLS, installBackupPackages } from "./real_apps/packages.ts";
import { checkPeriods, checkTargets, control, expiry } from "./restores/checks.ts";
import { EVENTS, upgrade } from "./restores/events.ts";
import { disaster } from "./restores/recoveries.ts";
import { Site } from "./restores/site.ts";
import { isInLab } from "./support/network_lab.ts";
import { flagNumber } from "./support/table.ts";

const ALL = ["upgrade", ...Object.keys(EVENTS), "expiry", "disaster"];
const SHORT = ["cut-primary", "undo"];

const flags = parseArgs(Deno.args, { string: ["only", "restic"], boolean: ["short"] });
const names = (flags["only"] as string | undefined)?.split(",") ?? (flags["short"] ? SHORT : ALL);
for (const name of names) assert(ALL.includes(name), `No event ${name}: use ${ALL.join(", ")}`);
if (!isInLab()) await selectRestic(String(flags["restic"] ?? "0.18"));
const release = names.includes("upgrade") ? await mainOf("cdff3962") : undefined;

await using site = new Site(await enterWithBundle(), flagNumber("seed", 1));
const { lab, ledger } = site;
if (release) lab.useOldRelease(release);

await step("create", () => site.create());
if (release) await step("upgrade", upgrade);
await step("first period", () => site.endGap(0));
site.targets.push({ title: "around the first backup", time: site.firstBackup.from });
for (const [name, event] of Object.entries(EVENTS)) {
  if (!names.includes(name)) continue;
  await step(name, async () => {
    await event(site);
    await lab.settled();
  });
}
await ledger.close(lab);
await step("restores", () => checkTargets(site, lab, site.targets));
await step("control", control);
await step("periods", checkPeriods);
if (names.includes("expiry")) await step("expiry", expiry);
if (names.includes("disaster")) await step("disaster", disaster);
console.log("Passed");

/** Puts that version first on the `PATH`, which the hosts inherit. */
async function selectRestic(version: string): Promise<void> {
  await installBackupPackages();
  const directory = version === "0.14" ? "/usr/bin" : `${BACKUP_TOOLS}/bin`;
  Deno.env.set("PATH", `${directory}:${Deno.env.get("PATH")}`);
  assertStringIncludes(await sh("restic version"), `restic ${version}`);
}

async function step(title: string, work: (site: Site) => Promise<void>): Promise<void> {
  try {
    await lab.nodes.scenario(() => work(site), title);
  } catch (error) {
    const commands = ["logs db --lines 100", "postgres status", "status"];
    for (const each of commands) console.error(await lab.run(`muster ${each} || true`));
    throw error;
  }
}
