create function lock_schedule(_name text) returns schedules language plpgsql as $$
declare _s schedules;
begin
  select * into _s from schedules where name = _name for update;
  if not found then
    perform refuse('SCHEDULE_NOT_FOUND', format('There is no schedule "%s"', _name), jsonb_build_object('name', _name));
  end if;
  return _s;
end $$;

create function set_schedule(_r jsonb) returns jsonb language plpgsql as $$
declare _not_timing text[] := '{queue,missed,overlap,priority}';
begin
  perform find_queue(_r#>>'{options,queue}', 'put'), pg_advisory_xact_lock(1836413815, 2);
  if (select count(*) from schedules where name <> _r->>'name') >= 1024 then
    perform refuse('BAD_REQUEST', 'There are 1024 schedules already');
  end if;
  if _r ? 'unmigrated' then perform import_schedule(_r->'unmigrated'); end if;
  insert into schedules as s (name, options, body, definer, next)
  values (_r->>'name', _r->'options', _r->>'body', _r->>'principal', (_r->>'next')::bigint)
  on conflict (name) do update set options = excluded.options, body = excluded.body, definer = excluded.definer,
    problem = null, revision = excluded.revision,
    -- Programs set their schedules at every start: that must not postpone or drop a run.
    next = case when s.options - _not_timing = excluded.options - _not_timing then s.next else excluded.next end;
  return to_jsonb(lock_schedule(_r->>'name'));
end $$;

create function change_schedule(_op text, _r jsonb) returns jsonb language plpgsql as $$
declare
  _s schedules := lock_schedule(_r->>'name');
  _next bigint := _r->>'next';
begin
  if _op = 'schedule-remove' then
    delete from schedules where name = _s.name;
    return '{}';
  elsif _op = 'schedule-pause' then
    update schedules set paused = true, revision = default where name = _s.name;
  elsif _s.revision <> (_r->'revision')::bigint then
    perform refuse('UNAVAILABLE', format('Schedule "%s" has just changed; try again', _s.name));
  else
    -- That occurrence may have fired since it was computed. A run far ahead came from a wrong clock.
    if (_s.last_run->'at')::bigint between _next and now_ms() + 60000 then _next := _s.next; end if;
    -- A running schedule is only ever brought forward, so that it loses no run that is due.
    update schedules set paused = false, revision = default, next = case when paused then _next else least(next, _next) end
    where name = _s.name;
  end if;
  return to_jsonb(lock_schedule(_s.name));
end $$;

create function enqueue_occurrence(_s schedules, _at bigint) returns text[] language plpgsql as $$
declare
  _ids text[] := add_jobs(
    find_queue(_s.options->>'queue', 'put'),
    array[concat('{"body":', coalesce(_s.body, 'null'), ',"schedule":', json_build_object('name', _s.name, 'at', _at),
      ',"principal":' || to_json(_s.definer), '}')],
    jsonb_build_array(jsonb_build_object('priority', coalesce(_s.options->'priority', '0'))));
begin
  update schedules set runs = runs + 1, last_run = jsonb_build_object('at', _at, 'id', _ids[1]) where name = _s.name;
  return _ids;
end $$;

create function run_schedule(_r jsonb) returns jsonb language plpgsql as $$
declare
  _s schedules := lock_schedule(_r->>'name');
  _request text := 'schedule ' || _s.name || ' ' || (_r->>'requestId');
  _ids text[] := (select reply from requests where id = _request);
begin
  if _ids is null then
    if _s.problem is not null then perform refuse('FORBIDDEN', _s.problem); end if;
    _ids := enqueue_occurrence(_s, now_ms());
    insert into requests select _request, now_ms(), _ids where _request is not null;
  end if;
  return jsonb_build_object('id', _ids[1], 'queue', _s.options->'queue');
end $$;

create function record_miss(_name text, _count int, _at bigint, _reason text) returns void language sql as $$
  update schedules set misses = misses + _count, last_miss = jsonb_build_object('at', _at, 'reason', _reason)
  where name = _name and _count > 0
$$;

-- Enqueues the occurrences that are due, unless another transaction has dealt with them.
create function fire_schedule(_r jsonb) returns jsonb language plpgsql as $$
declare
  _s schedules;
  _is_blocked boolean;
  _at bigint;
begin
  update schedules set next = (_r->>'next')::bigint
  where name = _r->>'name' and revision = (_r->'revision')::bigint and next = (_r->'due')::bigint returning * into _s;
  if not found then return '{}'; end if;
  perform record_miss(_s.name, (_r->'missed')::int, (_r->'due')::bigint, _r->>'reason');
  select _s.options->>'overlap' = 'skip' and (job_or_null(id, _s.last_run->>'id')).state < 'dead'
  into _is_blocked from queues where name = _s.options->>'queue' and not deleted;
  for _at in select jsonb_array_elements_text(_r->'runs') loop
    begin
      if _is_blocked then perform refuse('BAD_REQUEST', 'The previous job has not finished'); end if;
      perform enqueue_occurrence(_s, _at);
      -- With missed = all, the runs that catch up do not block each other.
      _is_blocked := _s.options->>'overlap' = 'skip' and _s.options->>'missed' <> 'all';
    exception when sqlstate 'MU000' then
      perform record_miss(_s.name, 1, _at, sqlerrm);
    end;
  end loop;
  return '{}';
end $$;
