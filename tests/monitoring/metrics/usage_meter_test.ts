/** Tests how `UsageMeter` turns fake CPU readings into counters and rates, in virtual time. */
import { assertEquals } from "@std/assert";
import type { MachineUsage } from "../../../lib/base/core/mod.ts";
import { USAGE_WAIT_MS } from "../../../lib/monitoring/metrics/limits.ts";
import { UsageMeter } from "../../../lib/monitoring/metrics/usage_meter.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("a program's CPU total includes past workers; a recent reading is reused", async () => {
  const clock = new ManualClock();
  let usage: MachineUsage;
  const meter = new UsageMeter({ clock, measureUsage: (_, callback) => callback(usage) });
  const steps = [
    // `pid` and `cpuMs` are the reading. `seconds` and `cores` are the expected total and rate.
    { at: 0, pid: 1, cpuMs: 4_000, seconds: 4, cores: undefined },
    { at: 10_000, pid: 1, cpuMs: 9_000, seconds: 9, cores: 0.5 },
    { at: 11_000, pid: 1, cpuMs: 9_900, seconds: 9, cores: 0.5 },
    { at: 20_000, pid: 2, cpuMs: 1_000, seconds: 10, cores: 0.1 },
    { at: 900_000, pid: 2, cpuMs: 2_000, seconds: 11, cores: undefined },
  ];
  for (const { at, pid, cpuMs, seconds, cores } of steps) {
    clock.advance(at);
    usage = { trees: new Map([[pid, { cpuMs, residentBytes: 1 }]]) };
    const [, total, rate] = await meter.metrics(new Map([[pid, "web"]]));
    assertEquals([total?.[1], rate?.[1]], [seconds, cores]);
    assertEquals(clock.due, []);
  }
});

Deno.test("a hung measurement delays one reply, and no second measurement starts", async () => {
  const clock = new ManualClock();
  let started = 0;
  const meter = new UsageMeter({ clock, measureUsage: () => started++ });
  const first = meter.metrics(new Map());
  clock.advance(USAGE_WAIT_MS);
  assertEquals([await first, await meter.metrics(new Map()), started], [[], [], 1]);
});

Deno.test("an exited child's CPU time counts once, and no rate exceeds the host's cores", async () => {
  const clock = new ManualClock();
  let usage: MachineUsage;
  const meter = new UsageMeter({ clock, measureUsage: (_, callback) => callback(usage) });
  const steps = [
    { tree: 900, total: 900, cores: undefined },
    // A child exits: its time is missing from the process tree until the parent reaps it.
    { tree: 100, total: 900, cores: 0 },
    { tree: 905, total: 905, cores: 1 },
    // A child is orphaned: its time leaves the process tree for good.
    { tree: 100, total: 905, cores: 0 },
    { tree: 105, total: 905, cores: 0 },
    { tree: 110, total: 910, cores: 1 },
    { tree: 210, total: 1_010, cores: 2 },
  ];
  for (const { tree, total, cores } of steps) {
    clock.advance(clock.now() + 5_000);
    const trees = new Map([[1, { cpuMs: tree * 1_000, residentBytes: 1 }]]);
    usage = { cpu: { cores: 2, busyMs: 0 }, trees };
    const metrics = await meter.metrics(new Map([[1, "web"]]));
    const [counter, rate] = metrics.filter(([name]) => name.startsWith("muster_program_cpu"));
    assertEquals([counter?.[1], rate?.[1]], [total, cores]);
  }
});
