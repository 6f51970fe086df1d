import type { Clock, Millis, NodeId } from "../../base/core/mod.ts";
import { MISSED_MS } from "./limits.ts";

/**
 * Remembers recently withdrawn services. Most return quickly: a client moves its offer to another
 * member, a group starts elsewhere, or a suspect member recovers. So calls wait briefly for them,
 * and later get a retryable error, whereas a name that was never offered is rejected at once.
 */
export class LatelyOffered {
  readonly #clock: Pick<Clock, "now">;
  /** What each member offers. */
  readonly #offered = new Map<NodeId, ReadonlySet<string>>();
  /** When each service was last withdrawn, oldest first. */
  readonly #withdrawnAt = new Map<string, Millis>();
  /** One per awaited service, shared by its calls; aborted when the service is offered again. */
  readonly #returns = new Map<string, AbortController>();

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Records a member's current services: none if it cannot be called. */
  changed(node: NodeId, names: readonly string[]): void {
    const [before, services] = [this.#offered.get(node) ?? new Set<string>(), new Set(names)];
    if (services.size > 0) this.#offered.set(node, services);
    else this.#offered.delete(node);
    for (const service of services) {
      if (!before.has(service)) this.#returned(service);
    }
    const now = this.#clock.now();
    for (const service of before) {
      if (services.has(service)) continue;
      this.#withdrawnAt.delete(service);
      this.#withdrawnAt.set(service, now);
    }
    for (const service of this.#withdrawnAt.keys()) {
      if (this.has(service, MISSED_MS)) break;
      this.#withdrawnAt.delete(service);
      this.#returns.delete(service);
    }
  }

  /** A signal that is aborted when a member starts to offer the service. */
  returnOf(service: string): AbortSignal {
    let returns = this.#returns.get(service);
    if (returns === undefined) this.#returns.set(service, returns = new AbortController());
    return returns.signal;
  }

  #returned(service: string): void {
    const returns = this.#returns.get(service);
    this.#returns.delete(service);
    returns?.abort();
  }

  /** Whether a member withdrew the service within the last `withinMs`. */
  has(service: string, withinMs: Millis): boolean {
    const withdrawnAt = this.#withdrawnAt.get(service);
    return withdrawnAt !== undefined && this.#clock.now() - withdrawnAt < withinMs;
  }
}
