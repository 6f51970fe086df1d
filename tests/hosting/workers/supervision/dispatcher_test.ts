import { assert, assertEquals } from "@std/assert";
import fc from "fast-check";
import { CallQueue } from "../../../../lib/hosting/workers/supervision/dispatcher.ts";
import { collectGarbage } from "../../../support/collect_garbage.ts";

/** What is done to a queue, and to a list that does the same slowly. */
const STEPS = fc.array(
  fc.oneof(
    fc.record({ do: fc.constant("add" as const), timeoutMs: fc.nat(50) }),
    fc.record({ do: fc.constantFrom("take" as const, "expire" as const) }),
    fc.record({ do: fc.constant("remove" as const), call: fc.nat(60) }),
  ),
  { maxLength: 200 },
);

Deno.test("the call queue matches a simple list, and knows the earliest deadline", () => {
  fc.assert(fc.property(STEPS, (steps) => {
    const queue = new CallQueue();
    let list: { call: number; deadline: number }[] = [];
    steps.forEach((step, now) => {
      switch (step.do) {
        case "add":
          queue.add(now, now + step.timeoutMs);
          list.push({ call: now, deadline: now + step.timeoutMs });
          break;
        case "take":
          assertEquals(queue.take(), list.shift());
          break;
        case "remove":
          assertEquals(queue.remove(step.call), list.some(({ call }) => call === step.call));
          list = list.filter(({ call }) => call !== step.call);
          break;
        case "expire": {
          const expired = list.filter(({ deadline }) => deadline <= now).map(({ call }) => call);
          assertEquals(queue.expire(now), expired);
          list = list.filter(({ deadline }) => deadline > now);
          assertEquals(queue.earliest, Math.min(...list.map(({ deadline }) => deadline)));
        }
      }
      assertEquals(queue.size, list.length);
      assertEquals(queue.earliest <= Math.min(...list.map(({ deadline }) => deadline)), true);
    });
    assertEquals(queue.takeAll(), list.map(({ call }) => call));
    assertEquals(queue.take(), undefined);
  }));
});

Deno.test("a queue whose calls are only removed, never taken, does not grow", async () => {
  const heapBytes = async () => (await collectGarbage(), Deno.memoryUsage().heapUsed);
  const queue = new CallQueue();
  const before = await heapBytes();
  for (let call = 0; call < 500_000; call++) {
    queue.add(call, 1, "service");
    queue.remove(call - 4);
  }
  const grown = await heapBytes() - before;
  assert(grown < 10_000_000, `it grew by ${grown} bytes`);
  assertEquals(queue.take()?.call, 499_996);
});
