// Runs SQL in transactions, on Deno or Node.js: LIBRARY POSTGRES_URL MYSQL_URL
import process from "node:process";
import mysql from "mysql2/promise";
import pg from "pg";

const [library, postgresUrl, mysqlUrl] = process.argv.slice(2);
const { serve } = await import(library);
const orders = new pg.Pool({ connectionString: postgresUrl });
const stock = mysql.createPool(mysqlUrl);
orders.on("error", () => {});

await serve({
  async worker(text, { enlist }) {
    await (await enlist("orders", () => orders.connect())).query(text);
    await (await enlist("stock", () => stock.getConnection())).query(text);
    return { pid: process.pid, secret: process.env.MUSTER_TEST_STOCK_URL };
  },
}, { transactional: true });
