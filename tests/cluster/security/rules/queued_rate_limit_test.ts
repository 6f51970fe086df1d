import { assertEquals } from "@std/assert";
import { QueuedRateLimit } from "../../../../lib/cluster/security/rules/mod.ts";

Deno.test("a second's burst is immediate, further requests are paced, and the rest are refused", () => {
  const turns = new QueuedRateLimit(4, 3);
  const given = Array.from({ length: 9 }, () => turns.take(0));
  assertEquals(given, [0, 0, 0, 0, 250, 500, 750, undefined, undefined]);
  // Who was sent away takes nobody's turn.
  assertEquals([turns.take(250), turns.take(250)], [750, undefined]);
  assertEquals(turns.take(60_000), 0);
});

Deno.test("the rate holds however many requests arrive", () => {
  const turns = new QueuedRateLimit(10, 32);
  const at: number[] = [];
  for (let now = 0; now < 10_000; now += 7) {
    for (let asked = 0; asked < 5; asked++) {
      const waitMs = turns.take(now);
      if (waitMs !== undefined) at.push(now + waitMs);
    }
  }
  for (let from = 1_000; from < 9_000; from += 500) {
    const inSecond = at.filter((time) => time >= from && time < from + 1_000).length;
    assertEquals(inSecond, 10, `from ${from} ms`);
  }
});
