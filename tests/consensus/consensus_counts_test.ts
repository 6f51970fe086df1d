import { assertEquals } from "@std/assert";
import { ConsensusCounts } from "../../lib/consensus/consensus_counts.ts";
import type { LatencyHistogram, LogChange, Store } from "../../lib/core/mod.ts";
import { ManualClock } from "../support/manual_clock.ts";

Deno.test("sync latency is measured only for a durable store", () => {
  const clock = new ManualClock();
  const counts = new ConsensusCounts(clock);
  const kept: LogChange[] = [];
  const store = (isDurable: boolean) => ({
    isDurable,
    persist: (change: LogChange) => {
      kept.push(change);
      clock.time += 5;
    },
  } as Store);
  const syncs = () => [...counts.metrics()].find(([name]) => name === "muster_fsync_seconds")?.[1];
  counts.persist(store(false), { entries: [] });
  assertEquals([kept.length, syncs()], [1, undefined]);
  for (let change = 0; change < 2; change++) counts.persist(store(true), { entries: [] });
  const { sumMs } = syncs() as LatencyHistogram;
  assertEquals([kept.length, sumMs], [3, 10]);
});

Deno.test("each term with a leader counts as one master change", () => {
  const counts = new ConsensusCounts(new ManualClock());
  const changes = () => [...counts.metrics()][0]?.[1];
  assertEquals(changes(), 0);
  const seen = [1, 1, 3, 2, 3, 4].map((term) => {
    counts.leads(term);
    return changes();
  });
  assertEquals(seen, [1, 1, 2, 2, 2, 3]);
});
