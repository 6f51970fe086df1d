-- A consumer's row lock protects the jobs that it holds. Members, which have no principal, may use any.
create function lock_consumer(_q queues, _name text, _principal text, _is_required boolean = false)
returns consumers language plpgsql as $$
declare _c consumers;
begin
  select * into _c from consumers where name = _name for update;
  if _c.queue = _q.id and (_principal is null or _c.owner = _principal) then return _c; end if;
  if _is_required then
    perform refuse('LEASE_NOT_FOUND', format('Consumer %s has expired or was closed', _name));
  end if;
  return null;
end $$;

create function open_consumer(_r jsonb) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'shared');
  _c consumers;
begin
  if (select count(*) from consumers) >= 10000 then
    perform refuse('TOO_MANY', 'There are 10000 consumers already');
  end if;
  insert into consumers (queue, owner, service, lease_ms, renewed_at)
  values (_q.id, _r->>'principal', _r->>'service', (_q.options->'leaseMs')::int, now_ms()) returning * into _c;
  return jsonb_build_object('consumer', _c.name, 'leaseMs', _c.lease_ms);
end $$;

create function heartbeat(_r jsonb) returns jsonb language plpgsql as $$
declare _c consumers := lock_consumer(find_queue(_r->>'queue'), _r->>'consumer', _r->>'principal', true);
begin
  update consumers set renewed_at = floor(date_part('epoch', clock_timestamp()) * 1000) where id = _c.id;
  return jsonb_build_object('cancelled',
    array(select _c.name || '.' || delivery from jobs where consumer = _c.id and cancelled));
end $$;

-- When advance() next has work in a queue; null if never.
create function next_due(_queue int) returns bigint language plpgsql as $$
begin
  return least(
    (select 0 from changed_keys where queue = _queue limit 1),
    (select at from jobs where queue = _queue and state = 'delayed' order by at limit 1),
    (select expires_at from jobs where queue = _queue and expires_at is not null and state < 'running'
      order by expires_at limit 1));
end $$;

-- Buries expired jobs, makes due ones ready and unblocks keys, a batch of each. One transaction at
-- a time does this, so two cannot unblock different jobs of one key.
create function advance(_q queues) returns boolean language plpgsql as $$
declare
  _now bigint := now_ms();
  _ids bigint[];
begin
  if _q.importing or (next_due(_q.id) <= _now) is not true then return false; end if;
  if not pg_try_advisory_xact_lock(1836413813, _q.id) then return false; end if;
  _ids := array(select id from jobs where queue = _q.id and expires_at <= _now and state < 'running'
    order by expires_at limit 1000 for update skip locked);
  if _ids <> '{}' then
    update jobs set state = 'dead', reason = 'expired', at = _now, expires_at = null where id = any(_ids);
  end if;
  _ids := array(select id from jobs where queue = _q.id and state = 'delayed' and at <= _now order by at, id limit 1000);
  if _ids <> '{}' then update jobs set state = 'ready' where id = any(_ids); end if;
  with changed as (
    delete from changed_keys where ctid = any(array(select ctid from changed_keys where queue = _q.id limit 1000))
    returning key
  )
  select array_agg(head.id) into _ids from (select distinct key from changed) k, lateral (
    select id, blocked from jobs where queue = _q.id and key = k.key and state < 'dead' order by blocked, place limit 1
  ) head where head.blocked;
  if _ids is not null then update jobs set blocked = false where id = any(_ids); end if;
  return true;
end $$;

create function finish_cancelled(_job bigint) returns void language sql as $$
  update jobs set state = 'done', cancelled = true, at = now_ms(), bytes = 0, payload = null, checkpoint = null,
    error = null, reason = null, key = null, consumer = null, delivery = null, saved = null, progress = null
  where id = _job
$$;

-- Ends a delivery in any way but success. The caller updates the consumer.
create function give_back(_q queues, _c consumers, _j jobs, _how jsonb) returns void language plpgsql as $$
declare
  _delay float8 := coalesce((_how->'delayMs')::float8, 0);
  _counter text;
  _count int;
  _limit int;
begin
  if _j.cancelled then
    perform finish_cancelled(_j.id);
    return;
  end if;
  case _how->>'action'
  when 'release' then null;
  when 'dead' then _j.reason := 'rejected';
  when 'fail' then
    _j.suspect := false;
    _j.failures := _j.failures + 1;
    select 'failures', _j.failures, _q.options->>'attempts', '"The handler failed"' into _counter, _count, _limit, _j.error;
  when 'crash' then
    -- A consumer that says "alone" isolates its jobs itself.
    _j.suspect := (_how->'alone')::boolean is not true;
    if coalesce((_how->'alone')::boolean, _c.alone = _j.delivery) then
      _j.crashes := _j.crashes + 1;
      select 'crashes', _j.crashes, 3, '"The worker crashed"' into _counter, _count, _limit, _j.error;
    end if;
  when 'lose' then
    -- A job that takes its whole consumer down must not use up its neighbours' losses.
    _j.suspect := _j.suspect or _j.losses > 0;
    _j.losses := _j.losses + 1;
    select 'losses', _j.losses, 20, '"The consumer''s lease expired"' into _counter, _count, _limit, _j.error;
  end case;
  if _counter is not null then
    perform add_counts(_q.id, _failures => (_counter = 'failures')::int,
      _crashes => (_counter = 'crashes')::int, _losses => (_counter = 'losses')::int);
    if _count >= _limit then
      _j.reason := _counter;
    else
      _delay := round((0.8 + 0.4 * random()) * least((_q.options->'backoffMs')::float8 * 2 ^ least(_count - 1, 40),
        (_q.options->'maxBackoffMs')::float8, case when _counter = 'losses' then 30000 end));
    end if;
  end if;
  if coalesce(_counter, _j.reason) is not null then _j.error := coalesce(_how->>'error', _j.error); end if;
  update jobs set
    state = case when _j.reason is not null then 'dead'::job_state when _delay > 0 then 'delayed' else 'ready' end,
    at = now_ms() + _delay, expires_at = case when _j.reason is null then expires_at end,
    failures = _j.failures, crashes = _j.crashes, losses = _j.losses, suspect = _j.suspect, reason = _j.reason,
    error = _j.error, consumer = null, delivery = null, saved = null, progress = null
  where id = _j.id;
end $$;

-- Applies one consumer's settlements. Returns null if it held them all; otherwise the deliveries
-- that it held, and its last.
create function settle_consumer(_q queues, _c consumers, _s jsonb) returns jsonb language plpgsql as $$
declare
  _now bigint := now_ms();
  _done bigint[] := _s->>'done';
  _results jsonb := _s->'results';
  _settled bigint[] := '{}';
  _ids bigint[];
  _how jsonb;
  _j jobs;
begin
  if _done <> '{}' then
    perform unpack_held(_c, _done[1], _done[cardinality(_done)], case when _results = '{}' then _done end);
    with finished as (
      update jobs set state = 'done', cancelled = false, at = _now, result = _results->>delivery::text,
        bytes = coalesce(octet_length(_results->>delivery::text), 0), payload = null, checkpoint = null,
        error = null, key = null, consumer = null, saved = null, progress = null
      -- One range scan, with a binary search in the sorted array.
      where consumer = _c.id and delivery between _done[1] and _done[cardinality(_done)]
        and _done[width_bucket(delivery, _done)] = delivery
      returning id, delivery, span
    )
    select array_agg(id), coalesce(array_agg(delivery), '{}') into _ids, _settled
    from (select id, generate_series(delivery, delivery + span - 1) as delivery from finished) expanded;
  end if;
  for _how in select jsonb_array_elements(_s->'others') loop
    perform unpack_held(_c, (_how->'delivery')::bigint, (_how->'delivery')::bigint);
    select * into _j from jobs where consumer = _c.id and delivery = (_how->'delivery')::bigint;
    continue when not found;
    perform give_back(_q, _c, _j, _how);
    _settled := _settled || _j.delivery;
    _ids := _ids || _j.id;
  end loop;
  update consumers set held = held - cardinality(_settled),
    suspect = case when suspect = any(_ids) then null else suspect end
  where id = _c.id;
  if cardinality(_settled) = cardinality(_done) + jsonb_array_length(_s->'others') then return null; end if;
  return jsonb_build_object('held', _settled, 'last', coalesce(_c.last_delivery, 0));
end $$;

create function settle(_q queues, _r jsonb) returns jsonb language plpgsql as $$
begin
  return (
    select coalesce(jsonb_object_agg(key, settle_consumer(_q, lock_consumer(_q, key, _r->>'principal'), value)), '{}')
    from jsonb_each(_r->'settle'));
end $$;

create function end_consumer(_q queues, _c consumers, _action text) returns void language plpgsql as $$
declare _j jobs;
begin
  perform unpack_held(_c, 1, _c.last_delivery);
  for _j in select * from jobs where consumer = _c.id loop
    perform give_back(_q, _c, _j, jsonb_build_object('action', case when _j.delivery = 0 then 'release' else _action end));
  end loop;
  delete from consumers where id = _c.id;
end $$;

create function close_consumer(_r jsonb) returns jsonb language plpgsql as $$
declare _q queues := find_queue(_r->>'queue', 'shared');
begin
  perform end_consumer(_q, lock_consumer(_q, _r->>'consumer', _r->>'principal'), 'release');
  return '{}';
end $$;

-- Assigns up to _max jobs to a consumer, within the queue's limits. _is_drained means that no other
-- consumer would get a job now; _refill_at is when the rate limit allows more.
create function assign_jobs(_q queues, _c consumers, _max int, out _is_drained boolean, out _refill_at bigint)
language plpgsql as $$
declare
  _now bigint := floor(date_part('epoch', clock_timestamp()) * 1000);
  _period bigint := _q.options#>>'{rate,perMs}';
  _allowed bigint;
  _rows tid[] := '{}';
  -- For each row, the number of jobs before it.
  _offsets int[] := '{}';
  _bytes int;
  _count int := 0;
  _end bigint;
  _next record;
begin
  _is_drained := true;
  if _q.paused then return; end if;
  if _period is not null then
    delete from starts where queue = _q.id and abs(_now - at) >= _period;
    select (_q.options#>'{rate,limit}')::bigint - coalesce(sum(jobs), 0), min(at) + _period
    into _allowed, _refill_at from starts where queue = _q.id;
    if _allowed <= 0 then return; end if;
    _refill_at := null;
  end if;
  _is_drained := false;
  if _c.service is not null and (_c.service is distinct from _q.options->>'to' or _q.problem is not null) then
    return;
  end if;
  if _c.suspect is not null then
    _rows := array(select ctid from jobs where consumer = _c.id and delivery = 0 and _c.held = 1);
    if _rows = '{}' then return; end if;
    select 0, 1, '{0}' into _c.held, _count, _offsets;
  else
    if _q.options->>'concurrency' is not null then
      select least(_allowed, (_q.options->'concurrency')::int - sum(running)) into _allowed from counters where queue = _q.id;
    end if;
    _max := least(_max, 1000 - _c.held);
    _allowed := greatest(0, least(_max, _allowed));
    _end := single_rows_end(_q.id, _allowed::int);
    <<scan>> loop
      select '{}', '{}', 0, 0 into _rows, _offsets, _bytes, _count;
      for _next in
        select ctid, id, span, bytes, suspect, expires_at from jobs
        where queue = _q.id and state = 'ready' and line_rank(blocked, priority, place) < coalesce(_end, 10::bigint << 56)
          and (span = 1 or _end is null)
        order by line_rank(blocked, priority, place) limit _allowed for update skip locked
      loop
        -- Left to advance(). Filtering in the query could read a whole expired backlog.
        continue when _next.expires_at <= _now;
        if _count + _next.span > _allowed then
          -- Small takes unpack ahead, so that they seldom wait for each other.
          perform unpack(_next.id || array(select id from jobs where queue = _q.id and state = 'ready' and span > 1
            order by line_rank(false, priority, place) limit case when _allowed < 32 then 8 else 0 end));
          continue scan;
        end if;
        _bytes := _bytes + _next.bytes;
        exit when _bytes > 524288 and _count > 0;
        if _next.suspect then
          _c.suspect := _next.id;
          exit;
        end if;
        _rows := array_append(_rows, _next.ctid);
        _offsets := array_append(_offsets, _count);
        _count := _count + _next.span;
        exit when _count = _allowed;
      end loop;
      exit;
    end loop;
    _is_drained := _count < _max and _bytes <= 524288 and _c.suspect is null;
    if _c.suspect is null then
      if _rows = '{}' then return; end if;
    elsif _c.held = 0 and _rows = '{}' then
      select array[_next.ctid], 1, '{0}' into _rows, _count, _offsets;
    else
      update jobs set state = 'running', at = _now, consumer = _c.id, delivery = 0 where id = _c.suspect;
      _c.held := _c.held + 1;
    end if;
  end if;
  update jobs set state = 'running', at = _now, consumer = _c.id, delivery = _c.last_delivery + 1 + n
  from unnest(_rows, _offsets) as taken(location, n) where ctid = location;
  update consumers set last_delivery = last_delivery + _count, held = _c.held + _count, suspect = _c.suspect,
    alone = case when _count = 0 then alone when _c.held + _count = 1 then last_delivery + 1 end
  where id = _c.id;
  if _period is not null and _count > 0 then
    insert into starts values (_q.id, _now * 64 / _period, _now, _count)
    on conflict (queue, bucket) do update set at = greatest(starts.at, _now), jobs = starts.jobs + _count;
  end if;
end $$;

-- The reply is assembled as text, so that the database never parses a payload.
create function take(_r jsonb) returns text language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'shared');
  _c consumers := lock_consumer(_q, _r->>'consumer', _r->>'principal', true);
  _cursor bigint := _r->>'cursor';
  _max int := _r->>'max';
  _refusals jsonb := '{}';
  _has_advanced boolean := false;
  _is_drained boolean := false;
  _due bigint;
  _jobs text;
begin
  if _cursor > _c.last_delivery then
    -- The database was restored, or an asynchronous standby was promoted. Delivery numbers would repeat.
    perform refuse('LEASE_NOT_FOUND', format('Consumer %s is ahead of the database', _c.name));
  end if;
  if _r->'settle' <> '{}' then
    _refusals := settle(_q, _r);
    select * into _c from consumers where id = _c.id;
  end if;
  if _cursor = _c.last_delivery then
    if coalesce(_q.options->>'concurrency', _q.options->>'rate') is not null then
      perform pg_advisory_xact_lock(1836413814, _q.id);
    end if;
    _has_advanced := advance(_q);
    select * into _is_drained, _due from assign_jobs(_q, _c, _max);
  else
    -- A repeated take may ask for fewer jobs.
    perform unpack_held(_c, _cursor + 1, _c.last_delivery);
  end if;
  select string_agg(item, ','), coalesce(max(delivery + span - 1), _c.last_delivery) into _jobs, _cursor from (
    select delivery, span, bytes, sum(bytes) over (order by delivery rows unbounded preceding) as total,
      concat('["', public_id(imported_id, created_at, id), '",', delivery, ',', 1 + failures + crashes + losses,
        ',', suspect::int, ',[', replace(payload, chr(9), ','), ']', ',' || checkpoint, ']') as item
    from jobs where consumer = _c.id and delivery > _cursor order by delivery limit _max
  ) held where total <= 524288 or total = bytes;
  if _jobs is null and not _q.paused then _due := coalesce(_due, next_due(_q.id)); end if;
  return concat('[[', _jobs, '],', json_build_object('cursor', _cursor, 'runTimeoutMs', _q.options->'runTimeoutMs',
    'refusals', _refusals, 'isDrained', _is_drained, 'hasAdvanced', _has_advanced, 'dueInMs', _due - now_ms()), ']');
end $$;

create function held_job(_c consumers, _r jsonb) returns jobs language plpgsql as $$
declare
  _delivery bigint := _r->>'delivery';
  _j jobs;
begin
  perform unpack_held(_c, _delivery, _delivery);
  select * into _j from jobs where consumer = _c.id and delivery = _delivery;
  if not found then
    perform refuse('NOT_HELD', 'The delivery is not held',
      jsonb_build_object('settled', (_delivery <= _c.last_delivery) is true));
  end if;
  return _j;
end $$;

-- Returns the ids of the new jobs, for each of their queues; null if the delivery is already settled.
create function complete(_r jsonb, _payloads text[]) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'shared');
  _c consumers := lock_consumer(_q, _r->>'consumer', _r->>'principal');
  _delivery bigint := _r->>'delivery';
  _j jobs;
begin
  perform unpack_held(_c, _delivery, _delivery);
  if _delivery <= _c.last_delivery and not exists (select from jobs where consumer = _c.id and delivery = _delivery) then
    -- An error would return at once. Committing the consumer's row lock waits for the synchronous
    -- standby, which may not have received the first attempt yet.
    return 'null';
  end if;
  _j := held_job(_c, _r);
  perform settle(_q, _r);
  return (
    select coalesce(jsonb_object_agg(queue, add_jobs(find_queue(queue, 'put'), _payloads[first:last], jobs, false, _j)), '{}')
    from jsonb_to_recordset(_r->'puts') as given(queue text, first int, last int, jobs jsonb));
end $$;

create function save(_r jsonb) returns jsonb language plpgsql as $$
declare
  _j jobs := held_job(lock_consumer(find_queue(_r->>'queue', 'shared'), _r->>'consumer', _r->>'principal'), _r);
  _version bigint := _r->>'version';
begin
  update jobs set saved = coalesce(_version, saved), progress = coalesce(_r->>'progress', progress),
    checkpoint = coalesce(_r->>'checkpoint', checkpoint),
    bytes = coalesce(octet_length(payload) + octet_length(_r->>'checkpoint'), bytes)
  where id = _j.id and (_version <= saved) is not true;
  return '{}';
end $$;
