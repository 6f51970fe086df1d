/**
 * Metric definitions and the Prometheus text format. Loaded only to print metrics or to generate
 * dashboards.
 *
 * @example Answering `GET /metrics`
 * ```ts ignore
 * const answer = await node.call(METRICS_SERVICE, null, { node: node.id });
 * return new Response(prometheusText(answer), { headers: { "content-type": PROMETHEUS_TYPE } });
 * ```
 *
 * | owns                     | file       |
 * |--------------------------|------------|
 * | the table of all metrics | `table.ts` |
 * | the text format 0.0.4    | `text.ts`  |
 *
 * @module
 */
export * from "./table.ts";
export * from "./text.ts";
