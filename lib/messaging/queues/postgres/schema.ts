/** Creates the queue schema, and migrates the one of any earlier release. @module */
import { ClusterError, messageOf, type SqlConnection } from "../../../base/core/mod.ts";
import administration from "./administration.sql" with { type: "text" };
import consuming from "./consuming.sql" with { type: "text" };
import counters from "./counters.sql" with { type: "text" };
import dispatch from "./dispatch.sql" with { type: "text" };
import family from "./family.sql" with { type: "text" };
import groups from "./groups.sql" with { type: "text" };
import health from "./health.sql" with { type: "text" };
import journal from "./journal.sql" with { type: "text" };
import lookups from "./lookups.sql" with { type: "text" };
import maintenance from "./maintenance.sql" with { type: "text" };
import packing from "./packing.sql" with { type: "text" };
import producing from "./producing.sql" with { type: "text" };
import schedules from "./schedules.sql" with { type: "text" };
import tables from "./tables.sql" with { type: "text" };
import waiting from "./waiting.sql" with { type: "text" };
import workflowTables from "./workflow_tables.sql" with { type: "text" };

/** Nodes refuse a schema with a higher version, so it rises only if older nodes would fail. */
const VERSION = 1;
/** The version of a schema that has stored something of workflows, history or groups. */
const WORKFLOWS_VERSION = 2;
/**
 * Rises with each release that changes what a function does. A node replaces the functions of a
 * lower revision and uses those of a higher one, so they must go on serving the previous release.
 * To change a function's signature, first drop the old one with `if exists`, and give new
 * parameters defaults: a call in flight still runs the old callers.
 */
const REVISION = 5;

const FUNCTIONS = [
  lookups,
  counters,
  packing,
  producing,
  journal,
  waiting,
  family,
  groups,
  health,
  consuming,
  administration,
  schedules,
  maintenance,
  dispatch,
].join("\n").replace(/^create (function|procedure)/gm, "create or replace $1");

const WORKFLOW_TABLES = workflowTables.match(/(?<=^create table )\w+/gm)?.join(", ");

const HAS_SCHEMA =
  "exists (select from pg_tables where schemaname = 'muster' and tablename = 'meta')";
const HAS_REVISION = `exists (select from pg_proc p join pg_namespace n on n.oid = pronamespace
  where nspname = 'muster' and proname = 'revision')`;

/** Creates or upgrades the schema atomically. It waits for no transaction that uses the tables. */
const UPGRADE = `do $schema$
declare
  _is_new boolean;
  _revision int := 0;
  _role text;
  _path text := current_setting('search_path');
begin
perform pg_advisory_xact_lock(1836413815, 0);
if not exists (select from pg_namespace where nspname = 'muster') then create schema muster; end if;
perform set_config('search_path', 'muster, pg_temp', true);
_is_new := not ${HAS_SCHEMA};
if _is_new then execute $tables$
${tables}$tables$;
insert into meta (version) values (${VERSION});
end if;
if to_regclass('muster.flows') is null then execute $tables$
${workflowTables}$tables$;
end if;
if to_regclass('muster.unindexed_jobs') is null then
  -- At most one row: index_old_ids() has yet to read the jobs below this id.
  create table unindexed_jobs (below bigint primary key);
  if not _is_new then insert into unindexed_jobs values (nextval('serials')); end if;
end if;
if to_regclass('muster.consumer_health') is null then
  -- See health.sql. "failures" counts those since the last success.
  create table consumer_health (
    consumer bigint primary key, took_at bigint not null, failures int not null default 0, rests_since bigint
  ) with (fillfactor = 30);
end if;
if to_regclass('muster.appended') is null then
  -- The keys that follow a job's checkpoint, without braces. "bytes" is its size up to here.
  create table appended (job bigint, bytes int, body text not null, primary key (job, bytes))
  with (autovacuum_vacuum_scale_factor = 0.02, vacuum_truncate = off);
end if;
if ${HAS_REVISION} then _revision := revision(); end if;
if _revision < ${REVISION} and (select version from meta) <= ${WORKFLOWS_VERSION} then execute $functions$
${FUNCTIONS}
create or replace function revision() returns int language sql as 'select ${REVISION}';
$functions$;
if _is_new then revoke all on all functions in schema muster from public; end if;
-- It runs with its owner's rights. An upgrade creates it with the default grant, and for whoever upgrades.
if _revision < 2 then
  revoke all on function enqueue_job from public;
  execute format('alter function enqueue_job owner to %s',
    (select proowner::regrole from pg_proc where oid = 'enqueue'::regproc));
end if;
-- The roles that nodes use get the new functions and tables too.
for _role in select grantee::regrole from pg_proc, aclexplode(proacl)
  where oid = 'dispatch'::regproc and grantee <> 0 and not _is_new
loop
  execute format('grant execute on all routines in schema muster to %s', _role);
  if has_table_privilege(_role::regrole, 'jobs', 'update') then
    execute format('grant select, insert, update, delete on ${WORKFLOW_TABLES}, unindexed_jobs, consumer_health, appended to %s', _role);
  end if;
end loop;
end if;
perform set_config('search_path', _path, true);
end $schema$;`;

/**
 * Changes to the tables of revision 0, which nodes can work without. Each is a transaction of its
 * own that soon gives up, because all queue operations wait while it waits for its table. None
 * waits for `meta`, which comes first so that the attempts cost nothing while `pg_dump` locks all
 * tables.
 */
const ALTERATIONS = ["meta", "changed_keys", "counters", "arrivals"].map((table) =>
  `do $$ begin
if (select relreplident from pg_class where oid = 'muster.${table}'::regclass) = 'd' then
  set local lock_timeout = '100ms';
  alter table muster.${table} replica identity full;
end if;
end $$;`
);

/** The statements that create or upgrade the schema. Many may run them at once, or again. */
export function schemaScript(): string {
  const title = `-- Muster's queue schema, version ${VERSION}, revision ${REVISION}.`;
  return [`${title} It is safe to run this again.`, UPGRADE, ...ALTERATIONS].join("\n");
}

/**
 * Checks that a server can store queues, and brings its functions up to date.
 *
 * @returns the random id that the schema got when it was created.
 */
export async function prepareSchema(connection: SqlConnection): Promise<string> {
  const row = async <Row>(text: string): Promise<Row> =>
    (await connection.query(text)).rows[0] as Row;
  const { problem, exists } = await row<{ problem: string | null; exists: boolean }>(
    `select ${HAS_REVISION}, case
      when current_setting('server_version_num')::int < 140000 then 'version 14 or later is required'
      when current_setting('server_encoding') <> 'UTF8' then 'the database must have the encoding UTF8'
      when current_setting('transaction_isolation') <> 'read committed' then format(
        'queues need: alter role %I set default_transaction_isolation = ''read committed''', user)
    end as problem`,
  );
  if (problem !== null) throw new ClusterError("NOT_SUPPORTED", problem);
  const read = (): Promise<{ id: string; version: number; revision: number }> =>
    row("select id, version, muster.revision() from muster.meta");
  if (!exists || (await read()).revision < REVISION) {
    await connection.query(UPGRADE).catch((error) => {
      if (error.code !== "42501") throw error;
      const fix = "have an administrator apply the output of: muster queue schema";
      const problem = `this user cannot create or upgrade the queue schema (${messageOf(error)})`;
      throw new ClusterError("NOT_PERMITTED", `${problem}; ${fix}`);
    });
  }
  const { id, version } = await read();
  if (version <= WORKFLOWS_VERSION) return id;
  throw new ClusterError(
    "NEWER_CLUSTER",
    `the schema has version ${version}, and this node supports ${WORKFLOWS_VERSION}: upgrade Muster`,
  );
}

/** Brings the tables up to date, if this user may. Stops with `false` at one that is in use. */
export async function alterTables(connection: SqlConnection): Promise<boolean> {
  for (const statement of ALTERATIONS) {
    const isInUse = await connection.query(statement).then(() => false, (e) => e.code !== "42501");
    if (isInUse) return false;
  }
  return true;
}
