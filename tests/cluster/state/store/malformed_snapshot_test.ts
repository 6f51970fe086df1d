import { assertEquals, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { State } from "../../../../lib/cluster/state/store/mod.ts";

const HEADER = { type: "header", format: 1, index: 20, revision: 9, compactedRevision: 5 };
const PUT = { type: "put", key: "a", revision: 4, value: 1, createRevision: 3, version: 2 };

/** A sound snapshot, with the items of one type in the place of its own. */
function snapshotWith(type: string, items: unknown[], header = {}): unknown[] {
  const sections = new Map<string, unknown[]>([
    ["base", [PUT]],
    ["history", [{ ...PUT, revision: 5 }, { type: "delete", key: "a", revision: 9 }]],
    ["leases", [[1, 5_000, 1]]],
    ["sessions", [[2, 5_000, 3, 0]]],
    ["results", [[2, 1, 128, { ok: true, revision: 4, result: { type: "done" } }]]],
  ]);
  sections.set(type, items);
  const count = [...sections.values()].reduce((sum, { length }) => sum + length, 0);
  const chunks = [...sections].map(([each, given]) => ({ type: each, items: given }));
  return [{ ...HEADER, ...header }, ...chunks, { type: "end", items: count }];
}

Deno.test("a snapshot of sound items is a state", () => {
  const state = State.restore(snapshotWith("leases", [[1, 5_000, 1], [7, 5_000, 1]]));
  const { revision, compactedRevision, keys, leases, sessions } = state.status();
  assertEquals([state.appliedIndex, revision, compactedRevision], [20, 9, 5]);
  assertEquals([keys, leases, sessions], [0, 2, 1]);
  const before = state.get("a", { revision: 8 });
  assertEquals(before.ok && before.result.entry?.modRevision, 5);
});

const MALFORMED: [type: string, items: unknown[]][] = [
  // Before the compaction there is what stood then, and no deletion.
  ["base", [{ type: "delete", key: "a", revision: 4 }]],
  ["base", [{ ...PUT, revision: 5 }]],
  ["base", [{ ...PUT, revision: 0 }]],
  // History goes from the compaction to the revision of the state, in order.
  ["history", [{ ...PUT, revision: 4 }]],
  ["history", [{ ...PUT, revision: 10 }]],
  ["history", [{ ...PUT, key: "b", revision: 7 }, { ...PUT, revision: 6 }]],
  ["history", [null]],
  ["history", [{ ...PUT, revision: 6, type: "cas" }]],
  ["history", [{ ...PUT, revision: 6, key: "" }]],
  ["history", [{ ...PUT, revision: 6, value: undefined }]],
  ["history", [{ ...PUT, revision: 6, createRevision: 0 }]],
  ["history", [{ ...PUT, revision: 6, version: 0 }]],
  ["history", [{ type: "delete", key: "", revision: 6 }]],
  ["leases", [[1, 5_000]]],
  ["leases", [[1, 5_000, 1, 7]]],
  ["leases", [[1, 5_000, 1, ""]]],
  ["sessions", [[2, 5_000, 3]]],
  ["results", [[3, 1, 128, { ok: true }]]],
  ["results", [[2, 1, 128]]],
  ["results", [[2, 1]]],
];

for (const [type, items] of MALFORMED) {
  Deno.test(`a snapshot is refused for ${JSON.stringify(items)} among its ${type}`, () => {
    const chunks = snapshotWith(type, items);
    const { code } = assertThrows(() => State.restore(chunks), ClusterError, "Cannot restore");
    assertEquals(code, "BAD_MESSAGE");
  });
}

Deno.test("a snapshot is refused for its header, and for what is not a chunk", () => {
  const headers = [
    { format: 2 },
    { type: "start" },
    { index: -1 },
    { revision: 0, compactedRevision: 0 },
    { compactedRevision: 0 },
    { compactedRevision: 10 },
  ];
  for (const header of headers) {
    const chunks = snapshotWith("leases", [], header);
    assertThrows(() => State.restore(chunks), ClusterError, "Cannot restore");
  }
  for (const chunk of [{ type: "leases" }, { type: 5, items: [] }, "leases", null]) {
    const chunks = snapshotWith("leases", []).toSpliced(3, 1, chunk);
    assertThrows(() => State.restore(chunks), ClusterError, "Cannot restore");
  }
  const more = [...snapshotWith("leases", []), { type: "leases", items: [] }];
  assertThrows(() => State.restore(more), ClusterError, "Cannot restore");
});
