import type {
  ClusterError,
  ClusterId,
  JsonObject,
  LinkFailure,
  Metric,
  NodeId,
  Ports,
  Store,
} from "../core/mod.ts";
import type { SystemServices } from "../rpc/mod.ts";
import type { Connection, Messages, NodeIdentity, QueueStore } from "../transport/mod.ts";
import type { EventListener, EventSink } from "../wire/mod.ts";

/** Which cluster a node is a member of. */
export interface ClusterIdentity {
  /** The cluster's id. */
  readonly cluster: ClusterId;
  /** Whether this node founds it, unless its store shows that it has already. */
  readonly isFounder: boolean;
}

/**
 * One capability of a node. Its constructor takes the parts below it; what it offers, it declares.
 */
export interface Part {
  /** Its section of `status`, its prefix in metrics and logs. */
  readonly name: string;
  /** Wire messages that it answers, each with who may send it. */
  readonly messages?: Messages;
  /** System services that it offers, each with who may call it. */
  readonly services?: SystemServices;
  /** The node listens. */
  start?(): void | Promise<void>;
  /** The node is a member. */
  joined?(cluster: ClusterIdentity): void;
  /**
   * An operator removes a member, whose vote is gone: what would let it come back goes too.
   *
   * @returns what the operator is told beside that.
   */
  removing?(node: NodeId): Promise<JsonObject>;
  /** Before a leave: hand over, release, finish. */
  drain?(signal: AbortSignal): void | Promise<void>;
  /** The node is no longer a member; parts stop in the reverse order. */
  stop?(reason: string): void | Promise<void>;
  /** A connection is over. */
  disconnected?(connection: Connection, failure: LinkFailure): void;
  /** What `status` shows of it, in the section of its name; `null` while there is nothing. */
  status?(): JsonObject | null;
  /** What it counts, read when somebody asks: none of it costs anything until then. */
  metrics?(): Iterable<Metric>;
}

/**
 * Joining, then a member, then leaving (a node that has to stay becomes a member again), then
 * stopped.
 */
export type Phase = "joining" | "member" | "leaving" | "stopped";

/** What every part is given: the node that it is of, and the node's world. */
export interface NodeContext {
  /** Who the node is. */
  readonly id: NodeId;
  /** The world. */
  readonly ports: Ports;
  /** The disk. */
  readonly store: Store;
  /** Where parts report what happens. */
  readonly events: EventSink;
  /** Who and where the node says that it is; its address may change. */
  readonly self: NodeIdentity;
  /** The node's phase. */
  readonly phase: Phase;
  /** Whether it has stopped letting others in: it has left, or is about to close its last links. */
  readonly isClosing: boolean;
  /** The node cannot remain a member: it ends, with that error. */
  fail(error: ClusterError): void;
}

/** The node, as optional parts see it. */
export interface HostNode extends NodeContext {
  /** Where parts report what happens, and others listen. */
  readonly events: EventSink & {
    /** Adds a listener; the returned function removes it. */
    listen(listener: EventListener): () => void;
  };
  /** How it was started. */
  readonly options: {
    /** Its timing. */
    readonly profile: string;
    /** Whether it may be open to everybody who reaches it. */
    readonly insecure: boolean;
    /** The identity in its certificate, if it has one: then clients have to show a token. */
    readonly certified: object | undefined;
  };
  /** Where it listens itself: others may have to dial another address. */
  readonly local: {
    /** As `host:port`. */
    readonly ownAddress: { readonly bound: string };
    /** The database of its queues, which its handshakes compare. */
    queues?: QueueStore;
  };
}
