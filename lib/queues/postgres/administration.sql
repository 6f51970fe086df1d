create function describe_queue(_q queues) returns jsonb language plpgsql as $$
begin
  return to_jsonb(_q) || to_jsonb(counts_of(_q.id)) || jsonb_build_object(
    'consumers', (select count(*) from consumers where queue = _q.id),
    'oldestAgeMs', (
      select greatest(0, now_ms() - min(head.at)) from generate_series(0::bigint, 10) band, lateral (
        select at from jobs where queue = _q.id and state = 'ready'
          and line_rank(blocked, priority, place) between band << 56 and ((band + 1) << 56) - 1
        order by line_rank(blocked, priority, place) limit 1
      ) head));
end $$;

create function describe_job(_j jobs) returns jsonb language sql stable as $$
  select jsonb_strip_nulls(jsonb_build_object(
    'id', public_id(_j.imported_id, _j.created_at, _j.id), 'state', state_of(_j), 'priority', _j.priority,
    'createdAt', _j.created_at, 'at', _j.at, 'failures', _j.failures, 'crashes', _j.crashes, 'losses', _j.losses,
    'reason', _j.reason, 'error', _j.error, 'progress', nullif(_j.progress, 'null'), 'checkpoint', _j.checkpoint,
    'payload', _j.payload, 'result', case when state_of(_j) = 'done' then coalesce(_j.result, 'null') end))
$$;

-- Those of the given jobs that no longer wait or run.
create function ended_jobs(_r jsonb) returns jsonb language plpgsql as $$
declare _q queues := find_queue(_r->>'queue');
begin
  return to_jsonb(array(select id from jsonb_array_elements_text(_r->'ids') id
    where ((job_or_null(_q.id, id)).state < 'dead') is not true));
end $$;

create function create_queue(_r jsonb) returns queues language plpgsql as $$
declare _q queues;
begin
  perform pg_advisory_xact_lock(1836413815, 1);
  select * into _q from queues where name = _r->>'queue' and not deleted for key share;
  if found then
    perform refuse('QUEUE_EXISTS', format('Queue "%1$s" exists with %2$s %3$s; change it with: muster queue alter %1$s',
      _q.name, key, _q.options->key))
    from jsonb_each(_r->'options') where value <> _q.options->key;
    return _q;
  end if;
  if (select count(*) from queues where not deleted) >= 1024 then
    perform refuse('BAD_REQUEST', 'There are 1024 queues already');
  end if;
  insert into queues (name, options, definer, paused, importing)
  values (_r->>'queue', (_r->'defaults') || coalesce(_r->'options', '{}'), _r->>'principal', _r ? 'importing', _r ? 'importing')
  returning * into _q;
  perform add_counts(_q.id);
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

-- The rows in a state, in order, after a cursor.
create function list_rows(_queue int, _state job_state, _limit int, _rank bigint = 0, _id bigint = 0)
returns table (rank bigint, job bigint, size smallint) language plpgsql as $$
begin
  if _state = 'ready' then
    return query select line_rank(blocked, priority, place), id, span from jobs
    where queue = _queue and state = 'ready' and line_rank(blocked, priority, place) > _rank order by 1 limit _limit;
  elsif _state = 'running' then
    return query select at, id, span from jobs
    where consumer = any(array(select id from consumers where queue = _queue)) and consumer is not null
      and (at, id) > (_rank, _id) order by 1, 2 limit _limit;
  else
    return query select at, id, span from jobs
    where queue = _queue and state = _state and state in ('delayed', 'dead', 'done')
      and (at, id) > (_rank, _id) order by 1, 2 limit _limit;
  end if;
end $$;

-- The same for jobs. The cursor may point into a packed row.
create function list_jobs(_queue int, _state job_state, _limit int, _rank bigint = 0, _id bigint = 0)
returns table (rank bigint, job bigint) language plpgsql as $$
declare
  _step int := (_state = 'ready')::int;
  _row record;
begin
  for _row in select * from list_rows(_queue, _state, _limit + 32, _rank - 32 * _step, _id - 32) loop
    for _n in 0 .. _row.size - 1 loop
      rank := _row.rank + _n * _step;
      job := _row.job + _n;
      continue when (rank, job) <= (_rank, _id);
      return next;
      _limit := _limit - 1;
      if _limit = 0 then return; end if;
    end loop;
  end loop;
end $$;

create function peek(_r jsonb) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'shared');
  _state job_state := coalesce(_r->>'state', 'ready');
  _limit int := coalesce(_r->>'limit', '20');
  _after bigint[] := regexp_match(coalesce(_r->>'after', '0.0'), '^([0-9]{1,18})[.]([0-9]{1,18})$');
  _page jsonb[] := '{}';
  _bytes int := 0;
  _next text;
  _info jsonb;
  _row record;
begin
  if _after is null then perform refuse('BAD_REQUEST', '"after" must be the "next" of a page'); end if;
  perform advance(_q);
  for _row in select * from list_jobs(_q.id, _state, _limit + 1, _after[1], _after[2]) loop
    select describe_job(j) into _info from job_by_serial(_row.job) j where id is not null;
    _bytes := _bytes + coalesce(octet_length(_info::text), 0);
    if _limit = 0 or (_bytes > 524288 and _page <> '{}') then
      return jsonb_build_object('jobs', _page, 'next', _next);
    end if;
    if found then _page := array_append(_page, _info); end if;
    _next := _row.rank || '.' || _row.job;
    _limit := _limit - 1;
  end loop;
  return jsonb_build_object('jobs', _page, 'next', null);
end $$;

create function cancel_job(_r jsonb) returns jsonb language plpgsql as $$
declare _j jobs := find_job(find_queue(_r->>'queue', 'exclusive'), _r->>'id');
begin
  if _j.state <> 'done' then perform unpack(array[_j.id]); end if;
  if _j.state = 'running' and _j.delivery > 0 then
    update jobs set cancelled = true where id = _j.id;
  elsif _j.state <> 'done' then
    update consumers set held = held - 1, suspect = null where id = _j.consumer;
    perform finish_cancelled(_j.id);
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
  _id text;
  _j jobs;
  _request text := _op || ' ' || _q.id || ' ' || (_r->>'requestId');
  _reply jsonb := (select reply[1] from requests where id = _request);
begin
  if _reply is not null then return _reply; end if;
  if _r ? 'state' then
    _ids := array(select job from list_jobs(_q.id, (_r->>'state')::job_state, coalesce((_r->'limit')::int, 1000)));
  end if;
  -- These are listed by time. A job gives way to the earlier ones of its key, or it would overtake
  -- those that are left for the next batch.
  if _r->>'state' in ('delayed', 'dead') and cardinality(_ids) = coalesce((_r->'limit')::int, 1000)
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
        select id from jobs where queue = _q.id and key = wanted.key and state < 'dead' and state::text = 'delayed'
        order by blocked, place limit wanted.jobs
      ) earliest where _r->>'state' = 'delayed'
      union all
      (select unnest(_ids) except select id from jobs where id = any(_ids) and key is not null));
  end if;
  for _id in select distinct jsonb_array_elements_text(_r->'ids') loop
    _j := find_job(_q, _id);
    if _j.state in ('running', 'done') then
      perform refuse('BAD_REQUEST', format('Job %s is %s; only waiting and dead jobs can be selected', _id, state_of(_j)));
    end if;
    _ids := _ids || _j.id;
  end loop;
  perform unpack(_ids);
  -- States are compared as text, so that the planner cannot prefer a partial index to the primary key.
  if _op = 'purge' then
    delete from jobs where id = any(_ids);
  elsif _op = 'retry' then
    update jobs set state = 'ready', at = now_ms() where id = any(_ids) and state::text = 'delayed';
  elsif _target.id = _q.id then
    perform refuse('BAD_REQUEST', 'Jobs can only be moved to another queue');
  else
    perform check_room(_target, count(*), sum(bytes), 0) from jobs where id = any(_ids);
  end if;
  _moving := array(select id from jobs where id = any(_ids) and (_op = 'move' or state::text = 'dead') order by place);
  _places := array(select nextval('serials') from unnest(_moving));
  update jobs set state = 'ready', at = now_ms(), failures = 0, crashes = 0, losses = 0, reason = null
  where id = any(_moving) and state::text = 'dead';
  update jobs set queue = _target.id, place = _places[array_position(_moving, id)], blocked = key is not null
  where id = any(_moving);
  _reply := jsonb_build_object('count', cardinality(_ids), 'remaining', coalesce(to_jsonb(counts_of(_q.id))->(_r->>'state'), '0'));
  insert into requests select _request, now_ms(), array[_reply::text] where _request is not null;
  return _reply;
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
    _j.blocked := _j.key is not null;
    _j.cancelled := false;
    _j.span := 1;
    insert into jobs values (_j.*) on conflict do nothing;
    continue when not found;
    _ids := array_append(_ids, _j.id);
    if _j.blocked then insert into changed_keys values (_q.id, _j.key); end if;
    continue when not _given.job ? 'dedup_id';
    insert into dedup_ids values (_q.id, _given.job->>'dedup_id', _j.id, _j.imported_id,
      _j.created_at + _window, _j.created_at + _window) on conflict do nothing;
    _new_ids := _new_ids + found::int;
    -- An id that was reused after its window belongs to the newest job.
    update dedup_ids set job = _j.id, public_id = _j.imported_id,
      expires_at = _j.created_at + _window, sweep_at = _j.created_at + _window
    where id = _given.job->>'dedup_id' and queue = _q.id and expires_at < _j.created_at + _window;
  end loop;
  perform count_jobs(_q.id, state, false, count(*), sum(bytes)) from jobs where id = any(_ids) group by state;
  perform add_counts(_q.id, _ids => _new_ids, _put => cardinality(_ids));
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
