import {
  ClusterError,
  type Metric,
  type Millis,
  onAbort,
  OUTCOME_UNKNOWN,
  plainJson,
} from "../../base/core/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import {
  type CallTracer,
  isTraceparent,
  type Rpc,
  type ServedCall,
  type SystemServices,
} from "../../base/rpc/mod.ts";
import type { ClusterVersion, Hold, SharedState } from "../../cluster/state/mod.ts";
import { callerOf, visibleJobs, withoutHint } from "./authorization.ts";
import { BoundTopics } from "./bound_topics.ts";
import { QueueClient } from "./client/mod.ts";
import { createQueue, setSchedule } from "./definitions.ts";
import { EmbeddedQueues } from "./embedded/mod.ts";
import type { ExternalContext, ExternalEngine } from "./external_engine.ts";
import {
  checkNotCron,
  type JobDatabase,
  type QueueCaller,
  type QueueEngine,
  type QueueReply,
  type QueueRequest,
  QUEUES,
  takesRequestId,
} from "./protocol/mod.ts";
import { queueMetrics } from "./queue_metrics.ts";
import { JobReplies, SenderRights } from "./replies/mod.ts";
import { ServiceDispatch } from "./service_dispatch.ts";
import { ServiceRunner, type TransactJob } from "./service_runner.ts";
import { QUEUE_TABLE, type QueueTable } from "./table/mod.ts";
import { TopicBindings } from "./topic_bindings.ts";

/** How long after its deadline a request is abandoned, if the engine has not explained why. */
const OVERDUE_MS = 100;

/** The parts that queues build on. */
export interface QueueDependencies {
  /** The member list. */
  readonly membership: MembershipService;
  /** The master and the voters. */
  readonly consensus: Leadership;
  /** The replicated state. */
  readonly state: SharedState;
  /** Whether the cluster is held after a restore. */
  readonly hold: Hold;
  /** The release that every member runs. */
  readonly version: ClusterVersion;
  /** Calls and services. */
  readonly rpc: Rpc;
}

/** What queues ask of parts that are built later. */
interface QueueHooks {
  /** Runs the jobs of transactional queues. */
  readonly transact: TransactJob;
  /** Reaches the database of a one-phase queue. */
  readonly database: (resource: string) => JobDatabase;
  /** Returns the engine that replaces the embedded one, if any. */
  readonly external: () => ExternalEngine | undefined;
}

/** Gives each put of a batch its own span, and so its own trace unless the caller has one. */
function traceEach(
  tracer: CallTracer,
  engine: QueueEngine,
  request: QueueRequest<"put">,
  caller: QueueCaller,
): Promise<QueueReply<"put">> {
  const { promise, resolve } = Promise.withResolvers<QueueReply<"put">>();
  const traceparents: (string | null)[] = [];
  for (const index of request.jobs.keys()) {
    tracer.job("enqueue", request.queue, caller.traceparent, async (traceparent) => {
      traceparents[index] = traceparent ?? null;
      const error = (await promise).refused?.[index];
      if (error !== undefined) throw ClusterError.from(error);
    }).catch(() => {});
  }
  resolve(engine.execute({ ...request, traceparents }, caller));
  return promise;
}

/** Queues and schedules on one node: the service for clients, and the API for its own program. */
export class Queues implements Part, QueueEngine {
  readonly name = "queues";
  readonly services: SystemServices;
  /** The API for the node's own program. */
  readonly client: QueueClient;
  /** Runs the jobs of queues that call a service. */
  readonly dispatch: ServiceDispatch;
  /** Stores events in the queues that are bound to their topics. */
  readonly bindings: TopicBindings;
  /** The embedded engine; absent with the etcd backend. */
  readonly engine: EmbeddedQueues | undefined;
  readonly #node: NodeContext;
  readonly #below: QueueDependencies;
  readonly #hooks: QueueHooks;
  readonly #boundTopics: BoundTopics;

  /** Sets no timer and sends nothing until queues are used. */
  constructor(node: NodeContext, below: QueueDependencies, hooks: QueueHooks) {
    const { consensus, state, rpc } = below;
    this.#node = node;
    this.#below = below;
    this.#hooks = hooks;
    const senders = new SenderRights(below.membership, rpc);
    this.engine = state.log && new EmbeddedQueues({
      node,
      consensus,
      rpc: rpc.client,
      table: state.table<QueueTable, object>(QUEUE_TABLE),
      log: state.log,
      hold: below.hold,
      version: below.version,
      allows: rpc.registry.allows,
      mayEnqueue: (principal, queue) => senders.allows(principal, queue),
      database: hooks.database,
    }, state.leaderCalls);
    this.client = new QueueClient(node.ports, this, undefined, (job, handler) => {
      const { tracer } = rpc.registry;
      if (tracer === undefined || job.traceparent === undefined) return handler(job);
      return tracer.job("run", job.queue, job.traceparent, async (traceparent) => {
        job.traceparent = traceparent as string;
        return await handler(job);
      });
    });
    const replies = new JobReplies(node, this.client, senders);
    const newRunner = (service: string) =>
      new ServiceRunner(node, rpc, service, hooks.transact, replies);
    const dispatch = new ServiceDispatch(node, below.membership, rpc, this.client, newRunner);
    this.dispatch = dispatch;
    this.engine?.onTerm.subscribe((queues, signal) => {
      if (this.#external === undefined) dispatch.announce(queues, signal);
    });
    this.#boundTopics = new BoundTopics(node, {
      engine: this,
      membership: below.membership,
      calls: rpc.client,
      mayAnswer: () =>
        this.#external !== undefined || this.engine === undefined || consensus.leader !== undefined,
      replicated: () => this.#replicatedTopics(),
    });
    this.bindings = new TopicBindings(node, this, this.#boundTopics);
    this.services = {
      ...QUEUES.offer((request, call: ServedCall) => this.#serve(request, call)),
      ...dispatch.services,
      ...senders.services,
      ...this.#boundTopics.services,
      ...this.engine?.services,
    };
  }

  get #external(): ExternalEngine | undefined {
    return this.#hooks.external();
  }

  /** What an engine needs to replace the embedded one. */
  get externalContext(): ExternalContext {
    const { consensus, rpc } = this.#below;
    return {
      node: this.#node,
      consensus,
      allows: rpc.registry.allows,
      embedded: this.engine,
      hold: this.#below.hold,
      announce: (queues, signal) => this.dispatch.announce(queues, signal),
      learnBindings: () => this.#boundTopics.prepare(),
    };
  }

  preload(): Promise<unknown> | undefined {
    return this.engine?.preload();
  }

  /**
   * Executes a request of this process, which has no connection to enforce its deadline. The reply
   * has no `EncodedJson`.
   */
  execute<Request extends QueueRequest>(
    request: Request,
    caller: QueueCaller,
  ): Promise<QueueReply<Request["op"]>> {
    const { timeoutMs, signal } = caller;
    const { promise, resolve, reject } = Promise.withResolvers<QueueReply<Request["op"]>>();
    const timer = this.#node.ports.clock.setTimer(timeoutMs + OVERDUE_MS, () => {
      reject(new ClusterError("TIMEOUT", `No answer within ${timeoutMs} ms`, OUTCOME_UNKNOWN));
    });
    const stopListening = onAbort(signal, () => {
      reject(new ClusterError("CANCELLED", "The request was cancelled", OUTCOME_UNKNOWN));
    });
    const traceparent = isTraceparent(caller.traceparent) ? caller.traceparent : undefined;
    this.#execute(request, { ...caller, traceparent }).then(
      (reply) => resolve(plainJson(reply)),
      reject,
    );
    return promise.finally(() => {
      timer.cancel();
      stopListening();
    });
  }

  /** Lets this node's running jobs finish, and releases those that take longer. */
  finishJobs(timeoutMs: Millis): Promise<unknown> | undefined {
    return this.client.drain(timeoutMs);
  }

  stop(): void | Promise<void> {
    this.engine?.stop();
    this.client.stop();
    return this.#external?.stop();
  }

  /** Only the master reports queues, so that a sum over the members counts each job once. */
  *metrics(): Iterable<Metric> {
    const isUp = this.#external?.isUp();
    if (isUp !== undefined) yield ["muster_queue_database_up", Number(isUp)];
    const engine = this.#external ?? this.engine;
    yield* queueMetrics(engine?.overview() ?? [], engine?.schedules() ?? []);
  }

  /** Nothing waits for this: a member that misses it only asks the engine needlessly. */
  #announceUnbinding(): void {
    if (this.#boundTopics.hasAny) void this.#boundTopics.announce([]);
  }

  #replicatedTopics(): string[] | undefined {
    const { state } = this.#below;
    if (this.#external !== undefined || this.engine === undefined) return undefined;
    // Only a replica that has caught up has a status.
    if (!state.status?.()) return undefined;
    return state.table<QueueTable, object>(QUEUE_TABLE).copy.catalog.boundPatterns();
  }

  async #serve(request: QueueRequest, call: ServedCall): Promise<QueueReply> {
    const { id, ports: { clock, ids } } = this.#node;
    if (request.op === "publish") {
      throw new ClusterError("BAD_REQUEST", 'Publish events with the service "muster.publish"');
    }
    checkNotCron(request);
    // This member's own retries must not take effect twice either.
    if (takesRequestId(request)) request.requestId ??= ids.next();
    const maySee = (): boolean =>
      call.rights?.allows({ action: "see" }) ?? call.principal === undefined;
    let reply: QueueReply;
    try {
      reply = await this.#execute(request, callerOf(request, call, clock));
    } catch (error) {
      if (!(error instanceof ClusterError) || maySee()) throw error;
      throw ClusterError.from({ ...error.toJSON(), message: withoutHint(error) });
    }
    if (request.op === "peek" && request.state === "dead") {
      return visibleJobs(request.queue, reply as QueueReply<"peek">, call);
    }
    if (this.#external !== undefined) return reply;
    const { consensus: { leader = id }, membership } = this.#below;
    const isFrequent = request.op === "put" || request.op === "take";
    if (leader === id || !isFrequent || !maySee() || call.rights?.isProgram) return reply;
    // A busy client does better to connect to the master.
    const master = membership.record(leader)?.address;
    return master === undefined ? reply : { ...reply, master } as QueueReply;
  }

  async #execute<Request extends QueueRequest>(
    request: Request,
    caller: QueueCaller,
  ): Promise<QueueReply<Request["op"]>> {
    const engine: QueueEngine | undefined = this.#external ?? this.engine;
    if (engine === undefined) {
      if (request.op === "publish") return { jobs: 0 } as QueueReply<Request["op"]>;
      throw new ClusterError(
        "NOT_SUPPORTED",
        "Queues cannot be stored in etcd: start the members with --queues postgres://…",
      );
    }
    if (this.#node.phase === "stopped") {
      throw new ClusterError("SHUTTING_DOWN", "This node has stopped");
    }
    const { tracer } = this.#below.rpc.registry;
    if (request.op === "schedule-set") {
      return await setSchedule(engine, request, caller) as QueueReply<Request["op"]>;
    }
    if (request.op === "create" || request.op === "alter") {
      const reply = request.op === "create"
        ? await createQueue(engine, request, caller)
        : await engine.execute<Request>(request, caller);
      const topics = request.options?.topics;
      if (topics) await this.#boundTopics.announce(topics);
      else if (topics === null) this.#announceUnbinding();
      return reply as QueueReply<Request["op"]>;
    }
    if (request.op === "delete") {
      return await engine.execute<Request>(request, caller).finally(() =>
        this.#announceUnbinding()
      );
    }
    if (request.op === "take" && request.job !== undefined && this.#external !== undefined) {
      throw new ClusterError(
        "NOT_SUPPORTED",
        "Jobs in PostgreSQL (--queues) cannot be taken by id",
      );
    }
    if (request.op === "open" || request.op === "heartbeat") {
      const { version } = this.#below;
      // A consumer may fail over to any member. One without a copy has to ask for the version.
      if (version.known < 9) version.read().catch(() => {});
      const reply = await engine.execute<Request>(request, caller);
      return version.known < 9 ? reply : { ...reply, appends: true };
    }
    if (request.op === "take" && request.workflows) {
      return await engine.execute<Request>({ ...request, member: this.#node.self.name }, caller);
    }
    if (request.op === "put" && request.each && request.jobs.length === 0) {
      // In PostgreSQL a put may wait for an application's transaction that holds its id.
      const reply: QueueReply<"put"> = { jobs: [], withIds: this.#external === undefined };
      return reply as QueueReply<Request["op"]>;
    }
    if (tracer === undefined || request.op !== "put") return await engine.execute(request, caller);
    if (request.each) {
      return await traceEach(tracer, engine, request, caller) as QueueReply<Request["op"]>;
    }
    return await tracer.job(
      "enqueue",
      request.queue,
      caller.traceparent,
      (traceparent) => engine.execute<Request>(request, { ...caller, traceparent }),
    );
  }
}
