import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { randomBelow, SeededRandom, shuffle } from "../../../../lib/base/core/mod.ts";
import { type Keyed, OrderedKeys } from "../../../../lib/cluster/state/store/ordered_keys.ts";

/** Enough for several chunks. */
const KEYS = Array.from({ length: 2_000 }, (_, at) => ({ key: String(at).padStart(4, "0") }));

function keysFrom(ordered: OrderedKeys<Keyed>, from: string, isExclusive = false): string[] {
  return [...ordered.from(from, isExclusive)].map(({ key }) => key);
}

for (const order of ["in order", "backwards", "in any order"] as const) {
  Deno.test(`keys that come and go ${order} are listed in order, from any place`, () => {
    const ordered = new OrderedKeys<Keyed>();
    const coming = order === "in order"
      ? KEYS
      : order === "backwards"
      ? KEYS.toReversed()
      : shuffle(new SeededRandom(1), [...KEYS]);
    for (const item of coming) ordered.set(item);
    let left = KEYS.map(({ key }) => key);
    for (const gone of [[], coming.slice(0, 700), coming.slice(700, 1_999), coming.slice(-1)]) {
      for (const { key } of gone) ordered.delete(key);
      left = left.filter((key) => !gone.some((item) => item.key === key));
      assertEquals(keysFrom(ordered, ""), left);
      for (const from of ["0511", "0512", "0512x", "1024", "1999", "9"]) {
        assertEquals(keysFrom(ordered, from), left.filter((key) => key >= from));
        assertEquals(keysFrom(ordered, from, true), left.filter((key) => key > from));
      }
    }
  });
}

Deno.test("ordered keys agree with a Map, wherever the previous operation left the cursor", () => {
  const random = new SeededRandom(1);
  const ordered = new OrderedKeys<Keyed>();
  const model = new Map<string, Keyed>();
  for (let run = 0; run < 200; run++) {
    const [operation, stride] = [randomBelow(random, 3), randomBelow(random, 4) - 1];
    let at = randomBelow(random, KEYS.length);
    for (let left = 2 ** randomBelow(random, 12); left > 0; left--, at += stride) {
      const { key } = KEYS.at(at % KEYS.length) as Keyed;
      if (operation === 0) assertStrictEquals(ordered.get(key), model.get(key));
      else if (operation === 1) {
        ordered.delete(key);
        model.delete(key);
      } else {
        const item = { key };
        assertStrictEquals(ordered.set(item), model.get(key));
        model.set(key, item);
      }
    }
    assertEquals(keysFrom(ordered, "").join(), [...model.keys()].sort().join());
  }
});

Deno.test("consecutive keys are looked up and deleted without a search", () => {
  let reads = 0;
  const ordered = new OrderedKeys<Keyed>();
  for (const { key } of KEYS) {
    ordered.set({
      get key() {
        reads++;
        return key;
      },
    });
  }
  reads = 0;
  for (const { key } of KEYS) ordered.get(key);
  for (const { key } of KEYS) ordered.delete(key);
  assert(reads < 4 * KEYS.length, `${reads} comparisons for ${KEYS.length} keys`);
  assertEquals(keysFrom(ordered, ""), []);
});
