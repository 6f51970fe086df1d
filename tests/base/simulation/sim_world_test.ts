import { assert, assertAlmostEquals, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../lib/base/core/mod.ts";
import {
  Alarm,
  Cuts,
  DriftingClock,
  EventQueue,
  HostWorld,
  portsOf,
  SimWorld,
} from "../../support/simulation/mod.ts";
import fc from "fast-check";

function worldAt(startsAt = 0): SimWorld {
  return new SimWorld(new SeededRandom(1), {}, startsAt);
}

Deno.test("events happen in the order of their times, and what has passed happens now", () => {
  const world = worldAt(-5);
  const seen: string[] = [];
  const note = (what: string) => () => seen.push(`${what} ${world.now}`);
  world.at(3, note("third"));
  world.after(2, note("second"));
  world.at(-100, note("first"));
  world.advance(7);
  assertEquals([seen, world.now], [["first -5", "second -3"], 2]);
  world.advance(1);
  assertEquals([seen.at(-1), world.now, world.events], ["third 3", 3, 3]);
});

Deno.test("a step is one event, and none when nothing is due by its end", () => {
  const world = worldAt();
  let count = 0;
  for (const at of [1, 1, 4]) world.at(at, () => count++);
  assertEquals([world.step(3), count, world.now], [true, 1, 1]);
  assertEquals([world.step(3), count, world.now], [true, 2, 1]);
  assertEquals([world.step(3), count, world.now], [false, 2, 3]);
});

Deno.test("advanceUntil stops at the event that satisfies it, or at its limit", () => {
  const world = worldAt(10);
  let count = 0;
  for (const at of [11, 12, 13]) world.at(at, () => count++);
  assertEquals(world.advanceUntil(() => count === 0, 100), 0);
  assertEquals([world.advanceUntil(() => count === 2, 100), world.now], [2, 12]);
  assertEquals([world.advanceUntil(() => count === 9, 5), world.now, count], [undefined, 17, 3]);
});

Deno.test("an alarm rings once for the earliest time that it was set for", () => {
  const world = worldAt();
  const rung: number[] = [];
  const alarm = new Alarm(world, () => rung.push(world.now));
  for (const at of [40, 30, 10, 20]) alarm.set(at);
  world.advance(100);
  assertEquals(rung, [10]);
  assertEquals(world.events, 1, "what it was set for before is no event");
  alarm.set(50);
  world.advance(0);
  assertEquals(rung, [10, 100], "what has passed is now");
});

Deno.test("an alarm that is set again for no earlier time costs nothing", () => {
  const set: number[] = [];
  const alarm = new Alarm({ now: 0, at: (time) => set.push(time), after: () => {} }, () => {});
  for (const at of [40, 40, 50, 30, 30]) alarm.set(at);
  assertEquals(set, [40, 30]);
});

Deno.test("an alarm that was cleared does not ring, until it is set again", () => {
  const world = worldAt();
  const rung: number[] = [];
  const alarm = new Alarm(world, () => rung.push(world.now));
  alarm.set(10);
  alarm.clear();
  world.advance(20);
  assertEquals(rung, []);
  alarm.set(40);
  world.advance(40);
  assertEquals(rung, [40]);
});

Deno.test("a drifting clock converts to and from simulated time", () => {
  const clock = new DriftingClock(1_000, 1.5);
  assertEquals([clock.localTime(0), clock.localTime(100)], [1_000, 1_150]);
  assertEquals(clock.simulatedTime(1_150), 100);
  clock.jump(300);
  assertEquals([clock.localTime(100), clock.simulatedTime(1_450)], [1_450, 100]);
});

Deno.test("the timer of a process never rings before its delay has passed on its own clock", () => {
  const world = new HostWorld(new SeededRandom(3));
  for (let number = 1; number <= 20; number++) {
    const { clock } = world.boot(number);
    const start = clock.now();
    let tookMs = NaN;
    clock.setTimer(1_000, () => tookMs = clock.now() - start);
    const cancelled = clock.setTimer(500, () => tookMs = 500);
    cancelled.cancel();
    world.advance(1_001);
    assert(tookMs >= 1_000 && tookMs < 1_000.1, `${tookMs} ms`);
  }
});

Deno.test("a timer that is cancelled never rings, also when its process could not notice it yet", () => {
  let draws = 0;
  const world = new HostWorld({ next: () => (draws++, 0.5) });
  const process = world.boot(1);
  const { clock } = process;
  const rung: string[] = [];
  clock.setTimer(-5, () => rung.push("at once"));
  clock.setTimer(0, () => rung.push("at once"));
  world.advance(0.5);
  assertEquals(rung, ["at once", "at once"]);
  process.pause();
  const waiting = clock.setTimer(5, () => rung.push("never"));
  world.advance(10);
  waiting.cancel();
  process.resume();
  process.slowMs = 40;
  draws = 0;
  clock.setTimer(5, () => rung.push("never")).cancel();
  world.advance(100);
  assertEquals([rung.length, draws], [2, 0], "nor does it cost a draw");
});

Deno.test("setting the wall clock moves no timer, and a clock jump moves no date", () => {
  const world = new HostWorld(new SeededRandom(1));
  const { clock } = world.boot(1);
  const [local, date] = [clock.now(), clock.wallTime()];
  clock.setWall(-5_000);
  assertEquals([clock.now(), clock.wallTime()], [local, date - 5_000]);
  clock.jump(7_000);
  assertEquals([clock.now(), clock.wallTime()], [local + 7_000, date - 5_000]);
  world.advance(1_000);
  assertEquals(clock.wallTime(), date - 4_000);
  assertEquals(new Date(date).getUTCFullYear(), 2026, "dates are of these years");
});

Deno.test("the clocks of machines begin anywhere, and go a little too fast or too slow", () => {
  for (
    const [drawn, offset, rate] of [[0, 0, 0.9999], [0.5, 500_000, 1], [0.75, 750_000, 1.00005]]
  ) {
    const { clock } = new HostWorld({ next: () => drawn as number }).boot(1);
    assertEquals(clock.localTime(0), offset);
    assertAlmostEquals(clock.localTime(1_000) - clock.localTime(0), 1_000 * (rate as number));
  }
});

Deno.test("each process draws from a source of its own, which is the same in each run of a seed", () => {
  const draws = () => {
    const world = new HostWorld(new SeededRandom(1));
    return [world.boot(1), world.boot(2)].map((process) => portsOf(process).random.next());
  };
  const [first, second] = draws();
  assertEquals(draws(), [first, second]);
  assert(first !== second);
});

Deno.test("ids grow and ports are new", () => {
  const world = new HostWorld(new SeededRandom(1));
  const ids = Array.from({ length: 20 }, () => world.nextId());
  assertEquals(ids.toSorted(), ids);
  const form = /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;
  assertEquals(ids.filter((id) => !form.test(id)), []);
  assertEquals(new Set([world.nextPort(), world.nextPort(), world.nextPort()]).size, 3);
});

Deno.test("events come by time, and those of one time in the order of their adding", () => {
  fc.assert(fc.property(fc.array(fc.nat(20)), (times) => {
    const queue = new EventQueue<number>();
    times.forEach((at, index) => queue.add(at, index));
    const expected = times.map((at, index) => ({ at, index }))
      .sort((a, b) => a.at - b.at || a.index - b.index).map(({ index }) => index);
    const taken = times.map(() => queue.take()?.event);
    assertEquals(taken, expected);
    assertEquals([queue.take(), queue.nextAt, queue.size], [undefined, Infinity, 0]);
  }));
});

Deno.test("cuts: parts do not reach each other, single directions stay cut, healing mends all", () => {
  const cuts = new Cuts();
  const reach = () =>
    [[1, 2], [1, 3], [3, 1], [3, 4], [1, 5]].map(([a, b]) =>
      cuts.reaches(a as number, b as number)
    );
  assertEquals(reach(), [true, true, true, true, true]);
  cuts.partition([[1, 2], [3, 4]]);
  assertEquals(reach(), [true, false, false, true, true], "5 is in no part");
  cuts.heal();
  assertEquals(reach(), [true, true, true, true, true]);
  cuts.partition([[1, 2], [3, 4]]);
  cuts.cut(1, 2);
  cuts.unite();
  assertEquals(reach(), [false, true, true, true, true]);
  assert(cuts.reaches(2, 1), "the other direction");
  cuts.heal();
  assertEquals(reach(), [true, true, true, true, true]);
});

Deno.test("cuts: a packet is never both refused and delivered", () => {
  const cuts = new Cuts();
  // Whether a reaches b, and whether it is refused there.
  const told = (a: number, b: number) => [cuts.reaches(a, b), cuts.refuses(a, b)];
  assertEquals(told(1, 2), [true, false]);
  cuts.refuse(1, 2);
  assertEquals([told(1, 2), told(2, 1)], [[false, true], [true, false]]);
  cuts.mend(1, 2);
  assertEquals(told(1, 2), [true, false]);
  cuts.cut(1, 2);
  assertEquals(told(1, 2), [false, false], "what was refused once is silent now");
  cuts.heal();
  cuts.partition([[1], [2, 3]], true);
  assertEquals([told(1, 2), told(2, 3), told(1, 4)], [[false, true], [true, false], [true, false]]);
  cuts.partition([[1], [2]]);
  assertEquals([told(1, 2), told(1, 3)], [[false, false], [true, false]], "a silent one follows");
  cuts.partition([[1], [2]], true);
  cuts.unite();
  cuts.cut(1, 2);
  assertEquals(told(1, 2), [false, false]);
  cuts.refuse(1, 2);
  cuts.heal();
  cuts.cut(1, 2);
  assertEquals(told(1, 2), [false, false]);
});
