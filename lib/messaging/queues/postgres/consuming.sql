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

-- When advance() or advance_groups() next has work in a queue; null if never.
create function next_due(_queue int) returns bigint language plpgsql as $$
declare _due bigint;
begin
  if uses_workflows() then
    _due := least(
      (select 0 from notices where queue = _queue order by id limit 1),
      (select 0 from changed_groups where queue = _queue limit 1),
      (select review_at from groups where queue = _queue and review_at is not null order by review_at limit 1),
      (select at - shelf() from jobs where queue = _queue and state = 'delayed' and at >= shelf() order by at limit 1));
  end if;
  return least(_due,
    (select 0 from changed_keys where queue = _queue limit 1),
    (select at from jobs where queue = _queue and state = 'delayed' and at < shelf() order by at limit 1),
    (select expires_at from jobs where queue = _queue and expires_at is not null and state < 'running'
      order by expires_at limit 1));
end $$;

-- Buries expired jobs, makes due ones ready, applies notices and unblocks keys, a batch of each. One
-- transaction at a time does this, so two cannot unblock different jobs of one key.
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
  if uses_workflows() then perform apply_notices(_q), wake_due(_q.id); end if;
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

drop function if exists finish_cancelled(bigint);
create function finish_cancelled(_job bigint, _growth int = 0) returns void language plpgsql as $$
declare
  _j jobs := job_by_serial(_job);
  _keeps boolean := keeps_history((select q from queues q where id = _j.queue), (select is_workflow from flows where job = _job));
begin
  perform free_id(_j.queue, _j.id, producer_id(_j.payload));
  update jobs set state = 'done', cancelled = true, at = now_ms() + shelf() * _keeps::int, bytes = (bytes + _growth) * _keeps::int,
    payload = case when _keeps then payload end, checkpoint = case when _keeps then checkpoint end,
    key = case when _keeps then key end, error = null, reason = null, consumer = null, delivery = null, saved = null, progress = null
  where id = _j.id;
end $$;

-- Ends the delivery of a locked job that is not going to be done. The caller updates the consumer.
create function give_back(_q queues, _c consumers, _j jobs, _how jsonb) returns void language plpgsql as $$
declare
  _delay float8 := coalesce((_how->'delayMs')::float8, 0);
  _counter text;
  _count int;
  _limit int;
  _action text := _how->>'action';
  _growth int := 0;
  _f flows;
begin
  if _j.priority & 16 > 0 or _j.cancelled then select * into _f from flows where job = _j.id; end if;
  -- Its first step has finished after it was cancelled.
  if _j.cancelled and (_f.cancelled or _f.killed) is not true and has_steps(_j) then _f := promote(_j, false); end if;
  if _j.delivery > 0 and (_action = 'park' or keeps_history(_q, _f.is_workflow)) then
    _growth := add_attempt(_j.id,
      attempt_text(_j.at, _action, _c.name, (select member from takers where consumer = _c.id), _how->>'error'));
    _j.bytes := _j.bytes + _growth;
  end if;
  if _f.killed or _action = 'done' or (_action = 'dead' and _f.cancelled) or (_j.cancelled and _f.cancelled is not true) then
    perform finish_cancelled(_j.id, _growth);
    return;
  end if;
  -- A workflow that was cancelled during this delivery runs again, to compensate.
  if _j.cancelled then select 'release', 0 into _action, _delay; end if;
  case _action
  when 'park' then
    perform park(_j, _how->'waits');
    return;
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
    bytes = _j.bytes, cancelled = false, error = _j.error, consumer = null, saved = null, progress = null,
    delivery = case when _counter in ('failures', 'crashes') and _j.reason is null and has_healthy_peer(_c) then _c.id end
  where id = _j.id;
end $$;

-- Applies one consumer's settlements. Returns null if it held them all; otherwise the deliveries
-- that it held, its last, and the errors of the parks that it refused.
create function settle_consumer(_q queues, _c consumers, _s jsonb) returns jsonb language plpgsql as $$
declare
  _now bigint := now_ms();
  _done bigint[] := _s->>'done';
  _results jsonb := _s->'results';
  _settled bigint[] := '{}';
  _ids bigint[];
  _how jsonb;
  _j jobs;
  _f flows;
  _keeps_all boolean := keeps_history(_q, false);
  _kept bigint[] := '{}';
  _member text;
  _error jsonb;
  _errors jsonb := '{}';
  _has_success boolean;
  _failures int := 0;
begin
  if _done <> '{}' then
    perform unpack_held(_c, _done[1], _done[cardinality(_done)], case when _results = '{}' then _done end);
    if uses_workflows() then
      for _j in select * from jobs where consumer = _c.id and delivery between _done[1] and _done[cardinality(_done)]
        and _done[width_bucket(delivery, _done)] = delivery and priority & 16 > 0 for update
      loop
        select * into _f from flows where job = _j.id;
        -- A workflow that ends before it learns of its cancellation has undone nothing: it is done.
        if _f.killed or _f.compensating then
          perform give_back(_q, _c, _j, '{"action": "done"}');
          _settled := _settled || _j.delivery;
          if _j.id = _c.suspect then update consumers set suspect = null where id = _c.id; end if;
        elsif not _keeps_all and keeps_history(_q, _f.is_workflow) then
          _kept := _kept || _j.id;
        end if;
      end loop;
    end if;
    if _keeps_all or _kept <> '{}' then
      _member := (select member from takers where consumer = _c.id);
      -- `progress` holds the last attempt. So a plain job needs no other row, and stays packed.
      with finished as (
        update jobs set state = 'done', cancelled = false, at = shelf() + _now, result = _results->>delivery::text,
          bytes = bytes + coalesce(octet_length(_results->>delivery::text), 0),
          progress = attempt_text(at, 'done', _c.name, _member), error = null, consumer = null, saved = null
        where consumer = _c.id and delivery between _done[1] and _done[cardinality(_done)]
          and _done[width_bucket(delivery, _done)] = delivery and (_keeps_all or id = any(_kept))
        returning id, delivery, span
      )
      select array_agg(id), array_agg(delivery) || _settled into _ids, _settled
      from (select id, generate_series(delivery, delivery + span - 1) as delivery from finished) expanded;
    end if;
    if cardinality(_settled) < cardinality(_done) then
      with finished as (
        update jobs set state = 'done', cancelled = false, at = _now, result = _results->>delivery::text,
          bytes = coalesce(octet_length(_results->>delivery::text), 0), payload = null, checkpoint = null,
          error = null, key = null, consumer = null, saved = null, progress = null
        -- One range scan, with a binary search in the sorted array.
        where consumer = _c.id and delivery between _done[1] and _done[cardinality(_done)]
          and _done[width_bucket(delivery, _done)] = delivery
        returning id, delivery, span
      )
      select array_agg(id) || _ids, array_agg(delivery) || _settled into _ids, _settled
      from (select id, generate_series(delivery, delivery + span - 1) as delivery from finished) expanded;
    end if;
  end if;
  _has_success := _settled <> '{}';
  for _how in select jsonb_array_elements(_s->'others') loop
    perform unpack_held(_c, (_how->'delivery')::bigint, (_how->'delivery')::bigint);
    select * into _j from jobs where consumer = _c.id and delivery = (_how->'delivery')::bigint for update;
    continue when not found;
    if _how->>'action' = 'park' then
      _error := check_waits(_j, _how->'waits');
      if _error is not null then
        _errors := _errors || jsonb_build_object(_j.delivery, _error);
        continue;
      end if;
    end if;
    perform give_back(_q, _c, _j, _how);
    _settled := _settled || _j.delivery;
    _ids := _ids || _j.id;
    _has_success := _has_success or _how->>'action' = 'park';
    _failures := _failures + (_how->>'action' in ('fail', 'crash', 'dead'))::int;
  end loop;
  update consumer_health set failures = case when _has_success then 0 else least(failures + _failures, 1000) end,
    rests_since = _now
  where consumer = _c.id and (_failures > 0 or (_has_success and failures > 0));
  update consumers set held = held - cardinality(_settled),
    suspect = case when suspect = any(_ids) then null else suspect end
  where id = _c.id;
  if cardinality(_settled) = cardinality(_done) + jsonb_array_length(_s->'others') then return null; end if;
  return jsonb_build_object('held', _settled, 'last', coalesce(_c.last_delivery, 0), 'errors', _errors);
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
  for _j in select * from jobs where consumer = _c.id for update loop
    perform give_back(_q, _c, _j, jsonb_build_object('action', case when _j.delivery = 0 then 'release' else _action end));
  end loop;
  delete from takers where consumer = _c.id;
  delete from consumer_health where consumer = _c.id;
  delete from consumers where id = _c.id;
end $$;

create function close_consumer(_r jsonb) returns jsonb language plpgsql as $$
declare _q queues := find_queue(_r->>'queue', 'shared');
begin
  perform end_consumer(_q, lock_consumer(_q, _r->>'consumer', _r->>'principal'), 'release');
  return '{}';
end $$;

-- Locks ready jobs in a range of ranks, in order and only as they are fetched. See avoids() for the rest.
drop function if exists open_line(int, bigint, bigint, boolean, bigint);
create function open_line(_queue int, _from bigint, _end bigint, _with_packed boolean, _limit bigint,
  _taker bigint = null, _since bigint = null, _last int = null) returns refcursor
language plpgsql as $$
declare _line refcursor;
begin
  open _line no scroll for select ctid, id, span, bytes, suspect, expires_at, 9 - (priority & 15) as band, place from jobs
  where queue = _queue and state = 'ready' and line_rank(blocked, priority, place) between _from and _end - 1
    and (span = 1 or _with_packed) and not avoids(_taker, _since, _last, delivery, failures, at)
  order by line_rank(blocked, priority, place) limit _limit for update skip locked;
  return _line;
end $$;

-- Assigns up to _max jobs to a consumer, within the queue's limits. It merges three lines: plain jobs,
-- those with records, and the groups. _is_drained means that no other consumer would get a job now;
-- _refill_at is when the rate limit, or the consumer's rest, allows more.
drop function if exists assign_jobs(queues, consumers, int);
create function assign_jobs(_q queues, _c consumers, _max int, _reads_records boolean = false, _has_groups boolean = false,
  out _is_drained boolean, out _refill_at bigint)
language plpgsql as $$
declare
  _now bigint := floor(date_part('epoch', clock_timestamp()) * 1000);
  _period bigint := _q.options#>>'{rate,perMs}';
  _allowed bigint;
  _rows tid[] := '{}';
  -- For each row, the number of jobs before it.
  _offsets int[] := '{}';
  _bytes bigint := 0;
  _count int := 0;
  _end bigint;
  _plain_line refcursor;
  _recorded_line refcursor;
  _plain record;
  _recorded record;
  _next record;
  -- The line that the last job came from.
  _source text;
  _turn turns;
  _first bigint;
  _ungrouped_turn bigint;
  _skips int := 0;
  _h consumer_health := limiting_health(_c);
  _since bigint := case when _h.consumer is not null then _now - 2000 end;
  _last int;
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
    _rows := array(select ctid from jobs where consumer = _c.id and delivery = 0 and _c.held = 1 for update);
    if _rows = '{}' then return; end if;
    select 0, 1, '{0}' into _c.held, _count, _offsets;
  else
    if _q.options->>'concurrency' is not null then
      select least(_allowed, (_q.options->'concurrency')::int - sum(running)) into _allowed from counters where queue = _q.id;
    end if;
    if _h.failures >= 3 then
      _refill_at := _h.rests_since + least(50 * 2 ^ (_h.failures - 3), 10000);
      if _now < _refill_at then return; end if;
      select null, least(_max, 1), _now - (_q.options->'runTimeoutMs')::bigint, greatest(1, (_q.options->'attempts')::int - 1)
      into _refill_at, _max, _since, _last;
    end if;
    _max := least(_max, 1000 - _c.held);
    _allowed := greatest(0, least(_max, _allowed));
    _end := single_rows_end(_q.id, _allowed::int, _c.id, _since, _last);
    _plain_line := open_line(_q.id, 0, coalesce(_end, 10::bigint << 56), _end is null, _allowed, _c.id, _since, _last);
    if _reads_records then _recorded_line := open_line(_q.id, -16::bigint << 56, 0, false, _allowed, _c.id, _since, _last); end if;
    if _has_groups then _ungrouped_turn := coalesce((select turn from groups where name = '' and queue = _q.id), 0); end if;
    while _count < _allowed and _skips < 1000 loop
      if _source is null or _source = 'plain' then fetch _plain_line into _plain; end if;
      _next := _plain;
      if _reads_records then
        if _source is null or _source = 'recorded' then fetch _recorded_line into _recorded; end if;
        _source := case when _plain.id is null or (_recorded.band, _recorded.place) < (_plain.band, _plain.place)
          then 'recorded' else 'plain' end;
        if _source = 'recorded' then _next := _recorded; end if;
      else
        _source := 'plain';
      end if;
      if _has_groups then
        _turn := next_turn(_q.id, _reads_records);
        if _turn.slot is not null and (_next.id is null or (_turn.slot % 10, _turn.turn) < (_next.band, _ungrouped_turn)) then
          _source := 'group';
          _first := (first_in_slot(_turn)).job;
          select ctid, id, span, bytes, suspect, expires_at, 9 - (priority & 15) as band, place into _next from jobs
          where id = _first and slot_of(state, blocked, priority) = _turn.slot
            and not avoids(_c.id, _since, _last, delivery, failures, at) for update skip locked;
          if not found or _next.expires_at <= _now then
            perform pass_over(_turn);
            _skips := _skips + 1;
            continue;
          end if;
        end if;
      end if;
      exit when _next.id is null;
      -- Left to advance(). Filtering in the query could read a whole expired backlog.
      continue when _next.expires_at <= _now;
      -- Jobs that compete with a group take their turns one by one.
      if _count + _next.span > _allowed or (_next.span > 1 and _turn.slot % 10 = _next.band) then
        close _plain_line;
        -- Small takes unpack ahead, so that they seldom wait for each other.
        perform unpack(_next.id || array(select id from jobs where queue = _q.id and state = 'ready' and span > 1
          and line_rank(false, priority, place) > line_rank(false, 9 - _next.band, _next.place)
          order by line_rank(false, priority, place) limit case when _allowed < 32 then 8 else 0 end));
        _plain_line := open_line(_q.id, line_rank(false, 9 - _next.band, _next.place), 10::bigint << 56, true, _allowed,
          _c.id, _since, _last);
        continue;
      end if;
      -- Outcomes are stored beyond the limit, since nobody could be refused.
      if _next.bytes > 33554432 then
        update jobs set state = 'dead', reason = 'rejected', at = _now, expires_at = null,
          error = '"A job may have at most 33554432 bytes of records"'
        where id = _next.id and (select record_bytes from flows where job = _next.id) > 33554432;
        continue when found;
      end if;
      _bytes := _bytes + _next.bytes;
      exit when _bytes > 524288 and _count > 0;
      if _source = 'group' then
        perform serve_group(_q, _turn.name, _next.id, _now);
      elsif _has_groups then
        _ungrouped_turn := nextval('serials');
      end if;
      if _next.suspect then
        _c.suspect := _next.id;
        exit;
      end if;
      _rows := array_append(_rows, _next.ctid);
      _offsets := array_append(_offsets, _count);
      _count := _count + _next.span;
    end loop;
    close _plain_line;
    if _reads_records then close _recorded_line; end if;
    if _ungrouped_turn > 0 and _count > 0 then
      insert into groups values (_q.id, '', _ungrouped_turn) on conflict (name, queue) do update set turn = _ungrouped_turn;
    end if;
    _is_drained := _count < _max and _bytes <= 524288 and _c.suspect is null and _since is null;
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
  if _last is not null then update consumer_health set rests_since = _now where consumer = _c.id; end if;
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
  _reads_records boolean := (_r->'workflows')::boolean is true;
  _uses_workflows boolean;
  _has_groups boolean := false;
  _recorded bigint[];
  _pages text;
begin
  if _cursor > _c.last_delivery then
    -- The database was restored, or an asynchronous standby was promoted. Delivery numbers would repeat.
    perform refuse('LEASE_NOT_FOUND', format('Consumer %s is ahead of the database', _c.name));
  end if;
  if _r->'settle' <> '{}' then
    _refusals := settle(_q, _r);
    select * into _c from consumers where id = _c.id;
  end if;
  _uses_workflows := uses_workflows();
  if _uses_workflows then
    perform from takers where consumer = _c.id and reads_records = _reads_records and member is not distinct from _r->>'member';
    if not found then
      insert into takers values (_c.id, _reads_records, _r->>'member')
      on conflict (consumer) do update set reads_records = _reads_records, member = excluded.member;
    end if;
    _has_groups := has_groups(_q.id);
  end if;
  if _cursor = _c.last_delivery then
    if _has_groups or coalesce(_q.options->>'concurrency', _q.options->>'rate') is not null then
      perform pg_advisory_xact_lock(1836413814, _q.id);
    end if;
    _has_advanced := advance(_q);
    if _has_groups then perform advance_groups(_q); end if;
    -- A notice may have cancelled its suspect.
    if _c.suspect is not null then select * into _c from consumers where id = _c.id; end if;
    select * into _is_drained, _due from assign_jobs(_q, _c, _max, _reads_records and _uses_workflows, _has_groups);
    -- Another consumer may get the jobs that this one cannot read.
    _is_drained := _is_drained and (_reads_records or not _uses_workflows);
  else
    -- A repeated take may ask for fewer jobs.
    perform unpack_held(_c, _cursor + 1, _c.last_delivery);
  end if;
  select string_agg(item, ','), coalesce(max(delivery + span - 1), _c.last_delivery),
    array_agg(id) filter (where priority & 16 > 0)
  into _jobs, _cursor, _recorded from (
    select id, priority, delivery, span, bytes, sum(bytes) over (order by delivery rows unbounded preceding) as total,
      concat('["', public_id(imported_id, created_at, id), '",', delivery, ',', 1 + failures + crashes + losses,
        ',', suspect::int, ',[', replace(payload, chr(9), ','), ']', case when checkpoint is not null then ',' || checkpoint_of(jobs) end, ']') as item
    from jobs where consumer = _c.id and delivery > _cursor order by delivery limit _max
  ) held where total <= 524288 or total = bytes;
  if _recorded is not null then
    -- An earlier take of this consumer could read them, and this one cannot. Closing costs the jobs nothing.
    if not _reads_records then
      perform refuse('LEASE_NOT_FOUND', format('Consumer %s holds jobs whose records it can no longer read', _c.name));
    end if;
    select string_agg(concat('"', delivery, '":{', first_page(id),
      case when not cancelled and (select cancelled from flows where job = id) then ',"cancelled":true' end, '}'), ',')
    into _pages from jobs where id = any(_recorded);
  end if;
  if _jobs is null and not _q.paused then _due := coalesce(_due, next_due(_q.id)); end if;
  return concat('[[', _jobs, '],', json_build_object('cursor', _cursor, 'runTimeoutMs', _q.options->'runTimeoutMs',
    'refusals', _refusals, 'isDrained', _is_drained, 'hasAdvanced', _has_advanced, 'dueInMs', _due - now_ms(),
    'keepsHistory', keeps_history(_q, false)), ',{', _pages, '}]');
end $$;

create function held_job(_c consumers, _r jsonb) returns jobs language plpgsql as $$
declare
  _delivery bigint := _r->>'delivery';
  _j jobs;
begin
  perform unpack_held(_c, _delivery, _delivery);
  select * into _j from jobs where consumer = _c.id and delivery = _delivery for update;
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
  _growth int := 0;
begin
  if _version <= _j.saved then return '{}'; end if;
  if _r->>'checkpoint' is not null then _growth := octet_length(_r->>'checkpoint') - drop_appended(_j); end if;
  update jobs set saved = coalesce(_version, saved), progress = coalesce(_r->>'progress', progress),
    checkpoint = coalesce(_r->>'checkpoint', checkpoint), bytes = bytes + _growth
  where id = _j.id;
  return '{}';
end $$;
