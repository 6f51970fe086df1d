import { METRICS } from "../../../lib/monitoring/metrics/prometheus/mod.ts";

/**
 * The name of a metric for an expression.
 *
 * @param selector what stands behind it, as `{job="$job"}`.
 * @param part of a histogram: which of its series.
 * @throws {RangeError} when no node tells it.
 */
export function metric(name: string, selector = "", part?: "bucket" | "sum" | "count"): string {
  const kind = METRICS.find((each) => each.name === name);
  if (kind === undefined || (kind.type === "histogram") !== (part !== undefined)) {
    throw new RangeError(`No metric is called ${name}${part === undefined ? "" : `_${part}`}`);
  }
  return `${name}${part === undefined ? "" : `_${part}`}${selector}`;
}

/** What a metric means. */
export function helpOf(name: string): string {
  return METRICS.find((each) => each.name === name)?.help ?? "";
}
