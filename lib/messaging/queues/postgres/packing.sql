-- A row costs far more than a small job. So up to 32 jobs of one put that have the same priority and
-- no other option share a packed row. Their ids, places and deliveries count up from the row's, and
-- tabs separate their payloads. The row stays whole while its jobs are taken together and succeed
-- together without results. Any other change unpacks it first.

-- One job of a row, counted from 0, as a row of its own.
create function unpacked(_j jobs, _n int) returns jobs language plpgsql immutable as $$
begin
  if _j.span = 1 then return _j; end if;
  _j.span := 1;
  _j.id := _j.id + _n;
  _j.place := _j.place + _n;
  _j.delivery := _j.delivery + _n;
  _j.payload := split_part(_j.payload, chr(9), _n + 1);
  _j.bytes := coalesce(octet_length(_j.payload), 0);
  return _j;
end $$;

-- Reads a job, whether it is packed or not.
create function job_by_serial(_serial bigint) returns jobs language plpgsql as $$
begin
  return (select unpacked(jobs, (_serial - id)::int) from jobs
    where id = any(array[_serial, _serial & -32]) and _serial < id + span);
end $$;

-- Gives these jobs, and those packed with them, rows of their own. Finished ones must have history.
create function unpack(_serials bigint[]) returns void language plpgsql as $$
declare _j jobs;
begin
  if _serials = '{}' then return; end if;
  for _j in delete from jobs where id = any(array(select unnest(_serials) & -32)) and span > 1 returning * loop
    insert into jobs select job.* from generate_series(0, _j.span - 1) n, unpacked(_j, n) job;
    if _j.state = 'done' then
      perform add_counts(_j.queue, _result_bytes => _j.bytes + 256 * _j.span), count_shelved(_j.queue, 'done', _j.span, _j.bytes);
    else
      perform count_jobs(_j.queue, _j.state, false, _j.span, _j.bytes);
    end if;
  end loop;
end $$;

-- Unpacks a range of a consumer's deliveries, except for rows that are wholly in the sorted _except.
create function unpack_held(_c consumers, _first bigint, _last bigint, _except bigint[] = '{}') returns void
language plpgsql as $$
begin
  perform unpack(array(
    select id from jobs
    where consumer = _c.id and delivery between _first - 31 and _last and span > 1 and delivery + span > _first
      and _except[array_position(_except, delivery) + span - 1] is distinct from delivery + span - 1));
end $$;

-- Returns the rank before which a take of _count jobs finds single rows, or null if it needs packed
-- ones and now has the lock for them. Skipping a locked packed row would overtake those of its jobs
-- that the other take leaves.
drop function if exists single_rows_end(int, int);
create function single_rows_end(_queue int, _count int, _taker bigint = null, _since bigint = null, _last int = null)
returns bigint language plpgsql as $$
declare
  _end bigint := (select line_rank(false, priority, place) from jobs
    where queue = _queue and state = 'ready' and span > 1 order by 1 limit 1);
begin
  if _end is null then return 10::bigint << 56; end if;
  if _count = (select count(*) from (
    select from jobs where queue = _queue and state = 'ready' and line_rank(blocked, priority, place) between 0 and _end - 1 and span = 1
      and not avoids(_taker, _since, _last, delivery, failures, at)
    order by line_rank(blocked, priority, place) limit _count for update skip locked
  ) locked) then return _end; end if;
  perform pg_advisory_xact_lock(1836413814, _queue);
  return null;
end $$;
