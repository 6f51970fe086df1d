create function now_ms() returns bigint language sql stable as $$
  select floor(date_part('epoch', statement_timestamp()) * 1000)::bigint
$$;

-- What is added to `at` for waiting jobs and those with history: see workflow_tables.sql.
create function shelf() returns bigint language sql immutable as $$ select 1::bigint << 60 $$;

create function uses_workflows() returns boolean language plpgsql stable as $$
begin
  return (select version > 1 from meta);
end $$;

-- From now on, takes also look for records and groups, which plain queues need not pay for.
create function mark_workflows() returns void language plpgsql as $$
begin
  if not uses_workflows() then update meta set version = 2 where version = 1; end if;
end $$;

-- Serials repeat after a restore, so an id includes the time.
create function public_id(imported_id text, created_at bigint, id bigint) returns text
language sql immutable as $$
  select coalesce(imported_id, to_hex(created_at) || '-' || id::text)
$$;

create function refuse(_code text, _message text, _details jsonb default '{}') returns void
language plpgsql as $$
begin
  raise exception using errcode = 'MU000', message = _message, hint = _code, detail = _details;
end $$;

-- Consumers lock a queue 'shared' and operators 'exclusive'. 'put' conflicts only with deletion,
-- so an application's open transaction holds up neither.
create function find_queue(_name text, _lock text default null) returns queues language plpgsql as $$
declare _q queues;
begin
  if _lock = 'shared' then perform pg_advisory_xact_lock_shared(1836413812, hashtext(_name));
  elsif _lock = 'exclusive' then perform pg_advisory_xact_lock(1836413812, hashtext(_name));
  end if;
  if _lock = 'put' then
    -- A row lock is also a write. So even a repeated put waits for the synchronous standby, which
    -- may not have received the first one yet.
    select * into _q from queues where name = _name and not deleted for key share;
  else
    select * into _q from queues where name = _name and not deleted;
  end if;
  if not found then
    perform refuse('QUEUE_NOT_FOUND', format('There is no queue "%s"', _name), jsonb_build_object('name', _name));
  end if;
  return _q;
end $$;

create function job_or_null(_queue int, _id text) returns jobs language plpgsql as $$
declare _j jobs := job_by_serial(substring(_id from '-([0-9]{1,18})$')::bigint);
begin
  if public_id(_j.imported_id, _j.created_at, _j.id) is distinct from _id then
    select * into _j from jobs where imported_id = _id;
  end if;
  return case when _j.queue = _queue then _j end;
end $$;

-- The job with that id of its own, or else the best two that their producers gave it. _id is the
-- inside of a JSON string. A job that index_old_ids() has missed may be in dedup_ids.
create function jobs_named(_queue int, _id text) returns setof jobs language plpgsql as $$
declare
  _j jobs := job_or_null(_queue, _id);
  _alias text := '"' || _id || '"';
begin
  if _j.id is not null then
    return next _j;
    return;
  end if;
  return query select * from jobs
  where id = any(array(select job from flows where alias = _alias
    union all select job from dedup_ids where id = _alias and queue = _queue)) and queue + 0 = _queue
  order by greatest(state, 'running'), id desc limit 2;
end $$;

create function find_job(_q queues, _id text) returns jobs language plpgsql as $$
declare _j jobs;
begin
  select * into _j from jobs_named(_q.id, _id) limit 1;
  if not found then
    perform refuse('JOB_NOT_FOUND',
      format('Queue "%s" has no job %s; finished jobs are kept only for a while', _q.name, _id));
  end if;
  return _j;
end $$;

-- Like find_job, but it refuses an id that several unfinished jobs share.
create function job_to_change(_q queues, _id text) returns jobs language plpgsql as $$
declare
  _named jobs[] := array(select j from jobs_named(_q.id, _id) j);
  _j jobs := _named[1];
  _other jobs := _named[2];
begin
  if _j.id is null then return find_job(_q, _id); end if;
  if _other.state <> 'done' and greatest(_other.state, 'running') = greatest(_j.state, 'running') then
    perform refuse('BAD_REQUEST', format('Several unfinished jobs have the id "%s"; name one of them, such as %s or %s', _id,
      public_id(_j.imported_id, _j.created_at, _j.id), public_id(_other.imported_id, _other.created_at, _other.id)));
  end if;
  return _j;
end $$;

create function state_of(_j jobs) returns text language sql stable as $$
  select case when _j.state = 'done' and _j.cancelled then 'cancelled'
    when _j.state = 'delayed' and _j.at >= shelf() then 'waiting' else _j.state::text end
$$;
