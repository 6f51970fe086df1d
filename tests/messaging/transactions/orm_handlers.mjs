// Drizzle and Kysely handlers for orms_slow_test.ts. The computed imports keep the ORMs' types out of
// `deno check`.
import { savepointConnection, savepointPool } from "../../../lib/mod.ts";

const load = (name) => import(name);
const { drizzle } = await load("drizzle-orm/node-postgres");
const { drizzle: drizzleMysql } = await load("drizzle-orm/mysql2");
const { integer, pgTable } = await load("drizzle-orm/pg-core");
const { int, mysqlTable } = await load("drizzle-orm/mysql-core");
const { Kysely, MysqlDialect, PostgresDialect } = await load("kysely");

const item = pgTable("item", { id: integer() });
const tables = { orders: item, stock: mysqlTable("item", { id: int() }) };

/** Of the rows `id` to `id + 4`, it keeps the first two and the last. */
async function nest(id, db, insert, transaction, inner) {
  const undo = new Error("undo");
  const undone = (error) => error === undo || Promise.reject(error);
  const failing = (row) => (tx) => insert(tx, row).then(() => Promise.reject(undo));
  await insert(db, id);
  await transaction(db, async (tx) => {
    await insert(tx, id + 1);
    await inner(tx, failing(id + 2)).catch(undone);
  });
  await transaction(db, failing(id + 3)).catch(undone);
  await insert(db, id + 4);
}

// deno-lint-ignore explicit-module-boundary-types
export function ormHandlers(pool, mysqlPool) {
  const connect = { orders: () => pool.connect(), stock: () => mysqlPool.getConnection() };
  let kept = [];
  return {
    /** Keeps ORM objects beyond their transaction. */
    async keep({ resource, id }, { enlist }) {
      const client = await enlist(resource, connect[resource]);
      const wrapped = savepointConnection(client);
      const db = (resource === "orders" ? drizzle : drizzleMysql)(wrapped);
      const Dialect = resource === "orders" ? PostgresDialect : MysqlDialect;
      const kysely = new Kysely({ dialect: new Dialect({ pool: savepointPool(client) }) });
      kept = [
        () => db.insert(tables[resource]).values({ id }),
        () => kysely.insertInto("item").values({ id: id + 1 }).execute(),
        () => db.transaction((tx) => tx.insert(tables[resource]).values({ id: id + 2 })),
        () => (wrapped.execute ?? wrapped.query)(`insert into item values (${id + 3})`),
      ];
    },
    /** Replies with the errors of the kept objects, while `resource` is enlisted again. */
    async late({ resource }, { enlist }) {
      if (resource) await enlist(resource, connect[resource]);
      const errors = [];
      for (const write of kept) await write().catch((error) => errors.push(error.cause ?? error));
      return errors.map(({ code }) => code);
    },
    async drizzleExample({ id }, context) {
      const client = await context.enlist("orders", () => pool.connect());
      const db = drizzle(savepointConnection(client));
      await db.transaction((tx) => tx.insert(item).values({ id }));
    },
    async kyselyExample({ id }, context) {
      const client = await context.enlist("orders", () => pool.connect());
      const db = new Kysely({ dialect: new PostgresDialect({ pool: savepointPool(client) }) });
      await db.transaction().execute((tx) => tx.insertInto("item").values({ id }).execute());
    },
    async drizzle({ resource, id }, { enlist }) {
      const client = savepointConnection(await enlist(resource, connect[resource]));
      const db = (resource === "orders" ? drizzle : drizzleMysql)(client);
      const transaction = (db, work) => db.transaction(work);
      const insert = (db, id) => db.insert(tables[resource]).values({ id });
      await nest(id, db, insert, transaction, transaction);
    },
    async kysely({ resource, id }, { enlist }) {
      const Dialect = resource === "orders" ? PostgresDialect : MysqlDialect;
      const pool = savepointPool(await enlist(resource, connect[resource]));
      const db = new Kysely({ dialect: new Dialect({ pool }) });
      const insert = (db, id) => db.insertInto("item").values({ id }).execute();
      const inner = new Kysely({
        dialect: new Dialect({ pool: savepointPool(await enlist(resource)) }),
      });
      const transaction = (db, work) => db.transaction().execute(work);
      await nest(id, db, insert, transaction, (_, work) => transaction(inner, work));
      await db.destroy();
    },
    /** Retries a transaction of the ORM without an adapter. */
    async unadapted({ id }, { enlist }) {
      const db = drizzle(await enlist("orders", connect.orders));
      for (const config of [undefined, undefined, { accessMode: "read write" }]) {
        await db.transaction((tx) => tx.insert(item).values({ id }), config).catch(() => {});
      }
    },
    async refused(how, { enlist }) {
      const db = drizzle(savepointConnection(await enlist("orders", connect.orders)));
      const configs = how === "overlap" ? [undefined, undefined] : [{ isolationLevel: how }];
      const results = await Promise.allSettled(
        configs.map((each) => db.transaction(() => {}, each)),
      );
      throw results.at(-1).reason.cause;
    },
  };
}
