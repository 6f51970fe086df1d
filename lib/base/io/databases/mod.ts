/**
 * Connections to SQL databases. `pool.ts` loads a driver, `postgres.ts` or `mysql.ts`, only when a
 * URL needs it. `url.ts` and `tls_options.ts` read the URL, `tls.ts` checks the server's
 * certificate, and `failures.ts` explains a failure to connect.
 *
 * @module
 */
export { openSqlPool } from "./pool.ts";
