/**
 * Tests the health flag of the PostgreSQL queue engine, with a fake database and a manual clock.
 */
import { assertEquals } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { Housekeeping } from "../../../lib/messaging/queues/postgres/housekeeping.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("the master notices when the queues' database fails and recovers", async () => {
  const clock = new ManualClock();
  let isReachable = true;
  const call = (op: string) => {
    if (!isReachable) throw new Error("connection refused");
    return op === "review" ? { now: clock.now(), nextRun: null, queues: [], schedules: [] } : [];
  };
  const context = { node: { ports: { clock }, events: { emit() {} } }, announce() {} };
  const housekeeping = new Housekeeping({ call } as never, {} as never, context as never);
  for (const isUp of [true, false, true]) {
    isReachable = isUp;
    clock.advance(clock.now() + 1_000);
    await setImmediate();
    assertEquals(housekeeping.isUp, isReachable);
  }
  housekeeping.stop();
});
