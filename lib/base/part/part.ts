import type {
  Address,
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
import type { Connection, Messages, NodeIdentity } from "../transport/mod.ts";
import type { EventListener, EventSink } from "../wire/mod.ts";

/** Which cluster a node is a member of. */
export interface ClusterIdentity {
  /** The cluster's id. */
  readonly cluster: ClusterId;
  /** Whether this node creates the cluster, unless its store shows that it already has. */
  readonly isFounder: boolean;
}

/** One capability of a node. */
export interface Part {
  /** Its section of `status`, its prefix in metrics and logs. */
  readonly name: string;
  /** The wire messages that it handles, and who may send each. */
  readonly messages?: Messages;
  /** System services that it offers, each with who may call it. */
  readonly services?: SystemServices;
  /** Called at startup, before the node joins. */
  start?(): void | Promise<void>;
  /** Called when the node becomes a member. */
  joined?(cluster: ClusterIdentity): void;
  /**
   * Imports its lazy modules, shortly after joining, and once before if joining is slow, unless
   * `Ports.retainsModules`. Later the files may belong to another version. Deno also needs read
   * permission for changed files, and on a terminal its prompt blocks the whole node.
   */
  preload?(): Promise<unknown> | undefined;
  /**
   * Called when an operator removes a member, after its vote is gone, to revoke whatever would let
   * it return. The result is added to the operator's reply. `principal` is the operator's.
   */
  removing?(node: NodeId, principal?: string): Promise<JsonObject>;
  /** Called before a leave, to hand over, release and finish work. */
  drain?(signal: AbortSignal): void | Promise<void>;
  /** The leaving node's programs have stopped: pass on what they wrote, while time is left. */
  afterPrograms?(): Promise<void> | undefined;
  /** Called at shutdown, in reverse start order. */
  stop?(reason: string): void | Promise<void>;
  /** Called when a connection ends. */
  disconnected?(connection: Connection, failure: LinkFailure): void;
  /** Its section of `status`; `null` if there is nothing to show. */
  status?(): JsonObject | null;
  /** Its metrics, computed on demand. */
  metrics?(): Iterable<Metric>;
  /** The process groups whose CPU and memory the metrics report. */
  processGroups?(): [leader: number, program: string][];
}

/** A node's lifecycle phase. A leave that fails returns to `member`. */
export type Phase = "joining" | "member" | "leaving" | "stopped";

/** The context that every part receives. */
export interface NodeContext {
  /** The node's id. */
  readonly id: NodeId;
  /** Clock, network and other IO. */
  readonly ports: Ports;
  /** Persistent or in-memory storage. */
  readonly store: Store;
  /** Where parts emit events. */
  readonly events: EventSink;
  /** The identity that the node advertises. Its address may change. */
  readonly self: NodeIdentity;
  /** The node's phase. */
  readonly phase: Phase;
  /** Whether the node has stopped, or is about to close its last connections. */
  readonly isClosing: boolean;
  /** Stops the node with a fatal error. */
  fail(error: ClusterError): void;
}

/** The node, as optional parts see it. */
export interface HostNode extends NodeContext {
  /** Where parts emit and listen for events. */
  readonly events: EventSink & {
    /** Adds a listener; the returned function removes it. */
    listen(listener: EventListener): () => void;
  };
  /** The node's options. */
  readonly options: {
    /** The timing profile. */
    readonly profile: string;
    /** Whether it may listen beyond loopback without security. */
    readonly insecure: boolean;
    /** The identity in its certificate, if it is secured. Clients then need a token. */
    readonly certified: object | undefined;
    /** The port that it was told to listen on; 0 for any free one. */
    readonly port?: number;
  };
  /** Local settings. */
  readonly local: {
    /** The bound `host:port`, which may differ from the advertised address. */
    readonly ownAddress: { readonly bound: string; readonly local: Address };
  };
}
