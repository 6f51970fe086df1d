/**
 * A node's metrics, which its parts yield on request.
 *
 *     each Part ─ metrics() ─► MetricsService ─ muster.metrics ─► top, status, the console
 *                                                            └──► prometheus/ ─► GET /metrics
 *
 * Every node has the service. The code that measures and formats loads lazily.
 *
 * | owns                                    | file                 |
 * |-----------------------------------------|----------------------|
 * | the `muster.metrics` service            | `metrics_service.ts` |
 * | process, network and event loop metrics | `own_numbers.ts`     |
 * | CPU and memory of the host and programs | `usage_meter.ts`     |
 * | metric definitions; Prometheus format   | `prometheus/`        |
 * | limits                                  | `limits.ts`          |
 *
 * @module
 */
export * from "./metrics_service.ts";
