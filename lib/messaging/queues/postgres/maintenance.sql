-- Finds the queues and schedules that need attention, and deletes what belongs to no queue.
create function review() returns jsonb language plpgsql as $$
declare _now bigint := now_ms();
begin
  delete from requests where ctid = any(array(
    select ctid from requests where at < _now - 120000 order by at limit 50000 for update skip locked));
  delete from freed_jobs where ctid = any(array(
    select ctid from freed_jobs where expires_at < _now order by expires_at limit 5000 for update skip locked));
  perform collect_garbage(), forward_stray_notices(), index_old_ids();
  return jsonb_build_object(
    'now', _now,
    'schedules', array(select to_jsonb(s) - 'body' from schedules s where not paused and next <= _now),
    'nextRun', (select min(next) from schedules where not paused),
    'queues', array(
      select jsonb_build_object('id', id, 'name', name) from queues q
      where deleted or (not importing and next_due(id) <= _now)
        or (select true from arrivals where queue = q.id limit 1)
        or (select min(renewed_at + lease_ms) from consumers where queue = q.id) < _now
        or (select sweep_at from dedup_ids where queue = q.id and sweep_at > 0 order by sweep_at limit 1) <= _now
        or history_due(q) <= _now or (shelved(q.id)).result_bytes > (options->'keepResultsBytes')::bigint
        or (select at from jobs where queue = q.id and state = 'done' order by at limit 1)
          < _now - (options->'keepResultsMs')::bigint));
end $$;

-- Removes a batch of a deleted queue's rows. Returns whether to go on at once.
create function discard_queue(_queue int) returns boolean language plpgsql as $$
begin
  -- A transaction that began to enqueue before the deletion may still be open.
  perform from queues where id = _queue for update skip locked;
  if not found then return false; end if;
  delete from jobs where id = any(array(
    select job from unnest(enum_range(null::job_state)) state, list_rows(_queue, state, 5000)));
  if found then return true; end if;
  delete from dedup_ids where ctid = any(array(select ctid from dedup_ids where queue = _queue and sweep_at > 0 limit 5000));
  if found then return true; end if;
  delete from changed_keys where ctid = any(array(select ctid from changed_keys where queue = _queue limit 5000));
  if found then return true; end if;
  delete from changed_groups where ctid = any(array(select ctid from changed_groups where queue = _queue limit 5000));
  if found then return true; end if;
  delete from groups where ctid = any(array(select ctid from groups where queue = _queue limit 5000));
  if found then return true; end if;
  delete from turns where ctid = any(array(select ctid from turns where queue = _queue limit 5000));
  if found then return true; end if;
  delete from group_starts where ctid = any(array(select ctid from group_starts where queue = _queue limit 5000));
  if found then return true; end if;
  delete from shelf_counters where queue = _queue;
  delete from takers where consumer = any(array(select id from consumers where queue = _queue));
  delete from consumer_health where consumer = any(array(select id from consumers where queue = _queue));
  delete from arrivals where queue = _queue;
  delete from consumers where queue = _queue;
  delete from starts where queue = _queue;
  delete from counters where queue = _queue;
  delete from queues where id = _queue;
  return false;
end $$;

-- Does a batch of each kind of background work in a queue. Returns whether to go on at once.
create function maintain(_r jsonb) returns boolean language plpgsql as $$
declare
  _batch constant int := 5000;
  _now bigint := now_ms();
  _q queues;
  _c consumers;
  _has_more boolean := false;
  _count bigint;
  _excess bigint;
  _rows tid[];
  _sum record;
begin
  perform pg_advisory_xact_lock_shared(1836413812, hashtext(_r->>'name'));
  select * into _q from queues where id = (_r->'id')::int;
  if _q.deleted is not false then return discard_queue(_q.id); end if;

  -- Nobody could renew a lease during an outage, so only the time since then counts.
  select * into _c from consumers
  where queue = _q.id and renewed_at + lease_ms < least(_now, (_r->'now')::bigint) and lease_ms < (_r->'availableMs')::float8
  limit 1 for update skip locked;
  if found then
    perform end_consumer(_q, _c, 'lose');
    _has_more := true;
  end if;
  if advance(_q) then
    if has_groups(_q.id) and pg_try_advisory_xact_lock(1836413814, _q.id) then perform advance_groups(_q); end if;
    _has_more := _has_more or (next_due(_q.id) <= _now) is true;
  end if;
  _has_more := trim_history(_q) or _has_more;

  with counted as (
    delete from arrivals where ctid = any(array(select ctid from arrivals where queue = _q.id limit _batch)) returning *
  )
  select count(*) as n, sum(ready) as ready, sum(delayed) as delayed, sum(bytes)::bigint as bytes, sum(ids) as ids
  into _sum from counted;
  if _sum.n > 0 then
    perform add_counts(_q.id, _sum.ready, _sum.delayed, _bytes => _sum.bytes, _ids => _sum.ids, _put => _sum.ready + _sum.delayed);
  end if;

  _rows := array(select ctid from dedup_ids where queue = _q.id and sweep_at > 0 and sweep_at <= _now
    order by sweep_at limit _batch for update skip locked);
  delete from dedup_ids where ctid = any(_rows) and not pins_id(_q, job);
  get diagnostics _count = row_count;
  if _count > 0 then perform add_counts(_q.id, _ids => -_count); end if;
  -- Pinned ids are checked at doubling intervals, up to an hour.
  update dedup_ids set sweep_at = _now + least(greatest(_now - expires_at, 5000), 3600000) where ctid = any(_rows);

  _excess := (shelved(_q.id)).result_bytes - (_q.options->'keepResultsBytes')::bigint;
  if _excess > 0 then
    delete from jobs where ctid = any(array(
      select ctid from (
        select ctid, sum(bytes + 256 * span) over (order by at, id rows unbounded preceding) - bytes - 256 * span as freed
        from jobs where queue = _q.id and state = 'done' and at < shelf() order by at, id limit least(_batch, _excess / 256 + 1)
      ) oldest where freed < _excess));
  else
    delete from jobs where ctid = any(array(select ctid from jobs
      where queue = _q.id and state = 'done' and at < _now - (_q.options->'keepResultsMs')::bigint order by at limit _batch));
  end if;
  get diagnostics _count = row_count;
  return _has_more or _batch in (_sum.n, cardinality(_rows), _count);
end $$;

-- Records whether a definer has lost a right, which only the master knows.
create function set_problem(_r jsonb) returns jsonb language sql as $$
  update queues set problem = _r->>'problem' where name = _r->>'queue' and definer = _r->>'definer';
  update schedules set problem = _r->>'problem' where name = _r->>'schedule' and definer = _r->>'definer';
  select '{}'::jsonb;
$$;
