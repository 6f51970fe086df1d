import {
  ClusterError,
  type Millis,
  type NodeId,
  type Ports,
  randomBelow,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { CallFailure, ServiceRegistry } from "../../base/rpc/mod.ts";
import type { PeerPool } from "../../base/transport/mod.ts";
import type { CalledService } from "./called_service.ts";
import { LatelyOffered } from "./lately_offered.ts";
import { MISSED_MS } from "./limits.ts";
import { chooseMember, evidenceOf, type FailedTry, memberOfKey, RETURN_MS } from "./routing/mod.ts";

/** What routing needs from its node. */
export interface ServiceNode {
  /** The node's id. */
  readonly id: NodeId;
  /** Its clock and source of randomness. */
  readonly ports: Pick<Ports, "clock" | "random">;
}

/** Finds the members that can serve a call, and chooses one. */
export class MemberChooser {
  readonly #node: ServiceNode;
  readonly #membership: Pick<MembershipService, "directory">;
  readonly #peers: Pick<PeerPool, "isLeaving" | "loadOf">;
  readonly #registry: ServiceRegistry;
  readonly #lately: LatelyOffered;

  /** Follows membership and registry changes. */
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

  /** The members that offer a service, omitting those that are leaving if others remain. */
  offering(service: string): readonly NodeId[] {
    const offering = this.#membership.directory.offering(service);
    // A member that has sent `bye` has withdrawn its services, though gossip may not show it yet.
    if (offering.some((node) => this.#peers.isLeaving(node))) {
      const staying = offering.filter((node) => !this.#peers.isLeaving(node));
      if (staying.length > 0) return staying;
    }
    if (offering.length > 0) return offering;
    // A draining node's last handlers may still need its withdrawn services.
    return this.#registry.has(service) ? [this.#node.id] : offering;
  }

  /** The offering members whose circuit breakers allow a call now. */
  candidates(service: CalledService): readonly NodeId[] {
    const offering = this.offering(service.name);
    const { breakers, policy } = service;
    if (breakers.areClosed || policy.breaker === null) return offering;
    return breakers.passable(offering, this.#node.ports.clock.now());
  }

  /** Like `candidates`, for a retry; `undefined` if this node is no longer a member. */
  remaining(service: CalledService): readonly NodeId[] | undefined {
    return unlessLeft(() => this.candidates(service));
  }

  /** Reports a failed attempt to the member's circuit breaker, and to its streak. */
  failed(service: CalledService, tried: FailedTry, { sentAt, deadline }: CallFailure): void {
    const { name, breakers, streaks, policy } = service;
    const evidence = evidenceOf(tried, deadline - sentAt, policy.timeoutMs);
    const offering = unlessLeft(() => this.offering(name)) ?? [];
    const now = this.#node.ports.clock.now();
    breakers.failed(tried.node, evidence, sentAt, now, offering);
    if (evidence === "well") streaks.succeeded(tried.node);
    else if (evidence !== "nothing" && policy.breaker !== null && offering.includes(tried.node)) {
      streaks.failed(tried.node, now);
    }
  }

  /**
   * Chooses the member for a first attempt. Returns `undefined` if there is none but the call
   * should wait for one: see `checkOffered`.
   *
   * @throws {ClusterError} as `missing`, or `CIRCUIT_OPEN` if all breakers are open.
   */
  first(service: CalledService, key: string | undefined): NodeId | undefined {
    const chosen = this.choose(service, this.candidates(service), key);
    if (chosen !== undefined) return chosen;
    const offering = this.offering(service.name);
    if (offering.length > 0) throw circuitOpen(service, offering, this.#node.ports.clock.now());
    this.checkOffered(service.name);
    return undefined;
  }

  /** Whether a program on this node is about to offer a service. */
  isStarting(service: string): boolean {
    return this.#registry.isStarting(service);
  }

  /** Throws `missing` unless a service is offered, was just withdrawn, or is starting here. */
  checkOffered(service: string): void {
    if (this.offering(service).length > 0 || this.#lately.has(service, RETURN_MS)) return;
    if (!this.#registry.isStarting(service)) throw this.missing(service);
  }

  /**
   * The error for a service that no member offers: `UNAVAILABLE` if it was recently withdrawn or a
   * program on this node will offer it, otherwise `UNKNOWN_SERVICE`.
   */
  missing(service: string): ClusterError {
    return this.#registry.isExpected(service) || this.#lately.has(service, MISSED_MS)
      ? new ClusterError(
        "UNAVAILABLE",
        `No member serves "${service}" at present: its program is starting or has exited`,
      )
      : new ClusterError("UNKNOWN_SERVICE", `No member offers a service "${service}"`);
  }

  /** A signal that is aborted when a member starts to offer the service. */
  returnOf(service: string): AbortSignal {
    return this.#lately.returnOf(service);
  }

  /** Chooses the candidate that gets a call, and prefers those whose calls succeed. */
  choose(
    service: CalledService,
    candidates: readonly NodeId[],
    key: string | undefined,
  ): NodeId | undefined {
    const { streaks, policy } = service;
    if (!streaks.hasFailing || policy.breaker === null) {
      return this.#balance(service, candidates, key);
    }
    const now = this.#node.ports.clock.now();
    const chosen = this.#balance(service, streaks.usable(candidates, now), key);
    if (chosen !== undefined) streaks.sent(chosen, now);
    return chosen;
  }

  /** Chooses by the call's key, or else by the service's policy. */
  #balance(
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

/** Runs a lookup; `undefined` if this node is no longer a member. */
function unlessLeft(find: () => readonly NodeId[]): readonly NodeId[] | undefined {
  try {
    return find();
  } catch {
    // Its calls in flight should fail with their own errors, not with this one.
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
