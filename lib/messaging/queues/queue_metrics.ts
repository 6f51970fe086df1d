import type { Metric } from "../../base/core/mod.ts";
import type { QueueInfo, ScheduleInfo } from "./protocol/mod.ts";

/** Bytes of all queues' metrics: half of the message that carries a member's metrics. */
const METRICS_BYTES = 524_288;

/** As many metrics as fit: what is blocked, then the fullest queues, then the rest. */
export function* queueMetrics(
  queues: readonly QueueInfo[],
  schedules: readonly ScheduleInfo[],
): Iterable<Metric> {
  const blocked = [
    ...queues.filter(({ options }) => options.to !== null).map((
      { name, problem },
    ): Metric => ["muster_queue_blocked", Number(problem !== undefined), { queue: name }]),
    ...schedules.map((
      { name, problem },
    ): Metric => ["muster_schedule_blocked", Number(problem !== undefined), { schedule: name }]),
  ];
  const groups = [
    ...blocked.filter(([, value]) => value === 1).map((metric) => [metric]),
    ...queues.toSorted((a, b) => depthOf(b) - depthOf(a)).map(metricsOf),
    ...blocked.filter(([, value]) => value === 0).map((metric) => [metric]),
  ];
  let bytes = 0;
  for (const group of groups) {
    const metrics = [...group];
    bytes += JSON.stringify(metrics).length;
    if (bytes > METRICS_BYTES) return;
    yield* metrics;
  }
}

function depthOf({ counts: { ready, delayed, waiting = 0, running, dead } }: QueueInfo): number {
  return ready + delayed + waiting + running + dead;
}

function* metricsOf(info: QueueInfo): Iterable<Metric> {
  const { name: queue, counts: { done, ...counts }, totals, options, bytes } = info;
  for (const [state, count] of Object.entries({ waiting: 0, ...counts })) {
    yield ["muster_queue_jobs", count, { queue, state }];
  }
  for (const [event, count] of Object.entries({ ...totals, done })) {
    yield ["muster_queue_events_total", count, { queue, event }];
  }
  const usage = Math.max(depthOf(info) / options.maxJobs, bytes / options.maxBytes);
  yield ["muster_queue_usage_ratio", usage, { queue }];
  yield ["muster_queue_oldest_age_seconds", info.oldestAgeMs / 1_000, { queue }];
  yield ["muster_queue_bytes", bytes, { queue }];
  if (info.historyBytes) yield ["muster_queue_history_bytes", info.historyBytes, { queue }];
  yield ["muster_queue_consumers", info.consumers, { queue }];
  yield ["muster_queue_paused", Number(info.paused), { queue }];
}
