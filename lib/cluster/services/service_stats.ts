import {
  type Clock,
  FRAME_BYTES,
  type JsonObject,
  LatencyHistogram,
  listing,
  type Metric,
  type Millis,
  utf8Bytes,
} from "../../base/core/mod.ts";
import { nullable, openObject, reply, singleService, string } from "../../base/core/shapes/mod.ts";
import type { Part, SystemServices } from "../../base/part/mod.ts";
import type { ServiceRegistry } from "../../base/rpc/mod.ts";
import type { MemberStats } from "../../base/wire/mod.ts";
import type { ServiceCalls } from "./service_calls.ts";

/** Returns a member's statistics; with `after`, one page of the services that it calls. */
const STATS_SERVICE = singleService("muster.stats", { from: "anyone" }, {
  request: nullable(openObject({}, { after: string })),
  reply: reply<MemberStats & { next?: string }>(),
  rights: ["see"],
});

/** Returns a service's last failures. Like logs, error messages may contain anything. */
const ERRORS_SERVICE = singleService("muster.errors", { from: "anyone" }, {
  request: openObject({ service: string }),
  reply: reply<{ errors: JsonObject[] }>(),
  rights: ["operate"],
});

/**
 * Services that get their own metric label. Others are summed, because a collector keeps every
 * label value indefinitely.
 */
const SERVICES_NAMED = 64;
/**
 * Milliseconds after which a withdrawn service's label is given to another: long, to limit churn.
 */
const NAME_KEPT_MS: Millis = 3_600_000;
/** The label for all other services. */
const OTHERS = "other";

/** Bytes of the served services on a page, which leaves half a frame for the called ones. */
const SERVED_BYTES = FRAME_BYTES / 2 - 4_096;

/** Drops the latency histograms of the least used services, if the list is too large otherwise. */
function fitted(served: MemberStats["served"]): MemberStats["served"] {
  let excess = utf8Bytes(JSON.stringify(served)) - SERVED_BYTES;
  return served.toSorted((a, b) => a.replies - b.replies).map((each) => {
    if (excess <= 0) return each;
    excess -= JSON.stringify(each.latency).length - "[]".length;
    return { ...each, latency: [] };
  });
}

/** Reports this node's statistics for the services that it offers and calls. */
export class ServiceStats implements Part {
  readonly name = "services";
  readonly services: SystemServices = {
    ...STATS_SERVICE.offer((request) => this.#page(request?.after)),
    ...ERRORS_SERVICE.offer(({ service }) => ({ errors: this.#errors(service) })),
  };
  readonly #clock: Clock;
  readonly #registry: ServiceRegistry;
  readonly #calls: ServiceCalls;
  /** The services that have a label, and when each was last seen offered. */
  readonly #named = new Map<string, Millis>();

  /** Reads the counters of `registry` and `calls`. */
  constructor(clock: Clock, registry: ServiceRegistry, calls: ServiceCalls) {
    this.#clock = clock;
    this.#registry = registry;
    this.#calls = calls;
  }

  /** The current statistics. */
  stats(): MemberStats {
    const now = this.#clock.now();
    const served = [...this.#registry.counted()].map(([service, counts, load]) => {
      const rates = counts.rates(now);
      return {
        service,
        replies: counts.replies,
        ...counts.direct.socket + counts.direct.mailbox > 0 && { direct: { ...counts.direct } },
        failures: counts.failures,
        running: load.running,
        waiting: load.waiting,
        workers: load.workers ?? null,
        callsPerSecond: rates.calls,
        failuresPerSecond: rates.failures,
        latency: counts.latency.toJSON(),
      };
    });
    return { served, called: this.#calls.stats() };
  }

  #page(after: string | undefined): MemberStats {
    const { served, called } = this.stats();
    const page = listing("called", [...called], ({ service }) => service, after);
    return { served: after === undefined ? served : fitted(served), ...page };
  }

  #errors(service: string): JsonObject[] {
    const offset = this.#clock.wallTime() - this.#clock.now();
    return this.#registry.errorsOf(service)
      .map(({ cameAt, ...error }) => ({ at: Math.round(cameAt + offset), ...error }));
  }

  /** The served calls' statistics, as metrics. */
  *metrics(): Iterable<Metric> {
    const now = this.#clock.now();
    const outcomes = new Map<string, Map<string, number>>();
    const times = new Map<string, LatencyHistogram>();
    const sums = { calls: 0, failures: 0, running: 0, waiting: 0 };
    for (const [name, counts, load] of this.#registry.counted()) {
      const service = this.#labelOf(name, now);
      const of = outcomes.get(service) ?? new Map<string, number>();
      outcomes.set(service, of);
      for (const [outcome, count] of [["ok", counts.replies], ...Object.entries(counts.failures)]) {
        of.set(outcome as string, (of.get(outcome as string) ?? 0) + (count as number));
      }
      const latency = times.get(service) ?? new LatencyHistogram();
      times.set(service, latency);
      latency.merge(counts.latency.toJSON());
      latency.sumMs += counts.latency.sumMs;
      const rates = counts.rates(now);
      sums.calls += rates.calls;
      sums.failures += rates.failures;
      sums.running += load.running;
      sums.waiting += load.waiting;
    }
    for (const [service, of] of outcomes) {
      for (const [outcome, count] of of) yield ["muster_calls_total", count, { service, outcome }];
    }
    for (const [service, latency] of times) yield ["muster_call_seconds", latency, { service }];
    yield ["muster_calls_per_second", sums.calls - sums.failures, { outcome: "ok" }];
    yield ["muster_calls_per_second", sums.failures, { outcome: "failed" }];
    yield ["muster_calls_in_flight", sums.running, { state: "running" }];
    yield ["muster_calls_in_flight", sums.waiting, { state: "waiting" }];
  }

  #labelOf(service: string, now: Millis): string {
    if (!this.#named.has(service) && this.#named.size >= SERVICES_NAMED) {
      const gone = [...this.#named].find(([, offeredAt]) => now - offeredAt >= NAME_KEPT_MS);
      if (gone === undefined) return OTHERS;
      this.#named.delete(gone[0]);
    }
    this.#named.set(service, now);
    return service;
  }
}
