import { assertEquals } from "@std/assert";
import { ConsensusCounts } from "../../../lib/cluster/consensus/consensus_counts.ts";
import { ManualClock } from "../../support/manual_clock.ts";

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
