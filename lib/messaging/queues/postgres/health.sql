-- Steers jobs away from the consumers that fail them: see "Failing consumers" in docs/reference/queues.md,
-- and protocol/limits.ts for the numbers. A consumer's row lock protects its row in consumer_health.
-- While a job waits for a retry, its `delivery` is the consumer that failed it beside a healthy one.

create function has_healthy_peer(_c consumers) returns boolean language plpgsql as $$
begin
  return exists (select from consumers c where queue = _c.queue and id <> _c.id
    and (select failures < 3 and (held > 0 or took_at > now_ms() - 30000) from consumer_health where consumer = c.id));
end $$;

-- Notes a take, and returns its consumer's health if that limits the take.
create function limiting_health(_c consumers) returns consumer_health language plpgsql as $$
declare _h consumer_health;
begin
  select * into _h from consumer_health where consumer = _c.id;
  if (_h.took_at > now_ms() - 5000) is not true then
    insert into consumer_health values (_c.id, now_ms()) on conflict (consumer) do update set took_at = excluded.took_at;
  end if;
  if _h.rests_since is null then return null; end if;
  return case when has_healthy_peer(_c) then _h end;
end $$;

-- Whether the consumer _taker leaves a job to others. _last is set for a failing one, and is the number of
-- failures before a last attempt. Jobs that have been due since _since or earlier are left to nobody.
create function avoids(_taker bigint, _since bigint, _last int, _failer bigint, _failures int, _at bigint)
returns boolean language sql immutable as $$
  select (_at > _since and (_failer = _taker or (_last is not null and _failer is not null) or _failures >= _last)) is true
$$;
