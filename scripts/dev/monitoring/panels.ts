import type { DashboardJson, PanelJson, PanelOptions } from "./grafana_json.ts";
import { helpOf, metric } from "./metric.ts";

/** One picture of the dashboard. */
export interface Panel {
  readonly title: string;
  /** The metric whose meaning is its description. */
  readonly of: string;
  readonly type: "stat" | "timeseries" | "heatmap";
  /** Of 24 columns. */
  readonly width: number;
  /** As Grafana calls it. Default: a plain number. */
  readonly unit?: string;
  /** Of a number that should be 0: red from this on. */
  readonly redFrom?: number;
  /** Expressions, each with its legend. */
  readonly queries: readonly (readonly [expr: string, legend: string])[];
}

const JOB = '{job="$job"}';
const now = (name: string, selector = JOB) => metric(name, selector);
const rate = (name: string, part?: "bucket" | "count") =>
  `rate(${metric(name, JOB, part)}[$__rate_interval])`;
const quantile = (share: number, name: string, by = "") =>
  `histogram_quantile(${share}, sum by (le${by}) (${rate(name, "bucket")}))`;

/** The pictures, in the order in which a person looks at them. */
export const PANELS: readonly Panel[] = [
  {
    title: "Members alive",
    of: "muster_members",
    type: "stat",
    width: 6,
    queries: [[
      `max(sum by (instance) (${now("muster_members", '{job="$job", state=~"alive|suspect"}')}))`,
      "members",
    ]],
  },
  {
    title: "Members down",
    of: "muster_member_up",
    type: "stat",
    width: 6,
    redFrom: 1,
    queries: [[`count(avg by (name) (${now("muster_member_up")}) < 0.5) or vector(0)`, "down"]],
  },
  {
    title: "Members without a quorum",
    of: "muster_quorum",
    type: "stat",
    width: 6,
    redFrom: 1,
    queries: [[`count(${now("muster_quorum")} == 0) or vector(0)`, "without"]],
  },
  {
    title: "Master changes, last hour",
    of: "muster_master_changes_total",
    type: "stat",
    width: 6,
    queries: [[`max(increase(${now("muster_master_changes_total")}[1h]))`, "changes"]],
  },
  {
    title: "Current master",
    of: "muster_is_master",
    type: "timeseries",
    width: 12,
    queries: [[now("muster_is_master"), "{{instance}}"]],
  },
  {
    title: "Members by state",
    of: "muster_members",
    type: "timeseries",
    width: 12,
    queries: [[`max by (state) (${now("muster_members")})`, "{{state}}"]],
  },
  {
    title: "Calls by service",
    of: "muster_calls_total",
    type: "timeseries",
    width: 12,
    unit: "reqps",
    queries: [[`sum by (service) (${rate("muster_calls_total")})`, "{{service}}"]],
  },
  {
    title: "Failed calls by error code",
    of: "muster_calls_total",
    type: "timeseries",
    width: 12,
    unit: "reqps",
    queries: [[
      `sum by (outcome) (rate(${
        now("muster_calls_total", '{job="$job", outcome!="ok"}')
      }[$__rate_interval]))`,
      "{{outcome}}",
    ]],
  },
  {
    title: "Call latency",
    of: "muster_call_seconds",
    type: "heatmap",
    width: 12,
    unit: "s",
    queries: [[`sum by (le) (${rate("muster_call_seconds", "bucket")})`, "{{le}}"]],
  },
  {
    title: "Call latency, p99",
    of: "muster_call_seconds",
    type: "timeseries",
    width: 12,
    unit: "s",
    queries: [[quantile(0.99, "muster_call_seconds", ", service"), "{{service}}"]],
  },
  {
    title: "Web requests by status",
    of: "muster_http_requests_total",
    type: "timeseries",
    width: 12,
    unit: "reqps",
    queries: [[
      `sum by (program, status) (${rate("muster_http_requests_total")}) > 0`,
      "{{program}} {{status}}",
    ]],
  },
  {
    title: "Web request latency, p99",
    of: "muster_http_request_seconds",
    type: "timeseries",
    width: 12,
    unit: "s",
    queries: [[quantile(0.99, "muster_http_request_seconds", ", program"), "{{program}}"]],
  },
  {
    title: "Queue depth",
    of: "muster_queue_jobs",
    type: "timeseries",
    width: 12,
    queries: [[
      `max by (queue, state) (${now("muster_queue_jobs", '{job="$job", state!="dead"}')})`,
      "{{queue}} {{state}}",
    ]],
  },
  {
    title: "Age of the oldest ready job",
    of: "muster_queue_oldest_age_seconds",
    type: "timeseries",
    width: 12,
    unit: "s",
    queries: [[`max by (queue) (${now("muster_queue_oldest_age_seconds")})`, "{{queue}}"]],
  },
  {
    title: "Job throughput and failures",
    of: "muster_queue_events_total",
    type: "timeseries",
    width: 12,
    unit: "ops",
    queries: [[
      `max by (queue, event) (${rate("muster_queue_events_total")})`,
      "{{queue}} {{event}}",
    ]],
  },
  {
    title: "Dead jobs",
    of: "muster_queue_jobs",
    type: "timeseries",
    width: 12,
    queries: [[
      `max by (queue) (${now("muster_queue_jobs", '{job="$job", state="dead"}')})`,
      "{{queue}}",
    ]],
  },
  {
    title: "Write latency",
    of: "muster_commit_seconds",
    type: "timeseries",
    width: 12,
    unit: "s",
    queries: [
      [quantile(0.5, "muster_commit_seconds"), "p50"],
      [quantile(0.99, "muster_commit_seconds"), "p99"],
      [quantile(0.99, "muster_fsync_seconds"), "Disk sync latency, p99"],
    ],
  },
  {
    title: "Writes by outcome",
    of: "muster_proposals_total",
    type: "timeseries",
    width: 12,
    unit: "wps",
    queries: [[`sum by (outcome) (${rate("muster_proposals_total")})`, "{{outcome}}"]],
  },
  {
    title: "Replication lag, in entries",
    of: "muster_follower_lag_entries",
    type: "timeseries",
    width: 12,
    queries: [[`max by (name) (${now("muster_follower_lag_entries")})`, "{{name}}"]],
  },
  {
    title: "State size",
    of: "muster_state_bytes",
    type: "timeseries",
    width: 12,
    unit: "bytes",
    queries: [[`max(${now("muster_state_bytes")})`, "state"]],
  },
  {
    title: "Event loop lag",
    of: "muster_loop_lag_seconds",
    type: "timeseries",
    width: 12,
    unit: "s",
    queries: [[now("muster_loop_lag_seconds"), "{{instance}}"]],
  },
  {
    title: "Network traffic",
    of: "muster_link_bytes_total",
    type: "timeseries",
    width: 12,
    unit: "Bps",
    queries: [[
      `sum by (instance, direction) (${rate("muster_link_bytes_total")})`,
      "{{instance}} {{direction}}",
    ]],
  },
  {
    title: "Memory",
    of: "process_resident_memory_bytes",
    type: "timeseries",
    width: 12,
    unit: "bytes",
    queries: [[now("process_resident_memory_bytes"), "{{instance}}"]],
  },
  {
    title: "CPU usage, share of one core",
    of: "process_cpu_seconds_total",
    type: "timeseries",
    width: 12,
    unit: "percentunit",
    queries: [[rate("process_cpu_seconds_total"), "{{instance}}"]],
  },
  {
    title: "Host CPU in use",
    of: "muster_host_cpu_seconds_total",
    type: "timeseries",
    width: 12,
    unit: "percentunit",
    queries: [[
      `${rate("muster_host_cpu_seconds_total")} / ${now("muster_host_cpu_cores")}`,
      "{{instance}}",
    ]],
  },
  {
    title: "Host memory available",
    of: "muster_host_memory_available_bytes",
    type: "timeseries",
    width: 12,
    unit: "bytes",
    queries: [[now("muster_host_memory_available_bytes"), "{{instance}}"]],
  },
  {
    title: "Program CPU, share of one core",
    of: "muster_program_cpu_seconds_total",
    type: "timeseries",
    width: 12,
    unit: "percentunit",
    queries: [[`sum by (program) (${rate("muster_program_cpu_seconds_total")})`, "{{program}}"]],
  },
  {
    title: "Program memory",
    of: "muster_program_memory_bytes",
    type: "timeseries",
    width: 12,
    unit: "bytes",
    queries: [[`sum by (program) (${now("muster_program_memory_bytes")})`, "{{program}}"]],
  },
  {
    title: "Time to certificate expiry (secured clusters)",
    of: "muster_certificate_expiry_timestamp_seconds",
    type: "timeseries",
    width: 24,
    unit: "s",
    queries: [
      [`${now("muster_certificate_expiry_timestamp_seconds")} - time()`, "{{instance}}"],
      [`min(${now("muster_authority_expiry_timestamp_seconds")} - time())`, "CA"],
    ],
  },
  {
    title: "Age of the last backup",
    of: "muster_volume_backup_timestamp_seconds",
    type: "timeseries",
    width: 24,
    unit: "s",
    queries: [
      [`time() - max(${now("muster_backup_timestamp_seconds")} > 0)`, "complete run"],
      [
        `time() - max by (app, volume) (${now("muster_volume_backup_timestamp_seconds")} > 0)`,
        "{{app}}/{{volume}}",
      ],
    ],
  },
];

const COLUMNS = 24;
const HEIGHTS = { stat: 4, timeseries: 8, heatmap: 8 };
const SOURCE = { type: "prometheus", uid: "${datasource}" };

/** The dashboard as a file of Grafana. */
export function dashboardFile(panels: readonly Panel[] = PANELS): string {
  const job = {
    name: "job",
    label: "Cluster",
    type: "query",
    datasource: SOURCE,
    query: { query: `label_values(${metric("muster_build_info")}, job)`, refId: "job" },
    refresh: 2,
    sort: 1,
  } as const;
  const source = {
    name: "datasource",
    label: "Source",
    type: "datasource",
    query: "prometheus",
  } as const;
  const dashboard: DashboardJson = {
    uid: "muster",
    title: "Muster",
    description: "Generated by scripts/dev/dashboard.ts",
    tags: ["muster"],
    schemaVersion: 39,
    editable: true,
    refresh: "10s",
    time: { from: "now-1h", to: "now" },
    templating: { list: [source, job] },
    panels: placed(panels).map(([panel, x, y], index) => panelJson(panel, index + 1, x, y)),
  };
  return `${JSON.stringify(dashboard, undefined, 2)}\n`;
}

/** Side by side as long as there is room. */
function placed(panels: readonly Panel[]): [panel: Panel, x: number, y: number][] {
  let [x, y, height] = [0, 0, 0];
  return panels.map((panel) => {
    if (x + panel.width > COLUMNS) [x, y, height] = [0, y + height, 0];
    const place: [Panel, number, number] = [panel, x, y];
    x += panel.width;
    height = Math.max(height, HEIGHTS[panel.type]);
    return place;
  });
}

function panelJson(
  { of, type, title, ...panel }: Panel,
  id: number,
  x: number,
  y: number,
): PanelJson {
  const { width: w, unit = "short", redFrom, queries } = panel;
  const steps = redFrom === undefined
    ? [{ color: "green", value: null }]
    : [{ color: "green", value: null }, { color: "red", value: redFrom }];
  const options: PanelOptions = {
    stat: { colorMode: "background", graphMode: "none", reduceOptions: { calcs: ["lastNotNull"] } },
    timeseries: {
      legend: { displayMode: "list", placement: "bottom" },
      tooltip: { mode: "multi" },
    },
    heatmap: { calculate: false, cellGap: 1, color: { scheme: "Blues" }, yAxis: { unit } },
  };
  return {
    id,
    type,
    title,
    description: helpOf(of),
    datasource: SOURCE,
    gridPos: { x, y, w, h: HEIGHTS[type] },
    fieldConfig: { defaults: { unit, thresholds: { mode: "absolute", steps } }, overrides: [] },
    options: { ...options[type] },
    targets: queries.map(([expr, legendFormat], index) => ({
      refId: String.fromCharCode("A".charCodeAt(0) + index),
      datasource: SOURCE,
      expr,
      legendFormat,
      ...(type === "heatmap" ? { format: "heatmap" } : {}),
    })),
  };
}
