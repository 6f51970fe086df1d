create function add_counts(
  _queue int, _ready bigint = 0, _delayed bigint = 0, _running bigint = 0, _dead bigint = 0,
  _bytes bigint = 0, _result_bytes bigint = 0, _ids bigint = 0, _put bigint = 0, _done bigint = 0,
  _cancelled bigint = 0, _failures bigint = 0, _crashes bigint = 0, _losses bigint = 0
) returns void language plpgsql as $$
declare _row tid;
begin
  select ctid into _row from counters where queue = _queue limit 1 for update skip locked;
  update counters set
    ready = ready + _ready, delayed = delayed + _delayed, running = running + _running,
    dead = dead + _dead, bytes = bytes + _bytes, result_bytes = result_bytes + _result_bytes,
    ids = ids + _ids, put = put + _put, done = done + _done, cancelled = cancelled + _cancelled,
    failures = failures + _failures, crashes = crashes + _crashes, losses = losses + _losses
  where ctid = _row;
  if not found then
    insert into counters values (_queue, _ready, _delayed, _running, _dead, _bytes, _result_bytes,
      _ids, _put, _done, _cancelled, _failures, _crashes, _losses);
  end if;
end $$;

create function counts_of(_queue int) returns counters language plpgsql as $$
declare _n counters;
begin
  select _queue, sum(ready), sum(delayed), sum(running), sum(dead), sum(bytes), sum(result_bytes),
    sum(ids), sum(put), sum(done), sum(cancelled), sum(failures), sum(crashes), sum(losses)
  into _n from (
    select * from counters where queue = _queue
    union all
    select queue, ready, delayed, 0, 0, bytes, 0, ids, ready + delayed, 0, 0, 0, 0, 0
    from arrivals where queue = _queue
  ) parts;
  return _n;
end $$;

-- Counts jobs that entered a state or, with negative numbers, left it.
create function count_jobs(_queue int, _state job_state, _cancelled boolean, _jobs bigint, _bytes bigint)
returns void language plpgsql as $$
begin
  if _state = 'done' then
    perform add_counts(_queue, _result_bytes => _bytes + 256 * _jobs,
      _done => greatest(_jobs, 0) * (not _cancelled)::int, _cancelled => greatest(_jobs, 0) * _cancelled::int);
  else
    perform add_counts(_queue, _jobs * (_state = 'ready')::int, _jobs * (_state = 'delayed')::int,
      _jobs * (_state = 'running')::int, _jobs * (_state = 'dead')::int, _bytes);
  end if;
end $$;

-- Keeps the counters and changed_keys in step with every update and deletion of jobs.
create function track_jobs() returns trigger language plpgsql set search_path = muster, pg_temp as $$
declare
  _g record;
  _has_keys boolean := false;
begin
  if tg_op = 'DELETE' then
    perform count_jobs(queue, state, false, -sum(span), -sum(bytes)) from old_jobs group by queue, state;
    insert into changed_keys select distinct queue, key from old_jobs where key is not null and state < 'dead';
    return null;
  end if;
  for _g in
    select queue, state, cancelled, sum(n * span) as jobs, sum(n * bytes) as bytes, count(key) as keys
    from (
      select queue, state, cancelled, span, bytes, key, -1 as n from old_jobs
      union all select queue, state, cancelled, span, bytes, key, 1 from new_jobs
    ) changes group by 1, 2, 3
  loop
    continue when _g.jobs = 0 and _g.bytes = 0;
    perform count_jobs(_g.queue, _g.state, _g.cancelled, _g.jobs, _g.bytes);
    _has_keys := _has_keys or _g.keys > 0;
  end loop;
  if _has_keys then
    insert into changed_keys select queue, key from (
      select queue, key, state, -1 as n from old_jobs union all select queue, key, state, 1 from new_jobs
    ) changes where key is not null and state < 'dead' group by 1, 2 having sum(n) <> 0;
  end if;
  return null;
end $$;

-- Replacing a trigger would wait for every open transaction that has enqueued a job.
do $$ begin
  if exists (select from pg_trigger where tgrelid = 'jobs'::regclass and tgname = 'updated') then return; end if;
  create trigger updated after update on jobs referencing old table as old_jobs new table as new_jobs
    for each statement execute function track_jobs();
  create trigger deleted after delete on jobs referencing old table as old_jobs
    for each statement execute function track_jobs();
end $$;
