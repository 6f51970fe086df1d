import { assert, assertEquals } from "@std/assert";
import fc from "fast-check";
import { OLDEST_EVERY, PriorityQueue } from "../../../../lib/base/core/mod.ts";

Deno.test("a priority queue agrees with a list that is searched for each take", () => {
  const step = fc.record({
    act: fc.constantFrom("add", "add", "add", "take", "take even", "delete"),
    priority: fc.constantFrom(1, 49, 50, 51, 100),
    id: fc.nat(100),
  });
  const property = fc.property(fc.array(step, { maxLength: 150, size: "max" }), (steps) => {
    const queue = new PriorityQueue<number>((item) => item);
    const list = new Map<number, number>();
    let takes = 0;
    for (const [next, { act, priority, id }] of steps.entries()) {
      if (act === "add") {
        queue.add(next, priority);
        list.set(next, priority);
      } else if (act === "delete") assertEquals(queue.delete(id), list.delete(id));
      else {
        const accepts = (item: number): boolean => act === "take" || item % 2 === 0;
        const accepted = [...list].filter(([item]) => accepts(item));
        if (accepted.length > 0 && ++takes % OLDEST_EVERY !== 0) {
          accepted.sort(([, a], [, b]) => b - a);
        }
        assertEquals(queue.take(accepts), accepted[0]?.[0]);
        list.delete(accepted[0]?.[0] ?? -1);
      }
      if (list.size === 0) takes = 0;
      assertEquals(queue.size, list.size);
    }
    assertEquals([...queue], [...list.keys()]);
  });
  fc.assert(property, { seed: 1 });
});

Deno.test("a steady supply of urgent items does not starve the others", () => {
  const queue = new PriorityQueue<number>((item) => item);
  for (const item of [-1, -2, -3]) queue.add(item, 1);
  const served: number[] = [];
  for (let item = 0; item < 3 * OLDEST_EVERY; item++) {
    queue.add(item, 100);
    served.push(queue.take() as number);
  }
  assertEquals(served.filter((item) => item < 0), [-1, -2, -3]);
  assert(served.slice(0, OLDEST_EVERY - 1).every((item) => item >= 0));
});
