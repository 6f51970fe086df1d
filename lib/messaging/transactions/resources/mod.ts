/**
 * SQL databases as resources: `configuration.ts` reads their URLs, `sql_resource.ts` has what all
 * share, and `postgres.ts` and `mysql.ts` have the rest. `job_tables.ts` has the rows of one-phase
 * jobs.
 *
 * @module
 */
export * from "./configuration.ts";
