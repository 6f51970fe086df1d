/**
 * What happens to the cluster while its clients write. Each event marks times to which the proof
 * restores at the end. Checking them earlier would upload the archive, and so could hide a gap.
 */
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import type { DatabaseLab } from "../postgres/database_lab.ts";
import { sh, until as untilSucceeds } from "../machines/shell.ts";
import { typeOn, until } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";
import { restoreCommand } from "./checks.ts";
import { readRows } from "./ledger.ts";
import { rehearse } from "./recoveries.ts";
import type { Site } from "./site.ts";

/** Longer than the minute between two uploads of the archive. */
const OUTAGE_MS = 65_000;

/** The events in the order in which they happen, by the names that `--only` takes. */
export const EVENTS: Record<string, (site: Site) => Promise<void>> = {
  async switchover(site) {
    const { time } = site.mark("just before a switchover");
    await site.lab.run("muster postgres switchover db");
    await site.lab.settled();
    site.mark("around a switchover", time);
  },

  /** Begins a generation, whose timelines and segment names repeat those of the first. */
  async "volume-restore"(site) {
    const { lab, ledger, firstBackup } = site;
    const { time } = site.mark("just before a volume restore");
    await ledger.close(lab);
    assertMatch(await lab.run(`muster volume restore db/data --backup ${firstBackup.id}`), /shop/);
    const rows = await readRows(lab);
    assertEquals(ledger.compare(rows, firstBackup.from).missing, []);
    assertEquals(ledger.compare(rows, firstBackup.to).extra, []);
    await ledger.open(lab);
    site.mark("just after a volume restore");
    await site.endGap(time + 1);
  },

  /**
   * The primary's host, which is also the master, loses power while the repository is away. Only
   * the standbys can then supply the WAL since the last upload.
   */
  async "repository-away"(site) {
    const { lab, repository } = site;
    const { primary } = await lab.settled();
    await lab.run(`muster transfer ${primary.name}`);
    const heal = lab.network.block(CLIENT_HOST, repository.port);
    const outage = delay(OUTAGE_MS);
    const startedAt = Date.now();
    await switchSegment(lab);
    await lab.writers.progress(lab.hosts);
    site.mark("just before a power failure");
    const powerOn = await lab.powerOff(primary);
    await lab.writers.progress(lab.others(primary));
    site.mark("just after a failover");
    await outage;
    site.mark("while the repository is away", startedAt);
    heal();
    await lab.untilArchived(startedAt + OUTAGE_MS / 2);
    await powerOn();
  },

  /**
   * The primary loses its standbys, and completes a segment with commits that they never get. After
   * its rewind it becomes the primary again, and no restore may use that segment.
   */
  async "cut-primary"(site) {
    const { lab } = site;
    const { primary } = await lab.settled();
    const { time } = site.mark("just before a partition");
    const heal = lab.cut(primary, lab.others(primary));
    await writeUnreplicated(lab, primary);
    await lab.writers.progress(lab.others(primary));
    site.mark("during a partition", time);
    heal();
    const roles = await lab.settled();
    assertNotEquals(roles.primary.name, primary.name, "There was no failover");
    await makePrimary(lab, primary);
    site.mark("after a rewound copy has taken over");
  },

  async "repository-full"(site) {
    const { lab, repository } = site;
    const startedAt = Date.now();
    const { refusals } = repository;
    repository.fault = "full";
    await until("an upload is refused", () => repository.refusals > refusals);
    await lab.run("muster postgres switchover db");
    await lab.settled();
    site.mark("while the repository is full", startedAt);
    repository.fault = undefined;
  },

  /** Undoes a `DELETE` in place. The rows that this rewinds stay restorable. */
  async undo(site) {
    const { lab, ledger } = site;
    const time = Date.now();
    await lab.writers.progress(lab.hosts);
    site.mark("rewound by an earlier restore");
    await ledger.close(lab);
    await lab.sql("DELETE FROM numbers");
    await lab.superuser("CREATE TABLE unaffected AS SELECT 42");
    await lab.run(`${restoreCommand(time)} --yes`);
    ledger.assertExact(await readRows(lab), time);
    assertEquals(await lab.superuser("TABLE unaffected"), "42");
    await ledger.open(lab);
    site.mark("after an earlier restore");
  },

  /** Uploads add little to an idle server's WAL, and each time between them can be restored. */
  async idle(site) {
    const { lab, ledger } = site;
    await ledger.close(lab);
    const startedAt = Date.now();
    const start = await lab.superuser("SELECT pg_current_wal_lsn()");
    const first = await lab.untilArchived();
    const { to } = await lab.untilArchived(first.to + 1);
    const bytes = Number(await lab.superuser(`SELECT pg_current_wal_lsn() - '${start}'`));
    console.log(`  ${bytes} bytes of WAL in ${Math.round((Date.now() - startedAt) / 1_000)} s`);
    assert(bytes < 16 << 20, "Each upload has finished a segment");
    site.mark("while the server is idle", first.to);
    site.targets.push({ title: "at an idle server's upload", time: to });
    await ledger.open(lab);
  },

  rehearsal: rehearse,

  /** Every copy loses a segment before it is uploaded. */
  async "lost-segment"(site) {
    const { lab, repository } = site;
    const { primary } = await lab.settled();
    const { to } = await lab.untilArchived();
    const heal = lab.network.block(CLIENT_HOST, repository.port);
    site.mark("in a lost segment");
    await deleteSegment(lab, primary, await switchSegment(lab));
    site.mark("just after a lost segment");
    heal();
    await site.endGap(to);
    assertMatch(await lab.run("muster status"), /has a gap/);
    site.mark("after the backup that ends a gap");
  },

  /** Expires every run that the archive does not need, and frees the space. */
  async prune(site) {
    const { lab, repository } = site;
    const startedAt = Date.now();
    await lab.run("muster backups setup --keep-hourly 1 --keep-daily 0 --keep-weekly 0");
    // The cluster prunes once a day, or in the run after a failed deletion.
    repository.fault = "append-only";
    await lab.run("muster backups run");
    repository.fault = undefined;
    const { length } = repository.changes;
    await lab.run("muster backups run");
    const changes = repository.changes.slice(length);
    assert(changes.some((line) => line.includes("DELETE /data")), "The run has pruned nothing");
    // That retry repacks nothing. This command fails while an upload holds a lock.
    await untilSucceeds(() => repository.restic("prune --max-unused 0"));
    site.mark("during a prune", startedAt);
  },
};

/** Upgrades the nodes and the database from release 0.6.0, which has made the first backup. */
export async function upgrade({ lab }: Site): Promise<void> {
  await lab.upgradeNodes();
  await lab.settled();
  const refusal = await lab.run(`! ${restoreCommand(Date.now())} --as beside`);
  assertMatch(refusal, /muster postgres update/);
  await lab.run("muster postgres update db");
  await lab.settled();
  assertEquals(await lab.superuser("SELECT name FROM pg_settings WHERE pending_restart"), "");
  await lab.run(`muster postgres link db staging --also cache --extension earthdistance
    muster postgres link db worker --with staging
    muster postgres copy db shop staging --yes
    muster exec db -- pg_dump --format custom staging > staging.dump
    muster postgres import db staging staging.dump --as imported`);
  const rows = await readRows(lab, "imported");
  assert(rows.size > 0);
  assertEquals(await readRows(lab, "worker"), rows);
  await lab.run("muster postgres unlink db worker; muster postgres drop db imported --yes");
  const status = await lab.run("muster postgres status db --timeout 30s");
  assertMatch(status, /staging_cache.*INSERT INTO numbers/s);
}

/** Completes the current WAL segment, and returns its name. */
function switchSegment(lab: DatabaseLab): Promise<string> {
  return lab.superuser("SELECT pg_walfile_name(pg_switch_wal())");
}

/** Deletes a segment from all archives, and from the `pg_wal` that could replace it. */
async function deleteSegment(lab: DatabaseLab, primary: IsolatedHost, name: string): Promise<void> {
  const volumeOn = ({ disk }: IsolatedHost): string => `${disk}/muster/volumes/db/data/data`;
  const files = [primary, ...lab.others(primary)].map((host) =>
    `${volumeOn(host)}/archive/${name}.zst`
  );
  await until("all copies have archived it", () => files.every(existsSync));
  await lab.superuser("CHECKPOINT");
  await sh('rm -f "$@"', `${volumeOn(primary)}/pg/pg_wal/${name}`, ...files);
}

/** Commits a row on the primary alone, and fills its segment. */
async function writeUnreplicated(lab: DatabaseLab, primary: IsolatedHost): Promise<void> {
  await typeOn(
    primary,
    `psql '${lab.url}' -Xq -v ON_ERROR_STOP=1 -c 'SET synchronous_commit = local' \
      -c "INSERT INTO numbers VALUES ('unreplicated')" \
      -c "SELECT pg_logical_emit_message(true, 'filler', repeat('x', 34000000))"`,
  );
}

/** Switches over to a standby. With the other one stopped, it becomes the synchronous one. */
async function makePrimary(lab: DatabaseLab, host: IsolatedHost): Promise<void> {
  const [other] = lab.others(host, (await lab.settled()).primary);
  await lab.run(`muster stop db/postgres --node ${other?.name}`);
  await until(`${host.name} can take over`, async () => {
    const { copies } = await lab.status();
    return copies.some(({ member, canTakeOver }) => member.name === host.name && canTakeOver);
  }, 1_000);
  await lab.run("muster postgres switchover db; muster start db/postgres");
  assertEquals((await lab.settled()).primary.name, host.name);
}
