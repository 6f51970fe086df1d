import {
  ClusterError,
  loadFailure,
  type Millis,
  type NodeId,
  parseAddress,
  type Ports,
  sleep,
  type Store,
  type Timer,
} from "../base/core/mod.ts";
import { Events, Leave, type LeaveParts } from "../cluster/admin/mod.ts";
import {
  type Bootstrap,
  checkJoining,
  type KeptIdentity,
  readIdentity,
} from "../cluster/bootstrap/mod.ts";
import type { Leadership } from "../cluster/consensus/mod.ts";
import type { MembershipService } from "../cluster/membership/mod.ts";
import type { ClusterIdentity, HostNode, Part, Phase } from "../base/part/mod.ts";
import {
  type Acceptor,
  type Backends,
  LocalIdentity,
  type NodeIdentity,
  onceFree,
  OwnAddress,
  OwnUser,
} from "../base/transport/mod.ts";
import {
  type CompleteOptions,
  completeOptions,
  DEFAULT_JOIN,
  type NodeOptions,
} from "./options.ts";
import type { Stopped } from "./node.ts";

/** Milliseconds before preloading, counted from startup and again from joining. */
const PRELOAD_MS: Millis = 1_000;

/** The parts that the lifecycle drives. */
export interface LivingParts extends LeaveParts {
  /** All parts, in start order. */
  readonly all: readonly Part[];
  /** Where the node stores its data. */
  readonly backends: Backends;
  /** Accepts incoming connections. */
  readonly acceptor: Pick<Acceptor, "stop">;
  /** Signals when all members have seen the node leave. */
  readonly membership: MembershipService;
  /** Leader election and replication. */
  readonly consensus: Leadership;
  /** Joins or creates a cluster. */
  readonly bootstrap: Bootstrap;
}

/**
 * Holds the context that a node's parts share, and starts, joins, drains and stops them in order.
 *
 *     joining ─ Bootstrap succeeds ──► member ──► leaving ─ all members have seen it ──► stopped
 *                                        ▲           │ its vote is needed for a quorum
 *                                        └───────────┘
 */
export class Lifecycle implements HostNode {
  /** The node's id. */
  readonly id: NodeId;
  /** Clock, network and other IO. */
  readonly ports: Ports;
  /** Persistent or in-memory storage. */
  readonly store: Store;
  /** Where parts emit events. */
  readonly events: Events = new Events();
  /** The options, with defaults filled in. */
  readonly options: CompleteOptions;
  /** The options as given. */
  readonly given: NodeOptions;
  /** The identity stored by the previous run, if any. */
  readonly kept: KeptIdentity | undefined;
  /** The node's own identity and addresses. */
  readonly local: LocalIdentity;
  /** Keeps other users out; absent in a secured cluster. */
  readonly ownUser: OwnUser | undefined;
  /** The start time, on the monotonic clock. */
  readonly startedAt: Millis;
  /** Resolves when the node has left and its connections are closed. */
  readonly stopped: Promise<Stopped>;
  /** The current phase. */
  phase: Phase = "joining";
  readonly #over = new AbortController();
  readonly #stop = Promise.withResolvers<Stopped>();
  #parts: LivingParts | undefined;
  #leave: Leave | undefined;
  #preloading: Timer | undefined;

  /** Starts nothing. Throws a `TypeError` if an option is invalid. */
  constructor(ports: Ports, given: NodeOptions, store: Store) {
    // A node with a data directory must not join whatever cluster is at the default address.
    const plan = store.isDurable ? { ...given, join: given.join ?? [] } : given;
    this.kept = readIdentity(store);
    this.options = completeOptions(plan, this.kept && parseAddress(this.kept.address).host);
    // Addresses that the user has named would make the node ignore former peers that dial it.
    const { join, ...unnamed } = given;
    this.given = join === DEFAULT_JOIN ? unnamed : given;
    const { certified, insecure } = this.options;
    const mayAdopt = () => this.phase === "joining" && this.kept === undefined && !insecure;
    this.ownUser = certified === undefined && ports.findPeerUser !== undefined
      ? new OwnUser(ports.findPeerUser, mayAdopt)
      : undefined;
    this.ports = this.ownUser === undefined ? ports : { ...ports, userCheck: this.ownUser };
    this.store = store;
    this.id = this.options.certified?.id ?? this.kept?.id ?? ports.ids.next();
    const place = new OwnAddress(ports.network, this.options);
    // Nothing listens or dials before `run`.
    const backends = () => (this.#parts as LivingParts).backends;
    this.local = new LocalIdentity(this.id, ports.ids.next(), place, this.options.name, backends);
    this.startedAt = ports.clock.now();
    this.stopped = this.#stop.promise;
  }

  /** The identity that the node advertises. */
  get self(): NodeIdentity {
    return this.local.self;
  }

  /** Whether the node has stopped, or is about to close its last connections. */
  get isClosing(): boolean {
    return this.phase === "stopped" || this.#leave?.isClosing === true;
  }

  /** Starts the parts in order, then joins or creates a cluster. */
  async run(parts: LivingParts): Promise<void> {
    this.#parts = parts;
    parts.bootstrap.onMember.subscribe((identity) => this.#joined(identity));
    parts.membership.onLeft.subscribe(() => void this.#left());
    this.#schedulePreload();
    for (const part of parts.all) {
      const starting = onceFree(this.ports.clock, () => {
        checkJoining(this);
        return part.start?.();
      });
      // Parts that start synchronously all start in the same tick.
      if (starting === undefined) continue;
      await starting;
      checkJoining(this);
    }
    await parts.bootstrap.enter();
  }

  /** Leaves gracefully within `boundMs`. If that fails, the node is a member again. */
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

  /** Stops the parts in reverse order and closes everything. */
  async end(reason: string, error?: ClusterError): Promise<void> {
    if (this.phase === "stopped") return;
    this.phase = "stopped";
    this.#over.abort();
    this.#preloading?.cancel();
    for (const part of this.#parts?.all.toReversed() ?? []) {
      const stopping = part.stop?.(reason);
      // Parts that stop synchronously all stop in this tick: no other code may run between them.
      if (stopping !== undefined) await stopping;
    }
    // The OS frees the port one tick after the listener closes, and the last accepted connections
    // arrive then.
    await sleep(this.ports.clock, 0);
    await this.#parts?.acceptor.stop(reason);
    if (this.store.whenIdle) await new Promise<void>((resolve) => this.store.whenIdle?.(resolve));
    this.store.close();
    this.events.emit({ event: "stopped", reason });
    this.#stop.resolve(error === undefined ? { reason } : { reason, error });
  }

  /** Stops the node with a fatal error. */
  fail(error: ClusterError): void {
    void this.end(error.message, error);
  }

  #joined(identity: ClusterIdentity): void {
    const { cluster, isFounder } = identity;
    this.phase = "member";
    this.#schedulePreload();
    for (const part of this.#parts?.all ?? []) part.joined?.(identity);
    this.store.syncInBackground?.((error) => this.fail(ClusterError.from(error)));
    const founded = isFounder && this.kept === undefined;
    this.events.emit({ event: "ready", ...this.self, cluster, founded });
  }

  #schedulePreload(): void {
    if (this.ports.retainsModules) return;
    this.#preloading?.cancel();
    this.#preloading = this.ports.clock.setTimer(PRELOAD_MS, () => void this.#preload());
  }

  /** One part at a time, so that the node keeps answering. */
  async #preload(): Promise<void> {
    for (const part of this.#parts?.all ?? []) {
      if (this.phase === "stopped") return;
      await part.preload?.()?.catch((cause) => {
        const { code, message } = loadFailure(part.name, cause);
        this.events.emit({ event: "warning", code, message });
      });
    }
  }

  /** Runs when all members have seen the node leave. */
  async #left(): Promise<void> {
    const leaving = this.#leave;
    if (leaving === undefined) return;
    await leaving.close();
    await this.end(leaving.reason);
  }
}
