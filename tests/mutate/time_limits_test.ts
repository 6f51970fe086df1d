import { assertEquals } from "@std/assert";
import { timeLimitMs } from "../../scripts/dev/mutate/time_limits.ts";

Deno.test("tests get three times as long as without a slip for each run at once, or a minute", () => {
  const table: [atOnce: number, greenMs: number, limitMs: number][] = [
    [1, 0, 60_000],
    [1, 20_000, 60_000],
    [1, 20_001, 60_003],
    [2, 10_000, 60_000],
    [2, 100_000, 600_000],
  ];
  for (const [atOnce, greenMs, limitMs] of table) {
    assertEquals(timeLimitMs(greenMs, atOnce), limitMs, `${greenMs} ms, ${atOnce} at once`);
  }
});
