import {
  isJsonObject,
  type Json,
  type JsonObject,
  type LatencyCounts,
  type NodeId,
} from "../core/mod.ts";
import { PLAIN_SAMPLES } from "./limits.ts";

/** How a direct call travels: over a Unix socket, or through shared memory. */
export type DirectPathName = "socket" | "mailbox";

/** A member's counters for a service that it offers, since it started. */
export interface ServedStats {
  /** The service's name. */
  readonly service: string;
  /** Calls that succeeded. */
  readonly replies: number;
  /** Those of them that a worker answered without the node, by path. Missing if there are none. */
  readonly direct?: Readonly<Record<DirectPathName, number>>;
  /** Calls that failed, by the code of the error. */
  readonly failures: Readonly<Record<string, number>>;
  /** Calls in flight. */
  readonly running: number;
  /** Calls that wait to be started. */
  readonly waiting: number;
  /** Workers that serve it; `null` for a handler in the member's own process. */
  readonly workers: number | null;
  /** Calls per second, over the last ten seconds. */
  readonly callsPerSecond: number;
  /** Failures per second, over the same period. */
  readonly failuresPerSecond: number;
  /** Call latency, as the counts of a `LatencyHistogram`. */
  readonly latency: LatencyCounts;
}

/** A caller's circuit breaker for one member. Closed breakers are not reported. */
export interface OpenBreaker {
  /** The member that gets no calls. */
  readonly node: NodeId;
  /** `open`, or `half-open` when the next call may try it. */
  readonly state: string;
  /** Milliseconds until a call may try the member again. */
  readonly retryAfterMs: number;
}

/** A member's counters for a service that it calls. */
export interface CalledStats {
  /** The service's name. */
  readonly service: string;
  /** The number of retries. */
  readonly retries: number;
  /** The remaining retry budget, out of 100. */
  readonly retriesLeft: number;
  /** The breakers that are not closed. */
  readonly breakers: readonly OpenBreaker[];
}

/** The reply of `muster.stats`. */
export interface MemberStats {
  /** The services that it offers. */
  readonly served: readonly ServedStats[];
  /** The services that it calls. */
  readonly called: readonly CalledStats[];
}

/** Parses a `muster.stats` reply, with defaults for missing fields. */
export function readMemberStats(answer: unknown): MemberStats {
  const { served, called } = isJsonObject(answer) ? answer : {};
  return { served: objects(served).map(readServed), called: objects(called).map(readCalled) };
}

/** A latency histogram on the wire. */
export interface TimesCounted {
  /** The sum of all durations, in milliseconds. */
  readonly sumMs: number;
  /** Counts of a `LatencyHistogram`. */
  readonly counts: LatencyCounts;
}

/** One metric sample of a member. `lib/monitoring/metrics/prometheus` describes each. */
export interface MetricSample {
  /** Like `muster_term`. */
  readonly name: string;
  /** Its current value. */
  readonly value: number | TimesCounted;
  /** Its labels. */
  readonly labels: Readonly<Record<string, string>>;
}

/** The reply of `muster.metrics`. */
export interface MemberMetrics {
  /** Muster's version; `null` if not reported. */
  readonly version: string | null;
  /** Milliseconds since the node was started, by its own clock. */
  readonly uptimeMs: number;
  /** All samples. */
  readonly samples: readonly MetricSample[];
}

/**
 * The samples of a `muster.metrics` reply, each as `[name, value, labels]`. So that very many still
 * fit a frame, their names and labels are then indexes into `shared`.
 */
export function packSamples(metrics: Json[][]): JsonObject {
  if (metrics.length <= PLAIN_SAMPLES) return { metrics };
  const indexes = new Map<string, number>();
  const indexOf = (part: Json) => {
    const text = JSON.stringify(part);
    return indexes.get(text) ?? indexes.set(text, indexes.size).size - 1;
  };
  return {
    metrics: metrics.map((
      [name = "", value = 0, labels = {}],
    ) => [indexOf(name), value, indexOf(labels)]),
    shared: [...indexes.keys()].map((text) => JSON.parse(text)),
  };
}

/** Parses a `muster.metrics` reply, skipping malformed samples. */
export function readMemberMetrics(answer: unknown): MemberMetrics {
  const { version, uptimeMs, metrics, shared } = isJsonObject(answer) ? answer : {};
  const parts = Array.isArray(shared) ? shared : [];
  const partAt = (part: unknown) => typeof part === "number" ? parts[part] : part;
  const read = (sample: unknown) => {
    const [name, told, labels] = Array.isArray(sample) ? sample : [];
    return readSample(partAt(name), told, partAt(labels));
  };
  return {
    version: typeof version === "string" ? version : null,
    uptimeMs: count(uptimeMs),
    samples: Array.isArray(metrics) ? metrics.flatMap(read) : [],
  };
}

function readSample(name: unknown, told: unknown, labels: unknown): MetricSample[] {
  const value = isJsonObject(told) && Array.isArray(told["counts"])
    ? { sumMs: count(told["sumMs"]), counts: told["counts"] }
    : told;
  if (typeof name !== "string") return [];
  if (typeof value !== "number" && !isJsonObject(value)) return [];
  const texts = Object.entries(isJsonObject(labels) ? labels : {})
    .map(([label, text]) => [label, String(text)]);
  return [{ name, value: value as MetricSample["value"], labels: Object.fromEntries(texts) }];
}

function readServed(value: JsonObject): ServedStats {
  const { service, direct, failures, workers, latency } = value;
  return {
    service: String(service),
    replies: count(value["replies"]),
    ...isJsonObject(direct) &&
      { direct: { socket: count(direct["socket"]), mailbox: count(direct["mailbox"]) } },
    failures: Object.fromEntries(
      Object.entries(isJsonObject(failures) ? failures : {}).map(([code, n]) => [code, count(n)]),
    ),
    running: count(value["running"]),
    waiting: count(value["waiting"]),
    workers: typeof workers === "number" ? workers : null,
    callsPerSecond: count(value["callsPerSecond"]),
    failuresPerSecond: count(value["failuresPerSecond"]),
    latency: Array.isArray(latency) ? latency : [],
  };
}

function readCalled(value: JsonObject): CalledStats {
  return {
    service: String(value["service"]),
    retries: count(value["retries"]),
    retriesLeft: count(value["retriesLeft"]),
    breakers: objects(value["breakers"]).map(({ node, state, retryAfterMs }) => ({
      node: String(node),
      state: String(state),
      retryAfterMs: count(retryAfterMs),
    })),
  };
}

function objects(value: unknown): JsonObject[] {
  return Array.isArray(value) ? value.filter(isJsonObject) : [];
}

function count(value: unknown): number {
  return typeof value === "number" ? value : 0;
}
