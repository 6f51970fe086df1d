import { assertEquals } from "@std/assert";
import { endHere, ServedCall, ServiceCounts } from "../../../lib/base/rpc/mod.ts";
import { IncomingCall } from "../../../lib/base/rpc/incoming_call.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** A call that came at 7 s and may take half a second, and what is counted of its service. */
function incoming() {
  const clock = new ManualClock();
  clock.time = 7_000;
  const counts = new ServiceCounts();
  const call = new IncomingCall(1, "s", 20, 500);
  call.context = new ServedCall("s", "n", 7_500, null);
  return { clock, counts, call };
}

Deno.test("a call is counted once, from when a local service takes it", () => {
  const { clock, counts, call } = incoming();
  call.begin();
  assertEquals(counts.underWay, 0, "nobody has taken it");
  call.counts = counts;
  for (let time = 0; time < 2; time++) call.begin();
  assertEquals([counts.underWay, call.cameAt], [1, 7_000]);
  clock.time += 30;
  for (let time = 0; time < 2; time++) call.end(clock);
  assertEquals([counts.underWay, counts.replies, counts.latency.sumMs], [0, 1, 30]);
});

Deno.test("a call that failed here, and goes on elsewhere, is counted anew when it comes back", () => {
  const { clock, counts, call } = incoming();
  for (const time of [1, 2]) {
    call.counts = counts;
    call.begin();
    assertEquals(counts.underWay, 1);
    clock.time += 10;
    endHere(call, clock, "OVERLOADED");
    assertEquals([counts.underWay, counts.failures], [0, { OVERLOADED: time }]);
  }
  endHere({ isUnstarted: true, counts }, clock, "OVERLOADED");
  assertEquals(counts.failures, { OVERLOADED: 2 }, "that was no call of another's");
});

Deno.test("only the first of simultaneous calls is timed, also when another ends before it", () => {
  const { clock, counts, call } = incoming();
  const quick = new IncomingCall(2, "s", 20, 500);
  quick.context = call.context;
  call.counts = quick.counts = counts;
  call.begin();
  quick.end(clock);
  assertEquals(counts.latency.upTo(Infinity), 0);
  clock.time += 30;
  call.end(clock);
  assertEquals([counts.latency.upTo(Infinity), counts.latency.sumMs], [1, 30]);
});
