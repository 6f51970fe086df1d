import type { ClusterError, ClusterId, Json, JsonObject, Millis, NodeId } from "../core/mod.ts";
import type {
  CallContext,
  CallOptions,
  HandleOptions,
  Middleware,
  QueryAnswer,
  QueryOptions,
  StreamOptions,
} from "../rpc/mod.ts";
import type { QueueAccess } from "../queues/client/mod.ts";
import type { KvClient, Lease, Lock, LockOptions } from "../state/mod.ts";
import type { ProgramOptions, ServedProgram } from "../workers/mod.ts";
import type { EventListener, MembersView, MemberView, NodeEvent } from "../wire/mod.ts";
import type { Stream } from "../streams/mod.ts";
import type { TransactionAccess } from "../transactions/client/mod.ts";
import type { EventAccess } from "../pubsub/client/mod.ts";

/** Why a node is no longer a member. */
export interface Stopped {
  /** Why, as a fragment of a sentence. */
  reason: string;
  /** The error that ended it; absent when the node left on request. */
  error?: ClusterError;
}

/** How to leave. */
export interface LeaveOptions {
  /**
   * Milliseconds that leaving may take. Handlers that still run then see their `signal` aborted,
   * and their callers get an error with an unknown outcome. Default: what the node was started
   * with; without that, 10,000 for calls and jobs, and about 30,000 with supervised programs.
   */
  drainTimeoutMs?: Millis | undefined;
  /**
   * Whether to leave even when the others need its vote: then nothing can be written until the
   * silent voters are back. Default false.
   */
  isForced?: boolean | undefined;
  /**
   * Whether the node will be started again. A voter with a data directory, in a set of three or
   * more, then keeps its vote while it is down. Any other node leaves as usual. Default false.
   */
  isRestart?: boolean | undefined;
  /** Called when it is certain that the node leaves, before it begins to. */
  leaves?: (() => void) | undefined;
}

/** A member of a cluster: what a program holds of it. */
export interface Node extends AsyncDisposable, EventAccess, QueueAccess, TransactionAccess {
  /** Its id: a UUID of version 7, new at each start unless its store keeps it. */
  readonly id: NodeId;
  /** Resolves when it is no longer a member and its links are closed. */
  readonly stopped: Promise<Stopped>;
  /** Its name, unique in the cluster. */
  readonly name: string;
  /** Where others dial it, as `host:port`. */
  readonly address: string;
  /** Where it listens itself, as `host:port`: behind a proxy that differs from `address`. */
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
   * @param service its name; where several members offer it, the least loaded one is called.
   * @param handler what serves the calls.
   * @param options how many calls run at once, and how many may wait.
   * @returns a function that withdraws the service.
   * @throws {TypeError} when the name is not usable, or taken on this node.
   */
  handle<Body = Json>(
    service: string,
    handler: (body: Body, context: CallContext) => unknown,
    options?: HandleOptions,
  ): () => void;
  /**
   * Runs a program on this machine as a service: its workers are kept running, and share the calls.
   * It needs `--allow-run=` of the program.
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
   * @param name the program's name, and that of its one service unless the options name others.
   * @returns the program, once its first worker takes calls or has failed; a failed one is started
   * again.
   * @throws {TypeError} when an option makes no sense, or a name is taken on this node.
   * @throws {ClusterError} `NOT_PERMITTED` when it cannot be started, with the reason.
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
  /** The small consistent state that the members share. */
  readonly kv: KvClient;
  /**
   * Acquires a lock, which has one holder in the cluster at a time; it is kept until it is released
   * or lost.
   *
   * @example Only one node does it
   * ```ts ignore
   * await using lock = await node.lock("nightly");
   * await work({ token: lock.token, signal: lock.signal });
   * ```
   * @param name of at most 512 bytes.
   * @throws {ClusterError} `LOCKED` when another holds it and `wait` is off, `CANCELLED` by the
   * signal, `NO_QUORUM`.
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /**
   * Asks for a lease, and keeps it alive until it is revoked or lost: keys that are put with it are
   * deleted when it ends.
   *
   * @param ttlMs how long it outlives this node. Default 10,000.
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
  /** Adds a listener for everything that happens; the returned function removes it. */
  on(listener: EventListener): () => void;
  /** Everything that happens from now on, until the node stops. */
  events(): AsyncGenerator<NodeEvent, void, void>;
  /**
   * Leaves in order, once the others can do without its vote: it withdraws its services, finishes
   * the calls that are under way (also those that it passes on for clients), gives up its leases
   * and its vote, tells every member, and closes its links.
   *
   * @throws {TypeError} when the time makes no sense.
   * @throws {ClusterError} `NO_QUORUM` when for several seconds the other voters that answer would
   * be no majority: it stays a member, unless `isForced`. If that happens while it is already
   * leaving, it offers its services again, but may have given up its leases.
   */
  leave(reason?: string, options?: LeaveOptions): Promise<void>;
  /** What `members` shows: this node's view of the cluster. */
  membersView(): MembersView;
  /** What `status` shows: this node itself. */
  statusView(): JsonObject;
  /**
   * What `why NODE` shows: the recorded events that led to a member's present state, or to
   * `master`.
   */
  historyOf(nodeText: string): Promise<JsonObject>;
  /**
   * Forces a member out, or forgets one that is dead or has left; it can come back only as a new
   * node. A voter loses its vote first.
   *
   * @throws {ClusterError} `UNKNOWN_MEMBER`, `BAD_REQUEST` when the text could mean several, or
   * `NO_QUORUM` when no majority would be left without that vote: the member stays, unless
   * `isForced`.
   */
  removeMember(nodeText: string, isForced?: boolean): Promise<JsonObject>;
  /** The round-trip time from one member to another, as the first measures it. */
  roundTrip(fromText: string | undefined, toText: string): Promise<JsonObject>;
}
