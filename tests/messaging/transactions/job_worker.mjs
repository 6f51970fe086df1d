// Runs a job's first statement on PostgreSQL: LIBRARY URL SERVICE
import process from "node:process";
import pg from "pg";

const [library, connectionString, service] = process.argv.slice(2);
const { serve } = await import(library);
const pool = new pg.Pool({ connectionString });

await serve({
  async [service]([[resource, text]], { enlist }) {
    return (await (await enlist(resource, () => pool.connect())).query(text)).rowCount;
  },
}, { transactional: true });
await pool.end();
