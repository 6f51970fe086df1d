import type { Millis } from "../../../base/core/mod.ts";
import type { MemberMetrics } from "../../../base/wire/mod.ts";

/** A queue's load. */
export interface QueueNumbers {
  /** Its name. */
  readonly name: string;
  /** Whether deliveries are stopped. */
  readonly paused: boolean;
  /** Jobs that are due. */
  readonly ready: number;
  /** Jobs that are not due yet. */
  readonly delayed: number;
  /** Jobs that are parked until a time, a signal or their children. */
  readonly waiting: number;
  /** Jobs that consumers hold. */
  readonly running: number;
  /** Jobs that were given up. */
  readonly dead: number;
  /** The longest wait among the jobs that are next in line. */
  readonly oldestAgeMs: Millis;
  /** Open consumers. */
  readonly consumers: number;
  /** Jobs enqueued per second; `null` at the first reading from a master. */
  readonly putsPerSecond: number | null;
  /** Jobs finished per second, likewise. */
  readonly donePerSecond: number | null;
}

const PREFIX = "muster_queue_";

/** The queues in the master's metrics, the fullest first, with rates since an earlier reading. */
export function queueNumbers(now?: MemberMetrics, before?: MemberMetrics): QueueNumbers[] {
  const earlier = byQueue(before);
  const elapsedMs = (now?.uptimeMs ?? 0) - (before?.uptimeMs ?? 0);
  return Array.from(byQueue(now), ([name, values]) => {
    const value = (key: string): number => values.get(key) ?? 0;
    const rate = (event: string): number | null => {
      const last = earlier.get(name)?.get(event);
      if (last === undefined || elapsedMs <= 0) return null;
      return Math.max(0, value(event) - last) * 1_000 / elapsedMs;
    };
    return {
      name,
      paused: value("paused") === 1,
      ready: value("ready"),
      delayed: value("delayed"),
      waiting: value("waiting"),
      running: value("running"),
      dead: value("dead"),
      oldestAgeMs: Math.round(value("oldest_age_seconds") * 1_000),
      consumers: value("consumers"),
      putsPerSecond: rate("put"),
      donePerSecond: rate("done"),
    };
  });
}

/** Each queue's values by state, event or metric. */
function byQueue(metrics: MemberMetrics | undefined): Map<string, Map<string, number>> {
  const queues = new Map<string, Map<string, number>>();
  for (const { name, labels: { queue, state, event }, value } of metrics?.samples ?? []) {
    if (!name.startsWith(PREFIX) || queue === undefined) continue;
    const values = queues.get(queue) ?? new Map<string, number>();
    queues.set(queue, values.set(state ?? event ?? name.slice(PREFIX.length), Number(value)));
  }
  return queues;
}
