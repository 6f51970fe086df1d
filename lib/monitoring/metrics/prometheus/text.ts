import { LatencyHistogram } from "../../../base/core/mod.ts";
import { type MetricSample, readMemberMetrics, type TimesCounted } from "../../../base/wire/mod.ts";
import { METRICS } from "./table.ts";

/** The `content-type` of the text format. */
export const PROMETHEUS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/**
 * Histogram bucket bounds, in seconds. The underlying buckets are accurate to an eighth, so a
 * duration near a bound may be counted on its other side.
 */
export const HISTOGRAM_BOUNDS: readonly number[] = [
  ...[0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05],
  ...[0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30],
];

const NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;
const LABEL = /^[a-zA-Z_][a-zA-Z0-9_]*$/;
/** Each metric's precomputed `HELP` and `TYPE` lines. */
const HEADS: ReadonlyMap<string, string> = new Map(
  METRICS.map((
    { name, type, help },
  ) => [name, `# HELP ${name} ${escaped(help)}\n# TYPE ${name} ${type}`]),
);

/**
 * Formats a `muster.metrics` reply as Prometheus text 0.0.4. Unknown metrics, from another version,
 * are printed without help.
 */
export function prometheusText(answer: unknown): string {
  const byName = new Map<string, MetricSample[]>(METRICS.map(({ name }) => [name, []]));
  for (const sample of readMemberMetrics(answer).samples) {
    if (!NAME.test(sample.name)) continue;
    const of = byName.get(sample.name) ?? [];
    byName.set(sample.name, of);
    of.push(sample);
  }
  const lines: string[] = [];
  for (const [name, samples] of byName) {
    const head = HEADS.get(name) ?? `# TYPE ${name} untyped`;
    const isHistogram = head.endsWith(" histogram");
    // Skip samples whose type another version has changed.
    const fitting = samples.filter(({ value }) => (typeof value !== "number") === isHistogram);
    if (fitting.length === 0) continue;
    lines.push(head);
    for (const { value, labels } of fitting) {
      const pairs = labelPairs(labels);
      if (typeof value === "number") lines.push(`${name}${inBraces(pairs)} ${value}`);
      else lines.push(...histogramLines(name, value, pairs));
    }
  }
  return lines.map((line) => `${line}\n`).join("");
}

function histogramLines(name: string, { sumMs, counts }: TimesCounted, pairs: string): string[] {
  const histogram = new LatencyHistogram();
  histogram.merge(counts);
  const total = histogram.upTo(Infinity);
  const before = `${name}_bucket{${pairs}${pairs === "" ? "" : ","}le="`;
  return [
    ...HISTOGRAM_BOUNDS.map((bound) => `${before}${bound}"} ${histogram.upTo(bound * 1_000)}`),
    `${before}+Inf"} ${total}`,
    `${name}_sum${inBraces(pairs)} ${sumMs / 1_000}`,
    `${name}_count${inBraces(pairs)} ${total}`,
  ];
}

/** Formats a sample's labels, except `le`, which histograms reserve. */
function labelPairs(labels: MetricSample["labels"]): string {
  return Object.entries(labels).filter(([label]) => label !== "le" && LABEL.test(label))
    .map(([label, text]) => `${label}="${escaped(text).replaceAll('"', '\\"')}"`).join(",");
}

function inBraces(pairs: string): string {
  return pairs === "" ? "" : `{${pairs}}`;
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
}
