import type { Peers, RemoteCopy } from "../peers/mod.ts";
import { weightOf } from "./affinity.ts";
import type { CopyDetails } from "./hop.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import { RemoteUpstream } from "./remote_upstream.ts";
import type { Upstream } from "./upstream.ts";

/** Where a forwarder's requests can go. */
export interface RemoteCopies {
  /** The ready copies of its program. */
  readonly ready: readonly RemoteUpstream[];
  /** Those on members that are stopping. */
  readonly stopping: readonly RemoteUpstream[];
  /** The programs of its application's other releases, which may have taken over its names. */
  readonly successors: readonly RemoteUpstream[];
  /** How long requests may wait for a copy that is being replaced; otherwise 0. */
  readonly holdMs: number;
}

/** Chooses the member for a forwarded request, and keeps the connections to the members. */
export class Forwarding {
  readonly #peers: Peers;
  /** By member and program. They outlast the routes, and so a deploy. */
  readonly #upstreams = new Map<string, RemoteUpstream>();
  #copies = new WeakMap<ProxyRoute, RemoteCopies>();

  /** `changed` is called when other copies may be ready. */
  constructor(peers: Peers, changed: () => void) {
    this.#peers = peers;
    peers.onChange(() => {
      this.#copies = new WeakMap();
      changed();
    });
  }

  /** The open connections to other members. */
  get connections(): number {
    return this.#upstreams.values().reduce((sum, each) => sum + each.connections, 0);
  }

  /** The same object, until something changes. */
  copiesOf(route: ProxyRoute): RemoteCopies {
    let copies = this.#copies.get(route);
    if (copies === undefined) this.#copies.set(route, copies = this.#find(route));
    return copies;
  }

  /** The least busy copy. */
  choose(route: ProxyRoute, failed: readonly Upstream[]): Upstream | undefined {
    const { ready, stopping, successors } = this.copiesOf(route);
    return route.leastBusy(ready, failed) ?? route.leastBusy(stopping, failed) ??
      route.leastBusy(successors, failed);
  }

  /**
   * The copy to which a client's address hashes, unless that is this member's. Nothing is
   * remembered, because all forwarders must agree.
   */
  chooseByAddress(
    route: ProxyRoute,
    address: string,
    isReadyHere: boolean,
    failed: readonly Upstream[],
  ): Upstream | undefined {
    let best: Upstream | undefined;
    let bestWeight = isReadyHere ? weightOf(address, this.#peers.self ?? "") : -Infinity;
    for (const each of this.copiesOf(route).ready) {
      const weight = weightOf(address, each.peer.id);
      if (weight > bestWeight && !failed.includes(each)) [best, bestWeight] = [each, weight];
    }
    return best;
  }

  /** Closes expired connections, and those to copies that are gone. */
  sweep(now: number): void {
    for (const [key, upstream] of this.#upstreams) {
      const exists = this.#peers.copiesOf("http", upstream.program)
        .some(({ id }) => id === upstream.peer.id);
      upstream.closeIdle(exists ? now : Infinity);
      if (!exists && upstream.inFlight === 0) this.#upstreams.delete(key);
    }
  }

  #find({ program, owner, release }: ProxyRoute): RemoteCopies {
    const readyCopies = (name: string, fits: (details: CopyDetails) => boolean) =>
      this.#peers.copiesOf("http", name)
        .filter(({ details }) => details["holdMs"] === undefined && fits(details))
        .map((copy) => this.#upstreamOf(copy, name));
    const holds = this.#peers.copiesOf("http", program)
      .map(({ details: { holdMs } }) => typeof holdMs === "number" ? holdMs : 0);
    return {
      ready: readyCopies(program, ({ isStopping }) => !isStopping),
      stopping: readyCopies(program, ({ isStopping }) => !!isStopping),
      successors: [...this.#peers.programs("http")]
        .filter((name) => name !== program && name.startsWith(`${owner}/`))
        .flatMap((name) => readyCopies(name, (details) => details.release !== release)),
      holdMs: Math.max(0, ...holds),
    };
  }

  #upstreamOf(copy: RemoteCopy, program: string): RemoteUpstream {
    const key = `${copy.id} ${program}`;
    const upstream = this.#upstreams.get(key) ?? new RemoteUpstream(this.#peers, copy, program);
    this.#upstreams.set(key, upstream);
    return upstream;
  }
}

/** What this member announces to the forwarders. `routes` are oldest first. */
export function localCopies(
  routes: readonly ProxyRoute[],
  isStopping: boolean,
): Map<string, CopyDetails> {
  const copies = new Map<string, CopyDetails>();
  const rankOf = (route: ProxyRoute) => Number(route.hasWorkers) + Math.sign(route.active.length);
  const offered = routes.filter((route) => route.takesForwarded && route.isUp);
  for (const route of offered.sort((a, b) => rankOf(a) - rankOf(b))) {
    const { program, release = 0, hasWorkers, holdMs } = route;
    copies.set(program, { release, ...!hasWorkers && { holdMs }, ...isStopping && { isStopping } });
  }
  return copies;
}
