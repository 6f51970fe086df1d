/**
 * Tests two-phase commit in a PostgreSQL with a synchronous standby. A commit whose wait for the
 * standby is cancelled is visible on the primary, but a failover undoes it. So the coordinator must
 * not rely on what it reads until the standby has it too.
 */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { openSqlPool } from "../../../lib/base/io/databases/mod.ts";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { join } from "../../../lib/mod.ts";
import { PostgresResource } from "../../../lib/messaging/transactions/resources/postgres.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { until } from "../../support/polling.ts";
import { DatabaseLink } from "./database_link.ts";
import { hooks } from "./support.ts";

const WAITING = "from pg_stat_activity where wait_event = 'SyncRep'";
// The ids of two branches. A branch is one participant's share of a distributed transaction.
const COMMITTED = "muster_00000000-00000000-000000000001_0_0";
const PREPARED = "muster_00000000-00000000-000000000002_0_0";

/** Keeps cancelling waits for the standby until `isEnough` accepts the number cancelled so far. */
async function cancelWaits(server: DatabaseServer, isEnough: (count: number) => boolean) {
  let count = 0;
  await until(async () => {
    count += (await server.query(`select pg_cancel_backend(pid) ${WAITING}`)).length;
    return isEnough(count);
  });
}

Deno.test(needing(["postgres"], "a commit that a failover undoes is repeated"), async () => {
  await using primary = await DatabaseServer.start("postgres");
  await primary.query("create table item (id int)");
  await primary.query("alter system set wal_receiver_status_interval = 1", primary.adminUrl);
  await using standby = await primary.startStandby();
  await primary.restart({ synchronous_standby_names: "*" });
  await primary.query("truncate item");
  await using link = await DatabaseLink.to(primary);
  await using node = await join({
    port: 0,
    clusterip: [],
    makeMasterOnError: true,
    volatileTransactions: true,
    resources: { db: link.url },
  });
  node.handle("insert", async (_, context) => {
    await (await context.enlist("db")).query("insert into item values (1)");
  }, { transactional: true });
  // Kill the standby after Muster has checked that the insert is prepared, but before the decision.
  const verified = Promise.withResolvers<void>();
  const { prepared } = PostgresResource.prototype;
  using _restore = { [Symbol.dispose]: () => PostgresResource.prototype.prepared = prepared };
  PostgresResource.prototype.prepared = function (among) {
    return prepared.call(this, among).finally(() => among && verified.resolve());
  };
  const prepare = () => verified.promise.then(() => standby.kill());
  node.handle("last", () => null, { transactional: hooks({ prepare }) });
  const { id } = await node.transact(async (tx) => {
    await tx.call("insert", null);
    await tx.call("last", null);
  });
  const isOpen = async () =>
    JSON.stringify(await node.call("muster.tx", { op: "list" })).includes(id);

  await cancelWaits(primary, (count) => count > 0);
  await until(async () => (await primary.query("table item")).length === 1);
  await until(async () => !await isOpen() || (await primary.query(`select ${WAITING}`)).length > 0);
  await primary.kill();
  assert(await isOpen(), "the master may forget the decision");
  await standby.restart();
  await standby.query("select pg_promote()", standby.adminUrl);
  assertEquals(await standby.query("table item"), []);
  link.target = standby;
  await until(async () => !await isOpen() && (await standby.prepared()).length === 0);
  assertEquals(await standby.query("table item"), [{ id: 1 }]);
});

Deno.test(needing(["postgres"], "reads confirm only what the standby has too"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  await server.revokeLogicalMessages();
  await server.query("alter role app set client_min_messages = error");
  const pool = await openSqlPool(`${server.url}?synchronous_commit=off`);
  const resource = new PostgresResource("db", new SystemClock(), pool, pool);
  await using _close = { [Symbol.asyncDispose]: () => resource.close() };
  await resource.check();
  await resource.jobs.committed([]);
  await server.query(`insert into muster_branches values ('${COMMITTED}');
    insert into muster_jobs values ('job', 'null')`);
  await server.query(`begin; prepare transaction '${PREPARED}'`);
  /** The reads with which Muster verifies each of these facts in the database. */
  const reads: Record<string, () => Promise<unknown>> = {
    "a vote": () => resource.prepared([PREPARED]),
    "a branch's commit": () => resource.committed([COMMITTED]),
    "a job's commit": () => resource.jobs.committed(["job"]),
    "a job's result": () => resource.jobs.marker("job"),
  };

  await t.step("without a synchronous standby, the reads write nothing", async () => {
    const lastWrite = () => server.query("select txid_snapshot_xmax(txid_current_snapshot())");
    await server.restart({ autovacuum: "off" });
    const before = await lastWrite();
    for (const read of Object.values(reads)) await read();
    assertEquals(await lastWrite(), before);
  });

  await t.step("with a standby, reads change no row, and work on a read-only primary", async () => {
    await using _standby = await server.startStandby();
    await server.restart({ synchronous_standby_names: "*", default_transaction_read_only: "on" });
    const streaming = "select from pg_stat_replication where sync_state = 'sync'";
    await until(async () => (await server.query(streaming, server.adminUrl)).length > 0);
    assertEquals(
      await Promise.all(Object.values(reads).map((read) => read())),
      [[PREPARED], [COMMITTED], ["job"], { result: null }],
    );
    assertEquals(await server.query("select gid from muster_branches"), [{ gid: COMMITTED }]);
  });

  // No standby has this name, so every commit now waits until it is cancelled.
  await server.restart({ synchronous_standby_names: "absent" });
  for (const [name, read] of Object.entries(reads)) {
    await t.step(`reading ${name} waits, and fails if that wait is cancelled`, async () => {
      let isOver = false;
      await Promise.all([
        assertRejects(() => read().finally(() => isOver = true), Error, "synchronous standby"),
        cancelWaits(server, () => isOver),
      ]);
    });
  }

  await t.step("listing all prepared branches, or finding nothing, needs no wait", async () => {
    assertEquals(await resource.prepared(), [PREPARED]);
    assertEquals(await resource.committed([PREPARED]), []);
  });

  await t.step("abandoned waits do not use up the server's connections", async () => {
    await Promise.all(Array.from({ length: 12 }, async () => {
      const pool = await openSqlPool(server.url);
      const other = new PostgresResource("db", new SystemClock(), pool, pool);
      await assertRejects(() => other.committed([COMMITTED]).finally(() => other.close()));
    }));
    assert((await server.query(`select ${WAITING}`)).length <= 8);
  });
});
