/** Recovers the cluster from its repository on new hosts: as a rehearsal, and after a disaster. */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { sample } from "../../../lib/base/core/mod.ts";
import { until } from "../support/host_nodes.ts";
import { checkTargets, restoreCommand } from "./checks.ts";
import { lastInsertion, readRows } from "./ledger.ts";
import { NODE_FLAGS, type Site } from "./site.ts";

const LONGEST_LOSS_MS = 120_000;
/** How many targets the recovered cluster restores again. */
const REPEATED_TARGETS = 2;

/** A held cluster restores and writes while production runs. It must store nothing. */
export async function rehearse(site: Site): Promise<void> {
  const { lab, ledger, repository } = site;
  const startedAt = Date.now();
  await using drill = site.spareLab();
  await drill.recover(1, repository.command("muster restore --map n1=n0,n2=n0 --from"), NODE_FLAGS);
  await drill.run("muster resume db");
  await drill.sql("INSERT INTO numbers VALUES ('rehearsal')");
  await lab.untilArchived(startedAt);
  await drill.run(`${restoreCommand(startedAt)} --yes`);
  site.mark("during a rehearsal");
  await ledger.close(lab);
  ledger.assertExact(await readRows(drill), startedAt);
  await ledger.open(lab);
  const spare = `${drill.hosts[0]?.address} `;
  assertEquals(repository.changes.filter((line) => line.startsWith(spare)), []);
}

/** Destroys all hosts at the worst time, and recovers with `--at latest`. */
export async function disaster(site: Site): Promise<void> {
  const { ledger, repository, random, targets } = site;
  const lostAt = await destroyDuringUpload(site);
  await using lab = site.spareLab();
  const plan = await lab.recover(3, repository.command("muster restore --from"), NODE_FLAGS);
  assertMatch(plan, /--at latest/);
  assertMatch(await lab.run("muster resume"), /--at latest/);
  const baseLossMs = lostAt - lastInsertion(await readRows(lab));
  assert(baseLossMs > LONGEST_LOSS_MS, "The base backup alone would pass");

  // `latest` must mean the lost history, even when the new one has an archive of its own.
  await lab.untilArchived();
  console.log(await lab.run(`${restoreCommand("latest")} --yes`));
  const rows = await readRows(lab);
  const reached = lastInsertion(rows);
  ledger.assertExact(rows, reached);
  console.log(`  lost ${seconds(lostAt - reached)}; the base alone lost ${seconds(baseLossMs)}`);
  assert(lostAt - reached <= LONGEST_LOSS_MS);
  await checkTargets(site, lab, sample(random, targets, REPEATED_TARGETS));
}

/** Powers off the hosts before an upload can complete, and returns that time. */
async function destroyDuringUpload({ lab, ledger, repository }: Site): Promise<number> {
  await ledger.open(lab);
  // A restore uploads the archive too. After this pause, only the schedule can meet the limit.
  await delay(LONGEST_LOSS_MS);
  const { refusals } = repository;
  repository.fault = "full";
  await until("an upload begins", () => repository.refusals > refusals);
  await ledger.close(lab);
  await lab.nodes.powerOff(...lab.hosts);
  const lostAt = Date.now();
  for (const { disk } of lab.hosts) await Deno.remove(disk, { recursive: true });
  repository.fault = undefined;
  return lostAt;
}

function seconds(milliseconds: number): string {
  return `${Math.round(milliseconds / 1_000)} s`;
}
