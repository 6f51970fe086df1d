import { assertEquals } from "@std/assert";
import { KeySpace } from "../../../../lib/cluster/state/store/key_space.ts";
import type { Version } from "../../../../lib/cluster/state/store/key_value.ts";
import { WATCH_BYTES } from "../../../../lib/cluster/state/store/limits.ts";

const HALF = WATCH_BYTES / 2;

/**
 * Keys that were changed from revision 2 on: for each revision the sizes of its changes. The key of
 * each is `REVISION/PLACE`.
 */
function changed(...revisions: number[][]): KeySpace {
  const keys = new KeySpace();
  for (const sizes of revisions) {
    const revision = keys.revision + 1;
    keys.commit(sizes.map((bytes, at): Version => {
      const about = { revision, createRevision: revision, version: 1, value: null };
      return { bytes, event: { type: "put", key: `${revision}/${at}`, ...about } };
    }));
  }
  return keys;
}

/** What is given of the changes: their keys, and where the next question begins. */
function given(keys: KeySpace, from = 2, limit = 100, skip = 0, prefix = ""): string {
  const { events, nextRevision, skip: next } = keys.history({ prefix }, from, limit, skip);
  return `${events.map(({ key }) => key).join(" ")} → ${nextRevision}+${next}`;
}

Deno.test("changes are given up to their bound, and all of a revision together", () => {
  const table: [what: string, keys: KeySpace, limit: number, given: string][] = [
    ["what fits to the last byte", changed([HALF], [HALF]), 100, "2/0 3/0 → 4+0"],
    ["a byte too much", changed([HALF], [HALF + 1]), 100, "2/0 → 3+0"],
    [
      "a revision that does not fit whole",
      changed([1], [HALF], [HALF, HALF]),
      100,
      "2/0 3/0 → 4+0",
    ],
    ["a change larger than any answer", changed([2 * HALF + 1], [1]), 100, "2/0 → 3+0"],
    ["as many as are asked for", changed([1], [1], [1]), 2, "2/0 3/0 → 4+0"],
    ["a revision with more than that", changed([1, 1, 1], [1]), 2, "2/0 2/1 2/2 → 3+0"],
    ["nothing", changed([]), 100, " → 3+0"],
  ];
  for (const [what, keys, limit, expected] of table) {
    assertEquals(given(keys, 2, limit), expected, what);
  }
  assertEquals(given(changed([1]), 9), " → 9+0", "what is still to come");
});

Deno.test("a revision larger than an answer comes in parts, each from where the last one ended", () => {
  const keys = changed([HALF, HALF, HALF, HALF, HALF], [1]);
  assertEquals(given(keys), "2/0 2/1 → 2+2");
  assertEquals(given(keys, 2, 100, 2), "2/2 2/3 → 2+4");
  assertEquals(given(keys, 2, 100, 4), "2/4 3/0 → 4+0");
  // What was skipped counts only within its revision.
  const later = changed([1, 1], [HALF, HALF, HALF]);
  assertEquals(given(later, 2, 100, 2), "3/0 3/1 → 3+2");
  assertEquals(given(later, 2, 100, 1), "2/1 → 3+0");
});

Deno.test("a key that was deleted and forgotten is there once when it is put again", () => {
  const keys = changed([1, 1]);
  const event = { type: "delete", key: "2/0", revision: 3 } as const;
  keys.commit([{ event, bytes: 1 }]);
  assertEquals([keys.liveKeys, keys.bytes, keys.historyBytes], [1, 3, 3]);
  // Whoever watches from there on has still to see that it was deleted.
  keys.compact(3);
  assertEquals([given(keys, 3), keys.bytes, keys.historyBytes], ["2/0 → 4+0", 2, 1]);
  keys.commit([]);
  keys.compact(4);
  assertEquals([keys.liveKeys, keys.bytes, keys.historyBytes], [1, 1, 0]);
  const again = { ...event, type: "put", revision: 5, value: 1, createRevision: 5, version: 1 };
  keys.commit([{ event: again as Version["event"], bytes: 1 }]);
  assertEquals([...keys.scan("")].map((put) => put.event.key), ["2/0", "2/1"]);
  assertEquals([keys.liveKeys, keys.bytes], [2, 2]);
});

Deno.test("a compaction forgets what came before a change at that very revision", () => {
  const keys = changed([1], [1]);
  keys.compact(3);
  const put = { type: "put", key: "2/0", revision: 4, value: 1, createRevision: 2, version: 2 };
  keys.commit([{ event: put as Version["event"], bytes: 1 }]);
  assertEquals(keys.bytes, 3);
  keys.compact(4);
  assertEquals([keys.bytes, keys.read("2/0")?.event.version], [2, 2]);
});
