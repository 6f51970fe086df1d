-- Records, attempts and logs. Callers hold the job's row lock, and add the bytes that these functions
-- return to that row.

-- The id that a job's producer gave it. The pattern avoids parsing the body, which may hold \u0000.
create function producer_id(_payload text) returns text language sql immutable as $$
  select case when strpos(right(_payload, 8192), ',"dedupId":"') > 0 then substring(right(_payload, 8192) from
    ',"dedupId":("(?:[^"\\]|\\.)*")(?:,"[a-z]+":"(?:[^"\\]|\\.)*")*\}$') end
$$;

-- A job's flow, created if it has none.
create function flow_of(_j jobs) returns flows language plpgsql as $$
declare _f flows;
begin
  select * into _f from flows where job = _j.id;
  if _f.records > 0 then return _f; end if;
  perform mark_workflows();
  if _f.job is null then
    -- index_old_ids() takes no lock on the job.
    insert into flows (job, alias) values (_j.id, producer_id(_j.payload))
    on conflict (job) do update set alias = excluded.alias returning * into _f;
  end if;
  return _f;
end $$;

-- Before revision 3, producers' ids were indexed only from the first workflow on. This indexes a
-- batch of the earlier jobs, newest first.
create function index_old_ids() returns void language plpgsql as $$
declare
  _below bigint := (select below from unindexed_jobs for update skip locked);
  _ids bigint[];
begin
  if _below is null then return; end if;
  _ids := array(select id from (
    select id, sum(bytes) over (order by id desc) - bytes as before
    from (select id, bytes from jobs where id < _below order by id desc limit 2000) batch
  ) sized where before < 16777216 order by id desc);
  insert into flows (job, alias)
  select * from (select id, producer_id(payload) as alias from jobs where id = any(_ids) and span = 1) old
  where alias is not null on conflict do nothing;
  update unindexed_jobs set below = _ids[cardinality(_ids)] where below = _below and _ids <> '{}';
  if not found then delete from unindexed_jobs where below = _below; end if;
end $$;

create function keeps_history(_q queues, _is_workflow boolean) returns boolean language sql immutable as $$
  select coalesce((_q.options->>'historyMs')::bigint > 0, _is_workflow, false)
$$;

create function entry_bytes(_body text) returns int language sql immutable as $$
  select octet_length(_body) + 64
$$;

-- Without _n, the entry follows the last of its kind.
create function add_entry(_job bigint, _kind entry_kind, _body text, _n int = null, _role text = null,
  _name text = null, _at bigint = null) returns int language plpgsql as $$
begin
  if _n is null then
    _n := coalesce((select n + 1 from entries where job = _job and kind = _kind order by n desc limit 1), 0);
  end if;
  insert into entries values (_job, coalesce(_at, now_ms()), _kind, _n, entry_bytes(_body), _role, _name, _body);
  return entry_bytes(_body);
end $$;

-- The error, if a job may not get that many more steps or waits, outcomes and bytes.
create function over_limit(_f flows, _steps int, _outcomes int, _bytes bigint) returns jsonb language plpgsql as $$
declare
  _limit int;
  _unit text;
begin
  if _steps = 0 then return null;
  elsif _f.steps + _steps > 10000 then select 10000, 'steps and waits' into _limit, _unit;
  elsif _f.records + _steps + _outcomes > 100000 then select 100000, 'records of steps, waits and children' into _limit, _unit;
  elsif _f.record_bytes + _bytes > 33554432 then select 33554432, 'bytes of records' into _limit, _unit;
  else return null;
  end if;
  return jsonb_build_object('code', 'TOO_LARGE', 'message', format('A job may have at most %s %s', _limit, _unit),
    'retryable', false, 'details', jsonb_build_object('limit', _limit));
end $$;

create function attempt_text(_started_at bigint, _outcome text, _consumer text, _member text, _error text = null)
returns text language sql stable as $$
  select concat('{"startedAt":', _started_at, ',"endedAt":', now_ms(), ',"outcome":"', _outcome, '","consumer":"', _consumer,
    '"', ',"member":' || _member, ',"error":' || _error, '}')
$$;

create function add_attempt(_job bigint, _text text) returns int language plpgsql as $$
declare
  _n int := coalesce((select n + 1 from entries where job = _job and kind = 'attempt' order by n desc limit 1), 0);
  _freed int;
begin
  if _n >= 50 then delete from entries where job = _job and kind = 'attempt' and n = _n - 50 returning bytes into _freed; end if;
  return add_entry(_job, 'attempt', _text, _n) - coalesce(_freed, 0);
end $$;

create function add_log(_job bigint, _lines text[]) returns int language plpgsql as $$
declare
  _bytes int := 0;
  _line text;
  _last int;
begin
  perform mark_workflows();
  foreach _line in array _lines loop
    _bytes := _bytes + add_entry(_job, 'log', concat('{"at":', now_ms(), ',"message":', _line, '}'));
  end loop;
  select max(n) into _last from (
    select n, sum(bytes) over (order by n desc) as total from entries where job = _job and kind = 'log'
  ) newest where total > 16384;
  with dropped as (delete from entries where job = _job and kind = 'log' and n <= _last returning bytes)
  select _bytes - coalesce(sum(bytes), 0) into _bytes from dropped;
  return _bytes;
end $$;

-- A job's checkpoint with the keys that were appended to it, as of one moment.
create function checkpoint_of(_j jobs) returns text language plpgsql stable as $$
begin
  if _j.checkpoint is null then return null; end if;
  return (select coalesce(left(checkpoint, -1) || (select string_agg(',' || body, '' order by bytes) from appended where job = _j.id) || '}',
    checkpoint) from jobs where id = _j.id);
end $$;

-- Deletes those keys before the checkpoint is replaced. Returns its size with them.
create function drop_appended(_j jobs) returns int language plpgsql as $$
declare _bytes int;
begin
  if _j.checkpoint is null then return 0; end if;
  with gone as (delete from appended where job = _j.id returning bytes) select max(bytes) into _bytes from gone;
  return coalesce(_bytes, octet_length(_j.checkpoint));
end $$;

-- Applies writes to different jobs, sorted by consumer. Each has a range of _lines: its steps, then its
-- log. Returns the errors by token; that of a stale token is only whether it was settled.
create function record_steps(_r jsonb, _lines text[]) returns jsonb language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue', 'shared');
  _c consumers;
  _f flows;
  _j jobs;
  _w record;
  _error jsonb;
  _refused jsonb := '{}';
  _bytes int;
  _size int;
  _count int;
  _ids bigint[] := '{}';
  _versions bigint[];
  _growth int[];
  _flags int[];
  _checkpoints text[];
begin
  for _w in select * from jsonb_to_recordset(_r->'writes') as given(token text, consumer text, delivery bigint,
    version bigint, first int, last int, names text[], roles text[], checkpoint text, append text)
  loop
    if _c.name is distinct from _w.consumer then _c := lock_consumer(_q, _w.consumer, _r->>'principal'); end if;
    select * into _j from jobs where consumer = _c.id and delivery = _w.delivery and span = 1 for update;
    if not found then
      perform unpack_held(_c, _w.delivery, _w.delivery);
      select * into _j from jobs where consumer = _c.id and delivery = _w.delivery for update;
    end if;
    if _j.id is null then
      _refused := _refused || jsonb_build_object(_w.token, (_w.delivery <= _c.last_delivery) is true);
      continue;
    end if;
    continue when _w.version <= _j.saved;
    _size := null;
    if _w.append is not null then
      select bytes into _size from appended where job = _j.id order by bytes desc limit 1;
      if not found and starts_with(_j.checkpoint, '{"') then _size := octet_length(_j.checkpoint); end if;
      if _size is null then _w.checkpoint := _w.append; end if;
      -- A comma takes the place of two braces.
      _size := _size + octet_length(_w.append) - 1;
      if _size > 65536 then
        _refused := _refused || jsonb_build_object(_w.token, '{"code": "TOO_LARGE", "retryable": false,
          "message": "A checkpoint may have at most 65536 bytes", "details": {"limit": 65536}}'::jsonb);
        continue;
      end if;
    end if;
    _count := cardinality(_w.names);
    _bytes := 0;
    if _count > 0 then
      _f := flow_of(_j);
      for _i in 0 .. _count - 1 loop _bytes := _bytes + entry_bytes(_lines[_w.first + _i]); end loop;
      _error := over_limit(_f, _count, 0, _bytes);
      if _error is not null then
        _refused := _refused || jsonb_build_object(_w.token, _error);
        continue;
      end if;
      insert into entries select _j.id, now_ms(), 'record', _f.records + i - 1, entry_bytes(body), role, name, body
      from unnest(_lines[_w.first:_w.first + _count - 1], _w.roles, _w.names) with ordinality as given(body, role, name, i);
      update flows set records = records + _count, steps = steps + _count, record_bytes = record_bytes + _bytes,
        compensating = compensating or (cancelled and 'cancelled' = any(_w.roles))
      where job = _j.id;
    end if;
    if _w.first + _count <= _w.last then _bytes := _bytes + add_log(_j.id, _lines[_w.first + _count:_w.last]); end if;
    if _size is not null then
      insert into appended values (_j.id, _size, left(substr(_w.append, 2), -1));
      _bytes := _bytes + octet_length(_w.append) - 1;
    elsif _w.checkpoint is not null then
      _bytes := _bytes + octet_length(_w.checkpoint) - drop_appended(_j);
    end if;
    _checkpoints := array_append(_checkpoints, _w.checkpoint);
    _ids := _ids || _j.id;
    _versions := _versions || _w.version;
    _growth := _growth || _bytes;
    _flags := _flags || case when _count > 0 then 16 else 0 end;
  end loop;
  update jobs set saved = _versions[array_position(_ids, id)], bytes = bytes + _growth[array_position(_ids, id)],
    priority = priority | _flags[array_position(_ids, id)],
    checkpoint = coalesce(_checkpoints[array_position(_ids, id)], checkpoint)
  where id = any(_ids);
  return _refused;
end $$;

-- The fields of a page of records. It exceeds _max_bytes only to have _at_least records.
create function step_page(_job bigint, _from bigint, _max_bytes int, _at_least int) returns text language plpgsql as $$
declare
  _cleared_before int := (select cleared_before from flows where job = _job);
  _items text[] := '{}';
  _next int;
  _e entries;
begin
  for _e in select * from entries where job = _job and kind = 'record' and n >= _from order by n loop
    _max_bytes := _max_bytes - _e.bytes;
    if _max_bytes < 0 and cardinality(_items) >= _at_least then
      _next := _e.n;
      exit;
    end if;
    _items := array_append(_items, concat('{"index":', _e.n, ',"at":', _e.at, ',',
      case when _e.role = 'failure' and _e.n < _cleared_before then '"cleared":true,' end, substr(_e.body, 2)));
  end loop;
  return concat('"records":[', array_to_string(_items, ','), '],"next":', coalesce(_next::text, 'null'));
end $$;

-- The fields of a delivery's "workflow". A job with many records comes without any, so that a worker
-- reads only the new ones. So does a cancelled job that has none: a library may take an empty last page
-- for a job that needs no replay.
create function first_page(_job bigint) returns text language plpgsql as $$
begin
  if (select records not between 1 and 128 from flows where job = _job) then return '"records":[],"next":0'; end if;
  return step_page(_job, 0, 65536, 0);
end $$;

-- The job whose entries are visible: they may outlast its history for a moment.
create function with_entries(_j jobs) returns bigint language sql immutable as $$
  select case when _j.state <> 'done' or _j.at >= shelf() then _j.id end
$$;

create function obstacle_of(_q queues, _j jobs) returns jsonb language plpgsql as $$
declare
  _ahead text;
  _reason text;
begin
  if _q.paused then return '{"reason": "paused"}'; end if;
  select public_id(imported_id, created_at, id) into _ahead from (
    select * from jobs where queue = _q.id and key = _j.key and state < 'dead' order by blocked, place limit 1
  ) head where id <> _j.id;
  if found then return jsonb_build_object('reason', 'key', 'job', _ahead); end if;
  _reason := coalesce(group_limit(_q, (select name from group_jobs where job = _j.id), now_ms()), case
    when (select sum(jobs) from starts where queue = _q.id and abs(now_ms() - at) < (_q.options#>>'{rate,perMs}')::bigint)
      >= (_q.options#>>'{rate,limit}')::bigint then 'rate'
    when (counts_of(_q.id)).running >= (_q.options->>'concurrency')::bigint then 'concurrency'
    when not exists (select from consumers where queue = _q.id) then 'no-consumers'
    when _j.priority & 16 > 0 and not exists (select from consumers c
      where queue = _q.id and (select reads_records from takers where consumer = c.id) is not false) then 'old-consumers'
  end);
  return case when _reason is not null then jsonb_build_object('reason', _reason) end;
end $$;

create function timeline(_r jsonb) returns text language plpgsql as $$
declare
  _q queues := find_queue(_r->>'queue');
  _j jobs := find_job(_q, _r->>'id');
  _job bigint := with_entries(_j);
  _f flows;
begin
  select * into _f from flows where job = _j.id;
  return concat('{"attempts":[', concat_ws(',',
      (select string_agg(body, ',' order by n) from entries where job = _job and kind = 'attempt'),
      case when _j.state = 'done' then _j.progress end),
    '],"log":[', (select string_agg(body, ',' order by n) from entries where job = _job and kind = 'log'),
    '],"signals":[', (select string_agg(concat('{"signal":', name, ',"at":', at, ',"principal":' || role, '}'), ',' order by n)
      from entries where job = _job and kind = 'signal'),
    '],', substr(jsonb_strip_nulls(jsonb_build_object(
      'id', public_id(_j.imported_id, _j.created_at, _j.id),
      'waits', case when state_of(_j) = 'waiting' then _f.parked else '{}' end,
      'obstacle', case when _j.state = 'ready' then obstacle_of(_q, _j) end,
      'cancelled', nullif(_f.cancelled, false),
      'parent', case when _f.parent_id is not null then jsonb_build_object('id', _f.parent_id,
        'queue', (select name from queues where not deleted and id = coalesce(
          (select queue from jobs where id = _f.parent), (select queue from jobs where imported_id = _f.parent_id)))) end
    ))::text, 2));
end $$;

-- When trim_history() next has work in a queue; null if never.
create function history_due(_q queues) returns bigint language plpgsql as $$
begin
  if (shelved(_q.id)).history_bytes > coalesce((_q.options->>'historyBytes')::bigint, 1073741824) then return 0; end if;
  return (select at - shelf() from jobs where queue = _q.id and state = 'done' and at >= shelf() order by at limit 1)
    + coalesce((_q.options->>'historyMs')::bigint, 86400000);
end $$;

-- Reduces a batch of the oldest jobs with history to their results. Returns whether more are due.
create function trim_history(_q queues) returns boolean language plpgsql as $$
declare
  _excess bigint;
  _before bigint := shelf() + now_ms() - coalesce((_q.options->>'historyMs')::bigint, 86400000);
  _ids bigint[] := '{}';
  _row record;
begin
  if (history_due(_q) <= now_ms()) is not true then return false; end if;
  _excess := (shelved(_q.id)).history_bytes - coalesce((_q.options->>'historyBytes')::bigint, 1073741824);
  for _row in select id, at, bytes, span from jobs where queue = _q.id and state = 'done' and at >= shelf()
    order by at, id limit 1000 for update skip locked
  loop
    exit when _excess <= 0 and _row.at > _before;
    _excess := _excess - _row.bytes - 1024 * _row.span;
    _ids := _ids || _row.id;
  end loop;
  update jobs set at = at - shelf(), bytes = coalesce(octet_length(result), 0), payload = null, checkpoint = null,
    key = null, progress = null
  where id = any(_ids);
  return cardinality(_ids) = 1000;
end $$;

create function discard_entries(_jobs bigint[]) returns void language plpgsql as $$
begin
  insert into garbage select id from unnest(_jobs) id where (select true from entries where job = id limit 1)
  on conflict do nothing;
end $$;

create function collect_garbage() returns void language plpgsql as $$
declare
  _left int := 20000;
  _job bigint;
  _count int;
begin
  for _job in select job from garbage order by job limit 5000 for update skip locked loop
    delete from entries where ctid = any(array(select ctid from entries where job = _job limit _left));
    get diagnostics _count = row_count;
    _left := _left - _count;
    exit when _left = 0;
    delete from waits where job = _job;
    delete from garbage where job = _job;
  end loop;
end $$;
