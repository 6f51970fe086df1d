-- Times are milliseconds since 1970 by the database's clock. Users' strings and values are stored
-- as JSON in text columns: jsonb would reject \u0000 and reorder keys.

create table meta (id uuid not null default gen_random_uuid(), version int not null);

create table queues (
  id int generated always as identity primary key,
  name text collate "C" not null,
  options jsonb not null,
  definer text,
  problem text,
  paused boolean not null default false,
  importing boolean not null default false,
  -- Its rows are removed in the background.
  deleted boolean not null default false
);
create unique index queues_by_name on queues (name) where not deleted;

create type job_state as enum ('ready', 'delayed', 'running', 'dead', 'done');
-- Each value leaves room for the jobs of a packed row.
create sequence serials start 32 increment 32;

create table jobs (
  id bigint primary key,
  -- Its place in line: negative if it came from the embedded engine.
  place bigint not null,
  created_at bigint not null,
  -- When it is due, or entered its state.
  at bigint not null,
  queue int not null,
  state job_state not null,
  bytes int not null,
  failures int not null default 0,
  crashes smallint not null default 0,
  losses smallint not null default 0,
  priority smallint not null,
  -- The number of jobs in this row: more than 1 if it is packed.
  span smallint not null,
  -- Of the active jobs with one key, at most one is not blocked.
  blocked boolean not null,
  suspect boolean not null default false,
  cancelled boolean not null default false,
  expires_at bigint,
  -- Null unless it runs. Delivery 0 is a suspect that waits for the consumer's other jobs.
  consumer bigint,
  delivery bigint,
  saved bigint,
  progress text,
  key text collate "C",
  imported_id text collate "C",
  reason text,
  error text,
  checkpoint text,
  result text,
  payload text
) with (
  autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 10000,
  vacuum_index_cleanup = on, vacuum_truncate = off, toast_tuple_target = 4080
);

-- Ready jobs sort by band, then place. Bands 0 to 9 are the priorities; 10 is for blocked jobs.
create function line_rank(blocked boolean, priority int, place bigint) returns bigint
language sql immutable as $$
  select ((case when blocked then 10 else 9 - priority end)::bigint << 56) + (1::bigint << 55) + place
$$;

-- A plain job is in the primary key and one other index at a time.
create index jobs_ready on jobs (queue, line_rank(blocked, priority, place)) where state = 'ready';
create index jobs_packed on jobs (queue, line_rank(false, priority, place)) where state = 'ready' and span > 1;
create index jobs_held on jobs (consumer, delivery) where consumer is not null;
create index jobs_by_time on jobs (queue, state, at, id) where state in ('delayed', 'dead', 'done');
create index jobs_by_key on jobs (queue, key, blocked, place) where key is not null and state < 'dead';
create index jobs_expiring on jobs (queue, expires_at) where expires_at is not null and state < 'running';
create unique index jobs_imported on jobs (imported_id) where imported_id is not null;

-- Keys whose first job may need unblocking. Producers only append here, so they never wait for a key.
create table changed_keys (queue int not null, key text collate "C" not null);
create index on changed_keys (queue);

create table consumers (
  id bigint generated always as identity primary key,
  -- Random, so that tokens do not repeat after a restore.
  name text collate "C" not null unique default 'c-' || left(replace(gen_random_uuid()::text, '-', ''), 20),
  queue int not null,
  owner text,
  service text,
  lease_ms int not null,
  renewed_at bigint not null,
  last_delivery bigint not null default 0,
  held int not null default 0,
  -- The delivery that has had this consumer to itself.
  alone bigint,
  -- The suspect that it holds. Meanwhile it gets no other job.
  suspect bigint
) with (fillfactor = 30);
create index on consumers (queue);

-- The sliding window of a rate limit, in 64 buckets.
create table starts (
  queue int, bucket bigint, at bigint not null, jobs int not null, primary key (queue, bucket)
);

create table dedup_ids (
  queue int,
  id text collate "C",
  job bigint not null,
  public_id text not null,
  expires_at bigint not null,
  sweep_at bigint not null,
  primary key (id, queue)
);
create index on dedup_ids (queue, sweep_at) where sweep_at > 0;

-- The replies to recent requests.
create table requests (id text collate "C" primary key, at bigint not null, reply text[] not null);
alter table requests alter reply set storage external;
create index on requests (at);

create table schedules (
  name text collate "C" primary key,
  options jsonb not null,
  body text,
  definer text,
  problem text,
  revision bigint not null default nextval('serials'),
  paused boolean not null default false,
  next bigint,
  runs bigint not null default 0,
  misses bigint not null default 0,
  last_run jsonb,
  last_miss jsonb
);

-- A queue's counters are the sums of its rows here. Each transaction uses a row that is not locked.
create table counters (
  queue int not null,
  ready bigint, delayed bigint, running bigint, dead bigint, bytes bigint, result_bytes bigint,
  ids bigint, put bigint, done bigint, cancelled bigint, failures bigint, crashes bigint, losses bigint
) with (fillfactor = 10);
create index on counters (queue);

-- What applications' transactions add to the counters. Updating a shared row would cause them
-- serialization failures.
create table arrivals (queue int not null, ready int, delayed int, bytes bigint, ids int);
create index on arrivals (queue);

-- A table without a primary key needs this to be updated while it is in a publication.
alter table meta replica identity full;
alter table changed_keys replica identity full;
alter table counters replica identity full;
alter table arrivals replica identity full;
