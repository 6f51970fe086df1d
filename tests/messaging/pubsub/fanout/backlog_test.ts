import { assert, assertEquals } from "@std/assert";
import { DeliveryQueue } from "../../../../lib/messaging/pubsub/delivery_queue.ts";
import {
  Backlog,
  BACKLOG_CHARACTERS,
  Batch,
  BATCH_OVERHEAD_CHARACTERS,
  CONGESTED_CHARACTERS,
  EventBudget,
  NODE_BACKLOG_CHARACTERS,
  SUBSCRIPTIONS,
} from "../../../../lib/messaging/pubsub/fanout/mod.ts";

const MIB = 2 ** 20;

/** A batch of that weight. Tests tell batches apart by their number of events. */
const batchOf = (weight: number, count = 1) =>
  new Batch("[]", count, weight - BATCH_OVERHEAD_CHARACTERS);

/** What the subscriber reads: the size of each batch, and each loss. */
function read(backlog: Backlog, limit = 20): (number | string)[] {
  const items = [];
  for (let item; items.length < limit && (item = backlog.take()) !== undefined;) {
    items.push(item instanceof Batch ? item.count : `lost ${item.lost}`);
  }
  return items;
}

Deno.test("a full backlog reports each loss at its place, and awaited events have a reserve", () => {
  const budget = new EventBudget();
  const backlog = new Backlog(budget);
  const add = (count: number, isAwaited = false) =>
    backlog.add(batchOf(BACKLOG_CHARACTERS / 2, count), isAwaited);
  assertEquals([add(1), add(2), add(3), add(4)], [true, true, false, false]);
  assertEquals([add(5, true), add(1), add(6, true), add(1)], [true, false, true, false]);
  assertEquals([backlog.accepted, backlog.lost], [14, 9]);
  assertEquals([backlog.characters, budget.characters], [32 * MIB, 32 * MIB]);
  assertEquals(read(backlog), [1, 2, "lost 7", 5, "lost 1", 6, "lost 1"]);
  assertEquals([backlog.characters, budget.sheddable, budget.awaited], [0, 0, 0]);
});

Deno.test("the reserve is a quarter of what the node has left, and congestion begins at half", () => {
  const least = NODE_BACKLOG_CHARACTERS / SUBSCRIPTIONS;
  const cases = [
    { free: 64 * MIB, reserve: 16 * MIB, congestion: CONGESTED_CHARACTERS },
    { free: 4 * MIB, reserve: MIB, congestion: MIB / 2 },
    { free: 0, reserve: least, congestion: least / 2 },
  ];
  for (const { free, reserve, congestion } of cases) {
    const holding = (weight: number) => {
      const budget = new EventBudget();
      const backlog = new Backlog(budget);
      backlog.add(batchOf(weight), true);
      budget.awaited = NODE_BACKLOG_CHARACTERS - free;
      return backlog;
    };
    assertEquals([congestion - 1, congestion].map((at) => holding(at).isCongested), [false, true]);
    assertEquals([reserve - 1, reserve].map((at) => holding(at).add(batchOf(1), true)), [
      true,
      false,
    ]);
  }
});

Deno.test("shedding drops the newest events that nobody awaits, until the reader has caught up", () => {
  const budget = new EventBudget();
  const reported: number[] = [];
  const backlog = new Backlog(budget, (count) => reported.push(count));
  const add = (count: number, isAwaited = false) => backlog.add(batchOf(1_000, count), isAwaited);
  for (const count of [9, 2, 3]) add(count, count === 2);
  assertEquals(read(backlog, 1), [9]);
  backlog.lose(10);
  for (const count of [4, 5, 6, 1]) add(count, count === 6);
  backlog.lose(20);
  for (const level of [4_000, 3_000, 2_000]) backlog.shed(level);
  assertEquals([reported, backlog.accepted, backlog.lost], [[1, 5], 24, 36]);
  assertEquals([budget.sheddable, budget.awaited], [2_000, 2_000]);
  assertEquals([read(backlog, 1), add(100)], [[2], false]);
  assertEquals(read(backlog), [3, "lost 10", 4, "lost 5", 6, "lost 121"]);
  assertEquals([add(1), add(1), add(1, true), add(1)], [true, true, true, true]);
  backlog.release();
  assertEquals([budget.characters, budget.holders.size], [0, 0]);
});

Deno.test("a node over its budget cuts the longest queues to a common level", () => {
  /** The level in MiB at which each holder is cut when they hold that many MiB. */
  const levels = (...sizes: number[]) => {
    const budget = new EventBudget();
    const cuts: (number | null)[] = sizes.map(() => null);
    for (const [at, size] of sizes.entries()) {
      budget.holders.add({ sheddable: size * MIB, shed: (level) => cuts[at] = level / MIB });
    }
    for (const size of sizes) budget.grow(size * MIB);
    return cuts;
  };
  // The limit is 128 MiB, and shedding frees 16 MiB of it.
  assertEquals(levels(100, 28), [null, null]);
  assertEquals(levels(10, 120), [null, 102]);
  assertEquals(levels(56, 80), [null, 56]);
  assertEquals(levels(60, 12, 70), [50, null, 50]);
  assertEquals(levels(70, 70), [56, 56]);
});

Deno.test("a node that cannot get below its budget sheds again only after 16 MiB more", () => {
  const budget = new EventBudget();
  let sheddings = 0;
  budget.holders.add({ sheddable: 200 * MIB, shed: () => sheddings++ });
  const counts = [200, 15, 1, -30, 15, 1].map((size) => (budget.grow(size * MIB), sheddings));
  assertEquals(counts, [1, 1, 2, 2, 2, 3]);
});

Deno.test("stopped subscribers and silent members share one budget, and a reader loses nothing", () => {
  const budget = new EventBudget();
  const batch = new Batch("[]", 1, 60_000);
  const text = "x".repeat(60_000);
  const reader = new Backlog(budget);
  const stopped: Backlog[] = [];
  let failed = 0;
  // One after another: each finds the memory taken by those before it.
  for (let n = 0; n < 200; n++) {
    const backlog = stopped[n] = new Backlog(budget);
    const member = new DeliveryQueue(budget, () => new Promise(() => {}));
    for (let sent = 0; sent < 300; sent++) {
      backlog.add(batch, sent % 10 === 0);
      if (member.hasRoom(false)) member.add(text, () => failed++);
    }
    assert(budget.sheddable < 1.2 * NODE_BACKLOG_CHARACTERS, `${budget.sheddable} with ${n}`);
    assert(budget.awaited < 1.2 * NODE_BACKLOG_CHARACTERS);
  }
  assert(failed > 0, "the senders of dropped deliveries are told");
  while (reader.characters < BACKLOG_CHARACTERS / 64) reader.add(batch, false);
  assert(reader.add(batch, true));
  assertEquals(reader.lost, 0);
  for (const [n, backlog] of stopped.entries()) {
    const positions: number[] = [];
    let at = 0;
    for (let item = backlog.take(); item !== undefined; item = backlog.take()) {
      if (item instanceof Batch) positions.push(at++);
      else at += item.lost as number;
    }
    assertEquals([at, positions.length], [300, backlog.accepted]);
    if (n === 0) assertEquals(positions.filter((at) => at % 10 === 0).length, 30, "awaited stay");
  }
  assertEquals(budget.awaited, batch.weight);
});

Deno.test("stopped subscribers that were cut back leave a reader room for a long burst", () => {
  const budget = new EventBudget();
  const batch = new Batch("[]", 1, 1_000);
  const [reader, ...stopped] = Array.from({ length: 1_000 }, () => new Backlog(budget));
  for (let sent = 0; sent < 200; sent++) for (const each of stopped) each.add(batch, false);
  while (reader!.characters < BACKLOG_CHARACTERS / 2) assert(reader!.add(batch, false));
  assertEquals(reader!.lost, 0);
});
