import { assertEquals } from "@std/assert";
import {
  type History,
  type KeyEvent,
  Watches,
  type WatchNews,
} from "../../../../lib/cluster/state/store/mod.ts";

/** A state at some revision, which says what it is asked for. */
function sourceAt(revision: number, compactedRevision = 1) {
  const asked: [fromRevision: number, limit: number, skip: number][] = [];
  const source = {
    revision,
    compactedRevision,
    answer: { events: [], nextRevision: revision + 1, skip: 0 } as History,
    history: (_: unknown, fromRevision: number, limit: number, skip: number) => {
      asked.push([fromRevision, limit, skip]);
      return source.answer;
    },
  };
  return { source, asked };
}

const changed = (key: string, revision: number): KeyEvent => ({ type: "delete", key, revision });

Deno.test("an idle watch advances to the latest revision, so compaction does not end it", () => {
  const { source } = sourceAt(2);
  const watches = new Watches(source);
  watches.add("w", { key: "quiet" });
  assertEquals(watches.feed([changed("a", 3), changed("b", 3)]), []);
  const silent = (nextRevision: number): WatchNews => {
    return { ok: true, events: [], nextRevision, skip: 0, isReady: false };
  };
  assertEquals(watches.take("w"), silent(4));
  watches.feed([changed("a", 4)]);
  // Nobody has asked since: it is as far as the others all the same.
  assertEquals(watches.rebase(sourceAt(4, 4).source), []);
  assertEquals(watches.take("w"), silent(5));
});

Deno.test("delivered events of a split revision are skipped until the watch passes it", () => {
  const { source, asked } = sourceAt(5);
  const watches = new Watches(source);
  watches.add("w", { prefix: "", fromRevision: 3, skip: 1 });
  source.answer = { events: [], nextRevision: 3, skip: 4 };
  assertEquals(watches.take("w", 9)?.ok, true);
  source.answer = { events: [], nextRevision: 6, skip: 0 };
  assertEquals(watches.take("w", 0)?.ok, true);
  assertEquals(asked, [[3, 9, 1], [3, 1, 4]], "one change at least is given");
  // One that was told of a part elsewhere, of which this copy has no more to tell.
  watches.add("other", { key: "a", fromRevision: 6, skip: 2 });
  source.revision = 7;
  assertEquals(watches.feed([changed("a", 7)]).toSorted(), ["other", "w"]);
  watches.take("other", 9);
  assertEquals(asked.at(-1), [7, 9, 0]);
});
