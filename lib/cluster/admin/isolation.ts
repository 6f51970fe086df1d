import type { Leadership } from "../consensus/mod.ts";
import {
  type Clock,
  ClusterError,
  isLoopback,
  type NodeId,
  parseAddress,
  type Timer,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { HostNode, Part } from "../../base/part/mod.ts";
import { IncomingCalls, SUBSCRIBE_SERVICE } from "../../base/rpc/mod.ts";
import type { Connections, PeerPool } from "../../base/transport/mod.ts";
import { ISOLATED_MS, ISOLATION_NOTICES } from "./limits.ts";

interface IsolationParts {
  readonly membership: Pick<MembershipService, "onChange" | "record">;
  readonly consensus: Pick<Leadership, "view">;
  readonly connections: Pick<Connections, "open">;
  readonly peers: Pick<PeerPool, "onUnreachable" | "closeData">;
}

/**
 * Sends clients to other members when a majority of the voters has gone silent. A client that only
 * subscribes or offers services makes no request that could fail, so it would stay on the wrong
 * side of a partition for as long as that lasts.
 *
 * The voters may really be down. So nothing is closed or refused, and clients may come back.
 */
export class Isolation implements Part {
  readonly name = "isolation";
  readonly #node: HostNode;
  readonly #clock: Clock;
  readonly #below: IsolationParts;
  /**
   * Voters that refuse connections: they are down rather than partitioned, so moving would not
   * help.
   */
  readonly #down = new Set<NodeId>();
  /** Set while the node is cut off. */
  #timer: Timer | undefined;

  /** Sets no timer while a majority is reachable. */
  constructor(node: HostNode, below: IsolationParts) {
    this.#node = node;
    this.#clock = node.ports.clock;
    this.#below = below;
    below.peers.onUnreachable.subscribe((id, kind) => {
      if (kind === "refused" && below.consensus.view.voters.includes(id)) this.#down.add(id);
    });
    below.membership.onChange.subscribe(({ member: { id, state } }) => {
      if (state !== "suspect" && state !== "dead") this.#down.delete(id);
      if (this.#silentMajority().length === 0) this.stop();
      else this.#timer ??= this.#schedule(0);
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** The silent voters, if they are a majority. */
  #silentMajority(): NodeId[] {
    if (this.#node.phase !== "member") return [];
    const { voters } = this.#below.consensus.view;
    const silent = voters.filter((id) => {
      const state = this.#below.membership.record(id)?.state;
      return (state === "suspect" || state === "dead") && !this.#down.has(id);
    });
    return silent.length > voters.length / 2 ? silent : [];
  }

  /** Repeats the notice with backoff, for clients that reconnected to this node. */
  #schedule(notices: number): Timer {
    return this.#clock.setTimer(ISOLATED_MS * 2 ** notices, () => {
      const silent = this.#silentMajority();
      if (silent.length === 0) return this.stop();
      this.#notify(silent);
      if (notices + 1 < ISOLATION_NOTICES) this.#timer = this.#schedule(notices + 1);
    });
  }

  #notify(silent: readonly NodeId[]): void {
    const { self, local } = this.#node;
    const reason = `${self.name} cannot reach a majority of the voters`;
    const { host: ownHost } = parseAddress(local.ownAddress.bound);
    for (const connection of this.#below.connections.open) {
      const { peer, link: { remote: { host } }, knowsBye } = connection;
      // A client on this machine, such as the HTTP gateway, is cut off too.
      if (peer.role !== "client" || !knowsBye || host === ownHost || isLoopback(host)) continue;
      connection.send({ type: "bye", reason });
      for (const { service, pipe } of connection.slot(IncomingCalls).waitedFor.values()) {
        if (service === SUBSCRIBE_SERVICE) pipe?.fail(new ClusterError("UNREACHABLE", reason));
      }
    }
    // Without other members to confirm it, they are declared dead only much later.
    for (const id of silent) this.#below.peers.closeData(id, reason);
  }
}
