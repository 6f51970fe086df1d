import { assertEquals } from "@std/assert";
import type { LatencyHistogram } from "../../../lib/base/core/mod.ts";
import { ServiceCounts } from "../../../lib/base/rpc/service_counts.ts";
import { ServiceStats } from "../../../lib/cluster/services/service_stats.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** The numbers of a node that served those services: how often well, and how often not. */
function metricsOf(served: [service: string, replies: number, failures: number][]) {
  const clock = new ManualClock();
  const counted = served.map(([service, replies, failures]) => {
    const counts = new ServiceCounts();
    for (let call = 0; call < replies; call++) counts.replied(0);
    for (let call = 0; call < failures; call++) counts.failed(0, "TIMEOUT");
    counts.latency.add(replies);
    return [service, counts, { running: 1, waiting: 2 }];
  });
  const stats = new ServiceStats(
    clock,
    { counted: () => counted } as never,
    { stats: () => [] } as never,
  );
  const all = [...stats.metrics()];
  return (name: string) =>
    all.filter(([each]) => each === name)
      .map(([, value, labels]) => [Object.values(labels ?? {}).join(" "), value]);
}

Deno.test("calls are counted by service and outcome, and calls in flight in total", () => {
  const of = metricsOf([["greet", 20, 10], ["bye", 10, 0]]);
  assertEquals(of("muster_calls_total"), [["greet ok", 20], ["greet TIMEOUT", 10], ["bye ok", 10]]);
  assertEquals(of("muster_calls_per_second"), [["ok", 3], ["failed", 1]]);
  assertEquals(of("muster_calls_in_flight"), [["running", 2], ["waiting", 4]]);
});

Deno.test("the first services have numbers of their own, and the later ones share theirs", () => {
  const many = Array.from({ length: 67 }, (_, at): [string, number, number] => [`s${at}`, at, 1]);
  const of = metricsOf(many);
  const calls = of("muster_calls_total");
  assertEquals(calls.filter(([name]) => String(name).endsWith(" ok")).length, 65);
  assertEquals(calls.slice(-2), [["other ok", 64 + 65 + 66], ["other TIMEOUT", 3]]);
  const [name, times] = of("muster_call_seconds").at(-1) ?? [];
  assertEquals([name, (times as LatencyHistogram).upTo(Infinity)], ["other", 3]);
  assertEquals((times as LatencyHistogram).sumMs, 64 + 65 + 66);
});

Deno.test("a service is named in the place of one that has been gone for an hour", () => {
  const clock = new ManualClock();
  let offered: string[] = [];
  const load = { running: 0, waiting: 0 };
  const registry = { counted: () => offered.map((name) => [name, new ServiceCounts(), load]) };
  const stats = new ServiceStats(clock, registry as never, { stats: () => [] } as never);
  const named = () => {
    const calls = [...stats.metrics()].filter(([name]) => name === "muster_calls_total");
    return calls.map(([, , labels]) => labels?.["service"]);
  };
  offered = Array.from({ length: 64 }, (_, at) => `s${at}`);
  assertEquals(named(), offered);
  clock.time = 1_000;
  offered = ["s0", "new"];
  assertEquals(named(), ["s0", "other"]);
  clock.time = 3_600_000;
  assertEquals(named(), ["s0", "new"]);
  offered = ["s0", "s1"];
  assertEquals(named(), offered, "the others have lost theirs one by one");
});
