import { ClusterError, type Json, type Random } from "../../base/core/mod.ts";
import { type CallOptions, isSystemService } from "../../base/rpc/mod.ts";
import type { PoliciesByService } from "./policies.ts";
import type { Route, ServicePolicy } from "./routing/mod.ts";

const NEVER_READ: ReadonlyMap<string, Route> = new Map();

/** This node's copy of the routes and policies: which variant a call goes to, and on what terms. */
export class ServiceRoutes {
  /** The policies as they were set, without those that variants inherit. */
  policies: PoliciesByService = new Map();
  /** Set while a node that has just joined reads the routes. */
  loading: Promise<void> | undefined;
  readonly #random: Random;
  #routes: ReadonlyMap<string, Route> = NEVER_READ;
  /** Set while there are routes that this node has not read: the services that may have one. */
  #unread: Pick<ReadonlySet<string>, "has"> | undefined;

  /** `random` chooses the variant of a call without a key. */
  constructor(random: Random) {
    this.#random = random;
  }

  /** Takes the routes that this node has read, and so lets the calls that needed them through. */
  replace(routes: ReadonlyMap<string, Route>): void {
    this.#routes = routes;
    this.#unread = undefined;
  }

  /**
   * Holds calls back until `loaded`. If the routes are still unknown then, calls of the `routed`
   * services fail. Default: of every service that can have a route.
   */
  awaitLoad(loaded: Promise<void>, routed?: readonly string[]): void {
    this.loading = loaded.then(() => this.loading = undefined);
    if (this.#routes !== NEVER_READ) return;
    this.#unread = routed === undefined
      ? { has: (service) => !isSystemService(service) && !service.includes("@") }
      : new Set(routed);
  }

  /** Whether a service has a route, or may have one that has not been read yet. */
  mayHave(service: string): boolean {
    return (this.#routes.size > 0 && this.#routes.has(service)) || this.loading !== undefined ||
      this.#unread?.has(service) === true;
  }

  /** Whether a service's route chooses by a value in the body. */
  readsBody(service: string): boolean {
    return this.#routes.get(service)?.readsBody === true;
  }

  /** The service that gets a call. Throws `NOT_READY` if an unread route may decide that. */
  variantFor(
    service: string,
    body: Json,
    { node, key }: CallOptions,
    tx: CallOptions["tx"],
  ): string {
    if (node !== undefined) return service;
    if (this.#unread?.has(service)) {
      const reason = "this member has not read the routes yet, which needs a quorum";
      throw new ClusterError("NOT_READY", `Cannot call "${service}": ${reason}`);
    }
    if (this.#routes.size === 0) return service;
    // Two variants in one transaction would wait for each other's row locks.
    const stickyBy = key ?? tx?.split(".")[0];
    return this.#routes.get(service)?.choose(body, stickyBy, this.#random) ?? service;
  }

  /** A variant of a routed service has that service's policy, unless it has its own. */
  policyOf(service: string): ServicePolicy | undefined {
    const own = this.policies.get(service);
    if (own !== undefined || this.#routes.size === 0) return own;
    const plain = service.replace(/@[^@]+$/, "");
    return this.#routes.has(plain) ? this.policies.get(plain) : undefined;
  }
}
