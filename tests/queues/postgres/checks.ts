import { assert, assertEquals } from "@std/assert";
import type { DatabaseServer } from "../../support/database_server.ts";

/** Polls a condition that no event announces. */
export async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 60_000;
  while (!await holds()) {
    assert(performance.now() < deadline, `Timed out waiting for ${holds}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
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
    where held <> (select coalesce(sum(span), 0) from muster.jobs where consumer = c.id)`,
    url,
  );
  assertEquals(wrong, []);
}
