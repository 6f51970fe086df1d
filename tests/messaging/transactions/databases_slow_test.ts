import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import mysql from "mysql2/promise";
import pg from "pg";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { openSqlPool } from "../../../lib/base/io/databases/mod.ts";
import { connect, type DistributedTransaction, type NodeEvent } from "../../../lib/mod.ts";
import type { TxDetails } from "../../../lib/messaging/transactions/protocol/mod.ts";
import {
  MysqlResource,
  withMultipleStatements,
} from "../../../lib/messaging/transactions/resources/mysql.ts";
import { PostgresResource } from "../../../lib/messaging/transactions/resources/postgres.ts";
import {
  DATABASE_PASSWORD,
  DatabaseServer,
  MYSQLD,
  needing,
} from "../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { installedPackage } from "../../support/npm_package.ts";
import { outputOf } from "../../support/output_of.ts";
import { until } from "../../support/polling.ts";
import { hooks } from "./support.ts";

const WORKER = new URL("sql_worker.mjs", import.meta.url).pathname;
const LIBRARY = new URL("../../../lib/mod.ts", import.meta.url).href;

Deno.test(needing(["postgres", "mariadb"], "transactions on PostgreSQL and MariaDB"), async (t) => {
  await using orders = await DatabaseServer.start("postgres");
  await using stock = await DatabaseServer.start("mariadb");
  const both = [orders, stock];
  for (const server of both) await server.query("create table item (id int)");
  await using cluster = new LocalCluster();
  Deno.env.set("MUSTER_TEST_STOCK_URL", stock.url);
  const resources = { orders: orders.url, stock: "env:MUSTER_TEST_STOCK_URL" };
  const node = await cluster.found({ resources, volatileTransactions: true });
  await using client = await connect(node.address);
  for (const name of ["orders", "stock"]) {
    node.handle(name, async (text: string, { enlist }) => {
      return (await (await enlist(name)).query(text)).rows;
    }, { transactional: true });
  }
  // A participant whose vote the test controls.
  let beforeVote = (): unknown => null;
  node.handle("gate", () => {}, { transactional: hooks({ prepare: () => beforeVote() }) });

  const insert = (id: number) => `insert into item values (${id})`;
  const insertBoth = (id: number) => (tx: DistributedTransaction) =>
    Promise.all([tx.call("orders", insert(id)), tx.call("stock", insert(id))]);
  const counts = (id: number) =>
    Promise.all(
      both.map(async (db) => (await db.query(`select * from item where id = ${id}`)).length),
    );
  const prepared = async () => [...await orders.prepared(), ...await stock.prepared()];
  const nothingPrepared = () => until(async () => (await prepared()).length === 0);
  const show = (id: string) => node.call<TxDetails>("muster.tx", { op: "show", id });
  /** Commits a row in both databases, with a fault between their votes and the decision. */
  const commitDespite = (id: number, fault: () => Promise<unknown>) =>
    client.transact(async (tx) => {
      await insertBoth(id)(tx);
      await tx.call("gate");
      beforeVote = async () => {
        await until(async () => (await show(tx.id)).waitingFor === "the vote of gate");
        await fault();
      };
    });

  await t.step("rows, keys and jobs commit together", async () => {
    await client.queue("mail").create();
    const { value, finished } = await client.transact(async (tx) => {
      await insertBoth(1)(tx);
      tx.put("order", "paid");
      tx.queue("mail").put({ order: 1 });
      assertEquals(await counts(1), [0, 0]);
      return await tx.call("orders", "select id from item");
    });
    if (!finished) await nothingPrepared();
    assertEquals(value, [{ id: 1 }]);
    assertEquals([await counts(1), await prepared()], [[1, 1], []]);
    assertEquals((await client.kv.get("order"))?.value, "paid");
    assertEquals((await client.queues())[0]?.counts.ready, 1);
  });

  await t.step("a lone node stores the end of its last commit before it leaves", async () => {
    const data = await Deno.makeTempDir();
    await using alone = new LocalCluster();
    const first = await alone.found({ data, resources });
    first.handle("read", async (_, { enlist }) => void await enlist("orders"), {
      transactional: true,
    });
    let id = "";
    await until(async () => (await first.transact((tx) => (id = tx.id, tx.call("read")))).finished);
    await first.leave();
    // Without the database, the next master could not finish it.
    const second = await alone.found({ data });
    const { state } = await second.call<TxDetails>("muster.tx", { op: "show", id });
    await second.leave();
    await Deno.remove(data, { recursive: true });
    assertEquals(state, "committed");
  });

  await t.step("a throw rolls back before the vote, and a failed compare after it", async () => {
    await assertRejects(
      () => client.transact((tx) => insertBoth(2)(tx).then(() => JSON.parse(""))),
      SyntaxError,
    );
    const error = await failureOf(client.transact(async (tx) => {
      await insertBoth(2)(tx);
      tx.compare({ key: "order", target: "value", operator: "=", operand: "open" });
    }));
    assertEquals([error.code, error.details?.["reason"]], ["TX_ABORTED", "COMPARE_FAILED"]);
    await nothingPrepared();
    assertEquals(await counts(2), [0, 0]);
  });

  await t.step("PostgreSQL's silent rollback at PREPARE is not taken for a vote", async () => {
    node.handle("careless", async (_, { enlist }) => {
      await (await enlist("orders")).query("select 1 / 0").catch(() => {});
    }, { transactional: true });
    const error = await failureOf(client.transact(async (tx) => {
      await tx.call("stock", insert(3));
      await tx.call("careless");
    }));
    assertEquals([error.details?.["reason"], await counts(3)], ["VOTED_NO", [0, 0]]);
  });

  await t.step("a handler's own COMMIT or ROLLBACK aborts everything", async () => {
    for (const name of ["orders", "stock"]) {
      for (const text of ["commit", "rollback; begin"]) {
        await failureOf(
          client.transact((tx) => insertBoth(11)(tx).then(() => tx.call(name, text))),
        );
        assertEquals(await counts(11), [0, 0]);
      }
    }
  });

  await t.step("a handler's connection to MariaDB takes no stacked statements", async () => {
    const stacked = client.transact((tx) => tx.call("stock", `select 1; ${insert(99)}`));
    await assertRejects(() => stacked, Error, "SQL syntax");
  });

  await t.step("a connection that two transactions share commits neither", async () => {
    const shared = await new pg.Client(orders.url).connect();
    node.handle("shared", async (text: string, { enlist }) => {
      await (await enlist("orders", () => shared)).query(text);
    }, { transactional: true });
    await failureOf(client.transact(async (first) => {
      await first.call("shared", "select 1");
      const { tx } = await node.call<{ tx: string }>("muster.tx", {
        op: "begin",
        timeoutMs: 2_000,
      });
      await node.call("shared", insert(12), { tx }).catch(() => {});
    }));
    assertEquals(await counts(12), [0, 0]);
  });

  await t.step("a connection that breaks in a transaction is not silently replaced", async () => {
    node.handle("broken", async ([name = "", text = "", kill = ""]: string[], { enlist }) => {
      const db = await enlist(name);
      assertEquals((await db.query(text, [11])).rowCount, 1);
      await db.query(kill).catch(() => {});
      for (const _ of [1, 2]) await db.query(text, [11]).catch(() => {});
    }, { transactional: true });
    for (
      const body of [
        ["orders", "insert into item values ($1)", "select pg_terminate_backend(pg_backend_pid())"],
        ["stock", "insert into item values (?)", "kill connection_id()"],
      ]
    ) {
      assertEquals(
        (await failureOf(node.transact((tx) => tx.call("broken", body)))).code,
        "TX_ABORTED",
      );
    }
    assertEquals(await counts(11), [0, 0]);
  });

  await t.step("an offering client commits, unless it connects to another database", async () => {
    await stock.query(
      "create database other; create table other.item (id int); grant all on other.* to app; " +
        "create table other.muster_branches like app.muster_branches",
      stock.adminUrl,
    );
    await using _offer = await client.offer({
      async offered(url: string, { enlist }) {
        await (await enlist("stock", () => mysql.createConnection(url))).query(insert(4));
      },
    }, { transactional: true });
    await client.transact((tx) => tx.call("offered", stock.url));
    const other = stock.url.replace(/app(?!.*@)/, "other");
    const error = await failureOf(client.transact((tx) => tx.call("offered", other)));
    assertMatch(error.message, /another database/);
    await nothingPrepared();
    assertEquals([await counts(4), await stock.query("select * from other.item")], [[0, 1], []]);
  });

  await t.step("a handler that outlives its transaction cannot write outside it", async () => {
    const [started, resume, ended] = [
      Promise.withResolvers(),
      Promise.withResolvers(),
      Promise.withResolvers(),
    ];
    node.handle("slow", async (_, { enlist }) => {
      const db = await enlist("stock", () => mysql.createConnection(stock.url));
      started.resolve(null);
      await resume.promise;
      ended.resolve(await db.query(insert(5)).then(() => "written", () => "refused"));
    }, { transactional: true });
    await failureOf(node.transact((tx) => Promise.race([tx.call("slow"), started.promise])));
    resume.resolve(null);
    assertEquals([await ended.promise, await counts(5)], ["refused", [0, 0]]);
  });

  await t.step(
    "Node.js starts and serves transactions, and a node finishes for a killed worker",
    async () => {
      const directory = await installedPackage();
      const file = `${directory}/sql_worker.bundle.mjs`;
      await outputOf([Deno.execPath(), "bundle", "-q", "-o", file, WORKER], Deno.cwd());
      const command = ["node", file, "@muster/muster", orders.url, stock.url];
      const program = await node.serve("worker", { command });
      const initiator = `import { connect } from "@muster/muster";
        const client = await connect("${node.address}");
        await client.transact((tx) => tx.call("worker", "${insert(6)}"));
        await client.close();`;
      await outputOf(["node", "--input-type=module", "-e", initiator], directory);
      await client.transact(async (tx) => {
        const { pid, secret } = await tx.call<{ pid: number; secret: string }>("worker", insert(6));
        assertEquals(secret, "");
        await tx.call("gate");
        beforeVote = async () => {
          await until(async () => (await show(tx.id)).waitingFor === "the vote of gate");
          Deno.kill(pid, "SIGKILL");
        };
      });
      await nothingPrepared();
      assertEquals(await counts(6), [2, 2]);
      await program.stop();
    },
  );

  await t.step("a transactional queue feeds a Deno worker", async () => {
    const command = [Deno.execPath(), "run", "-qA", WORKER, LIBRARY, orders.url, stock.url];
    await using second = await cluster.join(node, { voter: false });
    await second.serve("worker", { command });
    await client.queue("work").create({ to: "worker", transactional: true });
    for (let job = 0; job < 5; job++) await client.queue("work").put(insert(7));
    await until(async () => (await client.queues())[1]?.counts.done === 5);
    await nothingPrepared();
    assertEquals(await counts(7), [5, 5]);
  });

  await t.step("a decision outlives a crash of both databases", async () => {
    const { id, finished } = await commitDespite(8, () => Promise.all(both.map((db) => db.kill())));
    assertEquals([finished, (await show(id)).state], [false, "committing"]);
    await client.transact((tx) => tx.put("unblocked", true));
    await Promise.all(both.map((db) => db.restart()));
    await until(async () =>
      (await show(id).catch(() => ({ state: "committed" }))).state === "committed"
    );
    assertEquals([await counts(8), await prepared()], [[1, 1], []]);
  });

  await t.step("a vanished branch is a hazard, and commits if it reappears", async () => {
    let gid = "";
    const { id } = await commitDespite(9, async () => {
      gid = (await orders.prepared())[0] as string;
      await orders.query(`rollback prepared '${gid}'`);
    });
    await until(async () => (await show(id)).state === "hazard");
    await orders.query(
      `begin; ${
        insert(9)
      }; insert into muster_branches values ('${gid}'); prepare transaction '${gid}'`,
    );
    await until(async () => (await show(id)).state === "committed");
    assertEquals(await counts(9), [1, 1]);
  });

  const { id } = await node.transact(() => {});
  const orphan = (digit: number) => `muster_${id.slice(0, 18)}00000000000${digit}_0_0`;
  const xaPrepare = (gid: string) =>
    `xa start '${gid}'; insert into muster_branches (gid) values ('${gid}'); xa end '${gid}'; xa prepare '${gid}'`;

  await t.step("the sweep rolls back its own orphans, and nothing else", async () => {
    const foreign = ["other-app", `muster_zzzzzzzz${orphan(1).slice(15)}`];
    await orders.query(`begin; prepare transaction '${orphan(2)}'`, orders.adminUrl);
    await stock.query(`use other; ${xaPrepare(orphan(2))}`);
    for (const gid of [...foreign, orphan(1)]) {
      await orders.query(`begin; prepare transaction '${gid}'`);
      await stock.query(xaPrepare(gid));
    }
    await until(async () => !(await prepared()).includes(orphan(1)));
    for (const db of both) {
      assertEquals((await db.prepared()).sort(), [...foreign, orphan(2)].sort());
    }
  });

  await t.step("a node finishes no MariaDB branch while its preparer is connected", async () => {
    const pool = await openSqlPool(stock.url);
    const resource = new MysqlResource("stock", new SystemClock(), pool, pool);
    await commitDespite(10, async () => {
      const gid = (await resource.prepared()).find((each) => each.includes(id.slice(0, 18)));
      await resource.finish(gid as string, "commit");
      assertEquals(await counts(10), [0, 0]);
    }).finally(() => resource.close());
    await until(async () => `${await counts(10)}` === "1,1");
  });

  await t.step("MariaDB is checked in one round trip, or in several if it must be", async () => {
    const gid = `muster_zzzzzzzz${orphan(1).slice(15)}`;
    const cases = [
      { options: "", trips: 2 },
      { options: "?flags=-MULTI_STATEMENTS", trips: 5 },
      { options: "", trips: 2, refusals: 2 },
      { options: "", trips: 5, refusals: Infinity },
    ];
    for (let { options, trips, refusals = 0 } of cases) {
      const pool = await openSqlPool(withMultipleStatements(stock.url + options));
      const resource = new MysqlResource("stock", new SystemClock(), pool, pool);
      await resource.check();
      let count = 0;
      const open = pool.connect.bind(pool);
      pool.connect = async () => {
        const connection = await open();
        const query = (text: string) => {
          count++;
          const isRefused = text.includes(";") && refusals-- > 0;
          return isRefused ? Promise.reject(new Error("refused")) : connection.query<never>(text);
        };
        return { ...connection, query };
      };
      if (refusals > 0) await assertRejects(() => resource.committed([gid]), Error, "refused");
      assertEquals(await resource.committed([gid]), []);
      await resource.prepared();
      count = 0;
      const found = [await resource.prepared([gid, orphan(7)]), await resource.committed([gid])];
      await resource.close();
      assertEquals([found, count], [[[gid], []], trips]);
    }
  });

  await t.step("a visible marker is no commit while MariaDB lists its branch", async () => {
    await stock.query("set global transaction isolation level read uncommitted", stock.adminUrl);
    const pool = await openSqlPool(stock.url);
    const resource = new MysqlResource("stock", new SystemClock(), pool, pool);
    const gids = [`muster_zzzzzzzz${orphan(1).slice(15)}`];
    const committed = await resource.committed(gids).finally(() => resource.close());
    await stock.query("set global transaction isolation level repeatable read", stock.adminUrl);
    assertEquals(committed, []);
  });

  await t.step("old markers are deleted without waiting for prepared ones", async () => {
    for (const [db, Kind] of [[orders, PostgresResource], [stock, MysqlResource]] as const) {
      const pool = await openSqlPool(db.url);
      const resource = new Kind("db", new SystemClock(), pool, pool);
      await db.query(`insert into muster_branches values ('${orphan(3)}', '2020-01-01')`);
      assertEquals(await resource.markers("", 600_000), [orphan(3)]);
      await resource.deleteMarkers([orphan(3)]);
      assertEquals(await resource.committed([orphan(3)]), []);
      await assertRejects(() => resource.finish("'; drop table item; --", "abort"), TypeError);
      await resource.close();
    }
  });

  await t.step("lookups are planned once, with an index even for an empty table", async () => {
    await orders.query("create database fresh owner app", orders.adminUrl);
    const url = orders.url.replace(/app$/, "fresh");
    const pool = await openSqlPool(url);
    const resource = new PostgresResource("db", new SystemClock(), pool, pool);
    await using _close = { [Symbol.asyncDispose]: () => resource.close() };
    await resource.check();
    await resource.jobs.fingerprint();
    await orders.query("vacuum analyze muster_branches, muster_jobs", url);
    for (let read = 0; read < 6; read++) {
      await resource.committed([orphan(3)]);
      await resource.jobs.committed(["a"]);
      await resource.jobs.marker("a");
    }
    const session = await pool.connect();
    const { rows: lookups } = await session.query<{ name: string }>(
      "select name from pg_prepared_statements where statement ~ 'muster_' and generic_plans > 0",
    );
    assertEquals(lookups.length, 3);
    for (const { name } of lookups) {
      const plan = await session.query(`explain execute "${name}"('')`);
      assertMatch(JSON.stringify(plan.rows), /_pkey.*Index Cond/);
    }
  });

  await t.step("wrong settings name their fix and hide the password", async () => {
    const expectRefusal = async (db: string, fix: RegExp) => {
      const error = await assertRejects(() => cluster.found({ resources: { db } }), Error);
      assertMatch(error.message, fix);
      assert(!Deno.inspect(error).includes(DATABASE_PASSWORD), error.message);
    };
    for (const { url } of both) {
      await expectRefusal(url.replace("@", "x@"), /user and password/);
      await expectRefusal(url.replace(/app(?!.*@)/, "absent"), /database name/);
      await expectRefusal(url.replace("@", "#@"), /percent-encoded/);
      await expectRefusal(`x${url}`, /expected postgres:/);
    }
    await expectRefusal("env:MUSTER_TEST_UNSET", /MUSTER_TEST_UNSET is not set/);
    await expectRefusal(orders.url.replace(/app$/, "postgres"), /create table/);
    if (MYSQLD) {
      await stock.query("flush privileges", stock.adminUrl);
      await expectRefusal(stock.url.replace(/\?.*/, ""), /login needs TLS/);
      await stock.query("revoke xa_recover_admin on *.* from app", stock.adminUrl);
      await expectRefusal(stock.url, /XA_RECOVER_ADMIN/);
    } else {
      await stock.restart({ version: "10.4.30-MariaDB" });
      await expectRefusal(stock.url, /upgrade to MariaDB 10.5/);
    }
    await orders.query(`rollback prepared '${orphan(2)}'`, orders.adminUrl);
    for (const gid of await orders.prepared()) await orders.query(`rollback prepared '${gid}'`);
    await orders.query("checkpoint", orders.adminUrl);
  });

  await t.step("a standby, or a database that is down, only causes a warning", async () => {
    await Deno.writeTextFile(`${orders.directory}/standby.signal`, "");
    await Promise.all([orders.restart(), stock.kill()]);
    const events: NodeEvent[] = [];
    await cluster.found({ resources, onEvent: (event) => events.push(event) });
    assertMatch(JSON.stringify(events), /orders\W+the server is a read-only replica/);
    assertMatch(JSON.stringify(events), /stock\W+cannot connect/);
  });
});
