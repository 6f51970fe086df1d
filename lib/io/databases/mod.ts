/**
 * Connections to SQL databases. `pool.ts` loads a driver, `postgres.ts` or `mysql.ts`, only when a
 * URL needs it.
 *
 * @module
 */
export { openSqlPool } from "./pool.ts";
