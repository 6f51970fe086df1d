import { type Millis, SERVICES_PER_NODE, setNewest } from "../../../base/core/mod.ts";
import { CALLS_AVERAGED, LONG_CALL_MS, SHORT_CALL_MS } from "./limits.ts";

/** A moving average of the time for which each service's calls occupy a worker. */
export class CallTimes {
  readonly #services = new Map<string, { meanMs: Millis }>();

  /** Records `count` calls that took `eachMs` on average. A new service starts as a slow one. */
  record(service: string, eachMs: Millis, count = 1): void {
    let times = this.#services.get(service);
    if (times === undefined) {
      setNewest(this.#services, service, times = { meanMs: LONG_CALL_MS }, SERVICES_PER_NODE);
    }
    const weight = Math.min(1, count / CALLS_AVERAGED);
    times.meanMs += (Math.min(eachMs, LONG_CALL_MS) - times.meanMs) * weight;
  }

  /** Whether its calls may wait at one worker, instead of in the queue that all workers share. */
  isShort(service: string): boolean {
    return (this.#services.get(service)?.meanMs ?? Infinity) < SHORT_CALL_MS;
  }
}
