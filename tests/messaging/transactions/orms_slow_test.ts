import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import mysql from "mysql2/promise";
import pg from "pg";
import {
  type CallContext,
  type DistributedTransaction,
  type EnlistOptions,
  savepointConnection,
  type ServiceHandler,
} from "../../../lib/mod.ts";
import { CLIENTS, LIBRARY } from "../../support/clients/language.ts";
import { HAS_PGBOUNCER, startPgBouncer } from "../../base/io/databases/pgbouncer.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import { until } from "../../support/polling.ts";
import { needingPython, PYTHON } from "../../support/python_environment.ts";

const HANDLERS = new URL("orm_handlers.mjs", import.meta.url);
const PYTHON_HANDLERS = `${LIBRARY}orms.py`;
const PATIENT = { timeoutMs: 60_000 };
const RULE = /must not commit or roll back/;

Deno.test("the manual's ORM examples are the tested handlers", () => {
  const words = (text: string) => text.replace(/\s+/g, " ").trim();
  const tested = words(Deno.readTextFileSync(HANDLERS) + Deno.readTextFileSync(PYTHON_HANDLERS));
  const page = Deno.readTextFileSync(new URL("../../../docs/reference/orms.md", import.meta.url));
  const bodies = [...page.matchAll(/^(?:async )?(?:def|function) .*\n((?: .*\n)+)/gm)];
  assertEquals(bodies.length, 5);
  for (const [, body = ""] of bodies) assert(tested.includes(words(body)), body);
});

if (!HAS_PGBOUNCER) Deno.test.ignore("ORMs behind a pooler (needs pgbouncer)", () => {});

Deno.test(needing(["postgres", "mariadb"], "transactions with ORMs"), async (t) => {
  await using orders = await DatabaseServer.start("postgres");
  await using stock = await DatabaseServer.start("mariadb");
  await using pooler = HAS_PGBOUNCER ? await startPgBouncer(orders) : undefined;
  const servers = { orders, stock };
  for (const db of [orders, stock]) {
    await db.query("create table item (id int primary key); create table skew (id int)");
  }
  await using cluster = new LocalCluster();
  const urls = { orders: orders.url, ...pooler && { pooled: pooler.url } };
  const resources = { ...urls, stock: stock.url };
  const node = await cluster.found({ resources, volatileTransactions: true });
  // With one connection, a leak or a leftover setting fails the next step.
  const pool = new pg.Pool({ connectionString: orders.url, max: 1 });
  const mysqlPool = mysql.createPool({ uri: stock.url, connectionLimit: 1 });
  await using _pools = {
    [Symbol.asyncDispose]: async () => void await Promise.all([pool.end(), mysqlPool.end()]),
  };
  const { ormHandlers } = await import(HANDLERS.href);
  for (const [name, handler] of Object.entries(ormHandlers(pool, mysqlPool))) {
    node.handle(name, handler as ServiceHandler, { transactional: true });
  }
  let inline = (_context: CallContext): Promise<unknown> => Promise.resolve();
  node.handle("inline", async (_, context) => void await inline(context), { transactional: true });

  let id = 0;
  const insert = () => `insert into item values (${id})`;
  const transact = (work: (tx: DistributedTransaction) => unknown) => node.transact(work, PATIENT);
  const run = (service: string, body?: unknown) =>
    transact((tx) => tx.call(service, body, PATIENT));
  const runInline = (handler: typeof inline) => (inline = handler, run("inline"));
  const messageOf = async (result: Promise<unknown>) => (await failureOf(result)).message;
  const rows = async (db: DatabaseServer) =>
    (await db.query(`select id from item where id >= ${id} order by id`))
      .map((row) => Number(row["id"]) - id);
  /** Waits for phase two, and moves on to new ids. */
  async function expectRows(db: DatabaseServer, expected: number[]) {
    await until(async () => (await db.prepared()).length === 0);
    const found = await rows(db);
    id += 10;
    assertEquals(found, expected);
  }

  async function checkSavepoints(service: string, resource: keyof typeof servers) {
    for (const commits of [false, true]) {
      const result = transact(async (tx) => {
        await tx.call(service, { resource, id }, PATIENT);
        assertEquals(await rows(servers[resource]), []);
        if (service === "atomic") assertEquals(await tx.call("notifications", id), []);
        if (!commits) tx.compare({ key: "absent", target: "version", operator: ">", operand: 0 });
      });
      if (commits) await result;
      else {
        const { details, message } = await failureOf(result);
        assertEquals(details?.["reason"], "COMPARE_FAILED", message);
      }
      await expectRows(servers[resource], commits ? [0, 1, 4] : []);
    }
  }

  /** Commits a write skew between the handler's statement and its vote. */
  async function checkSerializable(service: string) {
    const skew = "insert into skew select count(*) from skew";
    let attempts = 0;
    const attempt = () =>
      node.transact(async (tx) => {
        await tx.call(service, `${skew}; ${insert()}`, PATIENT);
        if (attempts++ > 0) return;
        await orders.query(`begin isolation level serializable; ${skew}; commit`);
      }, { ...PATIENT, idempotencyId: service });
    const { code, details, message } = await failureOf(attempt());
    assertEquals([code, details?.["reason"]], ["TX_ABORTED", "VOTED_NO"]);
    assertMatch(message, /could not serialize/);
    await attempt();
    await expectRows(orders, [0]);
  }

  for (const orm of ["drizzle", "kysely"]) {
    await t.step(`${orm}'s transactions become savepoints`, async () => {
      for (const resource of ["orders", "stock"] as const) await checkSavepoints(orm, resource);
      await run(`${orm}Example`, { id });
      await expectRows(orders, [0]);
    });
  }

  await t.step("an ORM object refuses statements after its transaction", async () => {
    for (const resource of ["orders", "stock"] as const) {
      await run("keep", { resource, id });
      for (const body of [{}, { resource }]) {
        assertEquals((await run("late", body)).value, Array(4).fill("TX_ABORTED"));
      }
      await expectRows(servers[resource], []);
    }
  });

  await t.step("what a savepoint cannot do is refused", async () => {
    assertMatch(await messageOf(run("refused", "overlap")), /cannot overlap/);
    assertMatch(await messageOf(run("refused", "serializable")), /level to enlist/);
    assertThrows(() => savepointConnection(pool), TypeError);
  });

  await t.step("a retry of an ORM's own transaction commits nothing", async () => {
    assertMatch(await messageOf(run("unadapted", { id })), RULE);
    await expectRows(orders, []);
  });

  for (const [resource, url] of Object.entries(urls)) {
    await t.step(`nothing commits after a handler's own ending (${resource})`, async () => {
      for (const connect of [undefined, () => new pg.Client(url).connect()]) {
        for (const ending of ["commit", "rollback", "rollback and chain"]) {
          const message = await messageOf(runInline(async ({ enlist }) => {
            const db = await enlist(resource, connect as never) as pg.Client;
            for (const text of [insert(), ending, insert(), "begin read write", insert()]) {
              await db.query(text).catch(() => {});
            }
            await db.query("commit");
          }));
          assertMatch(message, RULE);
          await expectRows(orders, []);
        }
      }
      await orders.query(insert(), url);
      await expectRows(orders, [0]);
    });
  }

  await t.step("the database refuses a write in the same message as the rollback", async () => {
    await failureOf(runInline(async ({ enlist }) => {
      await (await enlist("orders", () => pool.connect())).query(`rollback; ${insert()}`);
    }));
    await expectRows(orders, []);
  });

  await t.step("a transaction that is already open becomes part of the branch", async () => {
    const connect = async () => {
      const client = await pool.connect();
      await client.query(`begin; ${insert()}`);
      return client;
    };
    await failureOf(runInline(async ({ enlist }) => {
      await enlist("orders", connect);
      throw new Error("undo");
    }));
    await expectRows(orders, []);
    await runInline(({ enlist }) => enlist("orders", connect));
    await expectRows(orders, [0]);
  });

  await t.step("a handler may rename its session", async () => {
    await runInline(async ({ enlist }) => {
      const db = await enlist("orders");
      await db.query("set local application_name = 'checkout'");
      await db.query(insert());
    });
    await expectRows(orders, [0]);
  });

  await t.step("nothing commits after a deadlock on MariaDB", async () => {
    await stock.query("insert into item values (-1), (-2)");
    const other = await mysql.createConnection(stock.url);
    const lock = (row: number) => `select * from item where id = ${row} for update`;
    const errors: unknown[] = [];
    await failureOf(runInline(async ({ enlist }) => {
      const db = await enlist("stock", () => mysqlPool.getConnection());
      const inner = savepointConnection(db);
      // The transaction that has written less is the victim.
      const heavy = `insert into skew values ${Array(50).fill("(0)")}`;
      for (const text of ["begin", heavy, lock(-1)]) await other.query(text);
      await inner.beginTransaction();
      await inner.query(lock(-2));
      await Promise.all([
        other.query(lock(-2)),
        inner.query(lock(-1)).catch(({ code }) => errors.push(code)),
      ]);
      await inner.rollback();
      for (const text of [insert(), "rollback", "begin", insert(), "commit"]) {
        await db.query(text).catch(() => errors.push("refused"));
      }
    })).finally(() => other.end());
    assertEquals(errors, ["ER_LOCK_DEADLOCK", ...Array(5).fill("refused")]);
    await expectRows(stock, []);
  });

  await t.step("a mysql2 connection without a pool is closed afterwards", async () => {
    const db = await mysql.createConnection(stock.url);
    await runInline(({ enlist }) => enlist("stock", () => db));
    await until(() => db.query("do 1").then(() => false, () => true));
  });

  await t.step("a serialization failure at the vote aborts, and a retry commits", async () => {
    node.handle("strict", async (text: string, { enlist }) => {
      const db = await enlist("orders", () => pool.connect(), { isolation: "serializable" });
      await db.query(text);
    }, { transactional: true });
    await checkSerializable("strict");
    const { rows } = await pool.query(
      `${insert()} returning current_setting('transaction_isolation') as level`,
    );
    assertEquals(rows, [{ level: "read committed" }]);
    await expectRows(orders, [0]);
  });

  await t.step("an isolation level applies to one transaction, and is checked", async () => {
    for (const options of [{ isolation: "read committed" }, {}] as const) {
      await runInline(async ({ enlist }) => {
        const db = await enlist("stock", options);
        await db.query("select * from item");
        await stock.query(insert());
        const { rowCount } = await db.query(`select * from item where id = ${id}`);
        assertEquals(rowCount, "isolation" in options ? 1 : 0);
      });
      await expectRows(stock, [0]);
    }
    const refusal = (options: unknown) =>
      messageOf(runInline(async ({ enlist }) => {
        await enlist("orders");
        await enlist("orders", options as EnlistOptions);
      }));
    assertMatch(await refusal({ isolation: "serializable; commit" }), /level must be/);
    assertMatch(await refusal({ isolationLevel: "serializable" }), /\{ isolation \}/);
    assertMatch(await refusal(Promise.resolve("a connection")), /takes a function/);
    assertMatch(await refusal({ isolation: "serializable" }), /another isolation level/);
  });

  await t.step({
    ...needingPython("Python"),
    async fn(t) {
      const names = Deno.readTextFileSync(PYTHON_HANDLERS).matchAll(/@app.service\n.*def (\w+)/g);
      const program = await node.serve("orms", {
        command: [PYTHON, "-B", PYTHON_HANDLERS],
        env: { PYTHONPATH: `${CLIENTS}python`, ORDERS: orders.url, STOCK: stock.url },
        services: Array.from(names, ([, name = ""]) => name),
        // Importing two ORMs can take longer than the default on a busy machine.
        startTimeoutMs: 120_000,
        concurrency: 2,
      });
      for (const resource of ["orders", "stock"] as const) {
        for (const service of ["core", "session", "atomic"]) {
          await t.step(`${service} on ${resource}`, () => checkSavepoints(service, resource));
        }
        await t.step(`on_commit follows the real commit on ${resource}`, async () => {
          const notified = (first: number) => node.call<unknown[]>("notifications", first, PATIENT);
          await until(async () => (await notified(id - 10)).length === 3);
          assertEquals(await notified(id - 10), [0, 1, 4].map((row) => [id - 10 + row, true]));
          assertEquals(await notified(id - 20), []);
        });
      }
      await t.step("asyncio", () => checkSavepoints("asyncio", "orders"));
      await t.step("the manual's examples", async () => {
        for (const orm of ["sqlalchemy", "asyncio", "django"]) {
          await run(`${orm}_example`, { id });
          await expectRows(orders, [0]);
        }
      });
      await t.step("the same as one-phase jobs", async () => {
        for (const orm of ["sqlalchemy", "asyncio", "django"]) {
          const queue = node.queue(orm);
          await queue.create({
            to: `${orm}_example`,
            transactional: true,
            onePhase: "orders",
            attempts: 1,
          });
          await queue.result((await queue.put({ id })).id, PATIENT);
          await expectRows(orders, [0]);
        }
      });
      await t.step("psycopg with prepare_threshold=0", async () => {
        for (const service of ["prepared", "prepared_async"]) {
          await run(service, { id, url: orders.url });
          await expectRows(orders, [0]);
        }
      });
      await t.step("Django's set_rollback aborts", async () => {
        assertMatch(await messageOf(run("marked", { id })), /marked the transaction/);
        await expectRows(orders, []);
      });
      await t.step("a serialization failure leaves the engine usable", async () => {
        await checkSerializable("serializable");
        await node.call("outside", { id }, PATIENT);
        await expectRows(orders, [0]);
      });
      await t.step("nothing commits after a driver's commit() or rollback()", async () => {
        const drivers = [["retry", "psycopg"], ["retry", "psycopg2"], ["retry_async", ""]] as const;
        for (const url of Object.values(urls)) {
          for (const [service, driver] of drivers) {
            assertMatch(await messageOf(run(service, { id, url, driver, verb: "rollback" })), RULE);
            await failureOf(run(service, { id, url, driver, verb: "commit" }));
            if (driver) assertMatch(await messageOf(run(service, { id, url, driver })), RULE);
          }
          await expectRows(orders, []);
          await orders.query(insert(), url);
          await expectRows(orders, [0]);
        }
      });
      await program.stop();
    },
  });
});
