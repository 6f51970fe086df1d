import { assert, assertEquals } from "@std/assert";
import {
  randomBelow,
  randomBetween,
  randomId,
  sample,
  SeededRandom,
  shuffle,
} from "../../../lib/base/core/mod.ts";

const DRAWS = 20_000;

/** How often each of `bound` numbers came. */
function counted(bound: number, draw: () => number): number[] {
  const counts = Array<number>(bound).fill(0);
  for (let count = 0; count < DRAWS; count++) counts[draw()]!++;
  return counts;
}

function assertEven(counts: readonly number[]): void {
  const expected = DRAWS / counts.length;
  for (const count of counts) assert(Math.abs(count - expected) < expected / 5, `${counts}`);
}

Deno.test("a seed's sequence never changes, so that recorded failures replay", () => {
  const random = new SeededRandom(1);
  const first = Array.from({ length: 4 }, () => Math.floor(random.next() * 1e6));
  assertEquals(first, [782272, 275327, 993692, 713276]);
  assert(new SeededRandom(2).next() !== new SeededRandom(1).next());
  assertEquals(new SeededRandom(2 ** 32 + 1).next(), new SeededRandom(1).next());
});

Deno.test("randomBelow gives uniform integers, and randomBetween stays in range", () => {
  const random = new SeededRandom(3);
  assertEven(counted(7, () => randomBelow(random, 7)));
  assertEven(counted(5, () => Math.floor(randomBetween(random, 10, 15)) - 10));
  assertEquals(randomBelow(random, 1), 0);
});

Deno.test("a shuffle keeps all items and puts each anywhere", () => {
  const random = new SeededRandom(4);
  const items = [0, 1, 2, 3, 4];
  assertEquals(shuffle(random, [...items]).toSorted(), items);
  for (const place of items) {
    assertEven(counted(5, () => shuffle(random, [...items])[place] as number));
  }
});

Deno.test("a sample holds different items, no more than there are, and leaves the rest alone", () => {
  const random = new SeededRandom(5);
  const items = [0, 1, 2, 3, 4];
  assertEven(counted(5, () => sample(random, items, 2)[1] as number));
  assertEquals(sample(random, items, 9).toSorted(), items);
  assertEquals(sample(random, items, 3).length, 3);
  assertEquals(new Set(sample(random, items, 3)).size, 3);
  assertEquals(sample(random, items, 0), []);
  assertEquals(items, [0, 1, 2, 3, 4]);
});

Deno.test("randomId gives a nonzero safe integer from two draws", () => {
  const idFrom = (...draws: number[]) => randomId({ next: () => draws.shift() as number });
  assertEquals(idFrom(0, 1 / 2 ** 32), 1);
  assertEquals(idFrom(1 / 2 ** 21, 0), 2 ** 32);
  assertEquals(idFrom(1 - 1 / 2 ** 21, 1 - 1 / 2 ** 32), Number.MAX_SAFE_INTEGER);
  assertEquals(idFrom(0, 0, 0, 2 / 2 ** 32), 2);
});
