import { METRICS } from "../../../lib/monitoring/metrics/prometheus/mod.ts";

/** The page with its generated table of all metrics. */
export function metricsPage(page: string): string {
  const rows = [
    ["metric", "type", "labels", "description"],
    ...METRICS.map(({ name, type, labels = [], help }) => [
      `\`${name}\``,
      type,
      labels.map((label) => `\`${label}\``).join(", "),
      help,
    ]),
  ];
  const widths = [0, 1, 2, 3].map((at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  const line = (cells: string[]) =>
    `| ${cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |`;
  const [head = [], ...body] = rows.map(line);
  const rule = line(widths.map((width) => "-".repeat(width)));
  return page.replace(
    /(<!-- metrics, generated -->\n\n)[^]*?(\n\n<!-- end -->)/,
    (_, begin: string, end: string) => begin + [head, rule, ...body].join("\n") + end,
  );
}
