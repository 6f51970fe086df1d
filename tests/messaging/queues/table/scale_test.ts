import { assert, assertEquals } from "@std/assert";
import { BATCH_JOBS, type QueueOptions } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { SortedRows } from "../../../../lib/messaging/queues/table/sorted_rows.ts";
import { Table } from "./table.ts";

function withWorkflows(options: Partial<QueueOptions> = {}): Table {
  const table = new Table(options);
  table.state.apply(table.state.appliedIndex + 1, { type: "workflows-enable" }, "workflows");
  return table;
}

/** The rows that an action reads in ranges, writes and deletes. */
function rowsTouchedBy(action: () => void): number {
  const { prototype } = SortedRows;
  const { range, set, delete: remove } = prototype;
  using _ = { [Symbol.dispose]: () => Object.assign(prototype, { range, set, delete: remove }) };
  let count = 0;
  prototype.range = function (...args) {
    const rows = range.apply(this, args);
    count += 1 + rows.length;
    return rows;
  };
  prototype.set = function (row) {
    count++;
    set.call(this, row);
  };
  prototype.delete = function (...key) {
    count++;
    return remove.apply(this, key);
  };
  action();
  return count;
}

Deno.test("a step costs the same after 1,000 steps as after 10", () => {
  const table = withWorkflows();
  table.put({});
  const [token] = table.take().tokens;
  const costs = Array.from(
    { length: 1_001 },
    (_, n) =>
      rowsTouchedBy(() =>
        table.apply("record", {
          writes: [{ token, version: n + 1, steps: [{ type: "step", name: `${n}` }] }],
        })
      ),
  );
  assertEquals([costs[1_000], table.catalog.journal.records.size], [costs[10], 1_001]);
});

Deno.test("a take costs the same with 10 groups at their limit as with 3,000", () => {
  const costs = [10, 3_000].map((count) => {
    const table = withWorkflows({ groupConcurrency: 1, groupRate: { limit: 5, perMs: 1_000 } });
    table.put(...Array.from({ length: 2 * count }, (_, n) => ({ group: `${n % count}` })));
    while (table.take(BATCH_JOBS).ids.length > 0);
    const [id] = table.put({ group: "new" });
    const cost = rowsTouchedBy(() => assertEquals(table.take(5).ids, [id]));
    // A higher limit reaches every group, a batch at a time.
    table.apply("alter", { options: { groupConcurrency: 2 } });
    while (table.dueInMs() <= 0) table.pass(0);
    assertEquals(table.queue.jobs.deliverable(Infinity), count);
    return cost;
  });
  assert(costs[1]! <= costs[0]! + 2, `${costs}`);
});

Deno.test("a group's rate holds in every period, and a clock that was set back stops nothing", () => {
  const table = withWorkflows({ groupRate: { limit: 3, perMs: 1_000 } });
  table.put(...Array(100).fill({ group: "a" }));
  const starts: number[] = [];
  for (let step = 0; step < 100; step++, table.pass(37)) {
    starts.push(...table.take(2).ids.map(() => table.now));
  }
  assertEquals(starts.length, 12);
  assert(starts.slice(3).every((at, n) => at - starts[n]! >= 1_000));
  table.pass(-600_000);
  assertEquals(table.take(9).ids.length, 3);
});

Deno.test("workflows that fall due together wake in batches, and large journals go in batches", () => {
  const table = withWorkflows();
  const { waiting } = table.queue.jobs.byState;
  table.put(...Array(2_500).fill({}));
  const waits = [{ type: "sleep", name: "nap", ms: 1_000 }];
  for (let tokens; (tokens = table.take(BATCH_JOBS).tokens).length > 0;) {
    table.apply("settle", { settle: tokens.map((token) => ({ token, action: "park", waits })) });
  }
  assertEquals([waiting.size, table.dueInMs()], [2_500, 1_000]);
  table.now += 1_000;
  table.take(5);
  assertEquals(waiting.size, 2_495);
  assertEquals([0, 0, 0].map((ms) => (table.pass(ms), waiting.size)), [1_495, 495, 0]);

  const [id] = table.put({});
  const [token] = table.take().tokens;
  table.apply("record", {
    writes: [{ token, version: 1, steps: Array(9_000).fill({ type: "step", name: "a" }) }],
  });
  const { records } = table.catalog.journal;
  table.apply("alter", { options: { historyMs: 0 } });
  assert(rowsTouchedBy(() => table.settle(token, "done")) < 100);
  assertEquals([table.states([id]), records.size > 13_000], [["done"], true]);
  while (table.catalog.hasChores) table.apply("tick", { queue: undefined });
  assertEquals(records.size, 5_000);
});

Deno.test("history outlives results, and expires", () => {
  const table = withWorkflows({ historyMs: 60_000, keepResultsMs: 1_000 });
  const ids = table.put({});
  table.run("done", { result: 1 });
  table.pass(59_999);
  assertEquals(table.states(ids), ["done"]);
  table.pass(table.dueInMs());
  assertEquals([table.states(ids), table.state.blobs.count, table.dueInMs()], [
    [undefined],
    0,
    Infinity,
  ]);
});
