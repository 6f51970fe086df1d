import { LatencyHistogram, type Millis, sum } from "../../../base/core/mod.ts";
import type { MemberMetrics, MetricSample } from "../../../base/wire/mod.ts";

/** A web program's traffic over all members. */
export interface WebNumbers {
  /** Its name. */
  readonly program: string;
  /** The ports that it is served on. */
  readonly ports: readonly number[];
  /** The members that have its port open. */
  readonly members: number;
  /** Those of them whose proxy is down. */
  readonly proxiesDown: number;
  /** Those of them on which its latest requests have all got a 5xx. */
  readonly failing: number;
  /** Requests per second since the previous poll, or in the last ten seconds at the first. */
  readonly requestsPerSecond: number;
  /** That rate by status class, such as `5xx`. */
  readonly statusesPerSecond: Readonly<Record<string, number>>;
  /** Requests that are waiting or being served. */
  readonly inFlight: number;
  /** Median latency since the previous poll, or else since startup; `null` without requests. */
  readonly p50Ms: Millis | null;
  /** Request latency, p99. */
  readonly p99Ms: Millis | null;
}

/** A member's metrics, with those of the previous poll if they are from the same process. */
type Poll = readonly [now: MemberMetrics, before: MemberMetrics | undefined];

/** The web programs in the members' metrics, the busiest first. */
export function webNumbers(polls: readonly Poll[]): WebNumbers[] {
  const programs = polls.flatMap(([now]) =>
    now.samples.flatMap(({ name, labels }) => name === PORT ? labels["program"] ?? [] : [])
  );
  const indexes = new Map(
    polls.flat().map((metrics) => [
      metrics,
      Map.groupBy(metrics?.samples ?? [], ({ labels }): string | undefined => labels["program"]),
    ]),
  );
  const samplesOf: SamplesOf = (metrics, program) => indexes.get(metrics)?.get(program) ?? [];
  return [...new Set(programs)].map((program) => numbersOf(program, polls, samplesOf))
    .sort((a, b) => b.requestsPerSecond - a.requestsPerSecond || (a.program < b.program ? -1 : 1));
}

const PORT = "muster_http_port";

/** A member's samples about one program, or about none. */
type SamplesOf = (
  metrics: MemberMetrics | undefined,
  program: string | undefined,
) => MetricSample[];

function numbersOf(program: string, polls: readonly Poll[], samplesOf: SamplesOf): WebNumbers {
  const of = (metrics: MemberMetrics | undefined, metric: string): MetricSample[] =>
    samplesOf(metrics, program).filter(({ name }) => name === metric);
  const serving = polls.filter(([now]) => of(now, PORT).length > 0);
  const rates = new Map<string, number>();
  const latency = new LatencyHistogram();
  for (const [now, before] of serving) {
    const earlier = of(before, "muster_http_requests_total");
    const elapsedMs = now.uptimeMs - (before?.uptimeMs ?? 0);
    const metric = earlier.length === 0
      ? "muster_http_requests_per_second"
      : "muster_http_requests_total";
    for (const { labels: { status = "" }, value } of of(now, metric)) {
      const last = earlier.find(({ labels }) => labels["status"] === status)?.value;
      const rate = last === undefined
        ? Number(value)
        : Math.max(0, Number(value) - Number(last)) * 1_000 / elapsedMs;
      rates.set(status, (rates.get(status) ?? 0) + rate);
    }
    const countsOf = (metrics: MemberMetrics | undefined): LatencyHistogram => {
      const histogram = new LatencyHistogram();
      for (const { value } of of(metrics, "muster_http_request_seconds")) {
        if (typeof value !== "number") histogram.merge(value.counts);
      }
      return histogram;
    };
    latency.merge(countsOf(now).since(countsOf(before)).toJSON());
  }
  const values = (metric: string): number[] =>
    serving.flatMap(([now]) => of(now, metric).map(({ value }) => Number(value)));
  const isProxyDown = ({ name, value }: MetricSample) =>
    name === "muster_http_proxy_up" && value === 0;
  return {
    program,
    ports: [...new Set(values(PORT))].sort((a, b) => a - b),
    members: serving.length,
    proxiesDown: serving.filter(([now]) => samplesOf(now, undefined).some(isProxyDown)).length,
    failing: sum(values("muster_http_failing")),
    requestsPerSecond: sum([...rates.values()]),
    statusesPerSecond: Object.fromEntries(rates),
    inFlight: sum(values("muster_http_requests_in_flight")),
    p50Ms: latency.quantile(0.5) ?? null,
    p99Ms: latency.quantile(0.99) ?? null,
  };
}
