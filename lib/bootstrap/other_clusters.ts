import {
  type Address,
  type ClusterId,
  formatAddress,
  type Millis,
  type NodeId,
  OCCUPANT_REDIAL_MS,
  parseAddress,
  RateLimit,
} from "../core/mod.ts";
import { OTHER_CLUSTER_TOLD_MS, OTHER_CLUSTERS } from "./limits.ts";
import { isLive } from "../membership/swim/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { Hello, LocalIdentity } from "../transport/mod.ts";

/** How a node was started, as far as that says where it is. */
export interface StartedAs {
  /** The address that it binds. */
  readonly host: string;
  /** The address that it was told to give. */
  readonly advertise: Address | undefined;
  /** Its name, where it was given one. */
  readonly name: string | undefined;
  /** Whether it may be open beyond loopback. */
  readonly insecure: boolean;
}

/** What is known of another cluster whose members and this node meet at an address. */
interface Met {
  readonly cluster: ClusterId | undefined;
  /** Those of its members that dialled this node, or at which it answered for a member. */
  readonly addresses: Set<string>;
  seenAt: Millis;
  /** How often people hear of it. */
  readonly telling: RateLimit;
}

/**
 * Two clusters that meet at one address: a node that was started anew founded one of its own, and
 * those it was with before look for it there. Both sides say so, seldom, with what to do about it.
 */
export class OtherClusters {
  readonly #context: NodeContext;
  readonly #membership: MembershipService;
  readonly #startedAs: StartedAs;
  readonly #local: Pick<LocalIdentity, "ownAddress">;
  /** Clusters whose members dialled this node, by their id; at most `OTHER_CLUSTERS`. */
  readonly #dialling = new Map<string, Met>();
  /** Members in whose place another cluster answered, by address; at most `OTHER_CLUSTERS`. */
  readonly #answering = new Map<string, Met & { name: string }>();

  /** Has met nobody yet. */
  constructor(
    context: NodeContext,
    membership: MembershipService,
    startedAs: StartedAs,
    local: Pick<LocalIdentity, "ownAddress">,
  ) {
    this.#context = context;
    this.#membership = membership;
    this.#startedAs = startedAs;
    this.#local = local;
  }

  /** A member of another cluster dialled this node, and was sent away. */
  dialled({ cluster, node }: Pick<Hello, "cluster" | "node">): void {
    if (cluster === undefined || node === undefined) return;
    const met = this.#meet(this.#dialling, cluster, { cluster, addresses: new Set() });
    if (met.addresses.size < OTHER_CLUSTERS) met.addresses.add(node.address);
    this.#tell(met, this.#dialledText(met));
  }

  /**
   * Where a member was another cluster answered.
   *
   * @param cluster which, if its node said so.
   */
  answered(member: NodeId, address: string, cluster: ClusterId | undefined): void {
    const name = this.#membership.member(member)?.name ?? member;
    const first = { cluster, addresses: new Set([address]), name };
    const met = this.#meet(this.#answering, address, first);
    this.#tell(met, this.#answeredText(met));
  }

  /** What a person should know: of what was met within the time of two dials. */
  notes(): string[] {
    const since = this.#context.ports.clock.now() - 2 * OCCUPANT_REDIAL_MS;
    const answering = [...this.#answering]
      .filter(([address, { seenAt }]) => seenAt > since && !this.#isTaken(address))
      .map(([, met]) => this.#answeredText(met));
    const dialling = [...this.#dialling.values()].filter(({ seenAt }) => seenAt > since)
      .map((met) => this.#dialledText(met));
    return [...answering, ...dialling];
  }

  /** Whether a live member of this cluster is at that address. */
  #isTaken(where: string): boolean {
    return this.#membership.members().some(({ address, state }) =>
      address === where && isLive(state)
    );
  }

  #dialledText({ cluster, addresses }: Met): string {
    const where = [...addresses].join(",");
    return `Members of another cluster, ${cluster}, are looking for a member at this node's ` +
      `address: ${where.replaceAll(",", ", ")}. This node belongs to ` +
      `${this.#membership.cluster}; to rejoin them, stop it and start it with: muster ` +
      `${this.#flags()} --clusterip ${where}`;
  }

  /** What starts a node where this one is, without its way into a cluster. */
  #flags(): string {
    const { host, advertise, name, insecure } = this.#startedAs;
    return [
      `--myport ${parseAddress(this.#local.ownAddress.bound).port}`,
      ...(host === "127.0.0.1" ? [] : [`--host ${host}`]),
      ...(advertise === undefined ? [] : [`--advertise ${formatAddress(advertise)}`]),
      ...(name === undefined ? [] : [`--name ${name}`]),
      ...(insecure ? ["--insecure"] : []),
      // One cluster's folder is of no use in another.
      ...(this.#context.store.isDurable ? ["--data EMPTY_DIRECTORY"] : []),
    ].join(" ");
  }

  #answeredText({ cluster, addresses, name }: Met & { name: string }): string {
    const [address = ""] = addresses;
    const port = address.slice(address.lastIndexOf(":") + 1);
    const member = name === address ? "a member" : name;
    return `At ${address}, where ${member} was, a node of another ` +
      `cluster${cluster === undefined ? "" : `, ${cluster},`} is listening; to add it to this ` +
      `cluster, stop it and start it with: muster --myport ${port} --clusterip ` +
      `${this.#context.self.address}`;
  }

  #meet<T extends Met>(all: Map<string, T>, key: string, first: Omit<T, "seenAt" | "telling">): T {
    const { clock } = this.#context.ports;
    let met = all.get(key);
    if (met === undefined || met.cluster !== first["cluster"]) {
      met = { ...first, seenAt: 0, telling: new RateLimit(1, OTHER_CLUSTER_TOLD_MS) } as T;
    }
    met.seenAt = clock.now();
    // In the order of the last meeting: the one that was not met for longest gives way.
    all.delete(key);
    all.set(key, met);
    const [oldest] = all.keys();
    if (all.size > OTHER_CLUSTERS && oldest !== undefined) all.delete(oldest);
    return met;
  }

  #tell(met: Met, message: string): void {
    if (!met.telling.take(met.seenAt)) return;
    this.#context.events.emit({ event: "warning", code: "OTHER_CLUSTER", message });
  }
}
