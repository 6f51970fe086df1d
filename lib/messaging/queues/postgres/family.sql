-- Parents and children. Outcomes go up and cancellations go down as notices.

-- Enqueues children and records their wait. Each of "puts" has the "positions" of its jobs among them.
create function spawn(_r jsonb, _payloads text[]) returns jsonb language plpgsql as $$
declare
  _j jobs := held_job(lock_consumer(find_queue(_r->>'queue', 'shared'), _r->>'consumer', _r->>'principal'), _r);
  _f flows := flow_of(_j);
  _version bigint := _r->>'version';
  _count int := cardinality(_payloads);
  _children text[] := array_fill(null::text, array[_count]);
  _held text[] := '{}';
  _ancestor bigint := _j.id;
  _put record;
  _home queues;
  _ids text[];
  _body text;
  _error jsonb;
begin
  if _version <= _j.saved then
    if _f.spawn_version = _version then return jsonb_build_object('index', _f.spawn_index); end if;
    perform refuse('BAD_REQUEST', format('Version %s is stale', _version));
  end if;
  -- Its cancellation would not reach children that it creates afterwards.
  if _j.cancelled then perform refuse('CANCELLED', 'The job was cancelled'); end if;
  while _ancestor is not null loop
    _held := _held || array(select concat(queue, ' ', key) from jobs where id = _ancestor);
    if cardinality(_held) > 64 then perform refuse('TOO_LARGE', 'A job may have at most 64 ancestors', '{"limit": 64}'); end if;
    _ancestor := (select case when outcome is not null then parent end from flows where job = _ancestor);
  end loop;
  for _put in select * from jsonb_to_recordset(_r->'puts') as given(queue text, first int, last int, jobs jsonb, positions int[]) loop
    _home := find_queue(_put.queue, 'put');
    perform refuse('BAD_REQUEST', format('A child in queue "%s" with the key %s would never run: its ancestor holds that key',
      _home.name, o->>'key'))
    from jsonb_array_elements(_put.jobs) o where _home.id || ' ' || (o->>'key') = any(_held);
    -- A job that has ended hands its id to a child, which would be refused as a duplicate.
    _home.options := _home.options - 'keepIds';
    _ids := add_jobs(_home, _payloads[_put.first:_put.last], _put.jobs);
    for _i in 1 .. cardinality(_ids) loop
      if _ids[_i] like '=%' then
        perform refuse('BAD_REQUEST', format('A child must not be a duplicate, but %s is the id of job %s',
          _put.jobs->(_i - 1)->>'id', substr(_ids[_i], 2)));
      end if;
      _children[_put.positions[_i]] := concat('{"queue":', to_json(_home.name), ',"id":"', _ids[_i], '"}');
    end loop;
    insert into flows (job, parent, parent_id, parent_wait, outcome)
    select split_part(id, '-', 2)::bigint, _j.id, public_id(_j.imported_id, _j.created_at, _j.id), _f.records, _f.records + n
    from unnest(_ids, _put.positions) as child(id, n)
    on conflict (job) do update set parent = excluded.parent, parent_id = excluded.parent_id,
      parent_wait = excluded.parent_wait, outcome = excluded.outcome;
  end loop;
  _body := concat('{"type":"children","name":', _r->>'name', ',"jobs":[', array_to_string(_children, ','), ']}');
  _error := over_limit(_f, 1, _count, entry_bytes(_body));
  if _error is not null then perform refuse(_error->>'code', _error->>'message', _error->'details'); end if;
  perform add_entry(_j.id, 'record', _body, _f.records, 'step', _r->>'name');
  insert into waits (job, n, children) select _j.id, _f.records, _count where _count > 0;
  update flows set records = records + 1 + _count, steps = steps + 1, record_bytes = record_bytes + entry_bytes(_body),
    is_workflow = true, spawn_version = _version, spawn_index = _f.records
  where job = _j.id;
  update jobs set saved = _version, priority = priority | 16, bytes = bytes + entry_bytes(_body) where id = _j.id;
  return jsonb_build_object('index', _f.records);
end $$;

-- Tells a job's parent how it ended. One that has not was deleted. Nodes announce changes only in
-- their requests' queues, so this announces a notice for another.
create function report_end(_j jobs) returns void language plpgsql as $$
declare
  _f flows;
  _queue int;
begin
  select * into _f from flows where job = _j.id;
  update flows set outcome = null where job = _j.id;
  _queue := (select queue from jobs where id = _f.parent);
  if _queue is null then return; end if;
  insert into notices (job, queue, wait, outcome, child, body)
  values (_f.parent, _queue, _f.parent_wait, _f.outcome, public_id(_j.imported_id, _j.created_at, _j.id), case state_of(_j)
    when 'done' then '"state":"done","result":' || coalesce(_j.result, 'null')
    when 'dead' then '"state":"dead","error":' || coalesce(_j.error, format('"The job is dead (%s)"', _j.reason))
    when 'cancelled' then '"state":"cancelled"'
    else '"state":"cancelled","error":"The job was purged, or its queue deleted"'
  end);
  if _queue <> _j.queue then perform pg_notify('muster', name) from queues where id = _queue; end if;
end $$;

-- Locks a job, stores a batch of its children's outcomes, and returns it.
create function apply_outcomes(_job bigint, _limit bigint = 1000) returns jobs language plpgsql as $$
declare
  _j jobs;
  _f flows;
  _n notices;
  _bytes int := 0;
  _left int;
  _is_over boolean := false;
begin
  select * into _j from jobs where id = _job for update;
  select * into _f from flows where job = _job;
  for _n in delete from notices
    where ctid = any(array(select ctid from notices where job = _job and kill is null order by id limit _limit)) returning *
  loop
    continue when with_entries(_j) is null;
    if _f.record_bytes + _bytes > 33554432 and _n.body like '"state":"done"%' then
      _n.body := '"state":"dead","error":"Its result was dropped: A job may have at most 33554432 bytes of records"';
    end if;
    _bytes := _bytes + add_entry(_job, 'record', concat('{"type":"child","id":"', _n.child, '",', _n.body,
      case when _f.cancelled then ',"late":true' end, '}'), _n.outcome, 'outcome');
    update waits set children = children - 1 where job = _job and n = _n.wait returning children into _left;
    continue when _left > 0;
    delete from waits where job = _job and n = _n.wait;
    _is_over := _is_over or _n.wait = any(_f.parked);
  end loop;
  if _bytes = 0 then return _j; end if;
  update flows set record_bytes = record_bytes + _bytes where job = _job;
  _is_over := state_of(_j) = 'waiting' and (_is_over or _f.record_bytes + _bytes > 33554432);
  update jobs set bytes = bytes + _bytes, state = case when _is_over then 'ready' else state end,
    at = case when _is_over then now_ms() else at end
  where id = _job returning * into _j;
  return _j;
end $$;

-- Whether a job has a step, in its records or its checkpoint. The mark is STEPS_MARK of step_names.ts.
create function has_steps(_j jobs) returns boolean language sql stable as $$
  select _j.priority & 16 > 0 or (strpos(checkpoint_of(_j), '"muster.step:muster.steps#0":true') > 0) is true
$$;

-- Makes a locked job a cancelled workflow. From now on it goes only to consumers that read records.
create function promote(_j jobs, _is_killed boolean) returns flows language plpgsql as $$
declare _f flows := flow_of(_j);
begin
  update flows set is_workflow = true, cancelled = true, killed = _is_killed where job = _j.id returning * into _f;
  if _j.priority & 16 = 0 then update jobs set priority = priority | 16 where id = _j.id; end if;
  return _f;
end $$;

-- Cancels a locked job that has not finished. One that has a step or wait, and is neither killed nor
-- dead, runs again to compensate.
create function cancel_locked(_q queues, _j jobs, _kill boolean, out children int) language plpgsql as $$
declare
  _f flows;
  _ends boolean := true;
  _queues int[];
begin
  children := 0;
  select * into _f from flows where job = _j.id;
  if _f.is_workflow or (has_steps(_j) and _j.state <> 'dead') then
    _ends := _kill or _j.state = 'dead';
    if (_f.cancelled or _f.killed) and not _ends then return; end if;
    perform promote(_j, _ends);
    with sent as (
      insert into notices (job, queue, kill) select job, (select queue from jobs where id = job), _kill
      from flows where parent = _j.id and outcome is not null returning queue
    )
    select count(*), array_agg(distinct queue) into children, _queues from sent;
    perform pg_notify('muster', name) from queues where id = any(_queues) and id <> _q.id;
  elsif _kill and _j.state = 'running' then
    -- Its first step may yet finish.
    insert into flows (job, killed) values (_j.id, true) on conflict (job) do update set killed = true;
  end if;
  if _j.state = 'running' and _j.delivery > 0 then
    update jobs set cancelled = true where id = _j.id;
    return;
  end if;
  update consumers set held = held - 1, suspect = null where id = _j.consumer;
  if _ends then
    perform finish_cancelled(_j.id);
  elsif _j.state <> 'ready' then
    update jobs set state = 'ready', at = now_ms(), consumer = null, delivery = null where id = _j.id;
  end if;
end $$;

-- Applies a batch of a queue's notices, and forwards those for jobs that have moved. It waits for no
-- lock: what it skips stays due. _q has only an id if the queue is gone.
create function apply_notices(_q queues) returns void language plpgsql as $$
declare
  _to record;
  _j jobs;
  _kill boolean;
  _sent int := 0;
begin
  for _to in select job, count(kill) as cancellations, count(*) - count(kill) as outcomes
    from (select job, kill from notices where queue = _q.id order by id limit 1000) oldest group by job
  loop
    select * into _j from jobs where id = _to.job for update skip locked;
    if not found then
      delete from notices where job = _to.job and not exists (select from jobs where id = _to.job);
    elsif _j.queue <> _q.id then
      update notices set queue = _j.queue where job = _j.id;
    else
      _j := apply_outcomes(_j.id, _to.outcomes);
      continue when _to.cancellations = 0;
      if _j.state = 'running' and _j.delivery = 0 then
        perform from consumers where id = _j.consumer for update skip locked;
        continue when not found;
      end if;
      with taken as (delete from notices where job = _j.id and kill is not null returning kill)
      select bool_or(kill) into _kill from taken;
      if _j.state < 'dead' and _kill is not null then _sent := _sent + cancel_locked(_q, _j, _kill); end if;
      exit when _sent >= 1000;
    end if;
  end loop;
end $$;

-- A notice may be addressed to a queue that its job has left, and that has been deleted since.
create function forward_stray_notices() returns void language plpgsql as $$
declare _q queues;
begin
  _q.id := 0;
  loop
    _q.id := (select queue from notices where queue > _q.id order by queue limit 1);
    exit when _q.id is null;
    if not exists (select from queues where id = _q.id) then perform apply_notices(_q); end if;
  end loop;
end $$;
