import { assertEquals } from "@std/assert";
import { CallsAhead } from "../../../lib/messaging/client/serving/calls_ahead.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("after a blocking handler, waiting calls keep their order, and a recall is read", async () => {
  for (const isRecalled of [false, true]) {
    const clock = new ManualClock();
    const events: string[] = [];
    const ahead = new CallsAhead(clock, () => true, (ids) => events.push(`returned ${ids}`));
    const add = (id: number) => ahead.add(id, () => events.push(`started ${id}`));
    add(1);
    clock.advance(100);
    await Promise.resolve();
    add(2);
    if (isRecalled) ahead.recall();
    clock.advance(110);
    await Promise.resolve();
    assertEquals(events, [isRecalled ? "returned 1,2" : "started 1"]);
  }
});
