import {
  type Json,
  LatencyHistogram,
  LoopLag,
  type Metric,
  type Millis,
  type Ports,
  type ProcessUsage,
  VERSION,
} from "../../base/core/mod.ts";
import { packSamples } from "../../base/wire/mod.ts";
import type { Part } from "../../base/part/mod.ts";
import { UsageMeter } from "./usage_meter.ts";

/** Whose CPU and memory a reply includes. */
export type UsageScope = "all" | "host" | "none";

/** Collects the parts' metrics, and adds those of the host, process, network and event loop. */
export class OwnNumbers {
  readonly #ports: Ports;
  readonly #startedAt: Millis;
  /** In Unix seconds. Computed once, so that clock changes do not move it. */
  readonly #startTime: number;
  readonly #lag: LoopLag;
  readonly #meter: UsageMeter;
  /** Measures only the host. It skips the process table, which is slower to read and can hang. */
  readonly #hostMeter: UsageMeter;

  /** Starts measuring. `startedAt` is the node's start, on the monotonic clock. */
  constructor(ports: Ports, startedAt: Millis) {
    const { clock } = ports;
    this.#ports = ports;
    this.#startedAt = startedAt;
    this.#startTime = Math.round(clock.wallTime() - (clock.now() - startedAt)) / 1_000;
    this.#lag = new LoopLag(clock);
    this.#meter = new UsageMeter(ports);
    this.#hostMeter = new UsageMeter(ports);
  }

  /** All current metrics, in wire form. The usage of the host and programs costs the most. */
  async answer(parts: readonly Part[], scope: UsageScope = "all"): Promise<Json> {
    const measured = await this.#measure(parts, scope);
    const usage = await ownUsage(this.#ports);
    const metrics = [...this.#own(usage), ...measured];
    for (const part of parts) metrics.push(...part.metrics?.() ?? []);
    const uptimeMs = Math.round(this.#ports.clock.now() - this.#startedAt);
    return { version: VERSION, uptimeMs, ...packSamples(metrics.map(travelling)) };
  }

  /** Stops measuring. */
  stop(): void {
    this.#lag.stop();
  }

  async #measure(parts: readonly Part[], scope: UsageScope): Promise<Metric[]> {
    if (scope === "none") return [];
    if (scope === "all") {
      const workers = new Map(parts.flatMap((part) => part.processGroups?.() ?? []));
      const wasOverdue = this.#meter.isOverdue;
      const metrics = await this.#meter.metrics(workers);
      // A reply has time to wait for only one meter. It falls back to the host's meter only if the
      // full one was already overdue, and so has returned without waiting.
      if (metrics.length > 0 || !wasOverdue) return metrics;
    }
    return await this.#hostMeter.metrics(new Map());
  }

  *#own(usage: ProcessUsage | undefined): Iterable<Metric> {
    const lagMs = this.#lag.read();
    yield ["muster_build_info", 1, { version: VERSION }];
    yield ["process_start_time_seconds", this.#startTime];
    if (lagMs !== undefined) yield ["muster_loop_lag_seconds", lagMs / 1_000];
    const { network } = this.#ports;
    const traffic = network.traffic?.();
    if (traffic !== undefined) {
      yield ["muster_link_bytes_total", traffic.receivedBytes, { direction: "in" }];
      yield ["muster_link_bytes_total", traffic.sentBytes, { direction: "out" }];
      yield ["muster_link_queue_bytes", traffic.queuedBytes];
    }
    for (const [outcome, count] of Object.entries(network.handshakes ?? {})) {
      yield ["muster_handshakes_total", count, { outcome }];
    }
    if (usage === undefined) return;
    yield ["process_resident_memory_bytes", usage.residentBytes];
    yield ["process_cpu_seconds_total", usage.cpuMs / 1_000];
  }
}

function ownUsage(ports: Ports): Promise<ProcessUsage | undefined> {
  return new Promise((resolve) => {
    if (ports.askOwnUsage === undefined) resolve(undefined);
    else ports.askOwnUsage(resolve);
  });
}

function travelling([name, value, labels]: Metric): Json[] {
  const told = value instanceof LatencyHistogram
    ? { sumMs: value.sumMs, counts: value.toJSON().map(([bucket, count]) => [bucket, count]) }
    : value;
  return labels === undefined ? [name, told] : [name, told, { ...labels }];
}
