import { ClusterError, messageOf, type SqlConnection } from "../../core/mod.ts";
import administration from "./administration.sql" with { type: "text" };
import consuming from "./consuming.sql" with { type: "text" };
import counters from "./counters.sql" with { type: "text" };
import dispatch from "./dispatch.sql" with { type: "text" };
import lookups from "./lookups.sql" with { type: "text" };
import maintenance from "./maintenance.sql" with { type: "text" };
import packing from "./packing.sql" with { type: "text" };
import producing from "./producing.sql" with { type: "text" };
import schedules from "./schedules.sql" with { type: "text" };
import tables from "./tables.sql" with { type: "text" };

/** The SQL for each schema version, from 1. Never edit a released one: append the next. */
export const MIGRATIONS: readonly string[] = [
  [
    tables,
    lookups,
    counters,
    packing,
    producing,
    consuming,
    administration,
    schedules,
    maintenance,
    dispatch,
  ]
    .join("\n"),
];

const HAS_SCHEMA =
  "exists (select from pg_tables where schemaname = 'muster' and tablename = 'meta')";

/** One atomic statement that creates or upgrades the schema. Many may run it at once, or again. */
export function schemaScript(migrations: readonly string[] = MIGRATIONS): string {
  const steps = migrations.map((sql, from) =>
    `if _version <= ${from} then execute $migration$\n${sql}$migration$;\n` +
    `update meta set version = ${from + 1};\nend if;`
  );
  return `-- Muster's queue schema, version ${migrations.length}. It is safe to run this again.
do $schema$
declare
  _version int := 0;
  _path text := current_setting('search_path');
begin
perform pg_advisory_xact_lock(1836413815, 0);
if not exists (select from pg_namespace where nspname = 'muster') then create schema muster; end if;
if ${HAS_SCHEMA} then
  select version into _version from muster.meta;
end if;
perform set_config('search_path', 'muster, pg_temp', true);
${steps.join("\n")}
perform set_config('search_path', _path, true);
end $schema$;`;
}

/**
 * Checks that a server can store queues, and brings its schema up to date.
 *
 * @returns the random id that the schema got when it was created.
 */
export async function prepareSchema(connection: SqlConnection): Promise<string> {
  const row = async <Row>(text: string): Promise<Row> =>
    (await connection.query(text)).rows[0] as Row;
  const { problem, exists } = await row<{ problem: string | null; exists: boolean }>(
    `select ${HAS_SCHEMA}, case
      when current_setting('server_version_num')::int < 140000 then 'version 14 or later is required'
      when current_setting('server_encoding') <> 'UTF8' then 'the database must have the encoding UTF8'
      when current_setting('transaction_isolation') <> 'read committed' then format(
        'queues need: alter role %I set default_transaction_isolation = ''read committed''', user)
    end as problem`,
  );
  if (problem !== null) throw new ClusterError("NOT_SUPPORTED", problem);
  const read = (): Promise<{ id: string; version: number }> => row("select * from muster.meta");
  if (!exists || (await read()).version < MIGRATIONS.length) {
    await connection.query(schemaScript()).catch((error) => {
      if (error.code !== "42501") throw error;
      const fix = "have an administrator apply the output of: muster queue schema";
      throw new ClusterError("NOT_PERMITTED", `${messageOf(error)}; ${fix}`);
    });
  }
  const { id, version } = await read();
  if (version === MIGRATIONS.length) return id;
  throw new ClusterError(
    "NEWER_CLUSTER",
    `the schema has version ${version}, and this node supports ${MIGRATIONS.length}: upgrade Muster`,
  );
}
