import { LatencyHistogram, type Metric } from "../../../base/core/mod.ts";
import { combine, fieldsOf, type Figures } from "../series.ts";

/** Figures of one *subject*, such as a member or a program, by field. `NaN` means unknown. */
type Named = Readonly<Record<string, number | undefined>>;

/** The application of a deployed program, whose name is `APP/PROGRAM`. */
export function appOf(program: string): string | undefined {
  return program.includes("/") ? program.split("/")[0] : undefined;
}

/** Turns a member's metrics into the figures of the interval since the previous sample. */
export class Sampler {
  /** The counters and histograms at the previous sample, and at the one that is being taken. */
  #before = new Map<string, Metric[1]>();
  #now = new Map<string, Metric[1]>();

  /** `outages` are further fields of the subject `cluster`. */
  sample(member: string, metrics: readonly Metric[], outages: Named): Figures {
    this.#before = this.#now;
    this.#now = new Map();
    const figures: Figures = new Map();
    add(figures, "cluster", { ...outages, ...this.#calls(metrics) });
    add(figures, `member ${member}`, hostUsage(metrics));
    for (const [program, own] of groupedBy("program", metrics)) {
      const fields = { ...this.#traffic(program, own), ...programUsage(own) };
      const app = appOf(program);
      add(figures, "cluster", fields);
      add(figures, `program ${program}`, fields);
      if (app !== undefined) add(figures, `app ${app}`, fields);
    }
    for (const [queue, own] of groupedBy("queue", metrics)) {
      add(figures, `queue ${queue}`, this.#jobs(queue, own));
    }
    return figures;
  }

  #calls(metrics: readonly Metric[]): Named {
    const all = total(metrics, "muster_calls_total") || 0;
    const succeeded = total(metrics, "muster_calls_total", "outcome", "ok") || 0;
    const latency = this.#latency("call latency", metrics, "muster_call_seconds");
    // The call totals fall when a service is unregistered, so a negative change counts as 0.
    return {
      calls: Math.max(0, this.#change("calls", all) ?? all),
      failures: Math.max(0, this.#change("failures", all - succeeded) ?? all - succeeded),
      p50Ms: latency.quantile(0.5),
      p99Ms: latency.quantile(0.99),
      commitMs: this.#latency("commits", metrics, "muster_commit_seconds").quantile(0.5),
    };
  }

  #traffic(program: string, metrics: readonly Metric[]): Named {
    const increase = (key: string, value: number): number => {
      const change = this.#change(`${key} ${program}`, value) ?? value;
      // A route's counters start from 0 when its port is opened again.
      return change >= 0 ? change : value;
    };
    const latency = this.#latency(`latency ${program}`, metrics, "muster_http_request_seconds");
    return {
      requests: increase("requests", total(metrics, "muster_http_requests_total")),
      serverErrors: increase("5xx", total(metrics, "muster_http_requests_total", "status", "5xx")),
      requestP50Ms: latency.quantile(0.5),
      requestP99Ms: latency.quantile(0.99),
    };
  }

  #jobs(queue: string, metrics: readonly Metric[]): Named {
    const fields: Record<string, number> = {};
    for (const [name, value, { state = "", event = "" } = {}] of metrics) {
      if (name === "muster_queue_jobs") fields[state] = Number(value);
      if (name !== "muster_queue_events_total") continue;
      // These counters are replicated, so a new master's first value is only a baseline.
      const change = this.#change(`queue ${event} ${queue}`, Number(value));
      if (change !== undefined && change >= 0) fields[event] ??= change;
    }
    return fields;
  }

  /** Remembers a counter, and returns its change unless it is new. */
  #change(key: string, value: number): number | undefined {
    this.#now.set(key, value);
    const before = this.#before.get(key);
    return typeof before === "number" ? value - before : undefined;
  }

  /** Remembers the sum of a metric's histograms, and returns what was added to it. */
  #latency(key: string, metrics: readonly Metric[], metric: string): LatencyHistogram {
    const sum = new LatencyHistogram();
    for (const [name, value] of metrics) {
      if (name === metric && typeof value !== "number") sum.merge(value.toJSON());
    }
    this.#now.set(key, sum);
    return sum.since(this.#before.get(key) as LatencyHistogram | undefined);
  }
}

/** Adds the `fields` that a subject's kind stores. Rounding keeps the stored rows short. */
function add(figures: Figures, subject: string, fields: Named): void {
  const values = fieldsOf(subject).map(([name]) => fields[name] ?? NaN)
    .map((value) => Number.isFinite(value) ? value : null);
  if (values.every((value) => value === null)) return;
  const sums = combine(subject, "sources", figures.get(subject) ?? [], values);
  figures.set(subject, sums.map((value) => value && Math.round(value * 1_000) / 1_000));
}

function hostUsage(metrics: readonly Metric[]): Named {
  const ratio = (part: string, whole: string): number =>
    total(metrics, part) / total(metrics, whole);
  return {
    cpu: ratio("muster_host_cpu_used_cores", "muster_host_cpu_cores"),
    memory: 1 - ratio("muster_host_memory_available_bytes", "muster_host_memory_bytes"),
    disk: 1 - ratio("muster_disk_free_bytes", "muster_disk_size_bytes"),
  };
}

function programUsage(metrics: readonly Metric[]): Named {
  return {
    cpu: total(metrics, "muster_program_cpu_used_cores"),
    memoryBytes: total(metrics, "muster_program_memory_bytes"),
  };
}

/** The sum of a metric's samples, or of those with a label's value; `NaN` if there are none. */
function total(metrics: readonly Metric[], metric: string, label = "", wanted?: string): number {
  const found = metrics.filter(([name, , labels]) => name === metric && labels?.[label] === wanted);
  return found.length === 0 ? NaN : found.reduce((sum, [, value]) => sum + Number(value), 0);
}

function groupedBy(label: string, metrics: readonly Metric[]): Map<string, Metric[]> {
  const groups = Map.groupBy(metrics, ([, , labels]) => labels?.[label] ?? "");
  groups.delete("");
  return groups;
}
