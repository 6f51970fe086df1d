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

create function counts_of(_queue int) returns counters language plpgsql stable as $$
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

-- Counts waiting jobs, or those with history. They are in `counters` too, as delayed or as results.
create function count_shelved(_queue int, _state job_state, _jobs bigint, _bytes bigint) returns void
language plpgsql as $$
declare
  _row tid;
  _waiting bigint := 0;
begin
  if _state <> 'done' then select _jobs, 0, 0 into _waiting, _jobs, _bytes; end if;
  if (_waiting, _jobs, _bytes) = (0, 0, 0) then return; end if;
  select ctid into _row from shelf_counters where queue = _queue limit 1 for update skip locked;
  update shelf_counters set waiting = waiting + _waiting, kept = kept + _jobs, kept_bytes = kept_bytes + _bytes
  where ctid = _row;
  if not found then insert into shelf_counters values (_queue, _waiting, _jobs, _bytes); end if;
end $$;

-- result_bytes is that of the finished jobs without history. One statement reads both tables.
create function shelved(_queue int, out waiting bigint, out history_bytes bigint, out result_bytes bigint)
language plpgsql stable as $$
begin
  select coalesce(sum(s.waiting), 0), coalesce(sum(kept_bytes + 1024 * kept), 0),
    (select sum(c.result_bytes) from counters c where queue = _queue) - coalesce(sum(kept_bytes + 256 * kept), 0)
  into waiting, history_bytes, result_bytes from shelf_counters s where queue = _queue;
end $$;

-- Lets a put with "reuseId" have the deduplication id of a job that is cancelled or purged.
create function free_id(_queue int, _job bigint, _id text) returns void language plpgsql as $$
begin
  if _id is null then return; end if;
  insert into freed_jobs select job, expires_at from dedup_ids where id = _id and queue = _queue and job = _job
  on conflict do nothing;
end $$;

-- Keeps the counters, keys, groups and parents in step with every update and deletion of jobs.
create function track_jobs() returns trigger language plpgsql set search_path = muster, pg_temp as $$
declare
  _g record;
  _has_keys boolean := false;
  _has_groups boolean := false;
  _has_ends boolean := false;
  _has_checkpoints boolean := false;
  _ids bigint[];
begin
  if tg_op = 'DELETE' then
    perform count_jobs(queue, state, false, -sum(span), -sum(bytes)) from old_jobs group by queue, state;
    insert into changed_keys select distinct queue, key from old_jobs where key is not null and state < 'dead';
    perform free_id(queue, id, producer_id(payload)) from old_jobs
    where state <> 'done' and span = 1 and not (select deleted from queues where id = queue);
    _ids := array(select id from old_jobs where span = 1);
    delete from appended where job = any(array(select id from old_jobs where checkpoint is not null));
    if not uses_workflows() then
      delete from flows where job = any(_ids);
      return null;
    end if;
    perform count_shelved(queue, state, -sum(span), -sum(bytes)) from old_jobs where at >= shelf() group by queue, state;
    perform report_end(o::jobs) from old_jobs o where state < 'dead' and (select outcome from flows where job = o.id) is not null;
    perform discard_entries(_ids);
    delete from flows where job = any(_ids);
    with gone as (delete from group_jobs where job = any(array(select id from old_jobs where priority >= 32)) returning *)
    insert into changed_groups (queue, name) select distinct queue, name from gone where slot is not null;
    return null;
  end if;
  for _g in
    select queue, state, cancelled, sum(n * span) as jobs, sum(n * bytes) as bytes, count(key) as keys,
      max(priority) >= 32 as has_groups, min(span) as span, sum(n * span) filter (where at >= shelf()) as shelved,
      sum(n * bytes) filter (where at >= shelf()) as shelved_bytes, bool_or(had_checkpoint) as has_checkpoints
    from (
      select queue, state, cancelled, span, bytes, key, priority, at, -1 as n, checkpoint is not null as had_checkpoint from old_jobs
      union all select queue, state, cancelled, span, bytes, key, priority, at, 1, false from new_jobs
    ) changes group by 1, 2, 3
  loop
    _has_groups := _has_groups or _g.has_groups;
    _has_checkpoints := _has_checkpoints or _g.has_checkpoints;
    _has_ends := _has_ends or (_g.state >= 'dead' and _g.span = 1);
    if _g.shelved is not null then perform count_shelved(_g.queue, _g.state, _g.shelved, _g.shelved_bytes); end if;
    continue when _g.jobs = 0 and _g.bytes = 0;
    perform count_jobs(_g.queue, _g.state, _g.cancelled, _g.jobs, _g.bytes);
    _has_keys := _has_keys or _g.keys > 0;
  end loop;
  if _has_groups then
    perform line_up(id, queue, slot_of(state, blocked, priority), place) from new_jobs where priority >= 32;
  end if;
  if _has_ends and _has_checkpoints then
    delete from appended where job = any(array(select id from new_jobs where checkpoint is null));
  end if;
  if _has_ends and uses_workflows() then
    perform report_end(n::jobs) from new_jobs n where state >= 'dead' and (select outcome from flows where job = n.id) is not null;
    perform discard_entries(array[id]) from new_jobs
    where state = 'done' and at < shelf() and (select true from entries where job = id limit 1);
  end if;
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
