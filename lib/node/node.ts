import type {
  ClusterError,
  ClusterId,
  Json,
  JsonObject,
  Millis,
  NodeId,
} from "../base/core/mod.ts";
import type {
  CallContext,
  CallOptions,
  HandleOptions,
  Middleware,
  QueryAnswer,
  QueryOptions,
  StreamOptions,
} from "../base/rpc/mod.ts";
import type { QueueAccess } from "../messaging/queues/client/mod.ts";
import type { KvClient, Lease, Lock, LockOptions } from "../cluster/state/mod.ts";
import type { ProgramOptions, ServedProgram } from "../hosting/workers/mod.ts";
import type { EventListener, MembersView, MemberView, NodeEvent } from "../base/wire/mod.ts";
import type { Stream } from "../base/streams/mod.ts";
import type { TransactionAccess } from "../messaging/transactions/client/mod.ts";
import type { EventAccess } from "../messaging/pubsub/client/mod.ts";

/** Why a node is no longer a member. */
export interface Stopped {
  /** The reason, as a sentence fragment. */
  reason: string;
  /** The error that ended it; absent when the node left on request. */
  error?: ClusterError;
}

/** Options for `Node.leave`. */
export interface LeaveOptions {
  /**
   * Milliseconds that leaving may take. Handlers that still run then see their `signal` aborted,
   * and their callers get an error with an unknown outcome. Default: what the node was started
   * with; without that, 10,000 for calls and jobs, and about 30,000 with supervised programs.
   */
  drainTimeoutMs?: Millis | undefined;
  /**
   * Leaves even if its vote is needed for a quorum. Writes then fail until the unreachable voters
   * return. Default false.
   */
  isForced?: boolean | undefined;
  /**
   * Whether the node will be started again. A voter with a data directory, in a set of three or
   * more, then keeps its vote while it is down. Any other node leaves as usual. Default false.
   */
  isRestart?: boolean | undefined;
  /** Called just before the node begins to leave, once it has found that it may. */
  leaves?: (() => void) | undefined;
}

/** A member of a cluster. */
export interface Node extends AsyncDisposable, EventAccess, QueueAccess, TransactionAccess {
  /** Its id: a UUIDv7, new at each start unless it has a data directory. */
  readonly id: NodeId;
  /** Resolves when it has left and its connections are closed. */
  readonly stopped: Promise<Stopped>;
  /** Its name, unique in the cluster. */
  readonly name: string;
  /** Where others dial it, as `host:port`. */
  readonly address: string;
  /** The address that it is bound to, as `host:port`. Behind a proxy it differs from `address`. */
  readonly listening: string;
  /** The cluster that it belongs to; `undefined` while it joins. */
  readonly cluster: ClusterId | undefined;
  /** All members that this node knows of, including itself, in the order in which they joined. */
  readonly members: MemberView[];
  /** The master's id; `undefined` when there is none. */
  readonly master: NodeId | undefined;
  /**
   * Offers a service to the cluster.
   *
   * @param service if several members offer the same name, the least loaded one is called.
   * @param options how many calls run at once, and how many may wait.
   * @returns a function that withdraws the service.
   * @throws {TypeError} if the name is invalid, or taken on this node.
   */
  handle<Body = Json>(
    service: string,
    handler: (body: Body, context: CallContext) => unknown,
    options?: HandleOptions,
  ): () => void;
  /**
   * Runs a program on this machine as a service. Its workers are supervised and share the calls.
   * Needs `--allow-run` for the program.
   *
   * @example Any program that reads and writes lines of JSON
   * ```ts ignore
   * const upper = await node.serve("upper", {
   *   command: ["jq", "-c", "--unbuffered", "ascii_upcase"],
   *   protocol: "plain",
   *   workers: "1..4",
   * });
   * console.log(await node.call("upper", "ada"), upper.status());
   * ```
   * @param name the program's name; also its service's, unless the options list services.
   * @returns the program, once its first worker is ready or has failed. Failed workers restart.
   * @throws {TypeError} if an option is invalid, or a name is taken on this node.
   * @throws {ClusterError} `NOT_PERMITTED` if the program cannot be started.
   */
  serve(name: string, options: ProgramOptions): Promise<ServedProgram>;
  /**
   * Calls a service, wherever it runs.
   *
   * @returns the reply's body.
   * @throws {ClusterError} the handler's error as the same class, or `UNKNOWN_SERVICE`,
   * `UNKNOWN_MEMBER`, `UNREACHABLE`, `TIMEOUT`, `CANCELLED`, `OVERLOADED`, `TOO_LARGE`.
   */
  call<Reply = Json, Body = unknown>(
    service: string,
    body?: Body,
    options?: CallOptions,
  ): Promise<NoInfer<Reply>>;
  /** Calls a service on every member that offers it, and yields one answer for each. */
  query<Reply = Json>(
    service: string,
    body?: unknown,
    options?: QueryOptions,
  ): AsyncIterable<QueryAnswer<Reply>>;
  /** Adds middleware, and returns the function that removes it. */
  use(middleware: Middleware): () => void;
  /** Calls a service as a stream: iterate its chunks, `send` it input, and await its `result`. */
  stream<Output = Json, Result = Json>(
    service: string,
    body?: unknown,
    options?: StreamOptions,
  ): Stream<Output, Result>;
  /** The cluster's small, strongly consistent key-value store. */
  readonly kv: KvClient;
  /**
   * Acquires a cluster-wide exclusive lock, and holds it until it is released or lost.
   *
   * @example Run on one node at a time
   * ```ts ignore
   * await using lock = await node.lock("nightly");
   * await work({ token: lock.token, signal: lock.signal });
   * ```
   * @param name at most 512 bytes.
   * @throws {ClusterError} `LOCKED` if it is held and `wait` is off, `CANCELLED` by the signal,
   * `NO_QUORUM`.
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /**
   * Creates a lease and keeps it alive until it is revoked or lost. Keys attached to it are deleted
   * when it ends.
   *
   * @param ttlMs how long it lasts without a keep-alive. Default 10,000.
   * @throws {ClusterError} `NO_QUORUM`.
   */
  lease(ttlMs?: Millis): Promise<Lease>;
  /**
   * Hands mastership over to another voter.
   *
   * @param member the next master, by name, address or id. Default: the voter that lags least.
   * @returns the id of the new master.
   * @throws {ClusterError} `NO_QUORUM` when there is no master for 3 s, `TIMEOUT` when the other
   * does not take over.
   */
  transfer(member?: string): Promise<NodeId>;
  /** Adds a listener for all node events, and returns the function that removes it. */
  on(listener: EventListener): () => void;
  /** Yields all node events from now until the node stops. */
  events(): AsyncGenerator<NodeEvent, void, void>;
  /**
   * Leaves gracefully, once its vote is not needed for a quorum. It withdraws its services,
   * finishes calls in flight (including those relayed for clients), gives up its leases and vote,
   * notifies every member and closes its connections.
   *
   * @throws {TypeError} if the timeout is invalid.
   * @throws {ClusterError} `NO_QUORUM` if for several seconds the other reachable voters are not a
   * majority: it stays a member, unless `isForced`. If it was already leaving, it offers its
   * services again, but may have given up its leases.
   */
  leave(reason?: string, options?: LeaveOptions): Promise<void>;
  /** What `members` shows: this node's view of the cluster. */
  membersView(): MembersView;
  /** What `status` shows: this node's own status. */
  statusView(): JsonObject;
  /** What `why NODE` shows: the events that led to a member's state, or to the current `master`. */
  historyOf(nodeText: string): Promise<JsonObject>;
  /**
   * Forces a member out, or forgets one that is dead or has left; it can return only as a new node.
   * A voter loses its vote first.
   *
   * @throws {ClusterError} `UNKNOWN_MEMBER`, `BAD_REQUEST` if `nodeText` is ambiguous, or
   * `NO_QUORUM` if no majority would remain without its vote (unless `isForced`).
   */
  removeMember(nodeText: string, isForced?: boolean): Promise<JsonObject>;
  /** The round-trip time from one member to another, as the first measures it. */
  roundTrip(fromText: string | undefined, toText: string): Promise<JsonObject>;
}
