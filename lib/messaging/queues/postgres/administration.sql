-- Stable, so that it reads both kinds of counters at one moment.
create function state_counts(_queue int) returns jsonb language plpgsql stable as $$
declare
  _n counters := counts_of(_queue);
  _shelved record := shelved(_queue);
begin
  _n.delayed := _n.delayed - _shelved.waiting;
  return to_jsonb(_n) || jsonb_build_object('waiting', _shelved.waiting, 'historyBytes', _shelved.history_bytes);
end $$;

create function describe_queue(_q queues) returns jsonb language plpgsql as $$
begin
  return to_jsonb(_q) || state_counts(_q.id) || jsonb_build_object(
    'consumers', (select count(*) from consumers where queue = _q.id),
    'oldestAgeMs', (
      select greatest(0, now_ms() - min(head.at)) from generate_series(case when uses_workflows() then -48 else 0 end::bigint, 10) band, lateral (
        select at from jobs where queue = _q.id and state = 'ready'
          and line_rank(blocked, priority, place) between band << 56 and ((band + 1) << 56) - 1
        order by line_rank(blocked, priority, place) limit 1
      ) head));
end $$;

create function describe_job(_j jobs) returns jsonb language sql stable as $$
  select jsonb_strip_nulls(jsonb_build_object(
    'id', public_id(_j.imported_id, _j.created_at, _j.id), 'state', state_of(_j), 'priority', _j.priority & 15,
    'at', case when state_of(_j) = 'waiting' then (select parked_at from flows where job = _j.id) else _j.at % shelf() end,
    'createdAt', _j.created_at, 'failures', _j.failures, 'crashes', _j.crashes, 'losses', _j.losses,
    'reason', _j.reason, 'error', _j.error, 'progress', case when _j.state <> 'done' then nullif(_j.progress, 'null') end,
    'checkpoint', checkpoint_of(_j),
    'payload', _j.payload, 'result', case when state_of(_j) = 'done' then coalesce(_j.result, 'null') end))
$$;

-- Those of the given jobs that no longer wait or run.
create function ended_jobs(_r jsonb) returns jsonb language plpgsql as $$
declare _q queues := find_queue(_r->>'queue');
begin
  return to_jsonb(array(select id from jsonb_array_elements_text(_r->'ids') id
    where ((job_or_null(_q.id, id)).state < 'dead') is not true));
end $$;

create function mark_options(_q queues) returns void language plpgsql as $$
begin
  if jsonb_strip_nulls(_q.options) ?| '{historyMs,historyBytes,groupConcurrency,groupRate}' then perform mark_workflows(); end if;
end $$;

create function create_queue(_r jsonb) returns queues language plpgsql as $$
declare _q queues;
begin
  perform pg_advisory_xact_lock(1836413815, 1);
  select * into _q from queues where name = _r->>'queue' and not deleted for key share;
  if found then
    perform refuse('QUEUE_EXISTS', format('Queue "%1$s" exists with %2$s %3$s; change it with: muster queue alter %1$s',
      _q.name, key, existing))
    from jsonb_each(_r->'options'), coalesce(('{"keepIds":false}' || _q.options)->key, 'null') existing where value <> existing;
    return _q;
  end if;
  if (select count(*) from queues where not deleted) >= 1024 then
    perform refuse('BAD_REQUEST', 'There are 1024 queues already');
  end if;
  insert into queues (name, options, definer, paused, importing)
  values (_r->>'queue', (_r->'defaults') || coalesce(_r->'options', '{}'), _r->>'principal', _r ? 'importing', _r ? 'importing')
  returning * into _q;
  perform add_counts(_q.id), mark_options(_q);
  return _q;
end $$;

create function alter_queue(_r jsonb, _paused boolean) returns queues language plpgsql as $$
declare _q queues := find_queue(_r->>'queue', 'exclusive');
begin
  if _q.importing and not _paused then
    perform refuse('QUEUE_IN_USE', format('Queue "%s" has not been fully migrated; run: muster queue migrate', _q.name));
  end if;
  if _r->'options' ? 'to' then select _r->>'principal', null into _q.definer, _q.problem; end if;
  update queues set options = options || coalesce(_r->'options', '{}'), paused = coalesce(_paused, paused),
    definer = _q.definer, problem = _q.problem
  where id = _q.id returning * into _q;
  perform mark_options(_q);
  if _r->'options' ?| '{groupConcurrency,groupRate}' then perform change_groups(_q.id, ''); end if;
  return _q;
end $$;

create function delete_queue(_r jsonb) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'exclusive');
  _is_idle boolean := exists (select from queues where id = _q.id for update skip locked);
  _count bigint := (select ready + delayed + running + dead from counts_of(_q.id));
  _use text := case
    when _count > 0 then format('has %s job%s', _count, case when _count > 1 then 's' end)
    when not _is_idle then 'is receiving jobs in an open transaction'
    else (select format('is used by schedule "%s"', name) from schedules where options->>'queue' = _q.name limit 1)
  end;
begin
  if _use is not null and (_r->'force')::boolean is not true then
    perform refuse('QUEUE_IN_USE', format('Queue "%s" %s; --force deletes it anyway', _q.name, _use));
  end if;
  update queues set deleted = true where id = _q.id;
  return jsonb_build_object('count', _count);
end $$;

drop function if exists list_rows(int, job_state, int, bigint, bigint), list_jobs(int, job_state, int, bigint, bigint);

-- The rows in a state with ranks from _low to _high, in order from a cursor.
create function list_rows(_queue int, _state job_state, _limit int, _rank bigint = -1::bigint << 62, _id bigint = 0,
  _low bigint = 0, _high bigint = 1::bigint << 62, _reverse boolean = false)
returns table (rank bigint, job bigint, size smallint) language plpgsql as $$
begin
  if _state = 'running' then
    return query select at, id, span from jobs
    where consumer = any(array(select id from consumers where queue = _queue)) and consumer is not null and at >= _low
      and case when _reverse then (at, id) < (_rank, _id) else (at, id) > (_rank, _id) end
    order by case when _reverse then -at else at end, case when _reverse then -id else id end limit _limit;
  elsif _state = 'ready' and _reverse then
    return query select line_rank(blocked, priority, place), id, span from jobs
    where queue = _queue and state = 'ready' and line_rank(blocked, priority, place) < _rank order by 1 desc limit _limit;
  elsif _state = 'ready' then
    return query select line_rank(blocked, priority, place), id, span from jobs
    where queue = _queue and state = 'ready' and line_rank(blocked, priority, place) > _rank order by 1 limit _limit;
  elsif _reverse then
    return query select at, id, span from jobs
    where queue = _queue and state = _state and state in ('delayed', 'dead', 'done') and at between _low and least(_high, _rank)
      and (at, id) < (_rank, _id) order by 1 desc, 2 desc limit _limit;
  else
    return query select at, id, span from jobs
    where queue = _queue and state = _state and state in ('delayed', 'dead', 'done') and at between greatest(_low, _rank) and _high
      and (at, id) > (_rank, _id) order by 1, 2 limit _limit;
  end if;
end $$;

-- How a state that users name is stored.
create function stored_state(_name text) returns job_state language sql stable as $$
  select (case _name when 'waiting' then 'delayed' when 'cancelled' then 'done' else _name end)::job_state
$$;

-- The same for jobs. The cursor may point into a packed row.
create function list_jobs(_queue int, _state job_state, _limit int, _rank bigint = null, _id bigint = 0,
  _since bigint = 0, _reverse boolean = false, _is_waiting boolean = false)
returns table (rank bigint, job bigint) language plpgsql as $$
declare
  _step int := (_state = 'ready')::int;
  _sign int := case when _reverse then -1 else 1 end;
  _back int := case when _reverse then 0 else 32 end;
  _offsets bigint[] := case when _is_waiting then array[shelf()] when _state = 'done' then array[0, shelf()] else '{0}' end;
begin
  _rank := coalesce(_rank, -_sign * (1::bigint << 62));
  return query select r.rank - o + n * _step, r.job + n
  from unnest(_offsets) o,
    list_rows(_queue, _state, _limit + 32, o + _rank - _back * _step, _id - _back, o + _since, o + shelf() - 1, _reverse) r,
    generate_series(0, r.size - 1) n
  where (_sign * (r.rank - o + n * _step), _sign * (r.job + n)) > (_sign * _rank, _sign * _id)
  order by _sign * (r.rank - o + n * _step), _sign * (r.job + n) limit _limit;
end $$;

create function peek(_r jsonb) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'shared');
  _state text := coalesce(_r->>'state', 'ready');
  _limit int := coalesce(_r->>'limit', '20');
  _since bigint := coalesce(_r->>'since', '0');
  -- How many jobs it may look at. Cancelled ones are among the done.
  _left int := case when _state = 'cancelled' then 1000 else _limit end;
  _after bigint[] := regexp_match(_r->>'after', '^(-?[0-9]{1,19})[.]([0-9]{1,18})$');
  _page jsonb[] := '{}';
  _bytes int := 0;
  _next text;
  _info jsonb;
  _row record;
begin
  if _r ? 'after' and _after is null then perform refuse('BAD_REQUEST', '"after" must be the "next" of a page'); end if;
  if _since > 0 and _state in ('ready', 'waiting') then
    perform refuse('BAD_REQUEST', format('"since" does not apply to %s jobs', _state));
  end if;
  perform advance(_q);
  for _row in select * from list_jobs(_q.id, stored_state(_state), _left + 1, _after[1], coalesce(_after[2], 0), _since,
    (_r->'reverse')::boolean is true, _state = 'waiting')
  loop
    select describe_job(j) into _info from job_by_serial(_row.job) j where id is not null and (cancelled or _state <> 'cancelled');
    _bytes := _bytes + coalesce(octet_length(_info::text), 0);
    if _left = 0 or cardinality(_page) = _limit or (_bytes > 524288 and _page <> '{}') then
      return jsonb_build_object('jobs', _page, 'next', _next);
    end if;
    if found then _page := array_append(_page, _info); end if;
    _next := _row.rank || '.' || _row.job;
    _left := _left - 1;
  end loop;
  return jsonb_build_object('jobs', _page, 'next', null);
end $$;

create function cancel_job(_r jsonb) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'exclusive');
  _j jobs := job_to_change(_q, _r->>'id');
begin
  -- Its compensation has failed, which a repeated cancellation must not hide.
  if _j.state = 'dead' and (_r->'kill')::boolean is not true and (select cancelled from flows where job = _j.id) then
    return '{"state": "dead"}';
  end if;
  if _j.state <> 'done' then
    perform unpack(array[_j.id]);
    -- Children that have ended by now are not late.
    perform cancel_locked(_q, apply_outcomes(_j.id), (_r->'kill')::boolean is true);
  end if;
  return jsonb_build_object('state', state_of(job_by_serial(_j.id)));
end $$;

-- Retries, moves or purges a batch.
create function change_jobs(_op text, _r jsonb) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'exclusive');
  _target queues := find_queue(coalesce(_r->>'to', _q.name), 'put');
  _ids bigint[] := '{}';
  _moving bigint[];
  _places bigint[];
  _counts jsonb;
  _id text;
  _j jobs;
  _request text := _op || ' ' || _q.id || ' ' || (_r->>'requestId');
  _reply jsonb := (select reply[1] from requests where id = _request);
begin
  if _reply is not null then return _reply; end if;
  if _r->>'state' = 'queued' then
    _ids := array(select job from list_jobs(_q.id, 'ready', coalesce((_r->'limit')::int, 1000)));
    _ids := _ids || array(select job from list_jobs(_q.id, 'delayed', coalesce((_r->'limit')::int, 1000) - cardinality(_ids)));
  elsif _r ? 'state' then
    _ids := array(select job from list_jobs(_q.id, stored_state(_r->>'state'), coalesce((_r->'limit')::int, 1000),
      _is_waiting => _r->>'state' = 'waiting'));
  end if;
  -- These are not listed by place. A job gives way to the earlier ones of its key, or it would overtake
  -- those that are left for the next batch.
  if _r->>'state' in ('queued', 'delayed', 'dead') and cardinality(_ids) = coalesce((_r->'limit')::int, 1000)
    and exists (select from jobs where id = any(_ids) and key is not null)
  then
    _ids := array(
      with wanted as (select key, count(*) as jobs, max(place) as last from jobs
        where id = any(_ids) and key is not null group by key),
      -- No index has the dead jobs of a key. "is true" makes that a hash lookup in one scan.
      dead as materialized (
        select id, key, row_number() over (partition by key order by place) as n from jobs
        where _r->>'state' = 'dead' and queue = _q.id and state = 'dead'
          and place <= (select max(last) from wanted) and (key in (select key from wanted)) is true
      )
      select id from dead join wanted using (key) where n <= jobs
      union all
      select id from wanted, lateral (
        select id from jobs where queue = _q.id and key = wanted.key and state < 'dead' and at < shelf()
          and (state::text = 'delayed' or (state::text = 'ready' and _r->>'state' = 'queued'))
        order by blocked, place limit wanted.jobs
      ) earliest where _r->>'state' <> 'dead'
      union all
      (select unnest(_ids) except select id from jobs where id = any(_ids) and key is not null));
  end if;
  for _id in select distinct jsonb_array_elements_text(_r->'ids') loop
    _j := job_to_change(_q, _id);
    if _j.state in ('running', 'done') then
      perform refuse('BAD_REQUEST', format('Job %s is %s; only waiting and dead jobs can be selected', _id, state_of(_j)));
    end if;
    if _j.id <> all(_ids) then _ids := _ids || _j.id; end if;
  end loop;
  perform unpack(_ids);
  -- States are compared as text, so that the planner cannot prefer a partial index to the primary key.
  if _op = 'purge' then
    delete from jobs where id = any(_ids);
  elsif _op = 'retry' then
    update jobs set state = 'ready', at = now_ms() where id = any(_ids) and state_of(jobs) = 'delayed';
  elsif _target.id = _q.id then
    perform refuse('BAD_REQUEST', 'Jobs can only be moved to another queue');
  else
    perform check_room(_target, count(*), sum(bytes), 0) from jobs where id = any(_ids);
  end if;
  _moving := array(select id from jobs where id = any(_ids) and (_op = 'move' or state::text = 'dead') order by place);
  _places := array(select nextval('serials') from unnest(_moving));
  update flows set cleared_before = records
  where job = any(array(select id from jobs where id = any(_moving) and state::text = 'dead'));
  update jobs set state = 'ready', at = now_ms(), failures = 0, crashes = 0, losses = 0, reason = null
  where id = any(_moving) and state::text = 'dead';
  update jobs set queue = _target.id, place = _places[array_position(_moving, id)], blocked = key is not null
  where id = any(_moving);
  _counts := state_counts(_q.id);
  _reply := jsonb_build_object('count', cardinality(_ids), 'remaining', case when _r->>'state' = 'queued'
    then to_jsonb((_counts->'ready')::bigint + (_counts->'delayed')::bigint) else coalesce(_counts->(_r->>'state'), '0') end);
  insert into requests select _request, now_ms(), array[_reply::text] where _request is not null;
  return _reply;
end $$;

-- Adds the records, waits, mailbox, attempts and log of an imported job.
create function import_journal(_j jobs, _given jsonb) returns void language plpgsql as $$
declare _parked int[] := array(select jsonb_array_elements_text(_given->'parked')::int);
begin
  perform flow_of(_j);
  insert into entries select _j.id, coalesce(at, 0), kind, n, entry_bytes(body), role, name, body
  from jsonb_populate_recordset(null::entries, _given->'entries');
  insert into waits select _j.id, until, n, null, signal from jsonb_populate_recordset(null::waits, _given->'waits');
  update flows set records = (_given->'records')::int, steps = (_given->'steps')::int,
    record_bytes = (select coalesce(sum(bytes), 0) from entries where job = _j.id and kind = 'record'),
    cleared_before = (_given->'clearedBefore')::int, is_workflow = (_given->'isWorkflow')::boolean,
    cancelled = (_given->'isCancelled')::boolean, compensating = (_given->'isCompensating')::boolean,
    parked = _parked, parked_at = _j.at, parent_id = _given->>'parent'
  where job = _j.id;
  update jobs set bytes = bytes + (select coalesce(sum(bytes), 0) from entries where job = _j.id),
    priority = priority | 16 * (_given->'records' > '0' or (_given->'isCancelled')::boolean)::int,
    at = case when _parked = '{}' then at else shelf() + (_given->'wakeAt')::bigint end
  where id = _j.id;
end $$;

-- Adds a queue and jobs of the embedded engine. Repeating it changes nothing.
create function import_queue(_r jsonb, _payloads text[]) returns jsonb language plpgsql as $$
declare
  _q queues := create_queue(_r);
  _window bigint := _q.options->>'dedupWindowMs';
  _j jobs;
  _given record;
  _ids bigint[] := '{}';
  _new_ids int := 0;
  _journals jsonb[] := '{}';
begin
  perform find_queue(_q.name, 'exclusive');
  -- If a program has created the queue again, an inherited "to" keeps its original definer.
  update queues set paused = true, importing = true,
    definer = case when options->'to' = _r#>'{defaults,to}' then _r->>'principal' else definer end
  where id = _q.id;
  for _given in select jsonb_array_elements(_r->'jobs') as job, unnest(_payloads) as payload loop
    _j := jsonb_populate_record(null::jobs, _given.job);
    _j.id := nextval('serials');
    _j.queue := _q.id;
    _j.place := _j.place - (1::bigint << 55);
    _j.payload := _given.payload;
    _j.blocked := _j.key is not null and _j.state <> 'done';
    _j.cancelled := _j.cancelled is true;
    if _j.state = 'done' then _j.at := _j.at + shelf(); end if;
    _j.span := 1;
    if _given.job ? 'group' then _j.priority := _j.priority + 32; end if;
    insert into jobs values (_j.*) on conflict do nothing;
    continue when not found;
    _ids := array_append(_ids, _j.id);
    _journals := array_append(_journals, _given.job->'journal');
    if _j.blocked then insert into changed_keys values (_q.id, _j.key); end if;
    if _given.job ? 'group' then
      insert into group_jobs values (_j.id, _j.place, _q.id, null, _given.job->>'group');
      perform mark_workflows(), line_up(_j.id, _q.id, slot_of(_j.state, _j.blocked, _j.priority), _j.place);
    end if;
    continue when not _given.job ? 'dedup_id';
    insert into flows (job, alias) values (_j.id, _given.job->>'dedup_id');
    continue when _j.state = 'done';
    insert into dedup_ids values (_q.id, _given.job->>'dedup_id', _j.id, _j.imported_id,
      _j.created_at + _window, _j.created_at + _window) on conflict do nothing;
    _new_ids := _new_ids + found::int;
    -- An id that was reused after its window belongs to the newest job.
    update dedup_ids set job = _j.id, public_id = _j.imported_id,
      expires_at = _j.created_at + _window, sweep_at = _j.created_at + _window
    where id = _given.job->>'dedup_id' and queue = _q.id and expires_at < _j.created_at + _window;
  end loop;
  perform count_jobs(_q.id, state, cancelled, count(*), sum(bytes)) from jobs where id = any(_ids) group by state, cancelled;
  perform count_shelved(_q.id, 'done', count(*), coalesce(sum(bytes), 0)) from jobs where id = any(_ids) and at >= shelf();
  perform add_counts(_q.id, _ids => _new_ids, _put => cardinality(_ids));
  perform import_journal(job_by_serial(id), journal) from unnest(_ids, _journals) as given(id, journal) where journal is not null;
  return '{}';
end $$;

create function import_schedule(_r jsonb) returns jsonb language sql as $$
  insert into schedules select * from jsonb_populate_record(null::schedules, _r || '{"revision": 0}') on conflict do nothing;
  select '{}'::jsonb;
$$;

create function finish_import() returns jsonb language sql as $$
  update queues set importing = false where importing;
  select '{}'::jsonb;
$$;
