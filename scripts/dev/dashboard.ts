// Generates `scripts/deploy/grafana.json`, `alerts.yml` and the metrics reference from the table of
// metrics: `deno run --allow-read --allow-write scripts/dev/dashboard.ts`.
import { alertsFile } from "./monitoring/alert_rules.ts";
import { metricsPage } from "./monitoring/metrics_page.ts";
import { dashboardFile } from "./monitoring/panels.ts";

const TOP = new URL("../../", import.meta.url);

/** What is made, by the path in the tree; a page keeps what people wrote in it. */
export function madeFiles(): Record<string, string> {
  const page = "docs/reference/metrics.md";
  return {
    "scripts/deploy/alerts.yml": alertsFile(),
    "scripts/deploy/grafana.json": dashboardFile(),
    [page]: metricsPage(Deno.readTextFileSync(new URL(page, TOP))),
  };
}

if (import.meta.main) {
  for (const [path, text] of Object.entries(madeFiles())) {
    Deno.writeTextFileSync(new URL(path, TOP), text);
    console.log(path);
  }
}
