import type { HttpStatistics } from "../../web/mod.ts";
import { FAILING_REQUESTS } from "../limits.ts";

type Statuses = HttpStatistics["statuses"];

/**
 * Tells from a web program's running totals whether its requests only fail. A 4xx counts neither
 * way: it may be the proxy's own. Nor does an aborted request.
 */
export class FailureStreak {
  /** The totals when a request was last seen to succeed. */
  #since: Statuses;
  #failures = 0;

  /** Ignores the requests so far, which other workers have served. */
  constructor(statuses: Statuses) {
    this.#since = { ...statuses };
  }

  /** It stays true without traffic, since nothing then shows a recovery. */
  get isFailing(): boolean {
    return this.#failures >= FAILING_REQUESTS;
  }

  observe(statuses: Statuses): void {
    if (successesIn(statuses) > successesIn(this.#since)) this.#since = { ...statuses };
    this.#failures = statuses["5xx"] - this.#since["5xx"];
  }
}

function successesIn(statuses: Statuses): number {
  return statuses["1xx"] + statuses["2xx"] + statuses["3xx"];
}
