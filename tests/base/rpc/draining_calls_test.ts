import { assertEquals } from "@std/assert";
import { DrainingCalls } from "../../../lib/base/rpc/mod.ts";

/** Whether a node that leaves has nothing more to wait for. */
async function hasEnded(calls: DrainingCalls): Promise<boolean> {
  return await Promise.race([calls.ended.then(() => true), Promise.resolve().then(() => false)]);
}

Deno.test("a node that leaves waits for the calls that were under way, and for no others", async () => {
  const calls = new DrainingCalls();
  const [first, second, other] = [{}, {}, {}];
  assertEquals([calls.isLeaving, calls.size, calls.has(first)], [false, 0, false]);
  calls.begin([first, second]);
  assertEquals([calls.isLeaving, calls.size], [true, 2]);
  assertEquals([calls.has(first), calls.has(other)], [true, false]);
  for (const ended of [other, first, first]) calls.over(ended);
  assertEquals([calls.size, calls.has(first), await hasEnded(calls)], [1, false, false]);
  calls.over(second);
  assertEquals([calls.size, await hasEnded(calls)], [0, true]);
});

Deno.test("without a call under way a node that leaves waits for nothing", async () => {
  const calls = new DrainingCalls();
  calls.begin([]);
  assertEquals(await hasEnded(calls), true);
});

Deno.test("a leave after a cancelled leave drains again", async () => {
  const calls = new DrainingCalls();
  const call = {};
  calls.begin([]);
  calls.stay();
  assertEquals([calls.isLeaving, calls.has(call)], [false, false]);
  calls.over(call);
  calls.begin([call]);
  assertEquals(await hasEnded(calls), false);
  calls.over(call);
  assertEquals(await hasEnded(calls), true);
});
