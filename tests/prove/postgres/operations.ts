/**
 * Scenarios of the PostgreSQL proof in which an operator runs commands while clients write: planned
 * maintenance, with and without a simultaneous fault, and mistakes that must be refused.
 */
import { assert, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { Ledger, readRows } from "../restores/ledger.ts";
import { Repository } from "../restores/repository.ts";
import { typeOn, until } from "../support/host_nodes.ts";
import { IsolatedHost } from "../support/isolated_host.ts";
import type { Scenario } from "./database_lab.ts";

/** The scenarios, by the names that `--only` takes. */
export const OPERATIONS: Record<string, Scenario> = {
  async switchover(lab, { synchronous }) {
    await lab.run("muster postgres switchover db");
    assertEquals((await lab.settled()).primary.name, synchronous.name);
  },

  /** A named target takes over, although Patroni promotes only a synchronous standby. */
  async "switchover-to"(lab, { primary, asynchronous }) {
    const switchover = "muster postgres switchover db";
    assertMatch(await lab.run(`${switchover} nowhere`, 1), /has no copy on nowhere, only on/);
    await lab.keepingPrimary(async () => {
      assertMatch(await lab.run(`${switchover} ${primary.name}`), /is already on/);
    });
    await lab.run(`${switchover} ${asynchronous.name}`);
    assertEquals((await lab.settled()).primary.name, asynchronous.name);
    // This is what a killed command leaves, once its time is up.
    await lab.run(
      "muster exec db -- patronictl edit-config --force " +
        "-s synchronous_node_count=2 -s muster_all_synchronous_until=1",
    );
    const settings = () => lab.run("muster exec db -- patronictl show-config");
    await until("it is undone", async () => !/synchronous_node_count/.test(await settings()));
  },

  /**
   * `postgres link` repairs a role's password, overwrites a different secret only with `--replace`,
   * and keeps applications out of each other's databases.
   */
  async link(lab) {
    const host = lab.hosts[0]!;
    await lab.run("muster postgres shell db -- -c \"ALTER ROLE shop PASSWORD 'wrong'\"");
    assertMatch(await lab.run("muster postgres link db shop --as OTHER", 1), /another password/);
    await lab.run("muster postgres link db shop; muster postgres create db");
    await typeOn(host, `psql '${lab.url}' -c 'SELECT 1'`);
    await lab.run("echo elsewhere | muster secret set my-blog DATABASE_URL");
    assertMatch(await lab.run("muster postgres link db my-blog", 1), /--replace overwrites/);
    await lab.run("muster postgres link db my-blog --replace");
    const other = lab.url.replace("/shop?", "/my-blog?");
    assertMatch(await typeOn(host, `psql '${other}' -c 'SELECT 1'`, 2), /permission denied/);
    assertMatch(await lab.run("muster postgres link db postgres", 1), /superuser/);
    assertMatch(await lab.run("muster postgres create shop", 1), /Another application/);
  },

  async settings(lab) {
    const refusals = {
      "fsync=off": /cannot be changed/,
      "work_mem=lots": /invalid value/,
      "wrok_mem=1MB": /unrecognized/,
      "dynamic_library_path=/opt/lib": /keep standbys from streaming/,
      "local_preload_libraries=absent": /new connections to copy \d would fail/,
      "transaction_isolation=serializable": /set default_transaction_isolation/,
      "wal_receiver_status_interval=0": /confirming commits/,
      "wal_sender_timeout=60": /with its unit/,
      "superuser_reserved_connections=99": /previous settings are back.*connections are in use/,
      "shared_preload_libraries=absent": /previous settings are back/,
    };
    for (const [setting, reason] of Object.entries(refusals)) {
      assertMatch(await lab.run(`muster postgres set db ${setting}`, 1), reason);
    }
    await lab.settled();
    await lab.run("muster postgres set db max_connections=90 work_mem=5MB");
    assertEquals(await lab.sql("SHOW max_connections; SHOW work_mem"), "90\n5MB");
    // Patroni or PostgreSQL normalizes each of these values, which must still count as applied.
    const tuned =
      "wal_buffers=-1 random_page_cost=1.10 DateStyle=iso jit=false wal_keep_size=1GB " +
      "log_file_mode=0640 checkpoint_timeout=15min track_commit_timestamp=true app.name=Shop " +
      "shared_preload_libraries=pg_stat_statements pg_stat_statements.max=1000 wal_compression=on";
    await lab.run(`muster postgres set db ${tuned}`);
    await lab.run(`muster postgres set db ${tuned.replace(/=\S+/g, "=")}`);
    assertEquals(
      await lab.superuser("SHOW shared_preload_libraries", "SHOW jit"),
      "pg_stat_statements\non",
    );
  },

  /** An update must switch the primary to the new release last. */
  async update(lab, { primary }) {
    const output = await lab.run("muster postgres update db --force");
    assertEquals([...output.matchAll(/(\w+): switched/g)].at(-1)?.[1], primary.name, output);
  },

  async restart(lab) {
    await lab.run("muster restart db/postgres");
  },

  async "update-and-kill"(lab, { primary, asynchronous }) {
    await lab.run(`muster transfer ${primary.name}`);
    const update = lab.laptop.start("muster postgres update db --force");
    await until(
      "a copy has switched",
      () => update.lines.join().includes(`${asynchronous.name}: switched`),
    );
    const powerOn = await lab.powerOff(primary);
    await lab.writers.progress(lab.others(primary));
    await powerOn();
    await until("the update has ended", () => update.code !== undefined);
    assertEquals(update.code, 0, update.lines.join("\n"));
  },

  async "drain-and-kill"(lab, { primary }) {
    await lab.run(`muster drain ${primary.name}`);
    const next = (await lab.settled()).primary;
    assertNotEquals(next.name, primary.name);
    const powerOn = await lab.powerOff(next);
    await lab.writers.progress(lab.others(next));
    await powerOn();
    await lab.run(`muster drain ${primary.name} --undo`);
  },

  /**
   * A standby misses some writes and an undeploy, and boots while no other copy runs. The recreated
   * database must not start from its stale data. The scenario runner checks for lost rows.
   */
  async undeploy(lab, { asynchronous }) {
    const powerOn = await lab.powerOff(asynchronous);
    await lab.writers.progress(lab.others(asynchronous));
    await lab.run("muster undeploy db");
    await powerOn();
    await lab.run("muster postgres create db --port 15432");
  },

  /** With both standbys stopped, writes wait until the operator allows unreplicated commits. */
  async "one-copy"(lab, { primary }) {
    for (const { name } of lab.others(primary)) {
      await lab.run(`muster stop db/postgres --node ${name}`);
    }
    await lab.untilProblem(/writes wait/);
    assertMatch(await lab.run(`muster remove ${primary.name}`, 1), /no other copy can take over/);
    await lab.run("muster postgres set db --accept-one-copy");
    await lab.writers.progress(lab.hosts);
    await lab.run("muster start db/postgres");
  },

  /** A second database has one copy, moves to another host and back, and then grows to three. */
  async single(lab) {
    const sql = (text: string): Promise<string> =>
      lab.run(`muster postgres shell solo -- -XAtc "${text}"`);
    const created = JSON.parse(
      await lab.run("muster postgres create solo --copies 1 --json 2>/dev/null"),
    );
    const first = created.copies[0].member.name;
    await lab.run("muster postgres status solo; muster health --copies");
    await lab.run("muster postgres set solo max_connections=90");
    assertMatch(await lab.run("muster postgres switchover solo", 1), /no copy can take over/);
    await sql("CREATE TABLE moves (n int)");
    for (const name of [lab.hosts.find(({ name }) => name !== first)?.name, first]) {
      await lab.runSlow(`muster volume move solo/data ${name}`);
      await sql("INSERT INTO moves VALUES (1)");
    }
    await lab.run("muster postgres update solo --copies 3; muster postgres switchover solo");
    assertEquals(await sql("SELECT count(*) FROM moves; SHOW max_connections"), "2\n90");
    await lab.run("muster undeploy solo; muster volume delete solo/data");
  },

  /**
   * Replaces the host of the primary, and then that of a standby. The first is removed while it is
   * cut off from the others, and its own client keeps trying to write.
   */
  async replace(lab, { primary }) {
    const heal = lab.cut(primary);
    lab.hosts = lab.others(primary);
    await lab.writers.progress(lab.hosts);
    await lab.run(`muster remove ${primary.name}`);
    await lab.addHost();
    heal();
    const { synchronous } = await lab.settled();
    await lab.addHost();
    await lab.run(`muster remove ${synchronous.name}`);
    lab.hosts = lab.others(synchronous);
  },

  /**
   * `volume adopt` chooses the copy whose data to keep. Without `--force` it must refuse the copy
   * that was stopped first, which may lack writes.
   */
  async adopt(lab, { primary, synchronous, asynchronous }) {
    const adopt = "muster volume adopt db/data";
    assertMatch(await lab.run(`${adopt} ${primary.name}`, 1), /its primary runs/);
    for (const { name } of [asynchronous, synchronous, primary]) {
      await lab.run(`muster stop db/postgres --node ${name}`);
    }
    await until(
      "all have stopped",
      async () => (await lab.status()).copies.every(({ role }) => role === "stopped"),
    );
    assertMatch(await lab.run(`${adopt} ${asynchronous.name}`, 1), /may have later writes/);
    assertMatch(await lab.run(`${adopt} ${primary.name}`), /db\/postgres stays stopped/);
    await lab.run("muster start db/postgres");
    await lab.settled();
    assert((await lab.run("muster volume list db")).includes("previous"));
  },

  /**
   * Two hosts are lost for good. The cluster is rebuilt from the synchronous standby, which crashed
   * just after a switchover began a new PostgreSQL timeline. Ordinary crash recovery would miss
   * that timeline, and lose its commits.
   */
  async "lose-two"(lab) {
    await lab.run("muster postgres switchover db");
    const { synchronous: survivor } = await lab.settled();
    const { name, address } = survivor;
    await lab.nodes.powerOff(...lab.hosts);
    lab.hosts = [survivor];
    const node =
      `muster --name ${name} --host ${address} --data /var/lib/muster --deploys --isolate`;
    await lab.nodes.powerOn(survivor, IsolatedHost.unprivileged(`${node} --force-new-cluster`));
    await lab.run(`muster login --clusterip ${address} --token @admin.token`);
    await lab.untilProblem(/which copy is the latest/);
    assertMatch(await lab.run(`muster volume adopt db/data ${name}`, 1), /not seen/);
    await lab.run(`muster volume adopt db/data ${name} --force`);
    await lab.nodes.powerOff(survivor);
    await lab.nodes.powerOn(survivor, IsolatedHost.unprivileged(node));
    await lab.writers.progress(lab.hosts);
    await lab.addHost();
    await lab.addHost();
  },

  /** Undoes a `DELETE` in one command. `restores.ts` tests such restores through faults. */
  async undo(lab) {
    await using repository = new Repository();
    const ledger = new Ledger();
    await ledger.open(lab);
    await lab.run(repository.command("muster backups setup"));
    await lab.untilArchived(0);
    const now = await lab.sql("SELECT now()");
    await lab.writers.progress(lab.hosts);
    await ledger.close(lab);
    await lab.sql("DELETE FROM numbers");
    await lab.run(`muster postgres restore db shop --at '${now}' --yes`);
    ledger.assertExact(await readRows(lab), Date.parse(now));
    await lab.run("muster backups off");
    await lab.startWriters();
  },

  /**
   * Restores a backup. Rows acknowledged before the backup must survive; later ones may be lost.
   */
  async restore(lab) {
    const repository = await Deno.makeTempDir({ prefix: "muster-backups-" });
    await using _ = { [Symbol.asyncDispose]: () => Deno.remove(repository, { recursive: true }) };
    await lab.run(`muster backups setup ${repository}/repository`);
    const saved = lab.writers.rows.map(({ row }) => row);
    await lab.runSlow("muster backups run");
    await lab.sql("CREATE TABLE later ()");
    await lab.run("muster stop db/postgres");
    await lab.runSlow("muster volume restore db/data");
    await until(
      "it is stopped",
      async () => /postgres +\w+ +stopped/.test(await lab.run("muster ps")),
    );
    await lab.run("muster start db/postgres");
    await lab.settled();
    assertEquals(await lab.sql("SELECT to_regclass('later')"), "");
    assertEquals(new Set(await lab.lostRows()).intersection(new Set(saved)), new Set());
    await lab.run("muster backups off");
    await lab.startWriters();
  },
};
