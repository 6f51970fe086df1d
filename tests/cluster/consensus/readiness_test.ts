import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import type { Entry, Restored } from "../../../lib/cluster/consensus/raft/mod.ts";
import { Readiness } from "../../../lib/cluster/consensus/readiness.ts";

const ENTRY: Entry = { index: 1, term: 1, type: "noop", data: null };

/** What a store had: a snapshot at an index, so many entries, and how far they were agreed on. */
function restored(index: number, entries: number, commit?: number): Restored {
  return {
    ...{ term: 1, votedFor: null, entries: Array(entries).fill(ENTRY) },
    snapshot: { index, term: 1, config: { voters: ["a"], learners: [] } },
    ...(commit === undefined ? {} : { commit }),
  };
}

Deno.test("a copy may be read when it is known to be one that the cluster had", () => {
  const table: [restored: Restored | undefined, isReady: boolean][] = [
    [undefined, false],
    [restored(0, 0), false],
    [restored(1, 0), true],
    [restored(1, 1), false],
    [restored(0, 1, 0), false],
    [restored(0, 1, 1), true],
  ];
  for (const [store, isReady] of table) {
    assertEquals(new Readiness(store).isReady, isReady, JSON.stringify(store));
  }
});

Deno.test("a copy that is not ready says why, until something is applied", () => {
  const why = (store?: Restored) => {
    const readiness = new Readiness(store);
    const { code, message } = assertThrows(() => readiness.check(), ClusterError);
    readiness.told();
    readiness.check();
    return `${code}: ${message}`.split("majority: ")[1];
  };
  assertEquals(why(), "it has not received a copy of the state yet");
  assertEquals(why(restored(0, 1))?.includes("which of its 1 log entries"), true);
});
