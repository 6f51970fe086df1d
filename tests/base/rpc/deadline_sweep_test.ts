import { assertEquals } from "@std/assert";
import { DeadlineSweep, type Swept } from "../../../lib/base/rpc/deadline_sweep.ts";
import { SWEPT_CALLS_PER_MS } from "../../../lib/base/rpc/limits.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** The calls of one link, by their deadlines. */
class Calls implements Swept {
  deadlines: number[];
  size: number;

  constructor(...deadlines: number[]) {
    this.deadlines = deadlines;
    this.size = deadlines.length;
  }
}

function sweeping() {
  const clock = new ManualClock();
  clock.time = 1_000;
  let timers = 0;
  const setTimer = clock.setTimer.bind(clock);
  clock.setTimer = (delay, callback) => {
    timers++;
    return setTimer(delay, callback);
  };
  const expired: number[] = [];
  const sweep = new DeadlineSweep<Calls>(clock, (calls, now) => {
    expired.push(...calls.deadlines.filter((deadline) => deadline <= now));
    calls.deadlines = calls.deadlines.filter((deadline) => deadline > now);
    return Math.min(Infinity, ...calls.deadlines);
  });
  const watch = (calls: Calls) => {
    for (const deadline of calls.deadlines) sweep.watch(calls, deadline);
  };
  return { clock, sweep, expired, watch, timers: () => timers };
}

Deno.test("many calls of one deadline need one timer, and an earlier deadline takes its place", () => {
  const { clock, watch, timers } = sweeping();
  watch(new Calls(1_500, 1_500, 1_700, 1_500));
  watch(new Calls(1_500));
  assertEquals([timers(), clock.due], [1, [1_500]]);
  watch(new Calls(1_400));
  assertEquals([timers(), clock.due], [2, [1_400]]);
});

Deno.test("a link whose calls have all ended is forgotten, and looked at again with its next call", () => {
  const { clock, sweep, expired, watch } = sweeping();
  const calls = new Calls(1_100);
  for (const deadline of [1_100, 1_300]) {
    calls.deadlines = [deadline];
    watch(calls);
    assertEquals([...sweep.watched], [calls]);
    clock.advance(deadline);
    assertEquals([expired.at(-1), [...sweep.watched], clock.due], [deadline, [], []]);
  }
  calls.deadlines = [1_400];
  watch(calls);
  sweep.forget(calls);
  clock.advance(1_400);
  assertEquals(expired, [1_100, 1_300], "its link is over");
});

Deno.test("the more calls a sweep looks at, the longer the next one waits", () => {
  const { clock, expired, watch } = sweeping();
  const calls = new Calls(1_100, 1_101, 1_200);
  calls.size = 5 * SWEPT_CALLS_PER_MS;
  watch(calls);
  clock.advance(1_100);
  assertEquals([expired, clock.due], [[1_100], [1_105]]);
  clock.advance(1_105);
  assertEquals([expired, clock.due], [[1_100, 1_101], [1_200]]);
});

Deno.test("after it was stopped a sweep sets no timer, whatever comes", () => {
  const { clock, sweep, watch } = sweeping();
  watch(new Calls(1_500));
  sweep.stop();
  watch(new Calls(1_400));
  assertEquals(clock.due, []);
});
