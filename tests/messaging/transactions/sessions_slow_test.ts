import { assertEquals, assertMatch } from "@std/assert";
import mysql from "mysql2/promise";
import pg from "pg";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { openSqlPool } from "../../../lib/base/io/databases/mod.ts";
import { connect, type DistributedTransaction } from "../../../lib/mod.ts";
import { SqlBranch } from "../../../lib/messaging/transactions/client/sql_branch.ts";
import type { TxDetails, TxSummary } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { MysqlResource } from "../../../lib/messaging/transactions/resources/mysql.ts";
import { PostgresResource } from "../../../lib/messaging/transactions/resources/postgres.ts";
import {
  DATABASE_PASSWORD,
  DatabaseServer,
  MYSQLD,
  needing,
} from "../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import { DatabaseLink } from "./database_link.ts";
import { hooks } from "./support.ts";

/** So long that only a node can free the database in time. */
const HOUR = { timeoutMs: 3_600_000 };
const PATIENT = { timeoutMs: 30_000 };
const NAMES = ["orders", "stock"] as const;
type Name = typeof NAMES[number];

Deno.test(needing(["postgres", "mariadb"], "transactions free their sessions"), async (t) => {
  // Unusual server defaults, which must not matter.
  await using orders = await DatabaseServer.start("postgres", {
    default_transaction_isolation: "serializable",
  });
  await using stock = await DatabaseServer.start("mariadb");
  const servers = { orders, stock };
  for (const db of [orders, stock]) {
    await db.query("create table item (id int primary key, n int)");
    await db.query("insert into item values (1, 0)");
  }
  await stock.query(
    "set global autocommit = 0, global completion_type = 'CHAIN', global sql_mode = 'ANSI'; " +
      "set global transaction isolation level serializable",
    stock.adminUrl,
  );
  await using ordersLink = await DatabaseLink.to(orders);
  await using stockLink = await DatabaseLink.to(stock);
  const silence = () => [ordersLink, stockLink].forEach((link) => link.silence());
  await using cluster = new LocalCluster();
  const node = await cluster.found({
    resources: { orders: orders.url, stock: stock.url },
    volatileTransactions: true,
  });

  const open = (name: Name, url: string): Promise<pg.Client> =>
    name === "orders" ? new pg.Client(url).connect() : mysql.createConnection(url) as never;
  const UPDATE = "update item set n = n + 1 where id = 1";
  let running = 0;
  /** Without a URL, it uses the node's own driver. */
  for (const name of NAMES) {
    node.handle(name, async (url: string | null, { enlist }) => {
      const db = url ? await enlist(name, () => open(name, url)) : await enlist(name);
      running++;
      await db.query(UPDATE).finally(() => running--);
    }, { transactional: true });
  }
  let beforeVote = (): unknown => null;
  node.handle("gate", () => {}, { transactional: hooks({ prepare: () => beforeVote() }) });
  const updateBoth = (tx: DistributedTransaction) =>
    Promise.all([tx.call("orders", ordersLink.url), tx.call("stock", stockLink.url)]);
  const show = (id: string) => node.call<TxDetails>("muster.tx", { op: "show", id });
  const list = async () =>
    (await node.call<{ transactions: TxSummary[] }>("muster.tx", { op: "list" })).transactions;
  const valueIn = (db: DatabaseServer) =>
    db.query("select n from item for update nowait").then(([row]) => row?.["n"], () => "locked");
  const untilValue = (n: number) =>
    until(async () => await valueIn(orders) === n && await valueIn(stock) === n);

  await t.step("server defaults abort nothing", async () => {
    for (let round = 0; round < 10; round++) {
      await node.transact((tx) => Promise.all(NAMES.map((name) => tx.call(name))));
    }
    await untilValue(10);
  });

  await t.step("a participant falls silent before its vote", async () => {
    await failureOf(node.transact(async (tx) => {
      await updateBoth(tx);
      silence();
      await tx.call("absent");
    }, HOUR));
    await untilValue(10);
  });

  await t.step("a participant falls silent after its vote", async () => {
    for (const commits of [false, true]) {
      await node.transact(async (tx) => {
        await updateBoth(tx);
        await tx.call("gate");
        beforeVote = async () => {
          await until(async () => (await show(tx.id)).waitingFor === "the vote of gate");
          silence();
          if (!commits) throw new Error("no");
        };
      }, HOUR).catch(() => {});
      await untilValue(commits ? 11 : 10);
    }
  });

  await t.step("a statement that waits for a row ends with its transaction", async () => {
    const holders = await Promise.all(NAMES.map((name) => open(name, servers[name].url)));
    for (const holder of holders) await holder.query("begin").then(() => holder.query(UPDATE));
    const waiting = async () =>
      (await orders.query(`select 1 from pg_stat_activity where wait_event_type = 'Lock'`))
        .length +
      (await stock.query(
        "select 1 from information_schema.processlist where info like 'update%'",
      ))
        .length;
    await using client = await connect(node.address);
    const calls = NAMES.flatMap((name) => [[name, null], [name, servers[name].url]] as const);
    const errors = await Promise.all(
      calls.map(([name, url]) =>
        failureOf(client.transact((tx) => tx.call(name, url, PATIENT), { timeoutMs: 500 }))
      ),
    );
    for (const { code, details } of errors) {
      assertEquals([code, details?.["reason"]], ["TX_ABORTED", "TIMEOUT"]);
    }
    await until(async () => await waiting() === 0);
    const error = await failureOf(node.transact(async (tx) => {
      const blocked = Promise.all(NAMES.map((name) => tx.call(name, servers[name].url, HOUR)));
      blocked.catch(() => {});
      await until(async () => await waiting() === 2);
      await node.call("muster.tx", { op: "abort", id: tx.id });
      await blocked;
    }, HOUR));
    assertEquals([error.code, error.details?.["reason"]], ["TX_ABORTED", "CANCELLED"]);
    await until(async () => await waiting() === 0 && running === 0);
    for (const holder of holders) await holder.end();
  });

  await t.step("a pooled connection keeps its settings", async () => {
    const postgres = new pg.Pool({
      connectionString: orders.url,
      max: 1,
      statement_timeout: 9_000,
    });
    const maria = mysql.createPool({ uri: stock.url, connectionLimit: 1 });
    const settings = async (a: pg.Pool | pg.PoolClient, b: mysql.Connection) => ({
      ...(await a.query(
        "select pg_backend_pid(), current_setting('application_name') as name, " +
          "current_setting('statement_timeout') as statement, " +
          "current_setting('idle_in_transaction_session_timeout') as idle",
      )).rows[0],
      ...(await b.query<mysql.RowDataPacket[]>(
        "select connection_id(), @@wait_timeout, @@innodb_lock_wait_timeout as wait",
      ))[0][0],
    });
    node.handle("pooled", async (_, { enlist }) =>
      await settings(
        await enlist("orders", () => postgres.connect()),
        await enlist("stock", () => maria.getConnection()),
      ), { transactional: true });
    // On a stalled machine, the node may rightly replace a connection.
    await until(async () => {
      await maria.query("set wait_timeout = 777, innodb_lock_wait_timeout = 19");
      const before = await settings(postgres, maria);
      const { value } = await node.transact((tx) => tx.call<typeof before>("pooled"));
      assertEquals([value.statement, value.wait], ["9s", 19]);
      return JSON.stringify(await settings(postgres, maria)) === JSON.stringify(before);
    });
    await postgres.end();
    await maria.end();
  });

  // The node may not end the sessions of this user.
  await orders.query(
    `create user other password '${DATABASE_PASSWORD}'; grant app to other`,
    orders.adminUrl,
  );
  await stock.query(
    `create user other identified by '${DATABASE_PASSWORD}'; grant all on app.* to other`,
    stock.adminUrl,
  );
  const asOther = ({ url }: { url: string }) => url.replace("app:", "other:");

  await t.step("the database's own timeouts free what the node cannot", async () => {
    node.handle("both", async (_, { enlist }) => {
      await (await enlist("orders", () => open("orders", asOther(ordersLink)))).query(UPDATE);
      await (await enlist("stock", () => open("stock", asOther(stockLink)))).query(UPDATE);
      silence();
    }, { transactional: true });
    await failureOf(node.transact((tx) => tx.call("both"), { timeoutMs: 1_000 }));
    await untilValue(11);
  });

  let rights = "";
  await t.step("a session that the node may not end is listed, with what to do", async () => {
    let id = "";
    await failureOf(node.transact(async (tx) => {
      id = tx.id;
      await tx.call("orders", asOther(ordersLink));
      await tx.call("stock", asOther(stockLink));
      silence();
      await tx.call("absent");
    }, HOUR));
    const orphan = `muster_${id}_9_0`;
    await orders.query(`begin; prepare transaction '${orphan}'`, asOther(orders));
    await until(async () => (await list()).find((each) => each.id === id)?.resources.length === 2);
    await until(async () => (await show(id)).branches.length === 3);
    assertEquals((await show(id)).state, "aborting");
    for (const { resource, status } of (await show(id)).branches) {
      const db = servers[resource as Name];
      if (db === stock) {
        const [, mysql = "", maria = "", more] = /grant (\w+) \(MariaDB: (.*?)\)(?: and (\w+))?/
          .exec(status) ?? [];
        rights = [MYSQLD ? mysql : maria, ...more ? [more] : []].join();
      }
      await db.query(
        /Run (.*?) as/.exec(status)?.[1] as string,
        db.adminUrl.replace(/postgres$/, "app"),
      );
    }
    await untilValue(11);
    await until(async () => (await list()).length === 0);
  });

  await t.step(
    "with the rights that it asks for, a node spares another user's commit",
    async () => {
      await stock.query(`grant ${rights} on *.* to app`, stock.adminUrl);
      const gid = "muster_zzzzzzzz-00000000-000000000000_0_0";
      const participant = await mysql.createConnection(asOther(stock));
      const backup = await mysql.createConnection(stock.adminUrl);
      const pool = await openSqlPool(stock.url);
      const resource = new MysqlResource("stock", new SystemClock(), pool, pool);
      await participant.query(`do get_lock('${gid}', 0)`);
      await participant.query(`xa start '${gid}'`);
      await participant.query(`insert into muster_branches (gid) values ('${gid}')`);
      for (const verb of ["end", "prepare"]) await participant.query(`xa ${verb} '${gid}'`);
      await backup.query("flush tables with read lock");
      const commit = participant.query(`xa commit '${gid}'`).then(() => "committed", String);
      await until(async () =>
        /xa commit/.test(JSON.stringify(await backup.query("show processlist")))
      );
      await resource.finish(gid, "commit").finally(() => backup.end());
      assertEquals(await commit, "committed");
      const closed = new Promise((resolve) => participant.on("error", resolve));
      await resource.endSession(gid).finally(() => resource.close());
      await closed;
    },
  );

  await t.step(
    "a branch that shares round trips keeps its lock until it has committed",
    async () => {
      const gid = "muster_zzzzzzzz-00000000-000000000001_0_0";
      const pool = await openSqlPool(stock.url);
      const connection = await pool.connect();
      let roundTrips = 0;
      const timeless = Object.assign(new SystemClock(), { setTimer: () => ({ cancel() {} }) });
      const branch = new SqlBranch(timeless, gid, {
        ...connection,
        query: (text) => (roundTrips++, connection.query(text)),
      });
      const admin = await mysql.createConnection(stock.adminUrl);
      const isTrue = async (condition: string) =>
        (await admin.query<mysql.RowDataPacket[]>(`select ${condition} as yes`))[0][0]?.["yes"] ===
          1;
      await branch.begin(HOUR.timeoutMs, undefined);
      await branch.prepare();
      await admin.query("flush tables with read lock");
      const commit = branch.finish("commit");
      // By this text, nodes of every version recognize a commit that they must not interrupt.
      await until(() =>
        isTrue("exists (select 1 from information_schema.processlist where info like 'xa commit%')")
      );
      const isFree = await isTrue(`is_free_lock('${gid}')`).finally(() => admin.end());
      await commit;
      await pool.close();
      assertEquals([isFree, roundTrips], [false, MYSQLD ? 7 : 4]);
      assertEquals(
        (await stock.query(`select 1 from muster_branches where gid = '${gid}'`)).length,
        1,
      );
    },
  );

  await t.step("a node that is a superuser lets handlers write markers", async () => {
    await orders.query("create database second owner app", orders.adminUrl);
    await orders.query("create user bystander", orders.adminUrl);
    const url = orders.adminUrl.replace(/postgres$/, "second");
    const pool = await openSqlPool(url);
    const resource = new PostgresResource("second", new SystemClock(), pool, pool);
    await resource.check().finally(() => resource.close());
    const may = (role: string) =>
      `has_table_privilege('${role}', 'muster_branches', 'insert') as ${role}`;
    assertEquals(await orders.query(`select ${may("app")}, ${may("bystander")}`, url), [
      { app: true, bystander: false },
    ]);
  });

  await t.step("a search for those handlers that times out does not stop recovery", async () => {
    const pool = await openSqlPool(orders.url);
    const resource = new class extends PostgresResource {
      protected override query<Row>(...statements: string[]): Promise<Row[]> {
        const isSearch = statements.some((text) => text.includes("pg_roles"));
        const slow = ["set local statement_timeout = 1", "select pg_sleep(1)"];
        return super.query(...isSearch ? slow : statements);
      }
    }("orders", new SystemClock(), pool, pool);
    await resource.check().finally(() => resource.close());
  });

  /** A resource behind a link, whose statements time out when the test says so. */
  async function resourceBehind(link: DatabaseLink) {
    const timers = new Set<() => void>();
    const clock = Object.assign(new SystemClock(), {
      setTimer: (_: number, fire: () => void) => {
        timers.add(fire);
        return { cancel: () => void timers.delete(fire) };
      },
    });
    const Kind = link.target.kind === "postgres" ? PostgresResource : MysqlResource;
    const resource = new Kind(
      "db",
      clock,
      await openSqlPool(link.url),
      await openSqlPool(link.url),
    );
    const handle = async (text: string) => {
      const connection = await resource.connect();
      return (await connection.query(text).finally(() => connection.release(false))).rows;
    };
    return { resource, timers, handle, [Symbol.asyncDispose]: () => resource.close() };
  }

  await t.step("one silent connection condemns the idle ones", async () => {
    for (const link of [ordersLink, stockLink]) {
      await using behind = await resourceBehind(link);
      const { resource, timers, handle } = behind;
      // As on a node. Otherwise each sweep may probe MySQL, and a refusal closes connections.
      await resource.check();
      await Promise.all([1, 2, 3].flatMap(() => [resource.prepared(), handle("select 1")]));
      link.silence();
      const failure = failureOf(resource.prepared());
      await until(() => timers.size > 0);
      for (const fire of timers) fire();
      assertMatch((await failure).message, /did not answer/);
      await Promise.all([resource.prepared(), handle("select 1")]);
    }
  });

  await t.step("connections leave a standby or a read-only server", async () => {
    await using standby = await orders.startStandby();
    ordersLink.target = standby;
    await using behind = await resourceBehind(ordersLink);
    assertMatch((await failureOf(behind.resource.prepared())).message, /replica/);
    assertMatch((await failureOf(behind.handle("select 1"))).message, /replica/);
    ordersLink.target = orders;
    assertEquals(await behind.resource.prepared(), []);
    assertEquals(await behind.handle("select pg_is_in_recovery() as a"), [{ a: false }]);

    await using demoted = await resourceBehind(stockLink);
    const connectionId = async () =>
      (await demoted.handle("select connection_id() as id"))[0]?.["id"];
    const [first] = await Promise.all([connectionId(), demoted.resource.sessions()]);
    await stock.query("set global read_only = 1", stock.adminUrl);
    assertMatch((await failureOf(demoted.resource.sessions())).message, /replica/);
    await stock.query("set global read_only = 0", stock.adminUrl);
    assertEquals(await connectionId() === first, false);
  });
});
