import type { DatabaseServer } from "../../support/database_server.ts";

/** Creates `staging`, a schema or MySQL database with empty copies of the tables of `app`. */
export async function addStaging(server: DatabaseServer): Promise<string> {
  const isPostgres = server.kind === "postgres";
  if (!isPostgres) await server.query("grant all on staging.* to app", server.adminUrl);
  await server.query("create schema if not exists staging");
  for (const table of ["item", "muster_branches", "muster_jobs"]) {
    const like = isPostgres ? `(like ${table} including all)` : `like ${table}`;
    await server.query(`create table if not exists staging.${table} ${like}`);
  }
  return isPostgres
    ? `${server.url}?options=-csearch_path%3Dstaging`
    : server.url.replace(/\/app(?=$|\?)/, "/staging");
}
