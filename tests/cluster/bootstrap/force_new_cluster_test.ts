import { assertEquals, assertThrows } from "@std/assert";
import { forceNewCluster } from "../../../lib/cluster/bootstrap/force_new_cluster.ts";
import { checkRegainable, regainedTerm } from "../../../lib/cluster/bootstrap/regain.ts";
import { ClusterError, REGAINED_REVISIONS, REGAINED_TERMS } from "../../../lib/base/core/mod.ts";
import { HIGHEST_REVISION } from "../../../lib/cluster/state/store/mod.ts";

/** What is written by a node that is forced. */
interface Change {
  vote?: unknown;
  entries?: { index: number; data: unknown }[];
}

const configOf = (index: number, ...voters: string[]) => ({
  ...{ index, term: 3, type: "config", data: { voters, learners: [] } },
});
const put = (index: number, type = "put") => ({ index, term: 3, type: "command", data: { type } });

/** Forces the node `a`, whose disk holds that: what it says of it, and what it writes. */
function forced(stored: object | undefined, revision = 1) {
  const written: Change[] = [];
  const store = {
    load: () => stored,
    latestSnapshot: () => ({ chunks: [{ revision }] }),
    persist: (change: Change) => void written.push(change),
  };
  return { said: forceNewCluster(store as never, "a"), written };
}

Deno.test("a forced node continues after its last entry as the only voter", () => {
  const snapshot = { index: 7, term: 2, config: { voters: ["a", "b", "c"], learners: [] } };
  const table: [entries: object[], lost: string[], lastIndex: number][] = [
    [[], ["b", "c"], 7],
    [[put(8), put(9)], ["b", "c"], 9],
    // The newest configuration counts.
    [[configOf(8, "a", "b"), configOf(9, "a", "d"), put(10)], ["d"], 10],
    [[configOf(8, "b")], ["b"], 8],
  ];
  for (const [entries, lostVoters, lastIndex] of table) {
    const { said, written: [change] } = forced({ term: 3, entries, snapshot });
    assertEquals(said, { lostVoters, lastIndex });
    assertEquals(change?.vote, { term: 3 + REGAINED_TERMS, votedFor: "a" });
    assertEquals(change?.entries?.map(({ index, data }) => [index, data]), [
      [lastIndex + 1, { voters: ["a"], learners: [] }],
      [lastIndex + 2, { type: "advance", revisions: REGAINED_REVISIONS }],
    ]);
  }
  const alone = forced({ term: 3, entries: [configOf(1, "a")] });
  assertEquals([alone.said, alone.written], [undefined, []]);
  for (const stored of [undefined, { term: 3, entries: [put(1)] }]) {
    assertEquals(assertThrows(() => forced(stored), ClusterError).code, "BAD_REQUEST");
  }
});

Deno.test("a term or revision too large to advance is refused, and the largest valid ones are not", () => {
  const last = HIGHEST_REVISION - REGAINED_REVISIONS;
  const entries = [configOf(1, "a", "b"), put(2), put(3, "advance")];
  const before = last - entries.length - REGAINED_REVISIONS;
  assertEquals(forced({ term: 3, entries }, before).written.length, 1);
  assertThrows(
    () => forced({ term: 3, entries }, before + 1),
    ClusterError,
    "too large to advance",
  );
  checkRegainable(last);
  assertThrows(() => checkRegainable(last + 1), ClusterError, "too large to advance");
  const term = Number.MAX_SAFE_INTEGER - 2 * REGAINED_TERMS;
  assertEquals(regainedTerm(term), term + REGAINED_TERMS);
  assertThrows(() => regainedTerm(term + 1), ClusterError, "too large to advance");
});
