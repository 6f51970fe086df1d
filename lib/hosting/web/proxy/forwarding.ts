import type { Peers, RemoteCopy } from "../peers/mod.ts";
import { weightOf } from "./affinity.ts";
import { RemoteUpstream } from "./remote_upstream.ts";
import type { Upstream } from "./upstream.ts";

/** What a member announces about its copy of a program. */
export type CopyDetails = {
  /** The release that takes its requests. */
  readonly release?: number;
  /** See `ProxyRoute.listener`. A connection reaches whichever program has that port. */
  readonly listener?: string;
  /** Set if it has no worker while it starts or is being replaced: how long requests may wait. */
  readonly holdMs?: number;
  /** Set in the first of those cases. */
  readonly isStarting?: boolean;
  /** Set once its node is stopping, so that it is only the last resort. */
  readonly isStopping?: boolean;
};

/** What is needed of a route that forwards. */
export interface Forwarder {
  readonly program: string;
  readonly owner: string | undefined;
  readonly release: number | undefined;
  readonly listener: string;
  leastBusy(among: readonly Upstream[], except: readonly Upstream[]): Upstream | undefined;
}

/** Where a forwarder's requests can go. */
export interface RemoteCopies {
  /** The ready copies of its program. */
  readonly ready: readonly RemoteUpstream[];
  /** Those on members that are stopping. */
  readonly stopping: readonly RemoteUpstream[];
  /** The programs on its port in other releases, which may have taken over its names. */
  readonly successors: readonly RemoteUpstream[];
  /** How long requests may wait for a copy that starts or is being replaced; otherwise 0. */
  readonly holdMs: number;
  /** Whether `ProxyRoute.isUp` holds for any copy. */
  readonly isUp: boolean;
  /** Whether no copy can be expected, because the hosts of its program are down. */
  readonly isDown: boolean;
}

/** Chooses the member for a forwarded request, and keeps the connections to the members. */
export class Forwarding {
  readonly #peers: Peers;
  /** By `keyOf`. They outlast the routes, and so a deploy. */
  readonly #upstreams = new Map<string, RemoteUpstream>();
  #copies = new WeakMap<Forwarder, RemoteCopies>();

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
  copiesOf(route: Forwarder): RemoteCopies {
    let copies = this.#copies.get(route);
    if (copies === undefined) this.#copies.set(route, copies = this.#find(route));
    return copies;
  }

  /** The least busy copy. */
  choose(route: Forwarder, failed: readonly Upstream[]): Upstream | undefined {
    const { ready, stopping, successors } = this.copiesOf(route);
    return route.leastBusy(ready, failed) ?? route.leastBusy(stopping, failed) ??
      route.leastBusy(successors, failed);
  }

  /**
   * The copy to which a client's address hashes, unless that is this member's. Nothing is
   * remembered, because all forwarders must agree.
   */
  chooseByAddress(
    route: Forwarder,
    address: string,
    isReadyHere: boolean,
    failed: readonly Upstream[],
  ): Upstream | undefined {
    let best: Upstream | undefined;
    let bestWeight = isReadyHere ? weightOf(address, this.#peers.self ?? "") : -Infinity;
    for (const each of this.copiesOf(route).ready) {
      const weight = weightOf(address, each.peer.id);
      if (weight > bestWeight && !failed.includes(each)) {
        best = each;
        bestWeight = weight;
      }
    }
    return best;
  }

  /** Closes expired connections, and those to copies that are gone. */
  sweep(now: number): void {
    for (const [key, upstream] of this.#upstreams) {
      const exists = this.#peers.copiesOf("http", upstream.program)
        .some((copy) => keyOf(copy, upstream.program) === key);
      upstream.closeIdle(exists ? now : Infinity);
      if (!exists && upstream.inFlight === 0) this.#upstreams.delete(key);
    }
  }

  #find({ program, owner, release, listener }: Forwarder): RemoteCopies {
    const readyCopies = (name: string, fits: (details: CopyDetails) => boolean) =>
      this.#peers.copiesOf("http", name)
        .filter(({ details }) => details["holdMs"] === undefined && fits(details))
        .map((copy) => this.#upstreamOf(copy, name));
    const all: CopyDetails[] = this.#peers.copiesOf("http", program).map(({ details }) => details);
    const holds = all.map(({ holdMs }) => typeof holdMs === "number" ? holdMs : 0);
    const succeeds = (other: CopyDetails) =>
      other.release !== release && other.listener === listener;
    return {
      ready: readyCopies(program, ({ isStopping }) => !isStopping),
      stopping: readyCopies(program, ({ isStopping }) => !!isStopping),
      successors: [...this.#peers.programs("http")]
        .filter((name) => name !== program && name.startsWith(`${owner}/`))
        .flatMap((name) => readyCopies(name, succeeds)),
      holdMs: Math.max(0, ...holds),
      isUp: all.some(({ isStarting }) => !isStarting),
      isDown: all.length === 0 && this.#peers.planOf("http", program)?.isDown === true,
    };
  }

  #upstreamOf(copy: RemoteCopy, program: string): RemoteUpstream {
    const key = keyOf(copy, program);
    const upstream = this.#upstreams.get(key) ?? new RemoteUpstream(this.#peers, copy, program);
    this.#upstreams.set(key, upstream);
    return upstream;
  }
}

function keyOf({ id, details }: RemoteCopy, program: string): string {
  // The details are a peer's, and an object in them may have no string form.
  return JSON.stringify([id, program, details["listener"]]);
}
