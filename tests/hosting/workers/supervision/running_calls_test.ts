import { assert, assertEquals } from "@std/assert";
import fc from "fast-check";
import { RunningCalls } from "../../../../lib/hosting/workers/supervision/running_calls.ts";

/** From the deadline of a call to when its worker is hung. */
const HUNG_AFTER_MS = 10;

/** What happens to the calls of a worker, one thing a millisecond. */
const STEPS = fc.array(
  fc.oneof(
    fc.record({ do: fc.constant("add" as const), timeoutMs: fc.nat(50) }),
    fc.record({
      do: fc.constantFrom("remove" as const, "give up" as const),
      call: fc.nat(60),
    }),
    fc.record({ do: fc.constantFrom("expire" as const, "expire" as const, "take all" as const) }),
  ),
  { maxLength: 200 },
);

Deno.test("a worker's running calls match a simple list, and no deadline is missed", () => {
  fc.assert(fc.property(STEPS, (steps) => {
    const calls = new RunningCalls(HUNG_AFTER_MS);
    let list: { call: number; deadline: number; isAwaited: boolean }[] = [];
    const earliest = (some: typeof list) => Math.min(...some.map(({ deadline }) => deadline));
    steps.forEach((step, now) => {
      const awaited = list.filter(({ isAwaited }) => isAwaited);
      switch (step.do) {
        case "add":
          calls.add(now, now + step.timeoutMs);
          list.push({ call: now, deadline: now + step.timeoutMs, isAwaited: true });
          break;
        case "remove":
          assertEquals(calls.remove(step.call), list.some(({ call }) => call === step.call));
          list = list.filter(({ call }) => call !== step.call);
          break;
        case "give up": {
          const known = awaited.find(({ call }) => call === step.call);
          assertEquals(calls.giveUp(step.call), known !== undefined);
          if (known !== undefined) known.isAwaited = false;
          break;
        }
        case "expire": {
          const late = awaited.filter(({ deadline }) => deadline <= now);
          assertEquals(calls.expire(now), late.map(({ call }) => call));
          for (const each of late) each.isAwaited = false;
          const left = list.filter(({ isAwaited }) => isAwaited);
          assertEquals(calls.expiresAt, earliest(left));
          assertEquals(calls.hungAt, earliest(list) + HUNG_AFTER_MS);
          break;
        }
        case "take all":
          assertEquals(calls.takeAll(), awaited.map(({ call }) => call));
          list = [];
          assertEquals([calls.expiresAt, calls.hungAt], [Infinity, Infinity]);
      }
      assertEquals(calls.size, list.length);
      assertEquals(calls.latestDeadline, Math.max(...list.map(({ deadline }) => deadline)));
      assert(calls.expiresAt <= earliest(list.filter(({ isAwaited }) => isAwaited)));
      assert(calls.hungAt <= earliest(list) + HUNG_AFTER_MS);
    });
  }));
});
