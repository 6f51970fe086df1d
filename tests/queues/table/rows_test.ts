import { assert, assertEquals } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../lib/core/mod.ts";
import { Catalog } from "../../../lib/queues/table/catalog.ts";
import { DedupWindow, digestOf } from "../../../lib/queues/table/dedup_window.ts";
import { captureCatalog } from "../../../lib/queues/table/queue_snapshot.ts";
import { type Row, SortedRows } from "../../../lib/queues/table/sorted_rows.ts";
import { Blobs } from "../../../lib/state/store/blobs.ts";

for (const keys of [1, 2] as const) {
  Deno.test(`rows with ${keys} key columns match a map, and captures stay as they were`, () => {
    const random = new SeededRandom(keys);
    const rows = new SortedRows(3, keys);
    const model = new Map<number, Row>();
    const sorted = () => [...model].sort((a, b) => a[0] - b[0]).map(([, row]) => row);
    const rowOf = (key: number, value: number): Row =>
      keys === 1 ? [key * 2 ** 41, value, -value] : [(key >> 4) * 2 ** 45, key & 15, value];
    for (let key = 0; key < 1_024; key += 2) rows.set(model.set(key, rowOf(key, 0)).get(key)!);
    for (const insertShare of [1, 0.5, 0.05, 0, 0.9]) {
      const [before, captured] = [sorted(), rows.capture()];
      for (let step = 0; step < 2_500; step++) {
        const key = randomBelow(random, 1_024);
        const row = rowOf(key, step);
        assert(rows.get(row[0], row[1])?.[2] === model.get(key)?.[2]);
        if (random.next() < insertShare) rows.set(model.set(key, row).get(key)!);
        else assert(rows.delete(row[0], row[1]) === model.delete(key));
      }
      const tail = sorted().filter(([a]) => a >= 2 ** 50).slice(0, 200);
      assertEquals([rows.size, rows.range(200, 2 ** 50).join()], [model.size, tail.join()]);
      const head = sorted().filter(([a]) => a < 2 ** 50).reverse().slice(0, 200);
      assertEquals(rows.before(200, 2 ** 50, 0).join(), head.join());
      assertEquals(rows.of(2 ** 50).join(), tail.filter(([a]) => a === 2 ** 50).join());
      const copy = new SortedRows(3, keys);
      assertEquals([...captured.items].filter((item) => copy.load(item)).length, captured.count);
      assertEquals(copy.range(Infinity).join(), before.join());
    }
  });
}

Deno.test("rows can be drained in order, cleared and used again", () => {
  const rows = new SortedRows(2, 2);
  for (let key = 0; key < 400; key++) rows.set([key, 0]);
  for (let key = 0; key < 400; key++) assert(rows.first()?.[0] === key && rows.delete(key));
  assertEquals([rows.first(), rows.get(0), rows.delete(0)], [undefined, undefined, false]);
  rows.set([1, 0]);
  rows.clear();
  assertEquals([rows.size, [...rows.capture().items]], [0, []]);
  rows.set([2, 0]);
  assertEquals([rows.range(9), rows.get(2)], [[[2, 0]], [2, 0]]);
  for (const item of ["12", [1], [1, 0.5]]) assertEquals(rows.load(item), false);
});

Deno.test("rows count their real size in a snapshot, so that its chunks are full", () => {
  const catalog = new Catalog(new Blobs(), () => false);
  catalog.record.epochs = [["epoch", 1]];
  for (let at = 0; at < 600; at++) catalog.requests.rows.set([at, 0, at % 11, 10 ** (at % 16)]);
  const items = [...captureCatalog("queues", catalog).items];
  assertEquals(
    items.map(({ bytes }) => bytes),
    items.map(({ item }) => JSON.stringify(item).length),
  );
});

Deno.test("a dedup window keeps every live id, and few expired ones", () => {
  const window = new DedupWindow();
  const digest = (n: number) => digestOf(`order-${n}`, 7);
  for (let n = 0; n < 3_000; n++) {
    assert(window.find(digest(n), n) === undefined);
    window.add(digest(n), n, n + 500, n);
    if (n >= 499) assert(window.find(digest(n - 499), n) === n - 499);
  }
  assert(window.rows.size < 700, `${window.rows.size}`);
  assert(window.makeRoom(1, 500, digest(0), 3_000) && !window.makeRoom(2, 500, digest(0), 3_000));
});

Deno.test("digests are those of version 0.2.0, since snapshots store them", () => {
  const ids = ["", "\0", "a", "a\0", "order-1234", "größe 日本"];
  assertEquals(ids.map((id) => digestOf(id, 2 ** 40 + 7)), [
    [2818765004511207, 1609529538379424],
    [618307805338794, 2817683430462271],
    [139962663028717, 571919294093692],
    [2724350512636057, 3313646525479900],
    [4402592827150955, 2877052279757025],
    [777351009960704, 2754198008832338],
  ]);
});
