-- The tables for workflows, history and groups. Adding a column or an index to `jobs` would wait for
-- every open transaction that has enqueued a job, so two of its columns hold more instead:
--
-- * `priority` has 16 added if the job has records, and 32 if it has a group. Such jobs rank below 0
--   in `jobs_ready`, where a take of plain jobs does not look.
-- * `at` has shelf() added for a waiting job, which is 'delayed' until its earliest deadline, and
--   for a finished job with history. Each kind has its own range of `jobs_by_time`.
--
-- A job's row lock protects its rows in flows, entries, waits, notices and group_jobs.

-- A job has a row here if it has records, a parent or a producer's id.
create table flows (
  job bigint primary key,
  parent bigint,
  parked_at bigint,
  spawn_version bigint,
  spawn_index int,
  -- The indexes of the parent's wait and of this job's outcome. The latter is null once it has ended.
  parent_wait int,
  outcome int,
  -- The index of its next record.
  records int not null default 0,
  -- Its records that are not outcomes.
  steps int not null default 0,
  record_bytes int not null default 0,
  -- Errors in the records before this index no longer count.
  cleared_before int not null default 0,
  is_workflow boolean not null default false,
  cancelled boolean not null default false,
  -- It has a `cancelled` record, so it can no longer be done.
  compensating boolean not null default false,
  killed boolean not null default false,
  -- While it is waiting: the indexes of the waits that it is parked on.
  parked int[] not null default '{}',
  alias text collate "C",
  parent_id text
) with (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.02, vacuum_truncate = off);
create index flows_by_alias on flows (alias) where alias is not null;
create index flows_by_parent on flows (parent) where outcome is not null;

create type entry_kind as enum ('record', 'attempt', 'log', 'signal', 'signal-id');

create table entries (
  job bigint,
  at bigint not null,
  kind entry_kind,
  n int,
  bytes int not null,
  -- Of a record: 'step' for a step or wait, 'failure' for one with an error, 'cancelled' or 'outcome'.
  role text,
  name text collate "C",
  body text not null,
  primary key (job, kind, n)
) with (autovacuum_vacuum_scale_factor = 0.02, vacuum_truncate = off);
create index entries_signal_ids on entries (name, job) where kind = 'signal-id';

-- The waits that lack an outcome. `children` counts those that have not ended.
create table waits (job bigint, until bigint, n int, children int, signal text collate "C", primary key (job, n));

-- Children's outcomes and parents' cancellations on their way to a job. The sender only appends, and
-- the job's own queue applies them, so no transaction waits for the lock of a parent or a child.
create table notices (
  job bigint,
  id bigint default nextval('serials'),
  queue int not null,
  wait int,
  outcome int,
  -- Null unless it is a cancellation.
  kill boolean,
  child text,
  body text,
  primary key (job, id)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_truncate = off);
create index on notices (queue, id);

-- Jobs whose entries and waits are yet to be deleted.
create table garbage (job bigint primary key);

-- Cancelled and purged jobs, for as long as their deduplication ids last.
create table freed_jobs (job bigint primary key, expires_at bigint not null);
create index on freed_jobs (expires_at);

-- What a consumer's last take said.
create table takers (consumer bigint primary key, reads_records boolean not null, member text);

-- The part of `counters` that is on the shelf, summed in the same way.
create table shelf_counters (queue int not null, waiting bigint, kept bigint, kept_bytes bigint) with (fillfactor = 10);
create index on shelf_counters (queue);
alter table shelf_counters replica identity full;

-- Every job with a group. Its slot is -1 while it runs, and null unless it could be delivered. Slots
-- 0 to 9 are the priorities, the highest first; 10 to 19 are the same for jobs with records.
create table group_jobs (
  job bigint primary key, place bigint not null, queue int not null, slot int, name text collate "C" not null
) with (autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 10000, vacuum_truncate = off);
create index on group_jobs (queue, name, slot, place) where slot is not null;

-- Groups that need another look. Like changed_keys, this spares producers and settlements a lock.
create table changed_groups (
  queue int, turn bigint default nextval('serials'), name text collate "C" not null, primary key (queue, turn)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_truncate = off);

-- The lock of a queue's limits protects its rows in the remaining tables.

-- Groups with ready or running jobs, or recent starts. The name '' stands for the jobs without one.
create table groups (
  queue int, name text collate "C", turn bigint not null, review_at bigint, slots int[] not null default '{}',
  primary key (name, queue)
) with (fillfactor = 70);
create index on groups (queue, review_at);

-- The slots with jobs of the groups that are below their limits.
create table turns (
  queue int, slot int, turn bigint, name text collate "C" not null, primary key (queue, slot, turn)
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000, vacuum_truncate = off);

create table group_starts (
  queue int, name text collate "C", bucket bigint, at bigint not null, jobs int not null,
  primary key (queue, name, bucket)
);
