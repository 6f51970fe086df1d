import { assertEquals } from "@std/assert";
import { Compaction, type CompactionContext } from "../../../lib/cluster/consensus/compaction.ts";
import { SPACE_CHECK_BYTES } from "../../../lib/cluster/consensus/limits.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("the latest snapshot is not overwritten while the entries after it wait for a sync", () => {
  for (const trigger of ["snapshotIfDue", "reclaimSpace"] as const) {
    const taken: number[] = [];
    let applied = 7;
    const compaction = new Compaction({
      clock: new ManualClock(),
      consensus: {
        sinceSnapshot: { entries: 1, bytes: SPACE_CHECK_BYTES },
        status: () => ({ snapshot: { index: 7 } }),
      },
      machine: { bytes: 0 },
      snapshots: { isDue: () => true, take: (index: number) => void taken.push(index) },
      applied: () => applied,
      step: () => {},
    } as unknown as CompactionContext);
    compaction[trigger]();
    applied = 8;
    compaction[trigger]();
    assertEquals(taken, [8], trigger);
  }
});
