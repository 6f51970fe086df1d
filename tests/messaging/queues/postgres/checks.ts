import { assertEquals } from "@std/assert";
import type { DatabaseServer } from "../../../support/database_server.ts";
import { poll } from "../../../support/polling.ts";

/** Polls a condition that no event announces. */
export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  await poll(String(holds), holds, { timeoutMs: 60_000, pollMs: 50 });
}

/** Compares the incremental counters with a count of the rows. */
export async function checkCounters(server: DatabaseServer, url = server.url): Promise<void> {
  const wrong = await server.query(
    `select queue from (
      select queue, ready, delayed, running, dead, bytes + result_bytes as bytes, ids from muster.counters
      union all select queue, ready, delayed, 0, 0, bytes, ids from muster.arrivals
      union all select queue, 0, 0, 0, 0, 0, -1 from muster.dedup_ids
      union all select queue, -span * (state = 'ready')::int, -(state = 'delayed')::int, -span * (state = 'running')::int,
        -(state = 'dead')::int, -bytes - 256 * span * (state = 'done')::int, 0 from muster.jobs
    ) parts group by queue
    having (sum(ready), sum(delayed), sum(running), sum(dead), sum(bytes), sum(ids)) <> (0, 0, 0, 0, 0, 0)
    union all select queue from muster.consumers c
    where held <> (select coalesce(sum(span), 0) from muster.jobs where consumer = c.id)
    union all select queue from (
      select queue, waiting, kept, kept_bytes from muster.shelf_counters
      union all select queue, -(state = 'delayed')::int, -span * (state = 'done')::int, -bytes * (state = 'done')::int
      from muster.jobs where at >= muster.shelf()
    ) parts group by queue having (sum(waiting), sum(kept), sum(kept_bytes)) <> (0, 0, 0)
    union all select j.queue from muster.jobs j full join muster.group_jobs g on job = id
    where (priority >= 32 or job is not null)
      and (j.queue, j.place, muster.slot_of(state, blocked, priority)) is distinct from (g.queue, g.place, slot)
    union all select queue from muster.appended left join muster.jobs on job = id where checkpoint is null
    union all select queue from muster.jobs join muster.flows on job = id
    where (state <> 'done' or at >= muster.shelf())
      and record_bytes <> (select coalesce(sum(bytes), 0) from muster.entries where job = id and kind = 'record')`,
    url,
  );
  assertEquals(wrong, []);
}
