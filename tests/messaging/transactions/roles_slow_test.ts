import { assertEquals, assertMatch } from "@std/assert";
import pg from "pg";
import { SystemClock } from "../../../lib/base/io/mod.ts";
import { openSqlPool } from "../../../lib/base/io/databases/mod.ts";
import { MysqlResource } from "../../../lib/messaging/transactions/resources/mysql.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import {
  addTenant,
  checkNodesRole,
  checkTenant,
  checkWithoutPlpgsql,
  superuserUrl,
} from "./tenant_role.ts";

Deno.test(needing(["postgres"], "handlers that change their PostgreSQL role"), async (t) => {
  await using orders = await DatabaseServer.start("postgres");
  await addTenant(orders);
  await using cluster = new LocalCluster();
  const node = await cluster.found({
    resources: { orders: orders.url },
    volatileTransactions: true,
  });
  type Work = { statements: string[]; url?: string; first?: string };
  node.handle("sql", async ({ statements, url, first = "" }: Work, { enlist }) => {
    const open = async () => {
      const client = await new pg.Client(url).connect();
      await client.query(first);
      return client;
    };
    const db = url ? await enlist("orders", open) : await enlist("orders");
    for (const statement of statements) await db.query(statement);
  }, { transactional: true });
  const transact = (work: Work) => node.transact((tx) => tx.call("sql", work));

  await t.step("commit, and their deferred triggers run in that role", async () => {
    await checkTenant(orders, (statements) => transact({ statements }));
  });

  await t.step("get back the role that the connection had, which is not its login's", async () => {
    const connection = { url: superuserUrl(orders), first: "set role app" };
    await checkTenant(orders, (statements) => transact({ statements, ...connection }), [
      "set local role tenant",
      "set local session authorization tenant",
      "set session authorization tenant",
    ]);
  });

  await t.step("keep it if it is the nodes' own", async () => {
    await transact({ statements: ["set local role app"], url: superuserUrl(orders) });
  });

  await t.step("keep the nodes' role if it does not own the marker table", async () => {
    await checkNodesRole(
      orders,
      (statements) => transact({ statements, url: superuserUrl(orders) }),
    );
  });

  await t.step("need no plpgsql, and neither do other handlers", async () => {
    await checkWithoutPlpgsql(orders, (statements) => transact({ statements }));
  });

  await t.step("do not vote after a failed statement or their own rollback", async () => {
    node.handle("careless", async (statement: string, { enlist }) => {
      const db = await enlist("orders");
      await db.query("set role tenant");
      await db.query(statement).catch(() => {});
    }, { transactional: true });
    const failing =
      "savepoint muster_vote; select current_setting('the handler has changed its role')";
    for (const statement of [failing, "commit", "rollback", "rollback; begin; set role tenant"]) {
      const { details } = await failureOf(node.transact((tx) => tx.call("careless", statement)));
      assertEquals(details?.["reason"], "VOTED_NO");
    }
    assertEquals(await orders.prepared(), []);
  });

  await t.step("leave no role on a connection that had it for one transaction", async () => {
    const pool = new pg.Pool({ connectionString: superuserUrl(orders), max: 1 });
    node.handle("pooled", async (change: string, { enlist }) => {
      const client = await pool.connect();
      await client.query("begin; set local role app");
      await (await enlist("orders", () => Promise.resolve(client))).query(change);
    }, { transactional: true });
    try {
      for (const change of ["set local role tenant", "set role tenant"]) {
        await node.transact((tx) => tx.call("pooled", change));
        assertEquals((await pool.query("select current_user as me")).rows, [{ me: "postgres" }]);
      }
    } finally {
      await pool.end();
    }
  });

  await t.step("hold no locks if they changed it before they enlisted", async () => {
    await orders.query("grant insert on muster_branches to tenant");
    const work = { statements: [], url: orders.url, first: "begin; set local role tenant" };
    assertMatch((await failureOf(transact(work))).message, /as another user/);
    await until(async () => (await orders.prepared()).length === 0);
    await transact({ statements: ["select 1"] });
  });
});

Deno.test(needing(["mariadb"], "a server with innodb_read_only counts as a replica"), async () => {
  await using stock = await DatabaseServer.start("mariadb");
  // InnoDB starts read-only only after a clean shutdown.
  await stock.shutDown();
  await stock.restart({ innodb_read_only: "1" });
  assertEquals((await stock.query("show variables like 'read_only'"))[0]?.["Value"], "OFF");
  const pool = await openSqlPool(stock.url);
  const resource = new MysqlResource("stock", new SystemClock(), pool, pool);
  const { message } = await failureOf(resource.prepared().finally(() => resource.close()));
  assertMatch(message, /read-only replica/);
});
