import { assertEquals } from "@std/assert";
import type { PutVersion } from "../../../../lib/cluster/state/store/key_value.ts";
import { pageOf } from "../../../../lib/cluster/state/store/key_space.ts";
import { LIST_ENTRIES } from "../../../../lib/base/core/mod.ts";
import { LIST_BYTES } from "../../../../lib/cluster/state/store/limits.ts";

/** So many keys, each of so many bytes. */
function putsOf(count: number, bytes: number): PutVersion[] {
  return Array.from({ length: count }, (_, at): PutVersion => {
    const key = String(at).padStart(6, "0");
    const event = { key, value: at, revision: at, createRevision: at, version: 1 };
    return { bytes, event: { type: "put", ...event } };
  });
}

Deno.test("a page stops at its count or byte limit, and has at least one entry", () => {
  const quarter = LIST_BYTES / 4;
  const table: [puts: PutVersion[], limit: number | undefined, entries: number, more: boolean][] = [
    [[], undefined, 0, false],
    [putsOf(4, quarter), undefined, 4, false],
    [putsOf(5, quarter), undefined, 4, true],
    [putsOf(4, quarter + 1), undefined, 3, true],
    [putsOf(2, LIST_BYTES + 1), undefined, 1, true],
    [putsOf(3, 1), 3, 3, false],
    [putsOf(3, 1), 2, 2, true],
    [putsOf(LIST_ENTRIES, 1), undefined, LIST_ENTRIES, false],
    [putsOf(LIST_ENTRIES + 1, 1), LIST_ENTRIES + 1, LIST_ENTRIES, true],
  ];
  for (const [puts, limit, entries, more] of table) {
    const { page, bytes } = pageOf(puts, limit);
    assertEquals([page.entries.length, page.more], [entries, more]);
    assertEquals(bytes, puts.slice(0, entries).reduce((sum, put) => sum + put.bytes, 0));
  }
});
