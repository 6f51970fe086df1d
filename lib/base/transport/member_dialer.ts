import {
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
  setNewest,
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

/** The refusals that an operator must hear of. */
const LASTING_REFUSALS: readonly string[] = ["WRONG_AUTHORITY", "ENGINE_MISMATCH", "FORBIDDEN"];

/** The outcome of dialling a member. Exactly one of `opened` and `failed` is called. */
export interface MemberDialHandler {
  /** The member welcomed us. Attach a handler at once: messages may follow in the same turn. */
  opened(link: Link, name: string): void;
  /** The member was not reached at that address. `isJoining`: it is there, but still joining. */
  failed(found: UnreachableAddress, isJoining?: boolean): void;
  /** See `OpenHandler.late`. `opened` or `failed` still follows. */
  late?(found: UnreachableAddress): void;
}

/** Dials members, checks that the right one answers, and backs off after failures. */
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
  /** Members that this process lacks permission to dial, so that it warns only once. */
  readonly #unpermitted = new Set<NodeId>();
  /** Members that reject our CA, backend or user, so that it warns only once. */
  readonly #unbelieving = new Set<NodeId>();

  constructor(ports: Ports, local: LocalIdentity, warnings: RateLimitedWarnings) {
    this.#ports = ports;
    this.#local = local;
    this.#warnings = warnings;
    this.#watch = new OccupantWatch(ports, (address) => this.#occupants.forget(address));
  }

  /** Whether a member may be dialled now. `isReconnect`: the dial probes a lost member. */
  mayDial(node: NodeId, address: string, isGone: boolean, isReconnect: boolean): boolean {
    const now = this.#ports.clock.now();
    if ((isGone || isReconnect) && !this.#occupants.mayDialGone(address, now)) return false;
    return isReconnect || this.#backOff.mayDial(node, address, now);
  }

  /** The recent failure at an occupied address, which need not be dialled again yet. */
  occupantAt(address: string): UnreachableAddress | undefined {
    return this.#occupants.occupantAt(address, this.#ports.clock.now());
  }

  /** Opens a link to a member. Cancelling aborts it without calling the handler. */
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
          return handler.opened(link, welcome.node.name);
        }
        link.close("not the member that was dialled");
        const found = { address, ...replaced };
        this.#note(node, found, welcome.cluster);
        handler.failed(found);
      },
      failed: (failure, refusal) => {
        const found = { address, kind: unreachableKind(node, failure, refusal), failure };
        this.#note(node, found, refusal?.details?.["cluster"]);
        const isJoining = refusal?.code === "NOT_A_MEMBER" && refusal.details?.["node"] === node;
        handler.failed(found, isJoining);
        // With `failure.error`, this node refused the peer's certificate, not the reverse.
        const isToldSo = refusal?.code === "REMOVED" && failure.error === undefined;
        if (isToldSo) this.onRefused.emit(refusal);
        if (refusal !== undefined && LASTING_REFUSALS.includes(refusal.code)) {
          this.#noteUnbelieving(node, address, refusal);
        }
      },
    }, node);
  }

  /** Only warns, since this is temporary during a CA rotation. */
  #noteUnbelieving(node: NodeId, address: string, { code, message }: ClusterError): void {
    if (this.#unbelieving.has(node)) return;
    this.#unbelieving.add(node);
    this.#warnings.warn(code, `${address} rejected this node: ${message}`);
  }

  /** `cluster` is that of the node that answered instead, if it named one. */
  #note(node: NodeId, found: UnreachableAddress, cluster: unknown): void {
    const isOccupied = this.#occupants.note(found, this.#ports.clock.now());
    if (!isOccupied || found.kind !== "other-cluster") return;
    this.#watch.watch(found.address);
    this.onOtherCluster.emit(node, found.address, isId(cluster) ? cluster : undefined);
  }

  /** Delays the next dial of a member after a failure. */
  backOff(node: NodeId, { address, kind, failure }: UnreachableAddress, isGone: boolean): void {
    // A timeout has already taken long enough.
    if (kind !== "timeout") this.#backOff.refused(node, address, this.#ports.clock.now(), isGone);
    if (failure.kind !== "unpermitted" || this.#unpermitted.has(node)) return;
    this.#unpermitted.add(node);
    this.#warnings.warn("NOT_PERMITTED", `Cannot connect to ${address}: ${failure.message}`);
  }

  /** A member connected, advertising that address. */
  heardFrom(node: NodeId, address: string): void {
    this.#occupants.forget(address);
    this.#unpermitted.delete(node);
  }

  /** A link to a member is open. */
  reached(node: NodeId, address: string): void {
    this.#backOff.forget(node);
    this.#occupants.forget(address);
    this.#unbelieving.delete(node);
  }

  /** Clears a member's backoff when it is declared dead. */
  reset(node: NodeId): void {
    this.#backOff.forget(node);
  }

  /** Stops dialling. */
  stop(): void {
    this.#watch.stop();
  }

  /** Drops all state for a member. */
  forget(node: NodeId): void {
    this.#backOff.forget(node);
    this.#unpermitted.delete(node);
    this.#unbelieving.delete(node);
  }
}

interface Refusals {
  readonly address: string;
  /** The current backoff. */
  readonly waitMs: Millis;
  readonly mayDialAt: Millis;
}

/**
 * Exponential backoff for members whose addresses refuse connections.
 *
 * The wait doubles if a dial is refused soon after it became allowed. A later dial starts again
 * from the shortest wait, unless the member is gone. There is no timer: the next message to the
 * member triggers the next dial.
 */
export class DialBackOff {
  /** In the order of the latest refusal, the oldest first. At most `DIAL_BACK_OFF_MEMBERS`. */
  readonly #refusals = new Map<NodeId, Refusals>();

  /** Whether a member may be dialled at that address now. */
  mayDial(node: NodeId, address: string, now: Millis): boolean {
    const refusals = this.#refusals.get(node);
    return refusals === undefined || refusals.address !== address || now >= refusals.mayDialAt;
  }

  /** Records a refused dial. */
  refused(node: NodeId, address: string, now: Millis, isGone = false): void {
    const before = this.#refusals.get(node);
    const isAgain = before?.address === address &&
      (isGone || now <= before.mayDialAt + before.waitMs);
    const waitMs = isAgain
      ? Math.min(DIAL_BACK_OFF_LONGEST_MS, 2 * before.waitMs)
      : DIAL_BACK_OFF_SHORTEST_MS;
    const refusals = { address, waitMs, mayDialAt: now + waitMs };
    setNewest(this.#refusals, node, refusals, DIAL_BACK_OFF_MEMBERS);
  }

  /** Clears a member's backoff. */
  forget(node: NodeId): void {
    this.#refusals.delete(node);
  }
}
