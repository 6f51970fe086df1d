/**
 * Scenarios of the PostgreSQL proof for `import`, `copy` and `drop`. They load the databases of
 * other applications, while the clients of `shop` write to the same server.
 */
import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { runPythonTests } from "../../support/plain_postgres.ts";
import { typeOn, until } from "../support/host_nodes.ts";
import type { HostCommand } from "../support/isolated_host.ts";
import type { DatabaseLab, Scenario } from "./database_lab.ts";

const WIKI = {
  name: "wiki",
  uses: ["db/postgres", "next/postgres"],
  secrets: ["DATABASE_URL"],
  programs: { idle: { command: "sleep infinity", protocol: "none", minHealthyMs: 0 } },
};
/** A table whose index stalls a load in the statement that `stall` names. */
const STALLING_TABLE = `
  DROP TABLE IF EXISTS pages, stall;
  CREATE TABLE pages AS SELECT 'old' AS title;
  CREATE TABLE stall (statement text);
  CREATE OR REPLACE FUNCTION stall(text) RETURNS text IMMUTABLE RETURN CASE
    WHEN session_user ~ '^muster' AND current_query() ~ \\$1 THEN pg_sleep(600)::text END;
  CREATE INDEX ON stall (stall(statement))`;
const LEFTOVERS = "SELECT datname FROM pg_database WHERE datname ~ '^muster' " +
  "UNION SELECT rolname FROM pg_roles WHERE rolname ~ '^muster'";
const SHOP_SESSIONS = "SELECT pid FROM pg_stat_activity WHERE usename = 'shop' " +
  "AND application_name <> 'psql' ORDER BY pid";

/** The scenarios, by the names that `--only` takes. */
export const LOADING: Record<string, Scenario> = {
  /** Damaged and hostile dumps, and a kill at each step. These need only one plain server. */
  async "load-dumps"() {
    await runPythonTests("loading_test");
  },

  /** Writes, locks, kills and crashes during the move of a Compose service's data. */
  async "move-faults"() {
    await runPythonTests("moving_test.Faults");
  },

  /** Imports a dump, undoes that, and copies the result to another server. */
  async "import-and-copy"(lab) {
    const sessions = await lab.superuser(SHOP_SESSIONS);
    await lab.run(`muster postgres link db wiki
      muster exec db -- pg_dump --format custom shop > shop.dump`);
    await sql(lab, "db wiki", "CREATE TABLE pages AS SELECT 42");
    const command = "muster postgres import db wiki";
    assertMatch(await lab.run(`${command} shop.dump`, 2), /confirm with --yes/);
    assertMatch(await lab.run(`yes | ${command} - --yes`, 1), /not from pg_dump/);
    const { replaced } = JSON.parse(await lab.run(`${command} shop.dump --yes --json`));
    assertEquals(await sql(lab, "db wiki", "SELECT count(*) > 0 FROM numbers"), "t");
    console.log(await lab.run(`muster postgres copy db ${replaced} wiki --yes`));
    await lab.run(`muster postgres drop db ${replaced} --yes`);
    await lab.run(`muster exec db -- pg_dump wiki > wiki.sql
      muster exec db -- pg_dump template1 > empty.sql
      muster exec db -- pg_dump --format tar wiki > wiki.tar
      gzip --keep wiki.sql
      mkdir wiki.dir && tar -xf wiki.tar -C wiki.dir`);
    assertMatch(await lab.run(`${command} empty.sql --yes`, 1), /no tables.*--allow-empty/);
    assertMatch(await lab.run(`head -c -150 wiki.sql | ${command} - --yes`, 1), /truncated/);
    await lab.run(`${command} empty.sql --yes --allow-empty`);
    for (const source of ["wiki.sql", "wiki.tar", "wiki.dir", "- < wiki.sql.gz"]) {
      await lab.run(`${command} ${source} --yes`);
      assertEquals(await sql(lab, "db wiki", "TABLE pages"), "42");
    }
    assertMatch(await lab.run("muster postgres drop db wiki --yes", 1), /unlink db wiki/);
    assertEquals(await lab.superuser(SHOP_SESSIONS), sessions);

    await lab.run("muster postgres create next --copies 1");
    lab.laptop.write("wiki", { "services.json": JSON.stringify(WIKI) });
    await lab.run("muster deploy wiki");
    await lab.run(`muster postgres link next wiki --as NEW_DATABASE_URL
      muster maintenance wiki
      muster postgres copy next db/wiki wiki --yes
      muster postgres link next wiki --replace
      muster maintenance wiki --off`);
    assertEquals(await sql(lab, "next wiki", "SELECT current_user, * FROM pages"), "wiki|42");
    await untilClean(lab);
    await lab.run("muster undeploy wiki; muster undeploy next; muster volume delete next/data");
    // These URLs have the port that a later server gets, so they would keep it from being purged.
    await lab.run(`muster secret delete wiki DATABASE_URL
      muster secret delete wiki NEW_DATABASE_URL`);
  },

  /** The operator's machine dies during a load, which then cleans up by itself. */
  async "load-and-kill"(lab) {
    const sessions = await lab.superuser(SHOP_SESSIONS);
    const load = await startStalledLoad(lab, "ANALYZE");
    await load.kill();
    await untilClean(lab);
    assertEquals(await sql(lab, "db blog", "TABLE pages"), "current");
    assertEquals(await lab.superuser(SHOP_SESSIONS), sessions);
  },

  /** The script survives the change of the primary, but must not continue on the new one. */
  async "load-and-switchover"(lab) {
    const load = await startStalledLoad(lab, "ANALYZE");
    await lab.run("muster postgres switchover db");
    await checkInterrupted(lab, load);
  },

  async "load-and-failover"(lab, { primary }) {
    const load = await startStalledLoad(lab, "CREATE INDEX");
    const powerOn = await lab.powerOff(primary);
    await lab.writers.progress(lab.others(primary));
    await checkInterrupted(lab, load);
    await powerOn();
  },

  /** The primary dies within the transaction of the exchange, which a lock holds up. */
  async "exchange-and-failover"(lab, { primary }) {
    const load = await startStalledLoad(lab, "ANALYZE");
    const blocker = lab.laptop.start(
      "muster postgres shell db -- -c 'BEGIN; COMMENT ON DATABASE blog IS NULL' " +
        // The load continues after a failed ANALYZE.
        `-c "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = 'ANALYZE'" ` +
        "-c 'SELECT pg_sleep(600)'",
    );
    const waits = `psql '${lab.url}' -XAtc "SELECT locktype FROM pg_locks WHERE NOT granted"`;
    await until("the rename waits", async () => (await typeOn(primary, waits)).includes("object"));
    const powerOn = await lab.powerOff(primary);
    await blocker.kill();
    await lab.writers.progress(lab.others(primary));
    await checkInterrupted(lab, load);
    await powerOn();
  },
};

/** `target` is a server and an application. */
function sql(lab: DatabaseLab, target: string, statement: string): Promise<string> {
  return lab.run(`muster postgres shell ${target} -- -qXAtc "${statement}"`);
}

function untilClean(lab: DatabaseLab): Promise<void> {
  return until("nothing is left", async () => await lab.superuser(LEFTOVERS) === "", 1_000);
}

/** Starts to copy `blog` onto itself. Once that stalls in `statement`, changes the original. */
async function startStalledLoad(lab: DatabaseLab, statement: string): Promise<HostCommand> {
  await lab.run("muster postgres link db blog");
  await sql(lab, "db blog", `${STALLING_TABLE}; INSERT INTO stall VALUES ('${statement}')`);
  const load = lab.laptop.start("muster postgres copy db blog blog --yes");
  await until("the load stalls", async () => {
    assertEquals(load.code, undefined, load.lines.join("\n"));
    return (await lab.superuser("SELECT wait_event FROM pg_stat_activity")).includes("PgSleep");
  }, 1_000);
  await sql(lab, "db blog", "UPDATE pages SET title = 'current'; TRUNCATE stall");
  return load;
}

/** Checks that a load fails and leaves the database as it was, and that the next one cleans up. */
async function checkInterrupted(lab: DatabaseLab, load: HostCommand): Promise<void> {
  await until("the load has ended", () => load.code !== undefined);
  assertNotEquals(load.code, 0);
  console.log(`  ${load.lines.at(-1)}`);
  assertEquals(await sql(lab, "db blog", "TABLE pages"), "current");
  await lab.run("muster postgres copy db blog blog --yes");
  await untilClean(lab);
}
