import {
  type Capability,
  type ClusterError,
  type ClusterId,
  DIAL_MS,
  isId,
  type Link,
  type LinkFailure,
  type Message,
  type Millis,
  type NodeId,
  parseAddress,
  type Ports,
  Signal,
  type Timer,
} from "../core/mod.ts";
import { dial } from "./dial.ts";
import type { LocalIdentity } from "./local_identity.ts";
import type { RateLimitedWarnings } from "./link_warnings.ts";
import { Occupants, OccupantWatch, type UnreachableAddress } from "./occupants.ts";
import { replacedBy, unreachableKind } from "./unreachable.ts";
import {
  DIAL_BACK_OFF_LONGEST_MS,
  DIAL_BACK_OFF_MEMBERS,
  DIAL_BACK_OFF_SHORTEST_MS,
} from "./limits.ts";

/** Is told what came of dialling a member: exactly one of the first two methods is called. */
export interface MemberDialHandler {
  /** The member welcomed us. Attach a handler at once: messages may follow in the same turn. */
  opened(link: Link, name: string, capabilities: readonly Capability[]): void;
  /** The member was not reached at that address. */
  failed(found: UnreachableAddress): void;
  /**
   * Somebody took the connection and is late to answer: see `OpenHandler`. One of the two methods
   * above is called later.
   */
  late?(found: UnreachableAddress): void;
}

/**
 * Dials members: makes sure that the member itself answers, and says when one that was not reached
 * may be dialled again.
 */
export class MemberDialer {
  /** See `PeerPool.onOtherCluster`. */
  readonly onOtherCluster: Signal<
    [node: NodeId, address: string, cluster: ClusterId | undefined]
  > = new Signal();
  /** See `PeerPool.onRefused`. */
  readonly onRefused: Signal<[error: ClusterError]> = new Signal();
  readonly #ports: Ports;
  readonly #local: LocalIdentity;
  readonly #warnings: RateLimitedWarnings;
  readonly #occupants = new Occupants();
  readonly #watch: OccupantWatch;
  readonly #backOff = new DialBackOff();
  /** Members to which this program may not connect, and of which it has warned. */
  readonly #unpermitted = new Set<NodeId>();
  /** Members that do not believe our certificate, and of which it has warned. */
  readonly #unbelieving = new Set<NodeId>();

  constructor(ports: Ports, local: LocalIdentity, warnings: RateLimitedWarnings) {
    this.#ports = ports;
    this.#local = local;
    this.#warnings = warnings;
    this.#watch = new OccupantWatch(ports, (address) => this.#occupants.forget(address));
  }

  /**
   * Whether a member may be dialled at an address now.
   *
   * @param isReconnect whether the dial is in search of a member that is gone.
   */
  mayDial(node: NodeId, address: string, isGone: boolean, isReconnect: boolean): boolean {
    const now = this.#ports.clock.now();
    if ((isGone || isReconnect) && !this.#occupants.mayDialGone(address, now)) return false;
    return isReconnect || this.#backOff.mayDial(node, address, now);
  }

  /** What was found at an address lately, if an occupant listens there: a dial would be in vain. */
  occupantAt(address: string): UnreachableAddress | undefined {
    return this.#occupants.occupantAt(address, this.#ports.clock.now());
  }

  /** Opens a link to a member. Cancelling it gives it up, and the handler is not called. */
  dial(node: NodeId, address: string, hello: Message, handler: MemberDialHandler): Timer {
    const late = handler.late === undefined
      ? undefined
      : (failure: LinkFailure) => handler.late?.({ address, kind: "timeout", failure });
    return dial(this.#ports, parseAddress(address), hello, DIAL_MS, {
      ...(late === undefined ? {} : { late }),
      opened: (link, welcome) => {
        const replaced = replacedBy(welcome, node, this.#local.cluster);
        if (replaced === undefined) {
          this.#local.learnAddress(link);
          return handler.opened(link, welcome.node.name, welcome.capabilities);
        }
        link.close("not the member that was dialled");
        const found = { address, ...replaced };
        this.#note(node, found, welcome.cluster);
        handler.failed(found);
      },
      failed: (failure, refusal) => {
        const found = { address, kind: unreachableKind(node, failure, refusal), failure };
        this.#note(node, found, refusal?.details?.["cluster"]);
        handler.failed(found);
        // With `failure.error` it is our own judgement of the other side's certificate.
        const isToldSo = refusal?.code === "REMOVED" && failure.error === undefined;
        if (isToldSo) this.onRefused.emit(refusal);
        if (refusal?.code === "WRONG_AUTHORITY" || refusal?.code === "ENGINE_MISMATCH") {
          this.#noteUnbelieving(node, address, refusal);
        }
      },
    }, node);
  }

  /** People are told, and the node goes on: while an authority is being replaced this passes. */
  #noteUnbelieving(node: NodeId, address: string, { code, message }: ClusterError): void {
    if (this.#unbelieving.has(node)) return;
    this.#unbelieving.add(node);
    this.#warnings.warn(code, `${address} rejected this node: ${message}`);
  }

  /** @param cluster that of the node that answered in the member's place, if it said so. */
  #note(node: NodeId, found: UnreachableAddress, cluster: unknown): void {
    const isOccupied = this.#occupants.note(found, this.#ports.clock.now());
    if (!isOccupied || found.kind !== "other-cluster") return;
    this.#watch.watch(found.address);
    this.onOtherCluster.emit(node, found.address, isId(cluster) ? cluster : undefined);
  }

  /** Puts the next dial of a member off, since it was not reached where it should be. */
  backOff(node: NodeId, { address, kind, failure }: UnreachableAddress, isGone: boolean): void {
    // A dial without an answer has taken its time already, and needs no further pause.
    if (kind !== "timeout") this.#backOff.refused(node, address, this.#ports.clock.now(), isGone);
    if (failure.kind !== "unpermitted" || this.#unpermitted.has(node)) return;
    this.#unpermitted.add(node);
    this.#warnings.warn("NOT_PERMITTED", `Cannot connect to ${address}: ${failure.message}`);
  }

  /** A member has opened a link, and said that it is at that address. */
  heardFrom(node: NodeId, address: string): void {
    this.#occupants.forget(address);
    this.#unpermitted.delete(node);
  }

  /** There is a link to a member, which has that address. */
  reached(node: NodeId, address: string): void {
    this.#backOff.forget(node);
    this.#occupants.forget(address);
    this.#unbelieving.delete(node);
  }

  /** Lets a member be dialled at once again, since it was declared dead. */
  reset(node: NodeId): void {
    this.#backOff.forget(node);
  }

  /** Stops dialling. */
  stop(): void {
    this.#watch.stop();
  }

  /** Forgets a member whose record is forgotten. */
  forget(node: NodeId): void {
    this.#backOff.forget(node);
    this.#unpermitted.delete(node);
    this.#unbelieving.delete(node);
  }
}

/** What is kept of a member whose address refused dials. */
interface Refusals {
  /** The address that refused. */
  readonly address: string;
  /** How long the member is not dialled after the latest refusal. */
  readonly waitMs: Millis;
  /** When the member may be dialled again. */
  readonly mayDialAt: Millis;
}

/**
 * Spaces the dials of members whose addresses refuse, so that they cost next to nothing.
 *
 * The wait doubles with each refused dial that followed the one before as soon as it was allowed. A
 * dial that comes later than that begins with the shortest wait again, unless the member is gone:
 * whatever is still sent to it can wait. No timer brings the next dial, as it would in a `retry`:
 * the next message to the member does.
 */
export class DialBackOff {
  /** In the order of the latest refusal, the oldest first. At most `DIAL_BACK_OFF_MEMBERS`. */
  readonly #refusals = new Map<NodeId, Refusals>();

  /** Whether a member may be dialled at that address now. */
  mayDial(node: NodeId, address: string, now: Millis): boolean {
    const refusals = this.#refusals.get(node);
    return refusals === undefined || refusals.address !== address || now >= refusals.mayDialAt;
  }

  /** A member's address refused a dial. */
  refused(node: NodeId, address: string, now: Millis, isGone = false): void {
    const before = this.#refusals.get(node);
    const isAgain = before?.address === address &&
      (isGone || now <= before.mayDialAt + before.waitMs);
    const waitMs = isAgain
      ? Math.min(DIAL_BACK_OFF_LONGEST_MS, 2 * before.waitMs)
      : DIAL_BACK_OFF_SHORTEST_MS;
    this.#refusals.delete(node);
    this.#refusals.set(node, { address, waitMs, mayDialAt: now + waitMs });
    if (this.#refusals.size <= DIAL_BACK_OFF_MEMBERS) return;
    const [oldest] = this.#refusals.keys();
    this.#refusals.delete(oldest as NodeId);
  }

  /** Lets a member be dialled at once again: there is a link to it, or it was declared dead. */
  forget(node: NodeId): void {
    this.#refusals.delete(node);
  }
}
