import { assert, assertEquals } from "@std/assert";
import { type Json, type Metric, type Ports, VERSION } from "../../../lib/base/core/mod.ts";
import { USAGE_WAIT_MS } from "../../../lib/monitoring/metrics/limits.ts";
import { METRICS_SERVICE, MetricsService } from "../../../lib/monitoring/metrics/mod.ts";
import { readMemberMetrics } from "../../../lib/base/wire/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

function serviceOf(clock: ManualClock, ...metrics: Metric[]): MetricsService {
  const ports: Pick<Ports, "clock" | "network" | "askOwnUsage"> = {
    clock,
    network: {} as Ports["network"],
    askOwnUsage: (told) => told({ residentBytes: 5_000, cpuMs: 250 }),
  };
  const counting = { name: "counting", metrics: () => metrics };
  return new MetricsService(ports as Ports, () => [counting, { name: "silent" }]);
}

async function ask(service: MetricsService, body: Json = null): Promise<Map<string, unknown>> {
  const answer = await service.services[METRICS_SERVICE]?.serve(body, undefined as never);
  return new Map(readMemberMetrics(answer).samples.map(({ name, value }) => [name, value]));
}

Deno.test("a node sets no metrics timer until it is asked", async () => {
  const clock = new ManualClock();
  const service = serviceOf(clock, ["muster_term", 4]);
  assertEquals(clock.due, []);
  const told = await ask(service);
  assertEquals([told.get("muster_term"), told.get("process_cpu_seconds_total")], [4, 0.25]);
  assertEquals(clock.due, [1_000]);
  service.stop();
  assertEquals(clock.due, []);
});

Deno.test("a node does not read its process usage until it is asked", async () => {
  const clock = new ManualClock();
  let asked = 0;
  const ports = { clock, askOwnUsage: () => asked++ } as unknown as Ports;
  const service = new MetricsService(ports, () => []);
  await service.preload();
  assertEquals([clock.due, asked], [[], 0]);
  service.stop();
});

Deno.test("uptime counts from the node's start, not from the first request", async () => {
  const clock = new ManualClock();
  clock.time = 2_000;
  const service = serviceOf(clock);
  clock.time = 9_000;
  const answer = await service.services[METRICS_SERVICE]?.serve(null, undefined as never);
  const { uptimeMs, samples } = readMemberMetrics(answer);
  // The version stands in a label: the number says nothing.
  const built = samples.find(({ name }) => name === "muster_build_info");
  assertEquals([uptimeMs, built?.value, built?.labels], [7_000, 1, { version: VERSION }]);
  service.stop();
});

Deno.test("the lag of the event loop is the largest of ten seconds, and is not known at first", async () => {
  const clock = new ManualClock();
  const service = serviceOf(clock);
  const lag = async () => (await ask(service)).get("muster_loop_lag_seconds");
  assertEquals(await lag(), undefined);
  clock.advance(1_300);
  assertEquals(await lag(), 0.3);
  clock.advance(2_300);
  assertEquals(await lag(), 0.3);
  // Who asks comes before the timer that is late.
  clock.time = 4_000;
  assertEquals(await lag(), 0.7);
  for (let second = 0; second < 11; second++) clock.advance((clock.due[0] ?? 0) + 10);
  assertEquals(await lag(), 0.01);
  service.stop();
});

Deno.test("a node that has stopped measures no more, also when it is asked late", async () => {
  const clock = new ManualClock();
  const service = serviceOf(clock);
  service.stop();
  assert((await ask(service)).has("muster_build_info"));
  assertEquals(clock.due, []);
});

Deno.test("the host is measured alone on request, and while the process table hangs", async () => {
  const clock = new ManualClock();
  let tableReads = 0;
  const measureUsage: Ports["measureUsage"] = (leaders, told) => {
    if (leaders.length > 0) tableReads++;
    else told({ memory: { bytes: 8, availableBytes: 1 }, trees: new Map() });
  };
  const ports = { clock, network: {}, measureUsage } as unknown as Ports;
  const service = new MetricsService(
    ports,
    () => [{ name: "workers", processGroups: () => [[1, "web"]] }],
  );
  const memory = async (body: Json) => (await ask(service, body)).get("muster_host_memory_bytes");
  assertEquals([await memory({ usage: "host" }), tableReads], [8, 0]);
  const delayed = memory(null);
  clock.advance(USAGE_WAIT_MS);
  await delayed;
  assertEquals([await memory(null), await memory({ usage: "host" }), tableReads], [8, 8, 1]);
  service.stop();
});
