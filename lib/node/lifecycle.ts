import {
  type ClusterError,
  type Millis,
  type NodeId,
  parseAddress,
  type Ports,
  sleep,
  type Store,
} from "../core/mod.ts";
import { Events, Leave, type LeaveParts } from "../admin/mod.ts";
import { type Bootstrap, checkJoining, type KeptIdentity, readIdentity } from "../bootstrap/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { ClusterIdentity, HostNode, Part, Phase } from "../part/mod.ts";
import {
  type Acceptor,
  LocalIdentity,
  type NodeIdentity,
  onceFree,
  OwnAddress,
} from "../transport/mod.ts";
import { type CompleteOptions, completeOptions, type NodeOptions } from "./options.ts";
import type { Stopped } from "./node.ts";

/** The parts that the life of a node depends on, and all others. */
export interface LivingParts extends LeaveParts {
  /** All of them, from the bottom up. */
  readonly all: readonly Part[];
  /** Lets others in. */
  readonly acceptor: Pick<Acceptor, "stop">;
  /** Tells when all members have seen it leave. */
  readonly membership: MembershipService;
  /** Its vote. */
  readonly consensus: Leadership;
  /** Its way into a cluster. */
  readonly bootstrap: Bootstrap;
}

/**
 * The life of a node, from the first port to the last link: what its parts are given, and the order
 * in which they start, join, drain and stop.
 *
 *     joining ─ Bootstrap found a place ──► member ──► leaving ─ the others have seen it ──► stopped
 *                                             ▲           │ the others cannot do without its vote
 *                                             └───────────┘
 */
export class Lifecycle implements HostNode {
  /** Who the node is. */
  readonly id: NodeId;
  /** The world. */
  readonly ports: Ports;
  /** The disk. */
  readonly store: Store;
  /** Where parts report what happens. */
  readonly events: Events = new Events();
  /** How it was started, with every default in its place. */
  readonly options: CompleteOptions;
  /** How it was started: the options as they were given. */
  readonly given: NodeOptions;
  /** Who the node was in its life before this one, if it had one. */
  readonly kept: KeptIdentity | undefined;
  /** Who and where it says it is, and where it listens. */
  readonly local: LocalIdentity;
  /** When it was started, on its clock. */
  readonly startedAt: Millis;
  /** Resolves when it is no longer a member and its links are closed. */
  readonly stopped: Promise<Stopped>;
  /** Its phase. */
  phase: Phase = "joining";
  readonly #over = new AbortController();
  readonly #stop = Promise.withResolvers<Stopped>();
  #parts: LivingParts | undefined;
  #leave: Leave | undefined;

  /**
   * Runs nothing yet.
   *
   * @throws {TypeError} when an option makes no sense.
   */
  constructor(ports: Ports, given: NodeOptions, store: Store) {
    // The default address is a guess for a first try; a node with a folder must not end up in
    // whatever cluster it finds there.
    const plan = store.isDurable ? { ...given, join: given.join ?? [] } : given;
    this.kept = readIdentity(store);
    this.options = completeOptions(plan, this.kept && parseAddress(this.kept.address).host);
    this.given = given;
    this.ports = ports;
    this.store = store;
    this.id = this.options.certified?.id ?? this.kept?.id ?? ports.ids.next();
    const place = new OwnAddress(ports.network, this.options);
    this.local = new LocalIdentity(this.id, ports.ids.next(), place, this.options.name);
    this.startedAt = ports.clock.now();
    this.stopped = this.#stop.promise;
  }

  /** Who and where it says it is. */
  get self(): NodeIdentity {
    return this.local.self;
  }

  /** Whether it has stopped letting others in: it has left, or is about to close its last links. */
  get isClosing(): boolean {
    return this.phase === "stopped" || this.#leave?.isClosing === true;
  }

  /** Starts the parts from the bottom up, and finds the node's way into a cluster. */
  async run(parts: LivingParts): Promise<void> {
    this.#parts = parts;
    parts.bootstrap.onMember.subscribe((identity) => this.#joined(identity));
    parts.membership.onLeft.subscribe(() => void this.#left());
    for (const part of parts.all) {
      const starting = onceFree(this.ports.clock, () => {
        checkJoining(this);
        return part.start?.();
      });
      // Parts that need no time start in one turn.
      if (starting === undefined) continue;
      await starting;
      checkJoining(this);
    }
    await parts.bootstrap.enter();
  }

  /** Leaves the cluster in order, within `boundMs`; if it has to stay, it is a member as before. */
  async leave(
    reason: string,
    boundMs: Millis | undefined,
    isForced: boolean,
    isRestart = false,
  ): Promise<void> {
    const parts = this.#parts as LivingParts;
    this.phase = "leaving";
    this.#leave ??= new Leave(this, parts, this.#over.signal, reason, boundMs, isRestart);
    try {
      await this.#leave.run(isForced);
    } catch (error) {
      this.#leave = undefined;
      if (this.phase === "leaving") this.phase = "member";
      throw error;
    }
  }

  /** It is no longer a member: stops the parts from the top down, and closes everything. */
  async end(reason: string, error?: ClusterError): Promise<void> {
    if (this.phase === "stopped") return;
    this.phase = "stopped";
    this.#over.abort();
    for (const part of this.#parts?.all.toReversed() ?? []) {
      const stopping = part.stop?.(reason);
      // Parts that need no time stop in this very turn: no other code may run between them.
      if (stopping !== undefined) await stopping;
    }
    // The operating system frees the port one turn after the listener is closed, and the last
    // accepted links arrive then.
    await sleep(this.ports.clock, 0);
    await this.#parts?.acceptor.stop(reason);
    this.store.close();
    this.events.emit({ event: "stopped", reason });
    this.#stop.resolve(error === undefined ? { reason } : { reason, error });
  }

  /** It cannot remain a member. */
  fail(error: ClusterError): void {
    void this.end(error.message, error);
  }

  /** It is a member from now on: the parts that need a cluster begin, with what the store has. */
  #joined(identity: ClusterIdentity): void {
    const { cluster, isFounder } = identity;
    this.phase = "member";
    for (const part of this.#parts?.all ?? []) part.joined?.(identity);
    const founded = isFounder && this.kept === undefined;
    this.events.emit({ event: "ready", ...this.self, cluster, founded });
  }

  /** All members have seen that it leaves. */
  async #left(): Promise<void> {
    const leaving = this.#leave;
    if (leaving === undefined) return;
    await leaving.close();
    await this.end(leaving.reason);
  }
}
