/**
 * Scenarios of the PostgreSQL proof in which a setting or a state can break the database while its
 * processes keep running. Muster must refuse, withstand or report each of them.
 */
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { until } from "../support/host_nodes.ts";
import { type DatabaseLab, freeze, PATRONI, type Scenario } from "./database_lab.ts";
import { usage } from "./usage.ts";

const SERIALIZABLE = "default_transaction_isolation=serializable";

/** The scenarios, by the names that `--only` takes. */
export const HEALTH: Record<string, Scenario> = {
  usage,

  /** Session defaults that an operator sets for clients must not break a failover. */
  async "session-settings"(lab, { primary }) {
    const settings = `${SERIALIZABLE} idle_session_timeout=1500ms exit_on_error=on`;
    // Patroni's own sessions use this very timeout, so it could take the setting as already
    // applied.
    await lab.run("muster postgres set db statement_timeout=2s");
    assertEquals(await lab.sql("SHOW statement_timeout"), "2s");
    await lab.run(`muster postgres set db statement_timeout= ${settings}`);
    const powerOn = await lab.powerOff(primary);
    await lab.writers.progress(lab.others(primary));
    assertEquals(await lab.sql("SHOW transaction_isolation"), "serializable");
    // An empty value resets a setting.
    const reset = await lab.run(`muster postgres set db ${settings.replace(/=\S+/g, "=")}`);
    assertMatch(reset, new RegExp(`not applied yet on copy \\d on ${primary.name}`));
    assertEquals(await lab.sql("SHOW transaction_isolation"), "read committed");
    await powerOn();
  },

  /**
   * A misspelled preload library makes every new connection fail, so `postgres set` refuses it. If
   * `ALTER SYSTEM` sets it anyway, the status must say so, and `postgres set` must still repair it.
   */
  async lockout(lab) {
    const setting = "session_preload_libraries=auto_explian";
    assertMatch(await lab.run(`muster postgres set db ${setting}`, 1), /would fail.*auto_explian/);
    await lab.superuser(`ALTER SYSTEM SET ${setting}`, "SELECT pg_reload_conf()");
    await assertBroken(lab, /new connections fail.*auto_explian/);
    await lab.run("muster postgres set db session_preload_libraries=");
    assertEquals(await lab.sql("SELECT 1"), "1");
  },

  /** As `lockout`, but on all three copies, and the repair comes after all hosts have restarted. */
  async "lockout-and-restart"(lab) {
    const edit = "patronictl edit-config --force -q -p session_preload_libraries=auto_explian";
    await lab.run(`muster exec db -- ${edit}`);
    await assertBroken(lab, /(auto_explian.*){3}/);
    await lab.nodes.powerOff(...lab.hosts);
    await Promise.all(lab.hosts.map((host) => lab.nodes.powerOn(host)));
    await assertBroken(lab, /(auto_explian.*){3}/);
    await lab.run("muster postgres set db session_preload_libraries=");
    assertEquals(await lab.sql("SELECT 1"), "1");
  },

  async "exhausted-connections"(lab, { primary }) {
    const script = `import contextlib, psycopg2, time
held = []
while True:
    with contextlib.suppress(psycopg2.Error):
        while True: held.append(psycopg2.connect("${lab.url}"))
    time.sleep(0.5)`;
    const leak = primary.start(`/usr/bin/python3 -c '${script}'`);
    await using _ = { [Symbol.asyncDispose]: () => leak.kill() };
    await assertBroken(lab, /all connections are in use/);
    assertMatch(await lab.run("muster postgres link db forum"), /cannot connect now/);
    assertMatch(await lab.run("muster secret list forum"), /DATABASE_URL/);
  },

  /** A failover waits while the only copies that are known to have every commit are down. */
  async "awaited-copy"(lab, { primary, synchronous }) {
    const { copies } = await lab.status();
    const awaited = copies.find(({ member }) => member.name === primary.name)?.number;
    const thaw = freeze(primary, PATRONI);
    await lab.run(`muster stop db/postgres --node ${synchronous.name}`);
    const powerOn = await lab.powerOff(primary);
    thaw();
    const reason = new RegExp(`the failover waits for (copy \\d or )?copy ${awaited}`);
    await lab.untilProblem(reason);
    assertMatch((await lab.run("muster status")).replace(/\s+/g, " "), reason);
    await powerOn();
    await lab.run("muster start db/postgres");
  },

  /**
   * A switchover must succeed even if the old primary's shutdown outlasts the 20 s after which
   * Patroni answers 503.
   */
  async "slow-switchover"(lab, { primary, synchronous }) {
    const thaw = freeze(primary, "postgres: .*checkpointe[r]");
    setTimeout(thaw, 28_000);
    await lab.run("muster postgres switchover db");
    assertEquals((await lab.settled()).primary.name, synchronous.name);
  },

  /**
   * A logical replication slot survives a restart. It survives a change of primary only with
   * `--keep-slot`.
   */
  async "logical-slots"(lab) {
    const slots = (): Promise<string> =>
      lab.superuser("SELECT slot_name FROM pg_replication_slots WHERE plugin > '' ORDER BY 1");
    await lab.run("muster postgres set db wal_level=logical");
    for (const name of ["kept", "other"]) {
      await lab.superuser(`SELECT pg_create_logical_replication_slot('${name}', 'test_decoding')`);
    }
    await lab.superuser("CREATE TABLE changes (n int)", "INSERT INTO changes VALUES (42)");
    await lab.run("muster postgres set db shared_buffers=100MB");
    assertEquals(await slots(), "kept\nother");
    await lab.untilProblem(/lost when the primary moves.*--keep-slot kept/);
    assertMatch(await lab.run("muster postgres set db wal_level=", 1), /slot \w+ needs/);
    assertMatch(await lab.run("muster postgres set db --keep-slot typo", 1), /create it first/);
    await lab.run("muster postgres set db --keep-slot kept");
    assertMatch(await lab.run("muster postgres switchover db"), /slot is lost.* other/);

    const { primary } = await lab.settled();
    await until("the former primary drops its slot", async () => {
      const log = await lab.run("muster logs db --grep Dropped || true");
      return log.includes("slot other");
    }, 1_000);
    const powerOn = await lab.powerOff(primary);
    await lab.writers.progress(lab.others(primary));
    assertEquals(await slots(), "kept");
    const read = "SELECT data FROM pg_logical_slot_get_changes('kept', NULL, NULL)";
    assertMatch(await lab.superuser(read), /INSERT: n\[integer\]:42/);
    await powerOn();
    await lab.run("muster postgres set db --release-slot kept");
    await lab.superuser("SELECT pg_drop_replication_slot('kept')");
  },

  /**
   * While a copy is down, the primary keeps its replication slot for a week (`member_slots_ttl`).
   * To drop the slot of a replaced copy, Muster shortens that TTL, and must then restore it. A
   * `volume move` from a member to itself replaces that member's copy.
   */
  async "replaced-slot"(lab, { asynchronous: { name } }) {
    await lab.runSlow(`muster volume move db/data ${name} --from ${name}`);
    await until("the slot is gone, and the TTL is back", async () => {
      const count = await lab.superuser("SELECT count(*) FROM pg_replication_slots");
      const settings = await lab.run("muster exec db -- patronictl show-config");
      return count === "2" && settings.includes("member_slots_ttl: 604800");
    }, 3_000);
    await lab.run("muster volume delete db/data --previous");
  },
};

/**
 * Upgrades nodes from Muster 0.6.0. Their database still runs that version's Patroni scripts, which
 * must fail over, but cannot if the default isolation level is serializable. `postgres update` must
 * repair that.
 */
export async function upgrade(lab: DatabaseLab): Promise<void> {
  await lab.upgradeNodes();
  const { primary, asynchronous } = await lab.settled();
  assertMatch(
    await lab.run(`muster postgres switchover db ${asynchronous.name}`, 1),
    /run muster postgres update/,
  );
  assertMatch(
    await lab.run("muster postgres link db other", 4),
    /first run muster postgres update/,
  );
  const powerOn = await lab.powerOff(primary);
  await lab.writers.progress(lab.others(primary));
  await powerOn();
  await lab.settled();
  // `postgres set` refuses too, so this stores the setting as that release's command did.
  await lab.run(`muster exec db -- /usr/bin/python3 -B admin.py set ${SERIALIZABLE}`);
  await lab.untilProblem(/run muster postgres update db/);
  assert((await lab.run("muster status")).includes("muster postgres update db"));
  assertNotMatch(await lab.run("muster postgres update db"), /lack the fixes/);
  await lab.settled();
  assertEquals((await lab.status()).problems, []);
  assertEquals(await lab.sql("SHOW transaction_isolation"), "serializable");
  assertMatch(await lab.run("muster exec db -- patronictl show-config"), /member_slots_ttl/);
}

/** Waits until the status gives the reason, and checks that both health checks exit with 1. */
async function assertBroken(lab: DatabaseLab, reason: RegExp): Promise<void> {
  await lab.untilProblem(reason);
  await lab.run("muster postgres status db", 1);
  await lab.run("muster health --copies", 1);
}
