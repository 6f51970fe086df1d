-- Concurrent transactions do not see each other, so together they can exceed a limit.
create function check_room(_q queues, _jobs bigint, _bytes bigint, _ids bigint) returns void
language plpgsql as $$
declare _option text;
begin
  select case
    when _jobs > 0 and sum(ready + delayed + running + dead) + _jobs > (_q.options->'maxJobs')::bigint then 'maxJobs'
    when _bytes > 0 and sum(bytes) + _bytes > (_q.options->'maxBytes')::bigint then 'maxBytes'
    when _ids > 0 and sum(ids) + _ids > (_q.options->'maxIds')::bigint then 'maxIds'
  end into _option from counters where queue = _q.id;
  if _option is null then return; end if;
  perform refuse('QUEUE_FULL', format(
    'Queue "%1$s" would exceed its limit of %2$s %3$s; try again later, or raise it with: muster queue alter %1$s --max-%3$s N',
    _q.name, _q.options->_option, lower(substr(_option, 4))
  ), jsonb_build_object('option', _option, 'limit', _q.options->_option));
end $$;

-- Whether a deduplication id outlives its window because of that job.
create function pins_id(_q queues, _job bigint) returns boolean language plpgsql as $$
begin
  if not (_q.options->'unique')::boolean then return false; end if;
  return coalesce((select queue = _q.id and (state < 'dead' or (_q.options->'keepIds' = 'true' and not cancelled))
    from jobs where id = _job), false);
end $$;

-- Returns an id for each row, with "=" before that of a duplicate and "+SPAN" after that of a packed
-- row. _options has an item for each row. _replaced is a job that has just made room.
create function add_jobs(
  _q queues, _payloads text[], _options jsonb, _from_application boolean = false, _replaced jobs = null
) returns text[] language plpgsql as $$
declare
  _now bigint := now_ms();
  _until bigint := _now + (_q.options->'dedupWindowMs')::bigint;
  _serials bigint[];
  _ids text[];
  _new_ids int := 0;
  _is_new boolean;
  _i int;
  _id text;
  _reuses boolean;
  _added record;
  _lock_timeout text := current_setting('lock_timeout');
begin
  select array_agg(n), array_agg(concat(public_id(null, _now, n), '+' || (o->>'span'))) into _serials, _ids
  from (select nextval('serials') as n, o from jsonb_array_elements(_options) o) drawn;
  if _ids is null then return '{}'; end if;
  if _options @? '$[*] ? (exists (@.group) || @.reuseId == true)' then perform mark_workflows(); end if;
  if _options @? '$[*].id' then
    if _q.importing then
      perform refuse('QUEUE_IN_USE',
        format('Queue "%s" cannot check ids until it has been migrated; run: muster queue migrate', _q.name));
    end if;
    -- A node's connections are few, so it retries instead of waiting for an open transaction's id.
    if not _from_application then perform set_config('lock_timeout', '2ms', true); end if;
    -- Sorted, so that two batches cannot deadlock.
    for _id, _i, _reuses in
      select o->>'id', i, o->'reuseId' = 'true' from jsonb_array_elements(_options) with ordinality as given(o, i) where o ? 'id' order by 1, 2
    loop
      insert into dedup_ids as d values (_q.id, _id, _serials[_i], _ids[_i], _until, _until)
      on conflict (id, queue) do update
        set job = excluded.job, public_id = excluded.public_id, expires_at = _until, sweep_at = _until
        where (d.expires_at <= _now and array_position(_serials, d.job) is null
            and (d.job = _replaced.id or not pins_id(_q, d.job)))
          or (_reuses and (select true from freed_jobs where job = d.job))
      returning xmax = 0 into _is_new;
      if found then
        _new_ids := _new_ids + _is_new::int;
      else
        _ids[_i] := (select '=' || public_id from dedup_ids where id = _id and queue = _q.id);
        _serials[_i] := null;
      end if;
    end loop;
    if not _from_application then perform set_config('lock_timeout', _lock_timeout, true); end if;
    insert into flows (job, alias) select n, o->>'id'
    from (select unnest(_serials) as n, jsonb_array_elements(_options) as o) given where n is not null and o ? 'id';
  end if;
  with added as (
    insert into jobs (id, place, created_at, at, queue, state, span, bytes, priority, blocked, expires_at, key, payload)
    select n, n, _now, due, _q.id, case when due > _now then 'delayed'::job_state else 'ready' end, span,
      octet_length(payload) - span + 1, coalesce((o->'priority')::int, 0) + 32 * (o ? 'group')::int,
      o ? 'key', due + (o->'ttlMs')::bigint, o->>'key', payload
    from (select unnest(_serials) as n, unnest(_payloads) as payload, jsonb_array_elements(_options) as o) given,
      lateral (select greatest(_now, (o->'at')::bigint, _now + (o->'delayMs')::bigint) as due) timing,
      lateral (select coalesce((o->'span')::int, 1) as span) packing
    where n is not null
    returning at, span, bytes, key
  ), keys as (
    insert into changed_keys select distinct _q.id, key from added where key is not null
  )
  select coalesce(sum(span), 0) as jobs, count(*) filter (where at > _now) as delayed, sum(bytes) as bytes, max(at) as latest
  into _added from added;
  if _added.jobs = 0 then return _ids; end if;
  if _options @? '$[*].group' then
    with grouped as (
      insert into group_jobs
      select n, n, _q.id, (select slot_of(state, blocked, priority) from jobs where id = n), o->>'group'
      from (select unnest(_serials) as n, jsonb_array_elements(_options) as o) given where n is not null and o ? 'group'
      returning *
    )
    insert into changed_groups (queue, name)
    select _q.id, name from grouped where slot is not null group by name order by min(place);
  end if;
  if _added.latest > _now + 31622400000 then perform refuse('BAD_REQUEST', '"at" must be within 366 days'); end if;
  perform check_room(_q,
    case when _replaced.queue = _q.id and _added.jobs = 1 then 0 else _added.jobs end,
    case when _replaced.queue = _q.id and _added.bytes <= _replaced.bytes then 0 else _added.bytes end,
    _new_ids);
  if _from_application then
    insert into arrivals values (_q.id, _added.jobs - _added.delayed, _added.delayed, _added.bytes, _new_ids);
  else
    perform add_counts(_q.id, _added.jobs - _added.delayed, _added.delayed,
      _bytes => _added.bytes, _ids => _new_ids, _put => _added.jobs);
  end if;
  return _ids;
end $$;

-- Like add_jobs for rows that are not packed, but a refused job gets "!" and its error.
create function add_each_job(_q queues, _payloads text[], _options jsonb) returns text[] language plpgsql as $$
declare
  _ids text[] := '{}';
  _code text;
  _details text;
begin
  for _i in 1 .. cardinality(_payloads) loop
    begin
      _ids := _ids || add_jobs(_q, _payloads[_i:_i], jsonb_build_array(_options->(_i - 1)));
    exception when sqlstate 'MU000' then
      get stacked diagnostics _code = pg_exception_hint, _details = pg_exception_detail;
      _ids := _ids || ('!' || json_build_object('code', _code, 'message', sqlerrm, 'retryable', false, 'details', _details::json));
    end;
  end loop;
  return _ids;
end $$;

-- Executes one or more put requests, each a range of the rows. Only a request that comes alone is
-- looked up: in a group, or beside its first attempt, a repeat violates the primary key.
-- Other puts queue behind this one, so it soon gives up waiting for a lock, and is retried.
create function put(_r jsonb, _payloads text[]) returns json language plpgsql set lock_timeout = '100ms' as $$
declare
  _q queues := find_queue(_r->>'queue', 'put');
  _ids text[];
begin
  if jsonb_array_length(_r->'requests') = 1 then
    select reply into _ids from requests where id = _q.id || ' ' || (_r#>>'{requests,0,id}');
    if found then return to_json(_ids); end if;
  end if;
  _ids := case when _r ? 'each' then add_each_job(_q, _payloads, _r->'jobs') else add_jobs(_q, _payloads, _r->'jobs') end;
  insert into requests select _q.id || ' ' || id, now_ms(), _ids[first:last]
  from jsonb_to_recordset(_r->'requests') as given(id text, first int, last int) where id is not null;
  return to_json(_ids);
end $$;

-- Enqueues events, and returns the number of jobs. "routes" lists the payloads for each queue.
create function publish(_r jsonb, _payloads text[]) returns int language plpgsql as $$
declare
  _request text := 'publish ' || (_r->>'requestId');
  -- Locked for the reason given in find_queue.
  _jobs int := (select reply[1] from requests where id = _request for key share);
  _q queues;
begin
  if _jobs is not null then return _jobs; end if;
  _jobs := 0;
  for _q in select * from queues where _r->'routes' ? name and not deleted for key share loop
    select _jobs + cardinality(add_jobs(_q, array_agg(_payloads[n::int]), jsonb_agg('{}'::jsonb))) into _jobs
    from jsonb_array_elements(_r->'routes'->_q.name) n;
  end loop;
  insert into requests select _request, now_ms(), array[_jobs::text] where _request is not null;
  return _jobs;
end $$;

-- Enqueues a job in the caller's transaction, and returns its id.
create function enqueue_job(
  queue text, body jsonb, id text = null, key text = null, priority int = 0, delay interval = null,
  run_at timestamptz = null, ttl interval = null, notify boolean = true,
  group_name text = null, reuse_id boolean = false
) returns text language plpgsql security definer
set search_path = muster, pg_temp set extra_float_digits = 1 set enable_seqscan = off set jit = off
set plan_cache_mode = force_generic_plan as $$
declare
  _fault text := case
    when queue like 'muster.cron:%' then format('The name %s is reserved for a deployed program with "cron"', queue)
    when body is null then 'body must not be NULL; JSON null is ''null''::jsonb'
    when length(id) not between 1 and 256 or length(key) not between 1 and 256 then 'id and key must have 1 to 256 characters'
    when length(group_name) not between 1 and 256 then 'group_name must have 1 to 256 characters'
    when priority not between 0 and 9 then 'priority must be from 0 to 9'
    when delay is not null and run_at is not null then 'Give either delay or run_at'
    when delay not between '0' and '366 days' or not isfinite(run_at) then 'delay and run_at must be within 366 days'
    when ttl not between '1 ms' and '366 days' then 'ttl must be from 1 ms to 366 days'
    when body @? 'strict $.**{32} ? (@.type() == "object" || @.type() == "array")'
      or body @? 'strict $.** ? (exists (@."__proto__"))'
      then 'body must have at most 32 levels and no key "__proto__"'
  end;
  _ids text[];
begin
  if _fault is not null then perform refuse('BAD_REQUEST', _fault); end if;
  if octet_length(body::text) > 524288 then
    perform refuse('TOO_LARGE', format('body has %s bytes; the limit is 524288', octet_length(body::text)));
  end if;
  perform refuse('BAD_REQUEST', format('The number %s does not fit a double: send it as a string', left(n::text, 40)))
  from (select jsonb_path_query(body, 'strict $.** ? (@.type() == "number")')::numeric as n) numbers
  where case
    when n <> 0 and abs(n) not between 4.9e-324 and 1.7976931348623157e308 then true
    else n::float8::text::numeric <> n and (n = trunc(n) or length(btrim(translate(n::text, '-.', ''), '0')) > 17)
  end;
  _ids := add_jobs(
    find_queue(queue, 'put'),
    array[concat('{"body":', body, ',"key":' || to_json(key), ',"group":' || to_json(group_name),
      ',"dedupId":' || to_json(id), '}')],
    jsonb_build_array(jsonb_strip_nulls(jsonb_build_object(
      'id', to_json(id)::text, 'key', to_json(key)::text, 'priority', priority,
      'delayMs', extract(epoch from delay) * 1000, 'at', extract(epoch from run_at) * 1000,
      'ttlMs', extract(epoch from ttl) * 1000, 'group', to_json(group_name)::text, 'reuseId', nullif(reuse_id, false)
    ))),
    true
  );
  if notify then perform pg_notify('muster', queue); end if;
  return ltrim(_ids[1], '=');
end $$;

-- enqueue_job without groups. Changing its signature would drop its grants, and an overload would make them ambiguous.
create function enqueue(
  queue text, body jsonb, id text = null, key text = null, priority int = 0, delay interval = null,
  run_at timestamptz = null, ttl interval = null, notify boolean = true
) returns text language plpgsql security definer set search_path = muster, pg_temp as $$
begin
  return enqueue_job(queue, body, id, key, priority, delay, run_at, ttl, notify);
end $$;
