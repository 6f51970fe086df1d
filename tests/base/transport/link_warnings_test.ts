import { assertEquals, assertMatch } from "@std/assert";
import { REJECTED_PER_SECOND } from "../../../lib/base/core/mod.ts";
import { RateLimitedWarnings } from "../../../lib/base/transport/link_warnings.ts";
import type { NodeEvent } from "../../../lib/base/wire/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { OutOfFiles } from "../../../lib/base/transport/mod.ts";

Deno.test("a few refusals a second are reported, and later how many there were", () => {
  const clock = new ManualClock();
  const told: NodeEvent[] = [];
  const complaints = new RateLimitedWarnings(clock, { emit: (event) => told.push(event) });
  for (let stranger = 0; stranger < 1_000; stranger++) {
    complaints.warn("BAD_MESSAGE", `stranger ${stranger}`);
  }
  assertEquals(told.length, REJECTED_PER_SECOND);
  clock.advance(1_000);
  complaints.warn("BAD_MESSAGE", "one");
  complaints.warn("TIMEOUT", "two");
  const before = 1_000 - REJECTED_PER_SECOND;
  assertEquals(told.slice(REJECTED_PER_SECOND), [
    {
      event: "warning",
      code: "BAD_MESSAGE",
      message: `one (${before} others before it were not shown)`,
    },
    { event: "warning", code: "TIMEOUT", message: "two" },
  ]);
});

Deno.test("running out of file descriptors is reported once a minute, and in status meanwhile", () => {
  let now = 5_000;
  const told: NodeEvent[] = [];
  const outOfFiles = new OutOfFiles({ now: () => now }, { emit: (event) => told.push(event) });
  assertEquals(outOfFiles.notes(), []);
  for (; now < 64_000; now += 100) outOfFiles.report();
  assertEquals(told.length, 1);
  assertEquals(outOfFiles.notes().length, 1);
  assertMatch(outOfFiles.notes()[0] as string, /ulimit -n/);
  now = 65_000;
  outOfFiles.report();
  assertEquals(told.length, 2);
  now += 59_999;
  assertEquals(outOfFiles.notes().length, 1);
  now += 1;
  assertEquals(outOfFiles.notes(), []);
});
