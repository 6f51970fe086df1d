import type { Metric } from "../../../base/core/mod.ts";
import type { Route, WebProxy } from "../../web/mod.ts";
import type { TrafficView } from "../../../base/wire/mod.ts";

/** What is reported about the proxy process. */
type ProxyState = Pick<WebProxy, "pid" | "restarts" | "outdatedRuntime">;

/** A web program's traffic, as `ps` shows it. */
export function trafficView(route: Route, { pid, restarts }: ProxyState): TrafficView {
  const statistics = route.statistics();
  const { requests, statuses, inFlight } = statistics;
  const { perSecond, latency } = statistics.recent();
  const total = Object.values(perSecond).reduce((sum, rate) => sum + rate, 0);
  return {
    proxy: { state: route.isServed ? "running" : "down", pid: pid ?? null, restarts },
    requests,
    statuses: { ...statuses },
    inFlight,
    requestsPerSecond: Number(total.toFixed(1)),
    errorsPerSecond: perSecond["5xx"],
    p50Ms: latency.quantile(0.5) ?? null,
    p99Ms: latency.quantile(0.99) ?? null,
  };
}

/** The metrics of a web program. */
export function* trafficMetrics(program: string, route: Route): Iterable<Metric> {
  const statistics = route.statistics();
  yield ["muster_http_port", route.port, { program }];
  for (const [status, count] of Object.entries(statistics.statuses)) {
    yield ["muster_http_requests_total", count, { program, status }];
  }
  for (const [status, rate] of Object.entries(statistics.recent().perSecond)) {
    yield ["muster_http_requests_per_second", rate, { program, status }];
  }
  yield ["muster_http_requests_in_flight", statistics.inFlight, { program }];
  yield ["muster_http_request_seconds", statistics.latency, { program }];
}

/** The metrics of the proxy, for a node that has a port open. */
export function* proxyMetrics(
  { pid, restarts, outdatedRuntime: version }: ProxyState,
): Iterable<Metric> {
  if (version !== undefined) yield ["muster_http_proxy_runtime_outdated", 1, { version }];
  yield ["muster_http_proxy_up", Number(pid !== undefined)];
  yield ["muster_http_proxy_restarts_total", restarts];
}
