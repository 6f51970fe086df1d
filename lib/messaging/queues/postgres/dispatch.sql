-- Executes one operation. _lines holds job payloads, one on each line. The reply is JSON.
--
-- A queue goes from empty to millions of rows faster than statistics follow, so the settings hold
-- the planner to index scans. They end with the call, which suits transaction pooling.
create function dispatch(_op text, _r jsonb, _lines text) returns text language plpgsql
set search_path = muster, pg_temp set lock_timeout = '2s' set plan_cache_mode = force_generic_plan
set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off set jit = off as $$
declare _payloads text[] := string_to_array(_lines, chr(10));
begin
  if current_setting('synchronous_commit') = 'off' then perform set_config('synchronous_commit', 'on', true); end if;
  case _op
  when 'take' then return take(_r);
  when 'put' then return put(_r, _payloads);
  when 'settle' then return settle(find_queue(_r->>'queue', 'shared'), _r);
  when 'notify' then return (select count(pg_notify('muster', item)) from unnest(_payloads) item);
  when 'bindings' then return (select coalesce(json_object_agg(name, options->'topics'), '{}') from queues
    where not deleted and options->>'topics' is not null);
  when 'publish' then return publish(_r, _payloads);
  when 'heartbeat' then return heartbeat(_r);
  when 'complete' then return complete(_r, _payloads);
  when 'save' then return save(_r);
  when 'record' then return record_steps(_r, _payloads);
  when 'spawn' then return spawn(_r, _payloads);
  when 'signal' then return signal_job(_r, _lines);
  when 'rerun' then return rerun(_r);
  when 'steps' then return concat('{', step_page(with_entries(find_job(find_queue(_r->>'queue'), _r->>'id')),
    coalesce((_r->>'from')::bigint, 0), 524288, 1), '}');
  when 'timeline' then return timeline(_r);
  when 'open' then return open_consumer(_r);
  when 'close' then return close_consumer(_r);
  when 'job' then return describe_job(find_job(find_queue(_r->>'queue'), _r->>'id'));
  when 'result' then return describe_job(find_job(find_queue(_r->>'queue'), _r->>'id')) - 'payload' - 'checkpoint';
  when 'ended' then return ended_jobs(_r);
  when 'peek' then return peek(_r);
  when 'cancel' then return cancel_job(_r);
  when 'retry', 'move', 'purge' then return change_jobs(_op, _r);
  when 'create' then return describe_queue(create_queue(_r));
  when 'alter', 'pause', 'resume' then return describe_queue(alter_queue(_r, nullif(_op, 'alter') = 'pause'));
  when 'delete' then return delete_queue(_r);
  when 'show' then return describe_queue(find_queue(_r->>'queue'));
  when 'list' then return to_json(array(select describe_queue(q) from queues q where not deleted order by name));
  when 'queue-names' then return to_json(array(select name from queues where not deleted));
  when 'schedule-names' then return to_json(array(select name from schedules));
  when 'schedule-set' then return set_schedule(_r);
  when 'schedule-show' then return to_jsonb(lock_schedule(_r->>'name'));
  when 'schedule-list' then return to_json(array(select to_jsonb(s) - 'body' from schedules s order by name));
  when 'schedule-pause', 'schedule-resume', 'schedule-remove' then return change_schedule(_op, _r);
  when 'schedule-run' then return run_schedule(_r);
  when 'schedule-fire' then return fire_schedule(_r);
  when 'now' then return now_ms();
  when 'review' then return review();
  when 'maintain' then return to_json(maintain(_r));
  when 'set-problem' then return set_problem(_r);
  when 'import-queue' then return import_queue(_r, _payloads);
  when 'import-schedule' then return import_schedule(_r);
  when 'import-finish' then return finish_import();
  else perform refuse('NOT_SUPPORTED', format('Queues on PostgreSQL do not support "%s"', _op));
  end case;
end $$;

-- The entry point for nodes. It commits before the reply is sent, so a node that vanishes holds no
-- lock. A request that arrives after _not_after gets a null reply: its sender has moved on.
create procedure run(_op text, _r jsonb, _lines text, _not_after float8, inout reply text) language plpgsql as $$
declare _timeout_at timestamptz := now() + nullif(current_setting('statement_timeout'), '0')::interval;
begin
  if muster.now_ms() > _not_after then return; end if;
  reply := muster.dispatch(_op, _r, _lines);
  commit;
  -- In a procedure, statement_timeout ends the wait for a synchronous standby without an error.
  if clock_timestamp() >= _timeout_at then
    raise query_canceled using message = 'canceling statement due to statement timeout';
  end if;
end $$;
