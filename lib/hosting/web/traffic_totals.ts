import { type Clock, LatencyHistogram, ROLLING_WINDOW_MS } from "../../base/core/mod.ts";
import type { Report } from "./messages.ts";
import type { HttpStatistics, RecentTraffic, StatusClass } from "./types.ts";

const CLASSES = ["1xx", "2xx", "3xx", "4xx", "5xx", "aborted"] as const;

/** One program's part of a report. */
type Traffic = Report["traffic"][number];

/** A program's running totals, and its reports of the last ten seconds. */
export class Totals implements HttpStatistics {
  requests = 0;
  inFlight = 0;
  forwarded = 0;
  readonly statuses: Record<StatusClass, number> = noStatuses();
  readonly latency: LatencyHistogram = new LatencyHistogram();
  readonly #clock: Clock;
  /** Oldest first. The proxy reports a few times a second. */
  readonly #reports: { readonly at: number; readonly traffic: Traffic }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Adds what the proxy has counted since its last report. */
  add(traffic: Traffic): void {
    for (const [index, name] of CLASSES.entries()) {
      this.statuses[name] += traffic.statuses[index] ?? 0;
      this.requests += traffic.statuses[index] ?? 0;
    }
    this.inFlight = traffic.inFlight;
    this.forwarded += traffic.forwarded;
    this.latency.merge(traffic.latency);
    this.latency.sumMs += traffic.latencySumMs;
    this.#reports.push({ at: this.#clock.now(), traffic });
    this.#expire();
  }

  recent(): RecentTraffic {
    this.#expire();
    const latency = new LatencyHistogram();
    for (const { traffic } of this.#reports) latency.merge(traffic.latency);
    const perSecond = noStatuses();
    for (const [index, name] of CLASSES.entries()) {
      const count = this.#reports.reduce(
        (sum, each) => sum + (each.traffic.statuses[index] ?? 0),
        0,
      );
      perSecond[name] = count * 1_000 / ROLLING_WINDOW_MS;
    }
    return { perSecond, latency };
  }

  #expire(): void {
    const since = this.#clock.now() - ROLLING_WINDOW_MS;
    while ((this.#reports[0]?.at ?? Infinity) <= since) this.#reports.shift();
  }
}

function noStatuses(): Record<StatusClass, number> {
  return { "1xx": 0, "2xx": 0, "3xx": 0, "4xx": 0, "5xx": 0, aborted: 0 };
}
