import {
  type Address,
  type ClusterId,
  formatAddress,
  type Millis,
  type NodeId,
  OCCUPANT_REDIAL_MS,
  parseAddress,
  RateLimit,
  setNewest,
} from "../../base/core/mod.ts";
import { OTHER_CLUSTER_TOLD_MS, OTHER_CLUSTERS } from "./limits.ts";
import { isLive } from "../membership/swim/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { Hello, LocalIdentity } from "../../base/transport/mod.ts";

/** The start options needed to suggest a restart command. */
export interface StartedAs {
  /** The address that it binds. */
  readonly host: string;
  /** The `--advertise` address, if any. */
  readonly advertise: Address | undefined;
  /** The `--name`, if any. */
  readonly name: string | undefined;
  /** Whether it was started with `--insecure`. */
  readonly insecure: boolean;
}

/** A foreign cluster that this node has encountered. */
interface Met {
  readonly cluster: ClusterId | undefined;
  /** The addresses of its members that were seen. */
  readonly addresses: Set<string>;
  seenAt: Millis;
  /** Limits the warnings about it. */
  readonly telling: RateLimit;
}

/**
 * Warns when two clusters share an address: a restarted node created a new cluster, and its former
 * fellow members still dial it. Both sides log a rate-limited warning with the fix.
 */
export class OtherClusters {
  readonly #context: NodeContext;
  readonly #membership: MembershipService;
  readonly #startedAs: StartedAs;
  readonly #local: Pick<LocalIdentity, "ownAddress">;
  /** Clusters whose members dialled this node, by their id; at most `OTHER_CLUSTERS`. */
  readonly #dialling = new Map<string, Met>();
  /** Member addresses at which a foreign cluster answered; at most `OTHER_CLUSTERS`. */
  readonly #answering = new Map<string, Met & { name: string }>();

  /** Creates an empty tracker. */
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

  /** Records that a foreign cluster's member dialled this node and was refused. */
  dialled({ cluster, node }: Pick<Hello, "cluster" | "node">): void {
    if (cluster === undefined || node === undefined) return;
    const met = this.#meet(this.#dialling, cluster, { cluster, addresses: new Set() });
    if (met.addresses.size < OTHER_CLUSTERS) met.addresses.add(node.address);
    this.#tell(met, this.#dialledText(met));
  }

  /** Records that a foreign cluster answered at a member's address. */
  answered(member: NodeId, address: string, cluster: ClusterId | undefined): void {
    const name = this.#membership.member(member)?.name ?? member;
    const first = { cluster, addresses: new Set([address]), name };
    const met = this.#meet(this.#answering, address, first);
    this.#tell(met, this.#answeredText(met));
  }

  /** Notes for `status` about encounters within the last two redial intervals. */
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

  /** The flags that restart a node in this one's place, except those for joining. */
  #flags(): string {
    const { host, advertise, name, insecure } = this.#startedAs;
    return [
      `--myport ${parseAddress(this.#local.ownAddress.bound).port}`,
      ...(host === "127.0.0.1" ? [] : [`--host ${host}`]),
      ...(advertise === undefined ? [] : [`--advertise ${formatAddress(advertise)}`]),
      ...(name === undefined ? [] : [`--name ${name}`]),
      ...(insecure ? ["--insecure"] : []),
      // A data directory cannot be reused in another cluster.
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
    // Evict the least recently seen.
    setNewest(all, key, met, OTHER_CLUSTERS);
    return met;
  }

  #tell(met: Met, message: string): void {
    if (!met.telling.take(met.seenAt)) return;
    this.#context.events.emit({ event: "warning", code: "OTHER_CLUSTER", message });
  }
}
