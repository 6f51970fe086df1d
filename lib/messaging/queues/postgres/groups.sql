-- Fair turns and limits of groups. Only groups that could be served are in `turns`, so finding the next
-- costs the same however many there are. Callers that change turns hold the lock of the queue's limits.

create function slot_of(_state job_state, _blocked boolean, _priority int) returns int language sql immutable as $$
  select case when _state = 'running' then -1
    when _state = 'ready' and not _blocked then 9 - (_priority & 15) + 10 * (_priority >> 4 & 1) end
$$;

-- Puts a job in its group's line, or takes it out.
create function line_up(_job bigint, _queue int, _slot int, _place bigint) returns void language plpgsql as $$
begin
  with moved as (
    update group_jobs set queue = _queue, slot = _slot, place = _place
    where job = _job and (queue, slot, place) is distinct from (_queue, _slot, _place) returning name
  )
  insert into changed_groups (queue, name) select _queue, name from moved;
end $$;

create function has_groups(_queue int) returns boolean language plpgsql as $$
begin
  -- Any group with ready or running jobs, or recent starts, is in one of these.
  return coalesce((select true from changed_groups where queue = _queue limit 1),
    (select true from groups where queue = _queue and name <> '' order by review_at limit 1), false);
end $$;

-- The limit that a group has reached, if any.
create function group_limit(_q queues, _name text, _now bigint) returns text language plpgsql as $$
declare
  _concurrency int := _q.options->>'groupConcurrency';
  _period bigint := _q.options#>>'{groupRate,perMs}';
begin
  if _concurrency is not null then
    perform from group_jobs where queue = _q.id and name = _name and slot = -1 offset _concurrency - 1 limit 1;
    if found then return 'group-concurrency'; end if;
  end if;
  if _period is null then return null; end if;
  return (select 'group-rate' from group_starts where queue = _q.id and name = _name and abs(_now - at) < _period
    having sum(jobs) >= (_q.options#>>'{groupRate,limit}')::bigint);
end $$;

-- Lists a group's slots if it is below its limits, and forgets it if it is idle. It gets _turn if it
-- is new or was just served.
create function refresh_group(_q queues, _name text, _turn bigint, _now bigint, _is_served boolean = false)
returns void language plpgsql as $$
declare
  _period bigint := _q.options#>>'{groupRate,perMs}';
  _old groups;
  _slots int[] := '{}';
  _slot int := -2;
  _review_at bigint;
begin
  select * into _old from groups where name = _name and queue = _q.id;
  if not _is_served then _turn := coalesce(_old.turn, _turn); end if;
  if coalesce(_period, _old.review_at) is not null then
    delete from group_starts where queue = _q.id and name = _name and abs(_now - at) >= coalesce(_period, 0);
    select min(at) + _period into _review_at from group_starts where queue = _q.id and name = _name;
  end if;
  loop
    _slot := (select slot from group_jobs where queue = _q.id and name = _name and slot > _slot order by slot limit 1);
    exit when _slot is null;
    _slots := _slots || _slot;
  end loop;
  if _slots = '{}' and _review_at is null then
    delete from groups where name = _name and queue = _q.id;
  else
    _slots := case when group_limit(_q, _name, _now) is null then array_remove(_slots, -1) else '{}' end;
    if (_old.turn, _old.review_at, _old.slots) is not distinct from (_turn, _review_at, _slots) then return; end if;
    insert into groups values (_q.id, _name, _turn, _review_at, _slots)
    on conflict (name, queue) do update set turn = _turn, review_at = _review_at, slots = _slots;
  end if;
  foreach _slot in array coalesce(_old.slots, '{}') loop
    delete from turns where queue = _q.id and slot = _slot and turn = _old.turn;
  end loop;
  insert into turns select _q.id, unnest(_slots), _turn, _name;
end $$;

-- Marks a batch of a queue's groups as changed. If more follow, so is ">" with the last name.
create function change_groups(_queue int, _after text) returns void language plpgsql as $$
begin
  with batch as (select name from groups where name > _after and queue + 0 = _queue order by name limit 1000)
  insert into changed_groups (queue, name)
  select _queue, name from batch union all select _queue, '>' || max(name) from batch having count(*) = 1000;
end $$;

-- Refreshes a batch of the groups that have changed, and of those whose starts have aged.
create function advance_groups(_q queues) returns void language plpgsql as $$
declare
  _now bigint := floor(date_part('epoch', clock_timestamp()) * 1000);
  _g record;
begin
  for _g in
    with changed as (
      delete from changed_groups
      where ctid = any(array(select ctid from changed_groups where queue = _q.id order by turn limit 1000)) returning *
    )
    select name, min(turn) as turn from changed group by name
    union all (select name, turn from groups where queue = _q.id and review_at <= _now order by review_at limit 250)
  loop
    if _g.name like '>%' then perform change_groups(_q.id, substr(_g.name, 2));
    else perform refresh_group(_q, _g.name, _g.turn, _now);
    end if;
  end loop;
end $$;

-- The slot whose turn it is among all groups.
create function next_turn(_queue int, _reads_records boolean) returns turns language plpgsql as $$
declare
  _plain turns;
  _recorded turns;
begin
  select * into _plain from turns where queue = _queue and slot < 10 order by slot, turn limit 1;
  if not _reads_records then return _plain; end if;
  select * into _recorded from turns where queue = _queue and slot >= 10 order by slot, turn limit 1;
  if _plain.slot is null or (_recorded.slot - 10, _recorded.turn) < (_plain.slot, _plain.turn) then return _recorded; end if;
  if (_recorded.slot - 10, _recorded.turn) = (_plain.slot, _plain.turn) and (first_in_slot(_recorded)).place < (first_in_slot(_plain)).place
  then return _recorded; end if;
  return _plain;
end $$;

create function first_in_slot(_t turns) returns group_jobs language plpgsql as $$
declare _first group_jobs;
begin
  select * into _first from group_jobs where queue = _t.queue and name = _t.name and slot = _t.slot order by place limit 1;
  return _first;
end $$;

-- Leaves a slot out until the next take, because its first job is locked, has expired or is gone.
create function pass_over(_t turns) returns void language plpgsql as $$
begin
  delete from turns where queue = _t.queue and slot = _t.slot and turn = _t.turn;
  update groups set slots = array_remove(slots, _t.slot) where name = _t.name and queue = _t.queue;
  insert into changed_groups (queue, name) values (_t.queue, _t.name);
end $$;

-- Counts a job's start, and sends its group to the back.
create function serve_group(_q queues, _name text, _job bigint, _now bigint) returns void language plpgsql as $$
declare _period bigint := _q.options#>>'{groupRate,perMs}';
begin
  update group_jobs set slot = -1 where job = _job;
  if _period is not null then
    insert into group_starts values (_q.id, _name, _now * 64 / _period, _now, 1)
    on conflict (queue, name, bucket) do update set at = greatest(group_starts.at, _now), jobs = group_starts.jobs + 1;
  end if;
  perform refresh_group(_q, _name, nextval('serials'), _now, true);
end $$;
