import { assertEquals, assertThrows } from "@std/assert";
import { SpaceWatch } from "../../../lib/cluster/consensus/space_watch.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { idOf, recordOf } from "../membership/swim/records.ts";

Deno.test("a replica with 1,000 services announces that its disk is full", () => {
  const services = Array.from({ length: 1_000 }, (_, at) => `service-${at}`);
  const steps: unknown[] = [];
  const context = {
    id: idOf(1),
    ports: { clock: new ManualClock() },
    events: { emit() {} },
    store: { isDurable: true, blobs: { room: () => 0 } },
  };
  const membership = { member: () => recordOf(1, { services }), step: steps.push.bind(steps) };
  const raft = { onApplied: { subscribe() {} }, machine: { bytes: 0 }, reclaimSpace() {} };
  const watch = new SpaceWatch(context as never, membership as never, raft as never);
  watch.check(0, []);
  watch.stop();
  assertEquals(steps, [{ type: "describe", tags: { "muster.full": "disk" } }]);
});

Deno.test("free space is measured after each megabyte of new blobs, also while others are saved", () => {
  let room = 9e6;
  const blobs = { unsavedBytes: 7e6 };
  const context = {
    id: idOf(1),
    ports: { clock: new ManualClock() },
    events: { emit() {} },
    store: { isDurable: true, blobs: { room: () => room } },
  };
  const membership = { member: () => recordOf(1), step() {} };
  const raft = { onApplied: { subscribe() {} }, machine: { bytes: 0, blobs }, reclaimSpace() {} };
  const watch = new SpaceWatch(context as never, membership as never, raft as never);
  watch.check(1, [idOf(1)]);
  [room, blobs.unsavedBytes] = [7e6, 6e6];
  watch.check(1, [idOf(1)]);
  blobs.unsavedBytes += 2e6;
  assertThrows(() => watch.check(1, [idOf(1)]), Error, "nearly full");
});
