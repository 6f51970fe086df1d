import { assert, assertEquals } from "@std/assert";
import { Catalog } from "../../lib/queues/table/catalog.ts";
import { captureCatalog } from "../../lib/queues/table/queue_snapshot.ts";
import { Blobs } from "../../lib/state/store/blobs.ts";
import { ClusterError, randomBelow, sample, SeededRandom } from "../../lib/core/mod.ts";
import { needsOfQueueRequest, parseQueueRequest } from "../../lib/queues/protocol/mod.ts";
import { DedupWindow, digestOf } from "../../lib/queues/table/dedup_window.ts";
import { type Row, SortedRows } from "../../lib/queues/table/sorted_rows.ts";

Deno.test("sorted rows match a map as they grow and shrink, and captures stay as they were", () => {
  const random = new SeededRandom(1);
  const rows = new SortedRows(3, 2);
  const model = new Map<number, Row>();
  const sorted = () => [...model].sort((a, b) => a[0] - b[0]).map(([, row]) => row);
  for (const insertShare of [1, 0.5, 0.05, 0, 0, 0.9]) {
    const [before, captured] = [sorted(), rows.capture()];
    for (let step = 0; step < 10_000; step++) {
      const key = randomBelow(random, 2_000);
      const row: Row = [(key >> 4) * 2 ** 45, key & 15, step];
      assertEquals(rows.get(row[0], row[1])?.[2], model.get(key)?.[2]);
      if (random.next() < insertShare) rows.set(model.set(key, row).get(key)!);
      else assertEquals(rows.delete(row[0], row[1]), model.delete(key));
    }
    assertEquals(rows.range(300, 2 ** 50), sorted().filter(([a]) => a >= 2 ** 50).slice(0, 300));
    const copy = new SortedRows(3, 2);
    assertEquals([...captured.items].filter((item) => copy.load(item)).length, captured.count);
    assertEquals(copy.range(Infinity).join(), before.join());
  }
});

Deno.test("a dedup window keeps every live id, and few expired ones", () => {
  const window = new DedupWindow();
  const digest = (n: number) => digestOf(`order-${n}`, 7);
  for (let n = 0; n < 30_000; n++) {
    assertEquals(window.find(digest(n), n), undefined);
    window.add(digest(n), n, n + 5_000, n);
    if (n >= 4_999) assertEquals(window.find(digest(n - 4_999), n), n - 4_999);
  }
  assert(window.rows.size < 7_000, `${window.rows.size}`);
  assertEquals(new Set(["", "\0", "\0\0", "a", "a\0"].map((id) => `${digestOf(id, 7)}`)).size, 5);
});

Deno.test("a damaged request is refused by name, or can be authorised", () => {
  const random = new SeededRandom(1);
  const requests = [
    { op: "put", queue: "q", jobs: [{ body: 1, id: "a", delayMs: 1 }] },
    { op: "create", queue: "q", options: { rate: { limit: 1, perMs: 1 }, to: "s" } },
    { op: "settle", queue: "q", settle: [{ token: "t", action: "fail", error: "e" }] },
    {
      op: "complete",
      queue: "q",
      token: "t",
      then: { keys: [{ type: "delete", key: "k" }], jobs: [{ queue: "q", body: 1 }] },
    },
    { op: "schedule-set", name: "s", options: { queue: "q", cron: "@daily" } },
  ];
  const junk: unknown[] = [undefined, null, -1, 0.5, "", "constructor", [], [null], {}, {
    toString: 1,
  }];
  let refused = 0;
  for (let round = 0; round < 2_000; round++) {
    const text = JSON.stringify(
      requests[round % requests.length],
      (_, value) => random.next() < 0.1 ? structuredClone(sample(random, junk, 1)[0]) : value,
    );
    try {
      for (const { name = "" } of needsOfQueueRequest(parseQueueRequest(JSON.parse(text ?? "0")))) {
        assertEquals(typeof name, "string");
      }
    } catch (error) {
      assert(error instanceof ClusterError && error.code === "BAD_REQUEST", `${text}: ${error}`);
      refused++;
    }
  }
  assert(refused > 500 && refused < 1_500);
});

Deno.test("rows count their real size in a snapshot, so that its chunks are full", () => {
  const catalog = new Catalog(new Blobs());
  catalog.record.epochs = [["epoch", 1]];
  for (let at = 0; at < 600; at++) catalog.requests.rows.set([at, 0, at % 11, 10 ** (at % 16)]);
  const items = [...captureCatalog("queues", catalog).items];
  assertEquals(
    items.map(({ bytes }) => bytes),
    items.map(({ item }) => JSON.stringify(item).length),
  );
});
