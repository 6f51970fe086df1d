import { assert, assertEquals } from "@std/assert";
import { State, type TableKind, TableRegistry } from "../../../../lib/cluster/state/store/mod.ts";
import { SNAPSHOT_CHUNK_BYTES } from "../../../../lib/cluster/state/store/limits.ts";
import { TALLY } from "./tally_table.ts";

Deno.test("a chunk of a snapshot has as many items as fit it, and one that fits none is alone", () => {
  const state = new State();
  const third = Math.floor(SNAPSHOT_CHUNK_BYTES / 3) - 1_000;
  const sizes = [third, third, third, third, third, third, SNAPSHOT_CHUNK_BYTES + 9_000, 10, 10];
  for (const [at, size] of sizes.entries()) {
    const applied = state.apply(at + 1, { type: "put", key: `${at}`, value: "x".repeat(size) });
    assert(applied.outcome.ok);
  }
  const chunks = [...state.snapshot()] as { type: string; items?: unknown[] }[];
  const counts = chunks.flatMap(({ items }) =>
    Array.isArray(items) && JSON.stringify(items).includes("xxx") ? [items.length] : []
  );
  assertEquals(counts, [3, 3, 1, 2]);
});

Deno.test("a chunk is full at its last byte, and a table that was used has one at least", () => {
  const half = SNAPSHOT_CHUNK_BYTES / 2;
  const table: [sizes: number[], chunks: number[][]][] = [
    [[half, half], [[half, half]]],
    [[half, half + 1], [[half], [half + 1]]],
    [[2 * half + 1, 1, 1], [[2 * half + 1], [1, 1]]],
    [[half, half, half, half], [[half, half], [half, half]]],
    [[], [[]]],
  ];
  for (const [sizes, chunks] of table) {
    const items = sizes.map((bytes) => ({ item: bytes, bytes }));
    const kind: TableKind = {
      ...TALLY,
      make: () => ({
        apply: () => ({ type: "tally" }),
        snapshot: () => [{ type: "tally", count: sizes.length, items }],
        restore: () => {},
      }),
    };
    const state = new State(new TableRegistry([kind]));
    state.apply(1, { type: "tally-add", name: "a", by: 1 }, "tally");
    const snapshot = state.backup();
    const [header, ...all] = snapshot;
    assertEquals([header?.type, snapshot.count], ["header", sizes.length]);
    assertEquals<unknown>(all, [
      ...chunks.map((given) => ({ type: "tally", items: given })),
      { type: "end", items: sizes.length },
    ]);
  }
});
