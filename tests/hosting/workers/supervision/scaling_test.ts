import { assertEquals } from "@std/assert";
import { isCrowded, Scaling } from "../../../../lib/hosting/workers/supervision/scaling.ts";

/** Workers as `calls/concurrency`, and whether one of them could not be spared. */
const CROWDS: readonly [workers: string, isCrowded: boolean][] = [
  ["0/1 0/1", false],
  ["1/1 0/1", true],
  ["1/1 0/1 0/1", false],
  ["1/1 1/1 0/1", true],
  ["2/4 0/4", false],
  ["2/4 1/4", true],
  ["0/4 2/4 2/4", false],
  ["1/4 2/4 2/4", true],
  // The smallest is the one that could go.
  ["3/6 0/2", false],
  ["3/6 1/2", true],
];

for (const [workers, isExpected] of CROWDS) {
  Deno.test(`workers with ${workers} calls can ${isExpected ? "spare none" : "spare one"}`, () => {
    const loads = workers.split(" ").map((worker) => {
      const [size = 0, concurrency = 0] = worker.split("/").map(Number);
      return { calls: { size }, concurrency };
    });
    assertEquals(isCrowded(loads), isExpected);
  });
}

Deno.test("another worker comes a second after calls began to wait, or after the last came", () => {
  const scaling = new Scaling();
  assertEquals(scaling.growAt(0), Infinity);
  scaling.noteQueue(100, 1);
  scaling.noteQueue(500, 3);
  assertEquals(scaling.growAt(0), 1_100);
  assertEquals(scaling.growAt(700), 1_700);
  scaling.noteQueue(800, 0);
  assertEquals(scaling.growAt(0), Infinity);
  scaling.noteQueue(900, 1);
  assertEquals(scaling.growAt(0), 1_900);
});

Deno.test("a worker goes a minute after all were needed", () => {
  const scaling = new Scaling();
  scaling.noteNeeded(5_000);
  assertEquals(scaling.shrinkAt, 65_000);
});
