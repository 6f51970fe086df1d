import { assertEquals } from "@std/assert";
import type { Json, Ports } from "../../../lib/base/core/mod.ts";
import { OwnNumbers } from "../../../lib/monitoring/metrics/own_numbers.ts";
import { readMemberMetrics } from "../../../lib/base/wire/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("the start time is right whenever it is first requested", async () => {
  const clock = new ManualClock();
  clock.wallTime = () => clock.time + 1_000_000;
  clock.time = 5_000;
  const numbers = new OwnNumbers({ clock, network: {} } as unknown as Ports, 2_000);
  clock.time = 9_000;
  const answer = await numbers.answer([]);
  const { uptimeMs, samples } = readMemberMetrics(answer);
  // Of what has no labels none travel.
  assertEquals((answer as { metrics: Json[] }).metrics.at(1), [
    "process_start_time_seconds",
    1_002,
  ]);
  const started = samples.find(({ name }) => name === "process_start_time_seconds");
  assertEquals([uptimeMs, started?.value], [7_000, 1_002]);
  // What the system does not tell is left out.
  const names = samples.map(({ name }) => name);
  assertEquals(names.filter((name) => /memory|cpu|link|handshakes/.test(name)), []);
  numbers.stop();
});

Deno.test("link traffic and handshake outcomes are reported where they are tracked", async () => {
  const clock = new ManualClock();
  const network = {
    traffic: () => ({ receivedBytes: 3, sentBytes: 4, queuedBytes: 5 }),
    handshakes: { done: 2, failed: 1 },
  };
  const numbers = new OwnNumbers({ clock, network } as unknown as Ports, 0);
  const { samples } = readMemberMetrics(await numbers.answer([]));
  const told = samples.filter(({ name }) => /link|handshakes/.test(name))
    .map(({ name, value, labels }) => [name, value, ...Object.values(labels)]);
  assertEquals(told, [
    ["muster_link_bytes_total", 3, "in"],
    ["muster_link_bytes_total", 4, "out"],
    ["muster_link_queue_bytes", 5],
    ["muster_handshakes_total", 2, "done"],
    ["muster_handshakes_total", 1, "failed"],
  ]);
  numbers.stop();
});
