import { ClusterError, type Millis, type NodeId, type Ports, randomBelow } from "../core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { CallFailure, ServiceRegistry } from "../rpc/mod.ts";
import type { PeerPool } from "../transport/mod.ts";
import type { CalledService } from "./called_service.ts";
import { LatelyOffered } from "./lately_offered.ts";
import { MISSED_MS } from "./limits.ts";
import { chooseMember, evidenceOf, type FailedTry, memberOfKey, RETURN_MS } from "./routing/mod.ts";

/** What the choice of who serves needs of its node. */
export interface ServiceNode {
  /** Who the node is. */
  readonly id: NodeId;
  /** Its clock, and the chance with which it chooses. */
  readonly ports: Pick<Ports, "clock" | "random">;
}

/** Knows which members may serve a call, and chooses one of them. */
export class MemberChooser {
  readonly #node: ServiceNode;
  readonly #membership: Pick<MembershipService, "directory">;
  readonly #peers: Pick<PeerPool, "isLeaving" | "loadOf">;
  readonly #registry: ServiceRegistry;
  readonly #lately: LatelyOffered;

  /** Chooses among the members that membership knows. */
  constructor(
    node: ServiceNode,
    membership: Pick<MembershipService, "directory" | "onChange">,
    peers: Pick<PeerPool, "isLeaving" | "loadOf">,
    registry: ServiceRegistry,
  ) {
    this.#node = node;
    this.#membership = membership;
    this.#peers = peers;
    this.#registry = registry;
    const lately = this.#lately = new LatelyOffered(node.ports.clock);
    membership.onChange.subscribe(({ member: { id, state, services } }) =>
      lately.changed(id, state === "alive" ? services : [])
    );
    registry.onChange((offered) => lately.changed(node.id, offered));
  }

  /** The members that offer a service, without those that leave; none when nobody does. */
  offering(service: string): readonly NodeId[] {
    const offering = this.#membership.directory.offering(service);
    // A member that says good-bye has withdrawn its services, which may not be known here yet.
    if (offering.some((node) => this.#peers.isLeaving(node))) {
      const staying = offering.filter((node) => !this.#peers.isLeaving(node));
      if (staying.length > 0) return staying;
    }
    if (offering.length > 0) return offering;
    // Withdrawn for others: what serves the last calls here may still need it.
    return this.#registry.has(service) ? [this.#node.id] : offering;
  }

  /** The members to which a call may go now: those at which the service fails are left out. */
  candidates(service: CalledService): readonly NodeId[] {
    const offering = this.offering(service.name);
    const { breakers, policy } = service;
    if (breakers.areClosed || policy.breaker === null) return offering;
    return breakers.passable(offering, this.#node.ports.clock.now());
  }

  /** The same for a call that is made again; `undefined` when this node is no longer a member. */
  remaining(service: CalledService): readonly NodeId[] | undefined {
    return unlessLeft(() => this.candidates(service));
  }

  /** Takes note of what a failed try says of its member. */
  failed({ name, breakers, policy }: CalledService, tried: FailedTry, failure: CallFailure): void {
    const { sentAt, deadline } = failure;
    const evidence = evidenceOf(tried, deadline - sentAt, policy.timeoutMs);
    const offering = unlessLeft(() => this.offering(name)) ?? [];
    breakers.failed(tried.node, evidence, sentAt, this.#node.ports.clock.now(), offering);
  }

  /**
   * One of the members to which a first try may go; `undefined` when nobody offers it, and somebody
   * did until just now (see {@linkcode LatelyOffered}) or will in a moment.
   *
   * @throws {ClusterError} as `missing` when nobody offers it, `CIRCUIT_OPEN` when it failed at all
   * of them.
   */
  first(service: CalledService, key: string | undefined): NodeId | undefined {
    const chosen = this.choose(service, this.candidates(service), key);
    if (chosen !== undefined) return chosen;
    const offering = this.offering(service.name);
    if (offering.length > 0) throw circuitOpen(service, offering, this.#node.ports.clock.now());
    this.checkOffered(service.name);
    return undefined;
  }

  /**
   * Checks that somebody offers a service, or did until just now, or will in a moment.
   *
   * @throws {ClusterError} as `missing`.
   */
  checkOffered(service: string): void {
    if (this.offering(service).length > 0 || this.#lately.has(service, RETURN_MS)) return;
    if (!this.#registry.isStarting(service)) throw this.missing(service);
  }

  /**
   * The error of a service that nobody offers: `UNAVAILABLE` when somebody did lately, or a program
   * of this node will, as one that goes from member to member in an upgrade; `UNKNOWN_SERVICE`
   * otherwise.
   */
  missing(service: string): ClusterError {
    return this.#registry.isExpected(service) || this.#lately.has(service, MISSED_MS)
      ? new ClusterError(
        "UNAVAILABLE",
        `No member serves "${service}" at present: its program is starting or has exited`,
      )
      : new ClusterError("UNKNOWN_SERVICE", `No member offers a service "${service}"`);
  }

  /** What is aborted when another member offers a service, or one offers it anew. */
  returnOf(service: string): AbortSignal {
    return this.#lately.returnOf(service);
  }

  /** One of these members, by the call's key or the service's policy. */
  choose(
    service: CalledService,
    candidates: readonly NodeId[],
    key: string | undefined,
  ): NodeId | undefined {
    if (candidates.length <= 1) return candidates[0];
    if (key !== undefined) return memberOfKey(key, candidates);
    const { id, ports: { random } } = this.#node;
    switch (service.policy.balance) {
      case "round-robin":
        return candidates[service.turns++ % candidates.length];
      case "random":
        return candidates[randomBelow(random, candidates.length)];
      default: {
        const { name } = service;
        const free = this.#registry.isFree(name) ? id : undefined;
        const loadOf = (node: NodeId) =>
          node === id ? this.#registry.loadOf(name) : this.#peers.loadOf(node);
        return chooseMember(candidates, free, loadOf, random);
      }
    }
  }
}

/** The members that are found; `undefined` when this node is no longer a member. */
function unlessLeft(find: () => readonly NodeId[]): readonly NodeId[] | undefined {
  try {
    return find();
  } catch {
    // Its calls that are under way fail now, each with what became of it.
    return undefined;
  }
}

function circuitOpen(
  { name, breakers }: CalledService,
  offering: readonly NodeId[],
  now: Millis,
): ClusterError {
  const retryAfterMs = Math.ceil(Math.min(...offering.map((node) => breakers.waitMs(node, now))));
  const where = offering.length === 1
    ? "the member that offers"
    : `all ${offering.length} members of`;
  return new ClusterError(
    "CIRCUIT_OPEN",
    `Calls failed too often at ${where} "${name}": the circuit breaker allows a retry in ` +
      `${retryAfterMs} ms`,
    { details: { retryAfterMs } },
  );
}
