/**
 * SQL databases as resources: `configuration.ts` reads their URLs, `sql_resource.ts` has what all
 * share, and `postgres.ts` and `mysql.ts` have the rest.
 *
 * @module
 */
export * from "./configuration.ts";
