import { assert, assertEquals } from "@std/assert";
import { randomBelow, SeededRandom } from "../../../../lib/base/core/mod.ts";
import { Catalog } from "../../../../lib/messaging/queues/table/catalog.ts";
import { DedupWindow, digestOf } from "../../../../lib/messaging/queues/table/dedup_window.ts";
import { pack, packedValue, unpack } from "../../../../lib/messaging/queues/table/packed_page.ts";
import { captureCatalog } from "../../../../lib/messaging/queues/table/queue_snapshot.ts";
import { type Row, SortedRows } from "../../../../lib/messaging/queues/table/sorted_rows.ts";
import { Blobs } from "../../../../lib/cluster/state/store/blobs.ts";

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

for (const keys of [1, 2] as const) {
  Deno.test(`rows with ${keys} key columns match an array while pages are packed and captured`, () => {
    const KEYS = 8_000;
    const random = new SeededRandom(keys);
    const rows = new SortedRows(3, keys);
    const model = Array.from({ length: KEYS }, (): Row | undefined => undefined);
    const present = (from = 0, to = KEYS) => model.slice(from, to).filter((row) => row);
    const rowOf = (key: number, value: number): Row =>
      keys === 1 ? [key - 99, value, 7] : [(key >> 4) * 2 ** 41, key & 15, value];
    const readers: { expected: string; items: Iterator<number[]>; copy: SortedRows }[] = [];
    const readItem = ({ items, copy }: typeof readers[0]): boolean => copy.load(items.next().value);
    for (let key = 0; key < KEYS; key++) rows.set(model[key] = rowOf(key, key));
    assert(rows.openPages < 20, `${rows.openPages}`);
    for (let burst = 0; burst < 100; burst++) {
      if (burst % 20 < 2) {
        const items = rows.capture().items[Symbol.iterator]();
        readers.push({ expected: present().join(), items, copy: new SortedRows(3, keys) });
      }
      for (const reader of readers) if (random.next() < 0.7) readItem(reader);
      const from = randomBelow(random, KEYS - 300);
      const [insertShare, span] = [random.next() ** 2, 2 ** randomBelow(random, 50)];
      for (let key = from; key < from + 300; key++) {
        const row = rowOf(key, Math.floor((random.next() - 0.5) * span));
        assert(rows.get(row[0], row[1])?.join() === model[key]?.join());
        const isInsert = random.next() < insertShare;
        if (isInsert) rows.set(row);
        else assert(rows.delete(row[0], row[1]) === (model[key] !== undefined));
        model[key] = isInsert ? row : undefined;
      }
      const key = randomBelow(random, KEYS);
      const [a, b] = rowOf(key, 0);
      assertEquals(rows.range(150, a, b).join(), present(key).slice(0, 150).join());
      assertEquals(rows.before(150, a, b).join(), present(0, key).slice(-150).reverse().join());
    }
    assert(rows.range(Infinity).join() === present().join());
    for (const reader of readers) {
      while (readItem(reader));
      assert(reader.copy.range(Infinity).join() === reader.expected);
    }
  });
}

Deno.test("pages that get writes at random are not packed over and over", () => {
  const random = new SeededRandom(1);
  const rows = new SortedRows(2, 2);
  let packs = 0;
  for (let count = 0; count < 20_000; count++) {
    const before = rows.openPages;
    rows.set([randomBelow(random, 2 ** 30), count]);
    if (rows.openPages < before) packs++;
  }
  assert(packs < 40, `${packs}`);
});

Deno.test("a packed column takes the fewest bytes that keep its values exact", () => {
  const sizes = [[0, 0], [255, 1], [256, 2], [65_535, 2], [65_536, 4], [2 ** 32 - 1, 4]] as const;
  const most = Number.MAX_SAFE_INTEGER;
  const cases: (readonly [first: number, second: number, size: number])[] = [
    ...[0, -most, most - 2 ** 32].flatMap((low) =>
      sizes.map(([span, size]) => [low + span, low, size] as const)
    ),
    [1, 2 ** 32 + 1, 8],
    [-most, most, 8],
    [1, 1.5, 8],
    [1, Infinity, 8],
  ];
  const headerBytes = pack(Float64Array.of(0, 0), 1, 2).byteLength;
  for (const [first, second, size] of cases) {
    const [values, copy] = [Float64Array.of(first, 9, second, 9), new Float64Array(4)];
    const page = pack(values, 2, 2);
    unpack(page, 2, 2, copy);
    assertEquals(
      [copy, packedValue(page, 1, 0), page.byteLength],
      [values, second, headerBytes + 2 * size],
    );
  }
});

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
  const catalog = new Catalog(new Blobs(), () => false, () => false);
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

Deno.test("digests never change, since snapshots store them", () => {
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
