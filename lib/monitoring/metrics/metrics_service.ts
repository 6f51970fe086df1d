import {
  isJsonObject,
  type Json,
  type Metric,
  type Millis,
  type Ports,
} from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { Part, SystemServices } from "../../base/part/mod.ts";
import type { OwnNumbers, UsageScope } from "./own_numbers.ts";

/** The service that returns a member's `MemberMetrics`. */
export const METRICS_SERVICE = "muster.metrics";

const METRICS = singleService(METRICS_SERVICE, { from: "anyone" }, {
  // Any request is valid: see `scopeOf`.
  request: unchecked<Json>(),
  reply: reply<Json>(),
  rights: ["see"],
});

/** Serves the metrics of this node's parts. It measures nothing until the first request. */
export class MetricsService implements Part {
  readonly name = "metrics";
  readonly services: SystemServices = METRICS.offer((request) => this.#answer(request));
  readonly #ports: Ports;
  readonly #startedAt: Millis;
  readonly #parts: () => Iterable<Part>;
  readonly #onScrape: () => void;
  #own: OwnNumbers | undefined;
  #isStopped = false;

  /** `parts` returns the parts to collect from. `onScrape` is told of each request for all. */
  constructor(ports: Ports, parts: () => Iterable<Part>, onScrape: () => void = () => {}) {
    this.#onScrape = onScrape;
    this.#ports = ports;
    this.#startedAt = ports.clock.now();
    this.#parts = parts;
  }

  preload(): Promise<unknown> {
    return import("./own_numbers.ts");
  }

  stop(): void {
    this.#isStopped = true;
    this.#own?.stop();
  }

  async #answer(request: Json): Promise<Json> {
    const scope = scopeOf(request);
    if (scope === "all") this.#onScrape();
    this.#own ??= await this.#begin();
    return await this.#own.answer([...this.#parts()], scope);
  }

  async #begin(): Promise<OwnNumbers> {
    const { OwnNumbers } = await import("./own_numbers.ts");
    // A concurrent request may have created it meanwhile.
    const own = this.#own ?? new OwnNumbers(this.#ports, this.#startedAt);
    if (this.#isStopped) own.stop();
    return this.#own = own;
  }
}

/**
 * Loads a function that measures the host, and the programs that it is given by process group. Its
 * CPU rates cover the time since its previous call, unless that is longer than `staleMs`.
 */
export async function loadUsageMeter(
  ports: Ports,
  staleMs: Millis,
): Promise<(workers: ReadonlyMap<number, string>) => Promise<Metric[]>> {
  const { UsageMeter } = await import("./usage_meter.ts");
  const meter = new UsageMeter(ports, staleMs);
  return (workers) => meter.metrics(workers);
}

function scopeOf(request: Json): UsageScope {
  const usage = isJsonObject(request) ? request["usage"] : undefined;
  if (usage === false) return "none";
  return usage === "host" ? "host" : "all";
}
