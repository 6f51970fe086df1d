import { setImmediate } from "node:timers";
import { assertEquals } from "@std/assert";
import { ParseScheduler, ReadScheduler } from "../../../lib/base/io/read_scheduler.ts";
import { LoopYielder } from "../../../lib/base/io/loop_yielder.ts";
import { SystemClock } from "../../../lib/base/io/clock_and_entropy.ts";
import { COSTLY_BURST_MS, COSTLY_SHARE } from "../../../lib/base/io/tcp_limits.ts";
import { HeldTime } from "../../support/held_time.ts";

/** Milliseconds of turns one after the other past which all sockets are looked at. */
const LOOK_MS = 8;

/** A turn of the event loop. */
async function turn(): Promise<void> {
  await new Promise<void>((resolve) => void setImmediate(resolve));
}

Deno.test("yields are immediate for a while, and then wait for a socket poll", async () => {
  using time = new HeldTime();
  const turns = new LoopYielder();
  const taken: string[] = [];
  turns.next(() => taken.push("first"));
  time.pass(LOOK_MS - 0.1);
  turns.next(() => taken.push("second"));
  await turn();
  assertEquals([taken.splice(0), time.due], [["first", "second"], []]);
  time.pass(0.1);
  turns.next(() => taken.push("third"));
  // Whoever comes now waits as well, and for the same look.
  turns.next(() => taken.push("fourth"));
  await turn();
  assertEquals([taken, time.due], [[], [0]]);
  time.pass(0);
  assertEquals([taken.splice(0), time.due], [["third", "fourth"], []]);
  time.pass(LOOK_MS - 0.1);
  turns.next(() => taken.push("fifth"));
  assertEquals(time.due, [], "it counts from that look");
  await turn();
  time.pass(100);
  turns.looked();
  turns.next(() => taken.push("sixth"));
  await turn();
  assertEquals([taken, time.due], [["fifth", "sixth"], []], "or from one that a socket tells of");
});

Deno.test("a cancelled yield never runs, and the last cancellation ends the poll", async () => {
  using time = new HeldTime();
  const turns = new LoopYielder();
  const taken: string[] = [];
  turns.next(() => taken.push("at once"))();
  time.pass(LOOK_MS);
  const [first, second] = ["first", "second"].map((name) => turns.next(() => taken.push(name)));
  first?.();
  first?.();
  assertEquals(time.due, [0]);
  second?.();
  assertEquals(time.due, []);
  await turn();
  turns.next(() => taken.push("last"));
  time.pass(0);
  assertEquals(taken, ["last"]);
});

Deno.test("busy links read while a turn's parsing is short, and pause after a long turn", async () => {
  using time = new HeldTime();
  const turns = new ReadScheduler();
  const isFreeAfter = async (ms: number) => {
    turns.spent(ms);
    const isFree = turns.isFree;
    await turn();
    return [isFree, turns.isFree];
  };
  assertEquals(await isFreeAfter(2), [true, true]);
  assertEquals(await isFreeAfter(2.1), [false, true], "the next turn is another");
  assertEquals(await isFreeAfter(10), [false, true]);
  assertEquals(await isFreeAfter(11), [false, false]);
  time.pass(32.9);
  assertEquals(turns.isFree, false);
  time.pass(0.1);
  assertEquals(turns.isFree, true);
  // What is little adds up over several turns that nobody watched.
  assertEquals(await isFreeAfter(0.9), [true, true]);
  assertEquals(await isFreeAfter(1.2), [false, true]);
});

Deno.test("work that waits behind a long turn goes on when three times as much has passed, in order", async () => {
  using time = new HeldTime();
  const turns = new ReadScheduler();
  const order: string[] = [];
  turns.spent(20);
  for (const name of ["a", "b"]) turns.wait(() => order.push(name));
  await turn();
  assertEquals([order, time.due], [[], [60]]);
  time.pass(59.9);
  assertEquals(order, []);
  time.pass(0.1);
  assertEquals([order, turns.isFree], [["a", "b"], true]);
});

Deno.test("pieces of costly frames wait exactly for what was spent past the burst", async () => {
  using time = new HeldTime();
  const turns = new ParseScheduler(new LoopYielder());
  const order: string[] = [];
  const [first, second] = [{}, {}];
  turns.spent(COSTLY_BURST_MS, time.now);
  turns.wait(first, () => order.push("first"));
  await turn();
  assertEquals([order, time.due], [["first"], []]);
  turns.spent(1, time.now);
  turns.wait(first, () => order.push("first again"));
  turns.wait(second, () => order.push("second"));
  await turn();
  assertEquals([order, time.due], [["first"], [1 / COSTLY_SHARE]]);
  turns.leave(second);
  turns.leave(second);
  assertEquals(time.due, [1 / COSTLY_SHARE]);
  turns.leave(first);
  assertEquals(time.due, []);
  time.pass(100);
  await turn();
  assertEquals(order, ["first"]);
});

Deno.test("a timer of the machine's clock never rings early, and one that is cancelled not at all", () => {
  using time = new HeldTime();
  const clock = new SystemClock();
  const rung: number[] = [];
  for (const delay of [1.2, 3, -5]) clock.setTimer(delay, () => rung.push(delay));
  clock.setTimer(1, () => rung.push(1)).cancel();
  assertEquals([time.due, clock.now()], [[0, 2, 3], time.now]);
  time.pass(3);
  assertEquals(rung, [-5, 1.2, 3]);
  const date = Date.now();
  assertEquals(Math.abs(clock.wallTime() - date) < 1_000, true);
});
