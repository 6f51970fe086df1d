import {
  ClusterError,
  formatAddress,
  type Json,
  type JsonObject,
  type Metric,
  OUTCOME_UNKNOWN,
  RequestYielder,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import {
  isTraceparent,
  type Rpc,
  type ServedCall,
  type SystemServices,
} from "../../base/rpc/mod.ts";
import { ClientSilence, RateLimitedWarnings } from "../../base/transport/mod.ts";
import { EventClient, type Publication, type TopicHandler } from "./client/mod.ts";
import { CLIENT_PREFIX, EventEncoder, expand, traced } from "./fanout/mod.ts";
import { localFeed, streamFeed } from "./feeds.ts";
import type { Mesh } from "./mesh.ts";
import { DELIVER, INTEREST, OUTCOME, ROOM, TX_EVENT } from "./messages.ts";
import {
  PUBLISH,
  type PublishRequest,
  runsOf,
  SUBSCRIBE,
  type SubscribeRequest,
  subscriptionOf,
} from "./operations.ts";
import type { Subscriber } from "./subscribers.ts";

/** Subscribers that the status and the metrics name. */
const LISTED_SUBSCRIBERS = 20;
/** The share of its time that each layer passes down, so that the lowest explains a timeout. */
const PASSED_TIME = 0.95;

/** Stores events in the queues that are bound to their topics. */
export interface EventStore {
  /** Events that `storeIfBound` could not store. */
  readonly lost: number;
  /** Stores them in all those queues or in none, and resolves to the number of jobs. */
  store(publication: Publication): Promise<number>;
  /**
   * Stores those that queues are bound to, in order. The others need no engine, and if there are
   * only such, it usually returns `undefined`. An error's `unstored` lists the events that failed.
   */
  storeIfBound(publication: Publication): Promise<void> | undefined;
  /** Learns the bindings in the background, ahead of the first event. */
  prepare(): void;
  /** Resolves when nothing is left to store. */
  emptied(): Promise<void>;
}

/** Publish and subscribe on one node: the services for others, and the API for its own program. */
export class PubSub implements Part {
  readonly name = "events";
  readonly services: SystemServices = {
    ...PUBLISH.offer((request, call: ServedCall) => this.#servePublish(request, call)),
    ...SUBSCRIBE.offer((request, call: ServedCall) => this.#serveSubscribe(request, call)),
    ...INTEREST.offer(async (update, { from }: ServedCall) => {
      const member = (this.#mesh ?? await this.#load()).caller(from);
      const isTaken = member.learn(update);
      return update.since === undefined ? member.interest.fullUpdate() : isTaken;
    }),
    ...DELIVER.offer(async (delivery, { from }: ServedCall) =>
      (this.#mesh ?? await this.#load()).caller(from).receive(delivery)
    ),
    ...TX_EVENT.offer(async (event, { signal }: ServedCall) =>
      await (await this.#load()).inTransactions.deliver(event, signal)
    ),
    ...OUTCOME.offer(async (outcome) => (await this.#load()).inTransactions.finish(outcome)),
    ...ROOM.offer(async ({ ids }, { signal }: ServedCall) =>
      await (this.#mesh ?? await this.#load()).subscribers.room(ids, signal)
    ),
  };
  /** The API for the node's own program. */
  readonly client: EventClient;
  readonly #store: EventStore;
  readonly #node: NodeContext;
  readonly #rpc: Rpc;
  readonly #membership: MembershipService;
  /** The subscriptions of clients. */
  readonly #streams = new Set<ServedCall>();
  #loading: Promise<Mesh> | undefined;
  /** Set once this node or another has used events. */
  #mesh: Mesh | undefined;
  #published = 0;

  /** Sets no timer and sends nothing until events are used. */
  constructor(node: NodeContext, membership: MembershipService, rpc: Rpc, store: EventStore) {
    const yielder = new RequestYielder(node.ports.clock);
    const warnings = new RateLimitedWarnings(node.ports.clock, node.events);
    this.#node = node;
    this.#rpc = rpc;
    this.#store = store;
    this.#membership = membership;
    this.client = new EventClient({
      clock: node.ports.clock,
      handedOver: () => this.#mesh?.delivered(),
      send: (publication) => yielder.take(() => this.#publish(publication)),
      open: async (request, signal) => ({
        ...localFeed(
          await this.#subscribe(SUBSCRIBE.parse(request), "in process", signal),
          yielder,
          signal,
        ),
        clock: node.ports.clock,
      }),
      around: (handler) => this.#traced(handler),
    }, (code, message) => warnings.warn(code, message));
  }

  preload(): Promise<unknown> {
    return import("./mesh.ts");
  }

  /** The node leaves: clients subscribe elsewhere. */
  dismiss(): void {
    for (const { pipe } of this.#streams) pipe?.fail(this.#leaving());
  }

  /** Resolves when handlers have returned, and what was published here has left this node. */
  drain(): Promise<void> | undefined {
    return !this.#mesh?.isStarted && this.client.isIdle ? undefined : this.#drain();
  }

  async #drain(): Promise<void> {
    await this.client.drain();
    await this.client.flush().catch(() => {});
    await Promise.all([this.#mesh?.emptied(), this.#store.emptied()]);
  }

  stop(): void {
    this.#mesh?.stop();
    this.client.stop();
  }

  status(): JsonObject | null {
    if (!this.#mesh?.isStarted) return null;
    const { all, counts: { delivered, slow, transit } } = this.#mesh.subscribers;
    const subscribers = Array.from(all.values(), ({ shownPattern, interest, owner, backlog }) => ({
      pattern: shownPattern,
      group: interest[2],
      owner,
      delivered: backlog.accepted,
      lost: backlog.lost,
      backlogBytes: backlog.characters,
    })).sort((a, b) => b.lost - a.lost || b.backlogBytes - a.backlogBytes);
    return {
      published: this.#published,
      delivered,
      lost: slow + transit,
      subscriptions: all.size,
      subscribers: subscribers.slice(0, LISTED_SUBSCRIBERS),
    };
  }

  *metrics(): Iterable<Metric> {
    const { all, counts, budget } = this.#mesh?.subscribers ?? {};
    yield ["muster_subscriptions", all?.size ?? 0];
    yield ["muster_events_published_total", this.#published];
    yield ["muster_events_delivered_total", counts?.delivered ?? 0];
    yield ["muster_events_lost_total", counts?.slow ?? 0, { reason: "slow" }];
    yield ["muster_events_lost_total", counts?.transit ?? 0, { reason: "transit" }];
    yield ["muster_events_lost_total", this.#store.lost, { reason: "queue" }];
    yield ["muster_events_backlog_bytes", budget?.characters ?? 0];
    if (all === undefined) return;
    const lossy = all.values().filter(({ backlog }) => backlog.lost > 0).take(LISTED_SUBSCRIBERS);
    const byName = Map.groupBy(lossy, ({ shownPattern, owner }) => `${shownPattern} (${owner})`);
    for (const [subscriber, same] of byName) {
      const lost = same.reduce((sum, { backlog }) => sum + backlog.lost, 0);
      yield ["muster_subscriber_lost_events", lost, { subscriber }];
    }
  }

  #load(): Promise<Mesh> {
    return this.#loading ??= import("./mesh.ts").then(({ Mesh }) =>
      this.#mesh = new Mesh(this.#node, this.#membership, this.#rpc.client)
    );
  }

  #servePublish(request: PublishRequest, call: ServedCall): Promise<Json> {
    const { deadline, traceparent, principal } = call;
    const { wait: isAwaited = false, tx } = request;
    const runs = runsOf(request);
    const encoder = new EventEncoder();
    const events = expand(runs).map(({ topic, body }) => encoder.encode(topic, body));
    const timeoutMs = Math.max(1, (deadline - this.#node.ports.clock.now()) * PASSED_TIME);
    const publication = { events, isAwaited, timeoutMs, traceparent, principal };
    if (tx === undefined) return this.#publishFor(call, publication);
    const { topic, body = null } = expand(runs)[0]!;
    return this.#load().then(async (mesh) => {
      await mesh.start();
      // In this order, a refusal tells the publisher that no subscriber has joined.
      const plain = { ...publication, isInTransaction: true };
      const abort = (cause: unknown): never => {
        const { code, message } = ClusterError.from(cause);
        throw code === "TIMEOUT" ? cause : new ClusterError("TX_ABORTED", message, { cause });
      };
      const counts = await this.#publishFor(call, plain).catch((cause) =>
        mesh.routes.joining(topic).length > 0 ? abort(cause) : Promise.reject(cause)
      ) as { deliveries: number };
      const event = { topic, body, tx };
      const joined = await mesh.sendInTransaction(event, Math.ceil(timeoutMs), call.signal)
        .catch(abort);
      return { ...counts, deliveries: counts.deliveries + joined };
    });
  }

  #publishFor(call: ServedCall, publication: Publication): Promise<Json> {
    const { isAwaited, principal } = publication;
    return this.#publish(publication, isAwaited ? call.signal : undefined).catch((thrown) => {
      const error = ClusterError.from(thrown);
      const maySee = call.rights?.allows({ action: "see" }) ?? principal === undefined;
      if (error.code !== "QUEUE_FULL" || maySee) throw thrown;
      // The queue's name needs `see`.
      const message = "A queue that is bound to the topic is full; try again later";
      throw ClusterError.from({ ...error.toJSON(), message });
    });
  }

  /** `signal` ends the wait for room, of a publisher that has gone. */
  async #publish(publication: Publication, signal?: AbortSignal): Promise<Json> {
    const mesh = this.#mesh ?? await this.#load();
    // Every publication waits here alike, so none overtakes another.
    await mesh.start();
    const { traceparent: given, events: [first] } = publication;
    const { tracer } = this.#rpc.registry;
    const run = (traceparent: string | undefined): Promise<Json> =>
      this.#distribute(mesh, { ...publication, traceparent }, signal);
    if (!isTraceparent(given) || first === undefined) return await run(undefined);
    return await (tracer?.job("publish", spanName(first.topic), given, run) ?? run(given));
  }

  async #distribute(mesh: Mesh, publication: Publication, signal?: AbortSignal): Promise<Json> {
    const { isAwaited, timeoutMs, traceparent, isInTransaction } = publication;
    const { clock } = this.#node.ports;
    const events = traceparent === undefined
      ? publication.events
      : traced(publication.events, traceparent);
    this.#published += events.length;
    // No queue can be bound to an inbox, so notifications need no master.
    const isStorable = events.some(({ topic }) => !topic.startsWith(CLIENT_PREFIX));
    const conditional = events.length === 1 && mesh.routes.conditionalGroups(events[0]!.topic);
    if (!isAwaited) {
      const { deliveries } = mesh.send(events, undefined, undefined, isInTransaction);
      const stored = isStorable ? this.#store.storeIfBound(publication) : undefined;
      if (stored !== undefined) await stored.catch((error) => failStoring(error, deliveries));
      return { deliveries, ...conditional && { conditional } };
    }
    const until = clock.now() + timeoutMs / PASSED_TIME;
    const { deliveries, waits } = mesh.send(events, until, signal, isInTransaction);
    const stored = isStorable
      ? this.#store.store({ ...publication, timeoutMs: timeoutMs * PASSED_TIME })
        .catch((error) => failStoring(error, deliveries))
      : 0;
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const timer = clock.setTimer(timeoutMs, () => {
      const what = `A subscriber to "${events[0]?.topic}" had no room in time`;
      reject(new ClusterError("TIMEOUT", `${what}; it may still get the event`, OUTCOME_UNKNOWN));
    });
    Promise.all(waits).then(resolve, reject).finally(() => timer.cancel());
    const [jobs = 0] = await Promise.all([stored, promise]);
    return { deliveries, jobs, ...conditional && { conditional } };
  }

  async #subscribe(
    request: SubscribeRequest,
    owner: string,
    signal: AbortSignal,
    principal?: string,
  ): Promise<Subscriber> {
    const { pattern, group, isLossy } = subscriptionOf(request, principal);
    const mesh = this.#mesh ?? await this.#load();
    if (signal.aborted) throw new ClusterError("CANCELLED", "The subscription was cancelled");
    void mesh.start();
    this.#store.prepare();
    const subscriber = mesh.subscribers.add(pattern, group, owner, signal, principal);
    subscriber.isLossy = isLossy;
    await mesh.sync();
    return subscriber;
  }

  async #serveSubscribe(request: SubscribeRequest, call: ServedCall): Promise<never> {
    const { pipe, principal, remote } = call;
    if (pipe === undefined) {
      throw new ClusterError("BAD_REQUEST", `"${SUBSCRIBE.name}" must be called as a stream`);
    }
    // This node's programs cannot subscribe elsewhere, so they stay until they have stopped.
    const mayMove = call.rights?.isProgram !== true;
    if (this.#node.phase === "leaving" && mayMove) throw this.#leaving();
    const owner = remote ? `${principal ?? "client"} at ${formatAddress(remote)}` : "worker";
    const abort = new AbortController();
    const closed = Promise.withResolvers<ClusterError>();
    if (remote !== undefined && mayMove) this.#streams.add(call);
    pipe.onClose((reason) => {
      this.#streams.delete(call);
      abort.abort(reason);
      closed.resolve(reason);
    });
    const subscriber = await this.#subscribe(request, owner, abort.signal, principal);
    if (abort.signal.aborted) throw await closed.promise;
    if (subscriber.interest[2] !== null && call.connection?.peer.role === "client") {
      const setSilent = (isSilent: boolean): void =>
        this.#mesh?.subscribers.setSilent(subscriber, isSilent);
      pipe.onClose(call.connection.slot(ClientSilence).watch(this.#node.ports.clock, setSilent));
    }
    streamFeed(subscriber, pipe);
    throw await closed.promise;
  }

  #traced<Body>(handler: TopicHandler<Body>): TopicHandler<Body> {
    const { tracer } = this.#rpc.registry;
    if (tracer === undefined) return handler;
    return (body, event) =>
      event.traceparent === undefined ? handler(body, event) : tracer.job(
        "receive",
        spanName(event.topic),
        event.traceparent,
        async (traceparent) => await handler(body, { ...event, traceparent }),
      );
  }

  #leaving(): ClusterError {
    return new ClusterError("SHUTTING_DOWN", `${this.#node.self.name} is leaving the cluster`);
  }
}

/** Adds to a queue's error that subscribers have the events, and a repeat would duplicate them. */
function failStoring(thrown: unknown, deliveries: number): never {
  const error = ClusterError.from(thrown);
  throw ClusterError.from({ ...error.toJSON(), details: { ...error.details, deliveries } });
}

function spanName(topic: string): string {
  return topic.startsWith(CLIENT_PREFIX) ? "$client" : topic;
}
