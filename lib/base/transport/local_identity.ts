import {
  type Address,
  type ClusterId,
  formatAddress,
  isLoopback,
  isWildcard,
  type Link,
  type Listener,
  type Network,
  type NodeId,
  parseAddress,
  Signal,
} from "../core/mod.ts";
import type { EngineIdentity, NodeIdentity } from "./handshake.ts";
import type { QueueStore } from "./queue_store.ts";

/** Where a node stores its data. Handshakes compare them, because all members must agree. */
export interface Backends {
  /** The state backend; `undefined` if embedded. */
  readonly engine: EngineIdentity | undefined;
  /** The database of the queues; `undefined` with the embedded engine. */
  readonly queues: QueueStore | undefined;
}

/**
 * The identity that this node advertises. A node bound to all interfaces learns its address at run
 * time, and an unnamed node is named after its address.
 */
export class LocalIdentity {
  /** The node's id, which a data directory preserves across restarts. */
  readonly id: NodeId;
  /** The id of this process of the node; a later process has a greater one. */
  readonly life: string;
  /** Where the node listens, and where others may dial it. */
  readonly ownAddress: OwnAddress;
  /** The cluster that the node belongs to; `undefined` while it joins one. */
  cluster: ClusterId | undefined;
  /** What the node sends to others as its identity. The object is replaced, never changed. */
  self: NodeIdentity;
  /** `self` has changed: a link to another member showed a better address. */
  readonly onReaddress: Signal = new Signal();
  readonly #givenName: string | undefined;
  readonly #backends: () => Backends;

  /** The address is empty until `setAddress`. `name` defaults to the address. */
  constructor(
    id: NodeId,
    life: string,
    place: OwnAddress,
    name: string | undefined,
    backends: () => Backends,
  ) {
    this.#backends = backends;
    this.id = id;
    this.life = life;
    this.ownAddress = place;
    this.#givenName = name;
    this.self = { id, name: "", address: "" };
  }

  /** See {@linkcode Backends.engine}. */
  get engine(): EngineIdentity | undefined {
    return this.#backends().engine;
  }

  /** See {@linkcode Backends.queues}. */
  get queues(): QueueStore | undefined {
    return this.#backends().queues;
  }

  /** Sets the advertised address. */
  setAddress(address: string): void {
    const name = this.#givenName ?? this.ownAddress.nameAt(address) ?? address;
    this.self = { id: this.id, name, address };
  }

  /** Takes the address of this node's end of a link to another member, if it is a better one. */
  learnAddress(link: Link): void {
    const address = this.ownAddress.betterAddress(link, this.self.address);
    if (address === undefined) return;
    this.setAddress(address);
    this.onReaddress.emit();
  }
}

/** Where a node is to listen, and where others are to dial it. */
export interface ListenPlan {
  /** The host to bind; `0.0.0.0` or `::` for all interfaces. */
  host: string;
  /** The port to bind; 0 for any free one. */
  port: number;
  /** The address that others dial; `undefined` to infer it. */
  advertise: Address | undefined;
}

/**
 * This node's bound and advertised addresses. A node bound to a wildcard such as `0.0.0.0`
 * advertises loopback, until a link to another member shows which of its addresses is reachable.
 */
export class OwnAddress {
  readonly #network: Network;
  readonly #plan: ListenPlan;
  #listener: Listener | undefined;

  /** Listens only after `listen`. */
  constructor(network: Network, plan: ListenPlan) {
    this.#network = network;
    this.#plan = plan;
  }

  /** Begins to listen, as `Network.listen` does. */
  listen(accept: (link: Link) => void, outOfFiles: () => void): void {
    const { host, port } = this.#plan;
    this.#listener = this.#network.listen({ host, port }, accept, outOfFiles);
  }

  /** Stops listening. */
  close(): void {
    this.#listener?.close();
  }

  /** The address to advertise until a better one is known. */
  get initial(): string {
    const { advertise, host } = this.#plan;
    return formatAddress(advertise ?? this.#at(this.isGuess ? "127.0.0.1" : host));
  }

  /** A default name if the advertised address is a loopback guess, which is ambiguous. */
  nameAt(advertised: string): string | undefined {
    const isGuess = this.isGuess && isLoopback(parseAddress(advertised).host);
    return isGuess ? this.bound : undefined;
  }

  /** The address that the node is bound to, as `host:port`. */
  get bound(): string {
    return formatAddress(this.#at(this.#plan.host));
  }

  /** The address at which this machine reaches the node. */
  get local(): Address {
    const { host } = this.#plan;
    return this.#at(isWildcard(host) ? "127.0.0.1" : host);
  }

  /** Whether the node is bound to that very address, so that no other process can be. */
  isBoundTo(address: string): boolean {
    return address === this.bound;
  }

  /** Whether one of the addresses leads to another node than this one. */
  hasOthers(addresses: readonly Address[] = []): boolean {
    return addresses.some((address) => !this.#isOwn(address));
  }

  /** Whether a dial of that address from this machine reaches this node. */
  #isOwn({ host, port }: Address): boolean {
    const { advertise } = this.#plan;
    if (advertise !== undefined && formatAddress(advertise) === formatAddress({ host, port })) {
      return true;
    }
    const own = this.#at(this.#plan.host);
    if (port !== own.port) return false;
    const isHere = isLoopback(own.host) || isWildcard(own.host);
    return host === own.host || (isHere && isLoopback(host));
  }

  /** Whether the node has to guess the address that it advertises. */
  get isGuess(): boolean {
    return this.#plan.advertise === undefined && isWildcard(this.#plan.host);
  }

  /**
   * An address that the node advertised before its restart, with the port that it is bound to now.
   */
  atBoundPort(earlier: string): string {
    return formatAddress(this.#at(parseAddress(earlier).host));
  }

  /** The address of this node's end of a link, with the port that it is bound to. */
  localEndOf(link: Link): string {
    return formatAddress(this.#at(link.local.host.replace(/^::ffff:/i, "")));
  }

  /**
   * A better address to advertise, as seen on a link to a member; `undefined` to keep the current
   * one. Any non-loopback address of this machine is kept.
   */
  betterAddress(link: Link, advertised: string): string | undefined {
    if (!this.isGuess || isLoopback(link.local.host)) return undefined;
    const seen = this.localEndOf(link);
    const { host } = parseAddress(advertised);
    const isGood = seen === advertised || (!isLoopback(host) && this.#isOfThisMachine(host));
    return isGood ? undefined : seen;
  }

  #at(host: string): Address {
    return { host, port: this.#listener?.address.port ?? 0 };
  }

  /** Whether an address belongs to this machine: only then can it be bound. */
  #isOfThisMachine(host: string): boolean {
    try {
      this.#network.listen({ host, port: 0 }, (link) => link.close()).close();
      return true;
    } catch {
      return false;
    }
  }
}

/**
 * The default host to bind: loopback, or all interfaces if the node is allowed to and has peers on
 * other machines.
 *
 * @param earlier the host that it advertised in its previous run.
 */
export function hostToBind(
  { join = [], insecure, certified }: {
    readonly join?: readonly Address[];
    readonly insecure?: boolean;
    readonly certified?: unknown;
  },
  earlier = "127.0.0.1",
): string {
  const beyond = [...join.map(({ host }) => host), earlier].filter((host) => !isLoopback(host));
  if (beyond.length === 0 || (insecure !== true && certified === undefined)) return "127.0.0.1";
  return beyond.every((host) => host.includes(":")) ? "::" : "0.0.0.0";
}
