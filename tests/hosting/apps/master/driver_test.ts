import { assert, assertEquals } from "@std/assert";
import { dueInTick } from "../../../../lib/hosting/apps/master/driver.ts";
import { APPS, APPS_PER_TICK } from "../../../../lib/hosting/apps/limits.ts";
import type { AppRecord } from "../../../../lib/hosting/apps/records.ts";

function quiet(count: number): AppRecord[] {
  return Array.from({ length: count }, (_, at) => ({ name: `app-${at}`, rollouts: [] }) as never);
}

Deno.test("quiet applications take turns only when they are many, and none is left out", () => {
  assertEquals(dueInTick(quiet(APPS_PER_TICK), 7).length, APPS_PER_TICK);
  const ticks = [7, 8, 9, 10, 11].map((tick) => dueInTick(quiet(APPS), tick));
  assert(ticks.every(({ length }) => length <= APPS_PER_TICK));
  assertEquals(new Set(ticks.flat()).size, APPS);
});

Deno.test("an application with a standby is due in every tick", () => {
  const records = [...quiet(APPS - 1), { name: "shop", rollouts: [], standby: {} } as never];
  for (const tick of [0, 1, 2, 3, 4]) assert(dueInTick(records, tick).includes("shop"));
});
