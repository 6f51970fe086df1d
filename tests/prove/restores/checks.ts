/** Restores to the targets that the events have marked, and checks each result. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { messageOf } from "../../../lib/base/core/mod.ts";
import type { DatabaseLab } from "../postgres/database_lab.ts";
import { readRows, type Rows } from "./ledger.ts";
import type { Site, Target } from "./site.ts";

/** How the command refuses a time outside the periods. Any other failure fails the proof. */
const REFUSAL = /Cannot restore to .* the nearest time/;

/** Covers one backup run, during which the limit of the retention advances. */
const RUN_MS = 90_000;

/** The command that restores the application's database. */
export function restoreCommand(time: number | "latest"): string {
  const at = time === "latest" ? time : new Date(time).toISOString();
  return `muster postgres restore db shop --at ${at}`;
}

/** Restores beside the application's database. Returns `undefined` if the time is refused. */
export async function restoreBeside(lab: DatabaseLab, time: number): Promise<Rows | undefined> {
  const output = await lab.run(`${restoreCommand(time)} --as beside || echo unsuccessful`);
  if (output.endsWith("unsuccessful")) {
    assertMatch(output, REFUSAL);
    return undefined;
  }
  const rows = await readRows(lab, "beside");
  await lab.run("muster postgres drop db beside --yes");
  return rows;
}

/** Checks all these targets, and only then throws if any has failed. */
export async function checkTargets(
  site: Site,
  lab: DatabaseLab,
  targets: readonly Target[],
): Promise<void> {
  const failed: string[] = [];
  for (const { title, time } of targets) {
    const result = await checkTime(site, lab, time).catch((error) => {
      failed.push(title);
      return `FAILED: ${messageOf(error)}`;
    });
    console.log(`  ${new Date(time).toISOString()}, ${title}: ${result}`);
  }
  assertEquals(failed, []);
}

async function checkTime({ ledger, gaps }: Site, lab: DatabaseLab, time: number): Promise<string> {
  const rows = await restoreBeside(lab, time);
  if (rows === undefined) {
    assert(gaps.some(({ from, to }) => from <= time && time < to), "Refused outside the gaps");
    return "refused";
  }
  ledger.assertExact(rows, time);
  return `exactly ${rows.size} rows`;
}

/** Checks that the status reports no gap but those that the proof has caused. */
export async function checkPeriods({ lab, gaps }: Site): Promise<void> {
  const { archive, problems } = await lab.status();
  const periods = archive?.periods ?? [];
  assert(periods.length > 0, "The status has no period");
  let end = 0;
  for (const period of periods.toSorted((a, b) => a.from - b.from)) {
    const isCaused = gaps.some(({ from, to }) => from <= end && period.from <= to);
    assert(period.from <= end || isCaused, `Unexpected gap: ${JSON.stringify({ periods, gaps })}`);
    end = Math.max(end, period.to);
  }
  assertEquals(problems, []);
}

/** Lets the older half of the targets expire. The oldest of the others must still restore. */
export async function expiry(site: Site): Promise<void> {
  const { lab, targets, gaps } = site;
  targets.sort((a, b) => a.time - b.time);
  const expired = targets.splice(0, Math.floor(targets.length / 2));
  const [kept] = targets as [Target];
  const since = kept.time - RUN_MS;
  await lab.run(`muster backups setup --keep-archive ${Date.now() - since}ms; muster backups run`);
  const periods = (await lab.status()).archive?.periods;
  assertEquals(periods?.filter(({ to }) => to < since), [], "Expired periods remain");
  gaps.push({ from: 0, to: kept.time });
  await checkTargets(site, lab, [...expired.slice(1, 2), kept]);
}

/** The negative control: the ledger must notice a restore that is one second early or late. */
export async function control({ lab, ledger }: Site): Promise<void> {
  await ledger.open(lab);
  const time = Date.now() + 1_500;
  while (Date.now() < time + 1_500) await lab.writers.progress(lab.hosts);
  await ledger.close(lab);
  const rows = await restoreBeside(lab, time);
  assert(rows, "A time since the last scheduled upload was refused");
  ledger.assertExact(rows, time);
  const { missing } = ledger.compare(rows, time + 1_000);
  const { extra } = ledger.compare(rows, time - 1_000);
  assert(missing.length > 0 && extra.length > 0, "The ledger accepts a wrong time");
  console.log(`  a second early lacks ${missing.length} rows; a second late adds ${extra.length}`);
}
