import {
  checkCallback,
  checkNoOptions,
  checkOptions,
  ClusterError,
  type ClusterId,
  type Json,
  type JsonObject,
  type Millis,
  type NodeId,
  onAbort,
  type Ports,
  RequestYielder,
  type Timer,
} from "../base/core/mod.ts";
import {
  checkDrainTimeout,
  forgottenMembers,
  removeMember,
  statusOf,
} from "../cluster/admin/mod.ts";
import { GIVE_UP_MS } from "../cluster/bootstrap/mod.ts";
import {
  type CallContext,
  type CallOptions,
  checkCallOptions,
  type HandleOptions,
  type Middleware,
  openQuery,
  type QueryAnswer,
  type QueryOptions,
  type ServiceHandler,
  type StreamOptions,
} from "../base/rpc/mod.ts";
import type {
  AskOptions,
  Engine,
  KvClient,
  Lease,
  Lock,
  LockOptions,
} from "../cluster/state/mod.ts";
import type { Queue, Schedule } from "../messaging/queues/client/mod.ts";
import type { QueueInfo, ScheduleInfo } from "../messaging/queues/protocol/mod.ts";
import { MemoryStore } from "../cluster/consensus/mod.ts";
import type { ProgramOptions, ServedProgram } from "../hosting/workers/mod.ts";
import { unsecured } from "./access.ts";
import { compose, type Composition, type NodeParts } from "./wiring.ts";
import { Lifecycle } from "./lifecycle.ts";
import type { NodeOptions } from "./options.ts";
import type { LeaveOptions, Node, Stopped } from "./node.ts";
import type { EventListener, MembersView, MemberView, NodeEvent } from "../base/wire/mod.ts";
import { openStream, type Stream } from "../base/streams/mod.ts";
import type {
  DistributedTransaction,
  TransactOptions,
  TransactResult,
} from "../messaging/transactions/client/mod.ts";
import type {
  PublishOptions,
  SubscribeOptions,
  Subscription,
  TopicHandler,
} from "../messaging/pubsub/client/mod.ts";

/** A node's optional parts. */
export interface FurtherParts extends Omit<Composition, "target" | "engine" | "security"> {
  /** Starts the state backend. Default: embedded. */
  readonly startEngine?:
    | ((listener?: EventListener, signal?: AbortSignal) => Promise<Engine>)
    | undefined;
}

/**
 * Starts an unsecured node: it listens, then joins or creates a cluster.
 *
 * @param listener receives every event, from startup on.
 * @param signal cancels joining after a short grace period. If the node joins meanwhile, the caller
 * must make it leave.
 * @throws {TypeError} if an option is invalid.
 * @throws {ClusterError} `NO_CLUSTER` if no member answered, `ADDRESS_TAKEN` if the port is in use,
 * the cluster's refusal, or `SHUTTING_DOWN` if cancelled.
 */
export function startNode(
  ports: Ports,
  options: NodeOptions,
  listener?: EventListener,
  signal?: AbortSignal,
  further: FurtherParts = {},
): Promise<Node> {
  return startComposedNode(ports, options, listener, signal, { ...further, security: unsecured });
}

/** As {@linkcode startNode}, with the given security. */
export async function startComposedNode(
  ports: Ports,
  options: NodeOptions,
  listener: EventListener | undefined,
  signal: AbortSignal | undefined,
  { startEngine, ...further }: FurtherParts & Pick<Composition, "security">,
): Promise<Node> {
  const engine = startEngine && await startEngine(listener, signal).catch((error) => {
    ports.store?.close();
    throw error;
  });
  const node = new RunningNode(ports, options, { ...further, engine });
  const { life, parts } = node;
  if (listener !== undefined) node.on(listener);
  let givingUp: Timer | undefined;
  const stopListening = onAbort(signal, () => {
    givingUp = ports.clock.setTimer(GIVE_UP_MS, () => {
      if (life.phase === "joining") void life.end(String(signal?.reason));
    });
  });
  try {
    if (signal?.aborted) throw givenUp(signal);
    const starting = life.run(parts);
    // Starting may block for seconds, which a caller that cancels should not wait for.
    const end = node.stopped.then(() => {
      if (signal?.aborted) throw givenUp(signal);
      return starting;
    });
    await Promise.race([starting, end]);
  } catch (error) {
    await life.end("could not start");
    // A stop may already be in progress.
    await node.stopped;
    throw error;
  } finally {
    stopListening();
    givingUp?.cancel();
  }
  return node;
}

function givenUp({ reason }: AbortSignal): ClusterError {
  const message = `Stopped while joining: ${reason}`;
  return new ClusterError("SHUTTING_DOWN", message, { retryable: false });
}

/** The implementation of {@linkcode Node}. */
export class RunningNode implements Node {
  readonly id: NodeId;
  readonly stopped: Promise<Stopped>;
  /** The lifecycle. */
  readonly life: Lifecycle;
  /** The parts. */
  readonly parts: NodeParts;
  readonly #yielder: RequestYielder;

  /** Composes the parts; `startNode` runs them. */
  constructor(ports: Ports, options: NodeOptions, further: Omit<Composition, "target">) {
    const store = ports.store ?? new MemoryStore();
    try {
      this.life = new Lifecycle(ports, options, store);
      this.parts = compose(this.life, { target: this, ...further });
    } catch (error) {
      store.close();
      throw error;
    }
    this.id = this.life.id;
    this.#yielder = new RequestYielder(ports.clock);
    this.stopped = this.life.stopped;
  }

  get name(): string {
    return this.life.self.name;
  }

  get address(): string {
    return this.life.self.address;
  }

  get listening(): string {
    return this.life.local.ownAddress.bound;
  }

  get cluster(): ClusterId | undefined {
    return this.life.local.cluster;
  }

  get members(): MemberView[] {
    return this.membersView().members;
  }

  get master(): NodeId | undefined {
    return this.parts.consensus.leader;
  }

  handle<Body = Json>(
    service: string,
    handler: (body: Body, context: CallContext) => unknown,
    options: HandleOptions = {},
  ): () => void {
    checkOptions("handle", options, {
      concurrency: true,
      queue: true,
      transactional: true,
      schema: true,
      cache: true,
      subscribe: true,
    });
    return this.parts.transactions.handle(service, handler as ServiceHandler, options);
  }

  serve(name: string, options: ProgramOptions): Promise<ServedProgram> {
    return this.parts.workers.serve(name, options);
  }

  call<Reply = Json>(
    service: string,
    body: unknown = null,
    options: CallOptions = {},
  ): Promise<Reply> {
    try {
      checkCallOptions(options);
    } catch (error) {
      return Promise.reject(error);
    }
    return this.parts.services.call(service, body as Json, options) as Promise<Reply>;
  }

  stream<Output = Json, Result = Json>(
    service: string,
    body?: unknown,
    options: StreamOptions = {},
  ): Stream<Output, Result> {
    checkCallOptions(options, true);
    return openStream(options, (all) => this.call(service, body, all));
  }

  get kv(): KvClient {
    return this.parts.state.kv;
  }

  transact<Value>(
    work: (tx: DistributedTransaction) => Value | Promise<Value>,
    options?: TransactOptions,
  ): Promise<TransactResult<Value>> {
    return this.parts.transactions.transact(work, options);
  }

  query<Reply = Json>(
    service: string,
    body?: unknown,
    options?: QueryOptions,
  ): AsyncIterable<QueryAnswer<Reply>> {
    return openQuery(this, service, body, options);
  }

  use(middleware: Middleware): () => void {
    return this.parts.rpc.registry.middleware.use(middleware);
  }

  publish(topic: string, body?: unknown, options?: PublishOptions): Promise<void> {
    return this.parts.pubsub.client.publish(topic, body, options);
  }

  publishAndWait(topic: string, body?: unknown, options?: PublishOptions): Promise<void> {
    return this.parts.pubsub.client.publishAndWait(topic, body, options);
  }

  flush(): Promise<void> {
    return this.parts.pubsub.client.flush();
  }

  subscribe<Body = Json>(
    pattern: string,
    handler?: TopicHandler<Body> | SubscribeOptions,
    options?: SubscribeOptions,
  ): Promise<Subscription<Body>> {
    return this.parts.pubsub.client.subscribe(pattern, handler, options);
  }

  notify(client: string | undefined, body?: unknown): false | Promise<true> {
    return this.parts.pubsub.client.notify(client, body);
  }

  queue<Body = Json>(name: string, extra?: unknown): Queue<Body> {
    return this.parts.queues.client.queue(name, extra);
  }

  queues(options?: AskOptions): Promise<QueueInfo[]> {
    return this.parts.queues.client.queues(options);
  }

  schedule(name: string, extra?: unknown): Schedule {
    return this.parts.queues.client.schedule(name, extra);
  }

  schedules(options?: AskOptions): Promise<ScheduleInfo[]> {
    return this.parts.queues.client.schedules(options);
  }

  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return this.parts.state.leases.lock(name, options);
  }

  lease(ttlMs?: Millis, extra?: unknown): Promise<Lease> {
    checkNoOptions("lease", extra);
    return this.parts.state.leases.lease(ttlMs);
  }

  transfer(member?: string): Promise<NodeId> {
    return this.#yielder.take(async () => {
      const { membership, state } = this.parts;
      membership.checkMember();
      const to = member === undefined ? undefined : membership.directory.find(member).id;
      return await state.leaderCalls.transfer(to);
    });
  }

  on(listener: EventListener): () => void {
    return this.life.events.listen(listener);
  }

  events(): AsyncGenerator<NodeEvent, void, void> {
    return this.life.events.stream();
  }

  async leave(reason = "left", options: LeaveOptions = {}): Promise<void> {
    checkOptions("leave", options, {
      drainTimeoutMs: true,
      isForced: true,
      isRestart: true,
      leaves: true,
    });
    const { drainTimeoutMs = this.life.given.drainTimeoutMs, isForced = false } = options;
    if (drainTimeoutMs !== undefined) checkDrainTimeout(drainTimeoutMs);
    if (options.leaves !== undefined) checkCallback("leaves", options.leaves);
    const { isRestart = false } = options;
    const { departures, restart } = this.parts.consensus;
    // Check first, so that a refused leave changes nothing.
    if (this.life.phase === "member" && !isForced && !(isRestart && restart?.keepsVote)) {
      await departures.mayLeave(() => false);
    }
    options.leaves?.();
    const { phase } = this.life;
    if (phase === "joining") await this.life.end(reason);
    else if (phase !== "stopped") {
      await this.life.leave(reason, drainTimeoutMs, isForced, isRestart);
    }
    await this.stopped;
  }

  /** Leaves, even if the others need its vote. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.leave("left", { isForced: true });
  }

  membersView(): MembersView {
    return this.parts.members.all();
  }

  /** The absent members that have expired from the member list, and can still be removed. */
  forgottenMembers(): JsonObject[] {
    return forgottenMembers(this.parts).map((member) => ({ ...member }));
  }

  statusView(): JsonObject {
    return statusOf(this.life, this.parts);
  }

  async historyOf(nodeText: string): Promise<JsonObject> {
    const { leader, members } = this.parts;
    return nodeText === "master" ? await leader.why() : members.historyOf(nodeText);
  }

  removeMember(nodeText: string, isForced = false, principal?: string): Promise<JsonObject> {
    return removeMember(this.parts, nodeText, isForced, principal);
  }

  async roundTrip(fromText: string | undefined, toText: string): Promise<JsonObject> {
    const { directory } = this.parts.membership;
    const from = fromText === undefined ? this.id : directory.find(fromText).id;
    const to = directory.find(toText).id;
    return await this.call("muster.rtt", { to }, { node: from }) as JsonObject;
  }
}
