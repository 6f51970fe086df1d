import {
  type Address,
  CALL_TIMEOUT_MAX_MS,
  CALL_TIMEOUT_MS,
  checkCallback,
  checkNoOptions,
  checkOptions,
  ClusterError,
  type ClusterId,
  type Json,
  type JsonObject,
  LEADER_WAIT_MS,
  type Message,
  type Millis,
  type NodeId,
  type Ports,
  RateLimit,
  REJECTED_PER_SECOND,
  RequestYielder,
} from "../../base/core/mod.ts";
import { type MembersView, type NodeEvent, readMembersView } from "../../base/wire/mod.ts";
import {
  type CallOptions,
  checkCall,
  checkCallOptions,
  isClusterService,
  type Middleware,
  MiddlewareStack,
  openQuery,
  type QueryAnswer,
  type QueryOptions,
  type StreamOptions,
} from "../../base/rpc/mod.ts";
import {
  type AnswerTo,
  ASK_OPTIONS,
  type AskOptions,
  type Attempt,
  EmbeddedEngine,
  HeldLeases,
  type KvClient,
  kvClientOf,
  type Lease,
  type Lock,
  type LockOptions,
  noLeader,
  REMOTE_VALUES,
  type StateRequest,
  type StateRoute,
} from "../../cluster/state/access/mod.ts";
import { type Queue, type QueueAccess, QueueClient, type Schedule } from "../queues/client/mod.ts";
import type { QueueInfo, ScheduleInfo } from "../queues/protocol/mod.ts";
import { remoteQueues } from "./remote_queues.ts";
import { FailoverClient } from "./failover_client.ts";
import { ClientEngine } from "./client_engine.ts";
import { WRITE_IN_DOUBT_MS } from "./limits.ts";
import {
  type Handlers,
  type Offer,
  type OfferOptions,
  StandingOffer,
  validating,
} from "./serving/mod.ts";
import { openStream, type Stream } from "../../base/streams/mod.ts";
import {
  type DistributedTransaction,
  Initiator,
  type TransactionAccess,
  type TransactOptions,
  type TransactResult,
} from "../transactions/client/mod.ts";
import { remoteTransactions } from "./remote_transactions.ts";
import {
  type EventAccess,
  EventClient,
  type PublishOptions,
  remoteEvents,
  type SubscribeOptions,
  type Subscription,
  type TopicHandler,
} from "../pubsub/client/mod.ts";

/** Milliseconds to wait for one member before trying another. */
const TRY_MS: Millis = 1_000;
/** Milliseconds that a watch tries to reconnect: enough for a failover and a machine restart. */
const WATCH_PATIENCE_MS: Millis = 30_000;
/** A placeholder for the master's id; the connected member finds the real master. */
const MASTER: NodeId = "master";

const CLOSED = "The client is closed";

/** What {@linkcode ClusterClient.watch} yields. */
export type ClusterEvent =
  /** The full member list: sent first, and again after each reconnection. */
  | { event: "members"; through: string; view: MembersView }
  /** An event of the connected member. */
  | NodeEvent;

/**
 * Access to a cluster for a program that is not a member. It listens on no port, is not probed and
 * cannot vote.
 *
 * It connects to one member, and fails over to another when that one leaves, dies or stops
 * responding, but never to a different cluster (`OTHER_CLUSTER`). While it uses the replicated
 * state heavily, it also connects to the master. State reads and writes are retried, and each write
 * is applied once. A call that may have started is not resent by the client.
 */
export interface ClusterClient
  extends AsyncDisposable, EventAccess, QueueAccess, TransactionAccess {
  /** The cluster's id. */
  readonly cluster: ClusterId;
  /** The name of the member that it is connected to; `undefined` while it switches to another. */
  readonly member: string | undefined;
  /** The replicated key-value store. */
  readonly kv: KvClient;
  /**
   * Calls a service on the named member, or on any member that offers it.
   *
   * @returns the reply's body.
   * @throws {ClusterError} the handler's error, `UNKNOWN_SERVICE`, `UNKNOWN_MEMBER`, `TIMEOUT`, …
   * If its details have `outcome: "unknown"`, the call may have run.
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
  use(middleware: Pick<Middleware, "call">): () => void;
  /** Calls a service as a stream: iterate its chunks, `send` it input, and await its `result`. */
  stream<Output = Json, Result = Json>(
    service: string,
    body?: unknown,
    options?: StreamOptions,
  ): Stream<Output, Result>;
  /**
   * Offers services from this program until they are withdrawn. When the member that forwards their
   * calls is gone, the offer moves to another.
   *
   * @returns the offer, once a member has accepted it.
   * @throws {ClusterError} `BAD_REQUEST` for a name that is invalid or taken, `FORBIDDEN`.
   */
  offer(handlers: Handlers, options?: OfferOptions): Promise<Offer>;
  /** Receives what the handlers of this client's later calls send to their `context.client`. */
  onNotify<Body = Json>(
    handler: (body: Body) => unknown,
    options?: Omit<SubscribeOptions, "group">,
  ): Promise<Subscription<Body>>;
  /**
   * Acquires a cluster-wide exclusive lock; see `Node.lock`.
   *
   * @throws {ClusterError} `LOCKED`, `CANCELLED`, `TIMEOUT`, `NO_QUORUM`.
   */
  lock(name: string, options?: LockOptions): Promise<Lock>;
  /**
   * Creates a lease, and renews it until it is revoked or lost; see `Node.lease`.
   *
   * @throws {ClusterError} `NO_QUORUM`.
   */
  lease(ttlMs?: Millis): Promise<Lease>;
  /** The member list, as the connected member sees it. */
  members(options?: AskOptions): Promise<MembersView>;
  /**
   * Yields the member list and then cluster events, until the loop ends or the signal is aborted.
   *
   * @throws {ClusterError} `NO_CLUSTER` if no member answers for 30 s, or `OTHER_CLUSTER`.
   */
  watch(options?: { signal?: AbortSignal | undefined }): AsyncGenerator<ClusterEvent, void, void>;
  /** Withdraws offers, releases locks and leases, and closes the connection. */
  close(): Promise<void>;
}

/**
 * Connects to the first address at which a member answers.
 *
 * @param timeoutMs for the whole attempt.
 * @param requestTimeoutMs replaces the default timeouts of calls and key operations.
 * @throws {ClusterError} `NO_CLUSTER`, with each address's failure.
 */
export async function connectTo(
  ports: Ports,
  addresses: readonly Address[],
  timeoutMs: Millis,
  requestTimeoutMs?: Millis,
): Promise<ClusterClient> {
  const client = await FailoverClient.connect(ports, addresses, { withinMs: timeoutMs });
  client.defaultTimeoutMs = requestTimeoutMs;
  return new MemberlessClient(ports, client);
}

/**
 * Lets a client of `connectTo` offer services with `schemas`. This is a separate step so that a
 * bundle without it omits the JSON Schema validator, which is a sixth of the client's size.
 */
export function withSchemas(client: ClusterClient): ClusterClient {
  (client as MemberlessClient).validating = validating;
  return client;
}

class MemberlessClient implements ClusterClient {
  readonly cluster: ClusterId;
  readonly kv: KvClient;
  /** Set by {@linkcode withSchemas}. */
  validating: typeof validating | undefined;
  readonly #engine: EmbeddedEngine;
  readonly #client: FailoverClient;
  readonly #leases: HeldLeases;
  readonly #queues: QueueClient;
  readonly #initiator: Initiator;
  readonly #yielder: RequestYielder;
  readonly #ports: Ports;
  readonly #offers = new Set<Offer>();
  readonly #closing = new AbortController();
  readonly #middleware = new MiddlewareStack();
  readonly #events: EventClient;
  #inboxId: string | undefined;
  /** The topic of that inbox, which calls carry. */
  #inbox: string | undefined;
  #closed: Promise<void> | undefined;

  constructor(ports: Ports, client: FailoverClient) {
    this.#ports = ports;
    this.#client = client;
    this.cluster = client.cluster as ClusterId;
    const engine = new ClientEngine(ports.clock, client);
    const isOver = () => this.#closing.signal.aborted;
    this.#engine = new EmbeddedEngine(ports.clock, new ClientRoute(engine, isOver));
    this.kv = kvClientOf(this.#engine, client.defaultTimeoutMs, REMOTE_VALUES);
    this.#leases = new HeldLeases(engine, CLOSED);
    this.#queues = new QueueClient(ports, remoteQueues(client));
    this.#initiator = new Initiator(ports.clock, {
      ask: remoteTransactions(client),
      call: (service, body, options) => this.call(service, body, options),
    });
    const warnings = new RateLimit(REJECTED_PER_SECOND, 1_000);
    this.#events = new EventClient(remoteEvents(ports, client), (_code, message) => {
      if (warnings.take(ports.clock.now())) console.error(`muster: ${message}`);
    });
    this.#yielder = new RequestYielder(ports.clock);
  }

  get member(): string | undefined {
    return this.#client.member;
  }

  call<Reply>(service: string, body: unknown = null, options: CallOptions = {}): Promise<Reply> {
    try {
      checkCallOptions(options);
    } catch (error) {
      return Promise.reject(error);
    }
    if (this.#middleware.isEmpty || isClusterService(service)) {
      return this.#call(service, body, options);
    }
    return this.#middleware.call(
      { service, body: body as Json, options },
      (next) => this.#call(next.service, next.body, next.options),
    ) as Promise<Reply>;
  }

  async #call<Reply>(service: string, body: unknown, options: CallOptions): Promise<Reply> {
    checkCall(service, options);
    const request = { service, body: body as Json, inbox: this.#inbox, ...options };
    return await this.#yielder.take(() => this.#client.call(request)) as Reply;
  }

  stream<Output = Json, Result = Json>(
    service: string,
    body?: unknown,
    options: StreamOptions = {},
  ): Stream<Output, Result> {
    checkCallOptions(options, true);
    return openStream(options, (all) => this.call(service, body, all));
  }

  async offer(handlers: Handlers, options: OfferOptions = {}): Promise<Offer> {
    checkOptions("offer", options, { concurrency: true, schemas: true, transactional: true });
    if (options.schemas !== undefined) {
      if (this.validating === undefined) {
        throw new TypeError(
          'schemas needs the JSON Schema validator: import connect from "@muster/muster", ' +
            'not from "@muster/muster/client"',
        );
      }
      handlers = await this.validating(handlers, options.schemas);
    }
    if (this.#closed !== undefined) throw new ClusterError("SHUTTING_DOWN", CLOSED);
    const offer = new StandingOffer(this.#ports, this.#client, handlers, options);
    this.#offers.add(offer);
    void offer.ended.then(() => this.#offers.delete(offer));
    await offer.accepted;
    return offer;
  }

  transact<Value>(
    work: (tx: DistributedTransaction) => Value | Promise<Value>,
    options?: TransactOptions,
  ): Promise<TransactResult<Value>> {
    return this.#initiator.transact(work, options);
  }

  query<Reply = Json>(
    service: string,
    body?: unknown,
    options?: QueryOptions,
  ): AsyncIterable<QueryAnswer<Reply>> {
    return openQuery(this, service, body, options);
  }

  use(middleware: Middleware): () => void {
    if (middleware?.handle) throw new TypeError("Only a node takes handle middleware");
    return this.#middleware.use(middleware);
  }

  publish(topic: string, body?: unknown, options?: PublishOptions): Promise<void> {
    return this.#events.publish(topic, body, options);
  }

  publishAndWait(topic: string, body?: unknown, options?: PublishOptions): Promise<void> {
    return this.#events.publishAndWait(topic, body, options);
  }

  flush(): Promise<void> {
    return this.#events.flush();
  }

  subscribe<Body = Json>(
    pattern: string,
    handler?: TopicHandler<Body> | SubscribeOptions,
    options?: SubscribeOptions,
  ): Promise<Subscription<Body>> {
    return this.#events.subscribe(pattern, handler, options);
  }

  notify(client: string | undefined, body?: unknown): false | Promise<true> {
    return this.#events.notify(client, body);
  }

  async onNotify<Body = Json>(
    handler: (body: Body) => unknown,
    options: Omit<SubscribeOptions, "group"> = {},
  ): Promise<Subscription<Body>> {
    checkCallback("handler", handler);
    checkOptions("onNotify", options, { onLost: true, signal: true });
    const inbox = this.#inboxId ??= this.#ports.ids.next();
    const subscription = await this.#events.open<Body>({ inbox }, (body) => handler(body), options);
    this.#inbox = subscription.pattern;
    return subscription;
  }

  queue<Body = Json>(name: string, extra?: unknown): Queue<Body> {
    return this.#queues.queue(name, extra);
  }

  queues(options?: AskOptions): Promise<QueueInfo[]> {
    return this.#queues.queues(options);
  }

  schedule(name: string, extra?: unknown): Schedule {
    return this.#queues.schedule(name, extra);
  }

  schedules(options?: AskOptions): Promise<ScheduleInfo[]> {
    return this.#queues.schedules(options);
  }

  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.#leases.lock(name, options);
  }

  lease(ttlMs?: Millis, extra?: unknown): Promise<Lease> {
    checkNoOptions("lease", extra);
    return this.#leases.lease(ttlMs);
  }

  async members(options: AskOptions = {}): Promise<MembersView> {
    checkOptions("members", options, ASK_OPTIONS);
    const { timeoutMs = this.#client.defaultTimeoutMs ?? CALL_TIMEOUT_MS, signal } = options;
    const patience = { timeoutMs, tryMs: TRY_MS, signal };
    const ask = () => this.#client.request({ type: "members" }, patience);
    return readMembersView(await this.#yielder.take(ask));
  }

  async *watch(
    options: { signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<ClusterEvent, void, void> {
    checkOptions("watch", options, { signal: true });
    const closing = this.#closing.signal;
    const signal = options.signal === undefined
      ? closing
      : AbortSignal.any([options.signal, closing]);
    const patience = { timeoutMs: WATCH_PATIENCE_MS, signal };
    for await (const message of this.#client.watch(patience)) {
      const event = this.#eventOf(message);
      if (event !== undefined) yield event;
    }
  }

  close(): Promise<void> {
    return this.#closed ??= this.#close();
  }

  async #close(): Promise<void> {
    // Handlers that are still running may need the rest of the client.
    const jobs = this.#queues.drain();
    if (jobs !== undefined) await jobs;
    if (this.#offers.size > 0) await Promise.all([...this.#offers].map((each) => each.withdraw()));
    const handlers = this.#events.drain();
    if (handlers !== undefined) await handlers;
    this.#events.stop();
    // A failure has been reported already.
    if (!this.#events.isIdle) await this.#events.flush().catch(() => {});
    await Promise.all([this.#leases.releaseAll(), this.#engine.endSession(TRY_MS)]);
    this.#queues.stop();
    this.#closing.abort();
    this.#engine.stop();
    await this.#client[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #eventOf(message: Message): ClusterEvent | undefined {
    const { type, id: _id, ...rest } = message;
    if (type === "event") return rest as unknown as NodeEvent;
    if (type !== "watch") return undefined;
    return { event: "members", through: this.member ?? "", view: readMembersView(rest) };
  }
}

/** A client's route to the state. The connected member forwards requests to the leader. */
class ClientRoute implements StateRoute {
  readonly isMajorityDead = false;
  readonly whyStopped = CLOSED;
  readonly leader = MASTER;
  readonly #engine: ClientEngine;
  readonly #isOver: () => boolean;

  constructor(engine: ClientEngine, isOver: () => boolean) {
    this.#engine = engine;
    this.#isOver = isOver;
  }

  get isStopped(): boolean {
    return this.#isOver();
  }

  /** Only a retry can tell what became of a write in doubt, so that is worth a longer wait. */
  retryMs(hasDeadline: boolean, isInDoubt: boolean): Millis {
    if (hasDeadline) return CALL_TIMEOUT_MAX_MS;
    return isInDoubt ? WRITE_IN_DOUBT_MS : LEADER_WAIT_MS;
  }

  replicas(): readonly NodeId[] {
    return [MASTER];
  }

  ask<Request extends StateRequest>(
    _node: NodeId,
    request: Request,
    timeoutMs: Millis,
    { signal, traceparent }: Pick<AskOptions, "signal" | "traceparent">,
  ): Attempt<AnswerTo<Request>> {
    // Only the caller's signal cancels it, so it needs no controller of its own.
    const answer = this.#engine.ask(request, { timeoutMs, signal, traceparent });
    return { answer, giveUp: () => {} };
  }

  /** Nothing to do: `FailoverClient` has already switched members. */
  reportFailure(): void {}

  /** Prefers the last error to `NO_QUORUM`, since no member may be reachable at all. */
  noLeaderError(cause: unknown): ClusterError {
    return cause instanceof ClusterError ? cause : noLeader(cause);
  }

  unheardError(_since: Millis, cause: unknown): ClusterError | undefined {
    return cause instanceof ClusterError ? cause : undefined;
  }

  status(): JsonObject {
    return this.#engine.status();
  }
}
