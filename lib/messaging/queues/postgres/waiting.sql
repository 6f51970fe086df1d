-- Parking, signals and reruns. All of them hold the job's row lock while they check its waits and
-- change its state, so no wake-up is lost.

-- Gives a job's parked waits the outcomes that are due. A signal wins if it arrived before the
-- deadline, or before the wait, whose index is then at least _first_new.
create function resolve_waits(_job bigint, _parked int[], _first_new int = null,
  out is_over boolean, out wake_at bigint, out growth int) language plpgsql as $$
declare
  _w waits;
  _s entries;
  _bytes int := 0;
begin
  select false, 1::bigint << 52, 0 into is_over, wake_at, growth;
  for _w in select * from waits where job = _job and n = any(_parked) order by n loop
    _s := null;
    if _w.signal is not null then
      select * into _s from entries where job = _job and kind = 'signal' and name = _w.signal order by n limit 1;
    end if;
    if _s.n is not null and (_w.until is null or _s.at < _w.until or _w.n >= _first_new) then
      update entries set kind = 'record', n = _w.n + 1, role = 'outcome', name = null
      where job = _job and kind = 'signal' and n = _s.n;
      _bytes := _bytes + _s.bytes;
    elsif _w.until <= now_ms() then
      growth := growth + add_entry(_job, 'record', '{"type":"elapsed"}', _w.n + 1, 'outcome');
    else
      wake_at := least(wake_at, _w.until);
      continue;
    end if;
    delete from waits where job = _job and n = _w.n;
    is_over := true;
  end loop;
  if is_over then update flows set record_bytes = record_bytes + _bytes + growth where job = _job; end if;
end $$;

-- The error, if a running job may not park on these waits.
create function check_waits(_j jobs, _waits jsonb) returns jsonb language plpgsql as $$
declare
  _f flows := flow_of(_j);
  _given record;
begin
  -- 24 bytes are for "until".
  select count(*) as waits, max(index) as last, count(body)::int as added, sum(entry_bytes(body) + 24) as bytes into _given
  from jsonb_to_recordset(_waits) as given(index bigint, body text);
  if _given.waits = 0 or _given.last >= _f.records then
    return jsonb_build_object('code', 'BAD_REQUEST', 'retryable', false,
      'message', 'A job must park on at least one wait, each either new or one of its records');
  end if;
  return over_limit(_f, _given.added, _given.added, _given.bytes);
end $$;

-- Records the new waits. The job becomes waiting, or ready if any wait is over already.
create function park(_j jobs, _waits jsonb) returns void language plpgsql as $$
declare
  _now bigint := now_ms();
  _f flows := flow_of(_j);
  _first_new int := _f.records;
  _is_over boolean := _f.record_bytes > 33554432;
  _parked int[] := '{}';
  _bytes int := 0;
  _w record;
  _end record;
begin
  for _w in select * from jsonb_to_recordset(_waits) as given(index int, body text, name text, signal text, ms bigint, role text) loop
    if _w.index is not null then
      _is_over := _is_over or not exists (select from waits where job = _j.id and n = _w.index);
      if _w.index <> all(_parked) then _parked := _parked || _w.index; end if;
      continue;
    end if;
    _bytes := _bytes + add_entry(_j.id, 'record', concat(left(_w.body, -1), ',"until":' || _now + _w.ms, '}'),
      _f.records, _w.role, _w.name);
    insert into waits (job, n, until, signal) values (_j.id, _f.records, _now + _w.ms, _w.signal);
    _parked := _parked || _f.records;
    _f.records := _f.records + 2;
    _f.steps := _f.steps + 1;
    -- A step that retries does not make a job a workflow.
    _f.is_workflow := _f.is_workflow or _w.role <> 'failure';
  end loop;
  update flows set records = _f.records, steps = _f.steps, record_bytes = record_bytes + _bytes,
    is_workflow = _f.is_workflow, parked = array(select unnest(_parked) order by 1), parked_at = _now
  where job = _j.id;
  _end := resolve_waits(_j.id, _parked, _first_new);
  _is_over := _is_over or _end.is_over;
  update jobs set state = case when _is_over then 'ready'::job_state else 'delayed' end,
    at = case when _is_over then _now else shelf() + _end.wake_at end, priority = priority | 16,
    bytes = _j.bytes + _bytes + _end.growth, expires_at = null, suspect = false, losses = 0,
    consumer = null, delivery = null, saved = null, progress = null
  where id = _j.id;
end $$;

-- Wakes a batch of the waiting jobs whose deadline has come.
create function wake_due(_queue int) returns void language plpgsql as $$
declare
  _ids bigint[] := array(select id from jobs
    where queue = _queue and state = 'delayed' and at between shelf() and shelf() + now_ms()
    order by at, id limit 250 for update skip locked);
  _growth int[];
  _job bigint;
begin
  if _ids = '{}' then return; end if;
  foreach _job in array _ids loop
    _growth := _growth || (resolve_waits(_job, (select parked from flows where job = _job))).growth;
  end loop;
  update jobs set state = 'ready', at = now_ms(), bytes = bytes + _growth[array_position(_ids, id)] where id = any(_ids);
end $$;

create function signal_job(_r jsonb, _body text) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue');
  _request text := 'signal ' || _q.id || ' ' || (_r->>'requestId');
  -- Locked for the reason given in find_queue.
  _reply jsonb := (select reply[1] from requests where id = _request for key share);
  _j jobs;
  _is_packed boolean;
  _is_duplicate boolean;
  _salt numeric;
  _mailbox record;
  _bytes int := entry_bytes(_body);
  _is_over boolean := false;
  _growth int := 0;
begin
  if _reply is not null then return _reply; end if;
  _j := job_to_change(_q, _r->>'id');
  -- A packed row may be replaced only while no consumer uses it.
  _is_packed := _j.state <> 'done' and (select span from jobs where id = _j.id) is distinct from 1;
  _q := find_queue(_q.name, case when _is_packed then 'exclusive' else 'shared' end);
  if _j.state <> 'done' then
    if _is_packed and (job_by_serial(_j.id)).state <> 'done' then perform unpack(array[_j.id]); end if;
    perform from jobs where id = _j.id for update;
    _j := find_job(_q, public_id(_j.imported_id, _j.created_at, _j.id));
  end if;
  -- The first attempt may have held the lock.
  _reply := (select reply[1] from requests where id = _request);
  if _reply is not null then return _reply; end if;
  if _r ? 'signalId' and _j.imported_id is not null and not _r ? 'signalHash' then
    -- A migrated job has hashes of its earlier signals' ids. The node repeats the call with this one's.
    _salt := (select role from entries where job = _j.id and kind = 'signal-id' and n = 0);
    if _salt is not null then return jsonb_build_object('salt', _salt); end if;
  end if;
  _is_duplicate := exists (select from entries
    where name = any(array[_r->>'signalId', _r->>'signalHash']) and job = _j.id and kind = 'signal-id');
  if not _is_duplicate then
    if _j.state = 'done' then
      perform refuse('JOB_NOT_FOUND', format('Job %s is %s, and takes no signals', _r->>'id', state_of(_j)),
        jsonb_build_object('state', state_of(_j)));
    end if;
    -- These upper bounds need no scan. The exact figures matter only near a limit.
    select coalesce((select n from entries where job = _j.id and kind = 'signal' order by n desc limit 1)
      - (select n from entries where job = _j.id and kind = 'signal' order by n limit 1) + 1, 0)::bigint as signals,
      _j.bytes::bigint as bytes into _mailbox;
    if _mailbox.signals >= 1000 or _mailbox.bytes + _bytes > 4194304 then
      select count(*) as signals, coalesce(sum(bytes), 0) as bytes into _mailbox from entries where job = _j.id and kind = 'signal';
    end if;
    perform refuse('QUEUE_FULL', format('The mailbox of job %s would exceed its limit of %s %s', _r->>'id', most, unit),
      jsonb_build_object('limit', most))
    from (values (_mailbox.signals + 1, 1000, 'signals'), (_mailbox.bytes + _bytes, 4194304, 'bytes')) limits(wanted, most, unit)
    where wanted > most;
    -- A full queue must not keep its waiting jobs from finishing.
    if state_of(_j) <> 'waiting' or _mailbox.signals > 0 then perform check_room(_q, 0, _bytes, 0); end if;
    perform mark_workflows();
    perform add_entry(_j.id, 'signal', _body, null, (_r->'principal')::text, _r->>'name');
    if _r ? 'signalId' then _bytes := _bytes + add_entry(_j.id, 'signal-id', '', _name => _r->>'signalId'); end if;
    if state_of(_j) = 'waiting' then
      select is_over, growth into _is_over, _growth from resolve_waits(_j.id, (select parked from flows where job = _j.id));
    end if;
    update jobs set bytes = bytes + _bytes + _growth, state = case when _is_over then 'ready' else state end,
      at = case when _is_over then now_ms() else at end
    where id = _j.id;
  end if;
  _reply := jsonb_build_object('id', public_id(_j.imported_id, _j.created_at, _j.id), 'duplicate', _is_duplicate);
  insert into requests select _request, now_ms(), array[_reply::text] where _request is not null;
  return _reply;
end $$;

-- Deletes a job's records from a step on, and makes the job ready. The node has read the checkpoint,
-- "basis", and sends what precedes the step as "trimmed" if the step is in there.
create function rerun(_r jsonb) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'exclusive');
  _request text := 'rerun ' || _q.id || ' ' || (_r->>'requestId');
  _id text := (select reply[1] from requests where id = _request for key share);
  _j jobs;
  _index int;
  _checkpoint text;
  _gone record;
  _stays_cancelled boolean;
begin
  if _id is not null then return jsonb_build_object('id', _id); end if;
  _j := job_to_change(_q, _r->>'id');
  _id := public_id(_j.imported_id, _j.created_at, _j.id);
  if _j.state = 'running' then perform refuse('BAD_REQUEST', format('Job %s is running', _id)); end if;
  if with_entries(_j) is null then
    perform refuse('BAD_REQUEST', format('Job %s is %s and has no history, so its body is gone', _id, state_of(_j)));
  end if;
  perform unpack(array[_j.id]);
  _j := apply_outcomes(_j.id);
  if exists (select from waits where job = _j.id and children > 0) then
    perform refuse('BAD_REQUEST', format('Job %s has children that have not ended; wait for them, or cancel them', _id));
  end if;
  if _r ? 'from' then
    select n, checkpoint_of(_j) into _index, _checkpoint from entries
    where job = _j.id and kind = 'record' and name = _r->>'from' order by n limit 1;
    if not found then
      if checkpoint_of(_j) is distinct from _r->>'basis' then
        perform refuse('UNAVAILABLE', format('Job %s has just changed; try again', _id));
      end if;
      _checkpoint := _r->>'trimmed';
      if _checkpoint is null then perform refuse('BAD_REQUEST', format('Job %s has no step %s', _id, _r->>'from')); end if;
    end if;
  end if;
  _index := coalesce(_index, 0);
  if _j.state = 'done' then
    perform check_room(_q, 1, octet_length(_j.payload), 0);
    if _j.progress is not null then _j.bytes := _j.bytes + add_attempt(_j.id, _j.progress); end if;
    delete from freed_jobs where job = _j.id;
  end if;
  perform mark_workflows();
  with gone as (delete from entries where job = _j.id and kind = 'record' and n >= _index returning role, bytes)
  select count(*) filter (where role <> 'outcome') as steps, coalesce(sum(bytes), 0) as bytes into _gone from gone;
  delete from waits where job = _j.id and n >= _index;
  _stays_cancelled := exists (select from entries where job = _j.id and kind = 'record' and role = 'cancelled');
  -- Unlike a retry, this leaves the errors of earlier steps as they are.
  update flows set records = _index, steps = steps - _gone.steps, record_bytes = record_bytes - _gone.bytes,
    cleared_before = least(cleared_before, _index), is_workflow = is_workflow and _index > 0, killed = false,
    cancelled = cancelled and _stays_cancelled, compensating = cancelled and _stays_cancelled
  where job = _j.id;
  if _j.state >= 'dead' then
    select nextval('serials'), _j.key is not null, 0, 0, 0, null into _j.place, _j.blocked, _j.failures, _j.crashes, _j.losses, _j.expires_at;
  end if;
  _j.bytes := _j.bytes - drop_appended(_j);
  update jobs set state = 'ready', at = now_ms(), place = _j.place, blocked = _j.blocked, failures = _j.failures,
    crashes = _j.crashes, losses = _j.losses, expires_at = _j.expires_at, reason = null, cancelled = false, result = null,
    progress = null, delivery = null, checkpoint = _checkpoint, priority = case when _index = 0 then priority & ~16 else priority end,
    bytes = _j.bytes - _gone.bytes - coalesce(octet_length(result), 0) + coalesce(octet_length(_checkpoint), 0)
  where id = _j.id;
  insert into requests select _request, now_ms(), array[_id] where _request is not null;
  return jsonb_build_object('id', _id);
end $$;
