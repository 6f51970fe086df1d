import {
  ClusterError,
  isMetadataInBounds,
  type Json,
  loadFailure,
  messageOf,
  type Metric,
} from "../../base/core/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type { TransactJob } from "../queues/mod.ts";
import { checkNotCron, type JobDatabase } from "../queues/protocol/mod.ts";
import {
  checkParticipantHooks,
  type HandleOptions,
  type ParticipantChannel,
  type ParticipantPool,
  runHandler,
  type ServedCall,
  type ServiceHandler,
  type SystemServices,
  type TransactionHost,
  travelled,
} from "../../base/rpc/mod.ts";
import { heldError } from "../../cluster/state/mod.ts";
import type {
  DistributedTransaction,
  TransactionAccess,
  TransactOptions,
  TransactResult,
} from "./client/mod.ts";
import { Coordination } from "./coordination.ts";
import type { TransactionDependencies, TransactionSettings } from "./dependencies.ts";
import { disclosed } from "./disclosure.ts";
import {
  JOB_ID_PREFIX,
  MASTER_SERVICE,
  needsOfTxRequest,
  parseMasterEnvelope,
  parseMemberRequest,
} from "./envelopes.ts";
import { LocalRequests } from "./local_requests.ts";
import {
  type AskMaster,
  MEMBER_SERVICE,
  type MemberRequest,
  Members,
  RESOURCES_TAG,
} from "./members.ts";
import {
  BRANCH_SERVICE,
  parseGid,
  parseTxRequest,
  possibleGids,
  TX_SERVICE,
  TX_STEP_MS,
  TX_TIMEOUT_MAX_MS,
} from "./protocol/mod.ts";
import { ResourceKeeper } from "./resource_keeper.ts";
import type * as Roles from "./roles.ts";

/** What a node has once it uses transactions. */
interface Loaded {
  readonly code: typeof Roles;
  readonly host: Roles.BranchHost;
  readonly initiator: Roles.Initiator;
  readonly attempts: Roles.JobAttempts;
  /** By resource. */
  readonly finishers: ReadonlyMap<string, JobDatabase>;
}

/** Distributed transactions on one node. It loads their code and sets timers only on first use. */
export class Transactions implements Part, TransactionAccess {
  readonly name = "transactions";
  readonly services: SystemServices;
  readonly #node: NodeContext;
  readonly #below: TransactionDependencies;
  readonly #members: Members;
  readonly #local: LocalRequests;
  readonly #settings: () => TransactionSettings | undefined;
  /** Stands in for the branch host until that is loaded. */
  readonly #lazyHost: TransactionHost = {
    serve: async (...call) => await (await this.#load()).host.serve(...call),
    join: async (...request) => await (await this.#load()).host.join(...request),
    recoverStore: async (...request) => await (await this.#load()).host.recoverStore(...request),
    recover: (channel, services, prepared) => {
      if (!Array.isArray(prepared) || prepared.length === 0) return;
      this.#load().then(({ host }) => host.recover(channel, services, prepared), (error) => {
        this.#warnOfRecovery(services.join(), error);
      });
    },
  };
  readonly #stopped = new AbortController();
  readonly #askMaster: AskMaster = (request) =>
    this.#coordination.send({ request }, TX_STEP_MS) as Promise<never>;
  #madeKeepers: ReadonlyMap<string, ResourceKeeper> | undefined;
  #loading: Promise<Loaded> | undefined;
  #loaded: Loaded | undefined;
  readonly #coordination: Coordination;

  /** `settings` is first called after the node is composed. */
  constructor(
    node: NodeContext,
    below: TransactionDependencies,
    settings: () => TransactionSettings | undefined,
  ) {
    const { membership, rpc } = below;
    this.#node = node;
    this.#below = below;
    this.#settings = settings;
    this.#local = new LocalRequests(node.ports.clock);
    this.#members = new Members(node.id, membership, {
      call: (member, request) => {
        if (member !== node.id) return rpc.client.call(member, request);
        const reply = this.#serveAsMember(request.body as MemberRequest);
        return this.#local.replyOf(MEMBER_SERVICE, reply, request.timeoutMs ?? TX_STEP_MS);
      },
    }, node.ports.clock);
    this.services = {
      [TX_SERVICE]: {
        from: "anyone",
        needs: (body) => needsOfTxRequest({ request: parseTxRequest(body) }),
        serve: (body, call) => this.#serveClient(body, call),
      },
      [MASTER_SERVICE]: {
        from: "member",
        needs: (body) => needsOfTxRequest(parseMasterEnvelope(body)),
        serve: (body) => this.#coordination.serve(parseMasterEnvelope(body)),
      },
      [MEMBER_SERVICE]: {
        from: "voter",
        serve: (body) => this.#serveAsMember(parseMemberRequest(body)) as Promise<Json>,
      },
    };
    this.#coordination = new Coordination(node, below, {
      settings,
      members: this.#members,
      local: this.#local,
      stopped: this.#stopped.signal,
      loaded: () => this.#loaded,
      load: () => this.#load(),
    });
  }

  /** Serves the calls that are in a transaction. */
  get host(): TransactionHost {
    return this.#loaded?.host ?? this.#lazyHost;
  }

  /** Runs a job of a transactional queue. */
  readonly transactJob: TransactJob = async (job, service, call) => {
    const leftMs = Math.max(0, Math.ceil(job.deadline - this.#node.ports.clock.now()));
    const timeoutMs = Math.min(leftMs + TX_STEP_MS, TX_TIMEOUT_MAX_MS);
    if (job.onePhase !== undefined) {
      const { attempts } = this.#loaded ?? await this.#load();
      const result = await attempts.run(job, service, call, timeoutMs);
      if (result !== undefined) return result;
    }
    const idempotencyId = JOB_ID_PREFIX + job.id;
    const options = { timeoutMs, idempotencyId, traceparent: job.traceparent ?? "" };
    await this.transact(async (tx) => tx.done(job, await call(tx.token, tx)), options);
    return undefined;
  };

  /** On the master: reaches the database of a one-phase queue. */
  jobDatabase(resource: string): JobDatabase {
    if (this.#below.hold.isHeld) throw heldError("Transactions are unavailable");
    return this.#members.jobDatabase(resource);
  }

  get #keepers(): ReadonlyMap<string, ResourceKeeper> {
    return this.#madeKeepers ??= new Map(Array.from(
      this.#settings()?.resources ?? [],
      ([name, resource]) => [name, new ResourceKeeper(this.#node, name, resource)],
    ));
  }

  start(): Promise<void> | undefined {
    if (this.#keepers.size === 0) return undefined;
    return Promise.all(Array.from(this.#keepers.values(), (each) => each.start())).then(() => {});
  }

  joined(): void {
    if (this.#keepers.size === 0) return;
    const { membership } = this.#below;
    const names = [...this.#keepers.keys()].join(",");
    const tags = { ...membership.member(this.#node.id)?.tags, [RESOURCES_TAG]: names };
    if (!isMetadataInBounds(tags, [])) {
      const message = "The resource names do not fit beside this node's tags: shorten either";
      return this.#node.fail(new ClusterError("TOO_LARGE", message));
    }
    membership.step({ type: "describe", tags });
    void this.#below.hold.whenOver(this.#stopped.signal, () => {
      for (const keeper of this.#keepers.values()) {
        void keeper.recover(this.#askMaster, this.#stopped.signal);
      }
    });
  }

  preload(): Promise<unknown> {
    return import("./roles.ts");
  }

  async transact<Value>(
    work: (tx: DistributedTransaction) => Value | Promise<Value>,
    options: TransactOptions = {},
  ): Promise<TransactResult<Value>> {
    const { initiator } = this.#loaded ?? await this.#load();
    const run = (traceparent = "") => initiator.transact(work, { ...options, traceparent });
    const { tracer } = this.#below.rpc.registry;
    return await (tracer?.transaction("transact", options.traceparent, run) ??
      run(options.traceparent));
  }

  /** Offers an in-process handler, as a participant if it is `transactional`. */
  handle(service: string, handler: ServiceHandler, options: HandleOptions): () => void {
    const { registry } = this.#below.rpc;
    const { concurrency, queue, schema, cache, subscribe, transactional } = options;
    const plain = { concurrency, queue, schema, cache, subscribe };
    if (!transactional) return registry.handle(service, handler, plain);
    if (transactional !== true) checkParticipantHooks(transactional);
    const loading = this.#load().then(({ code }) =>
      new code.Participant(
        this.#node.ports.clock,
        transactional,
        (resource) => this.#keepers.get(resource)?.resource.connect(),
      )
    );
    const call: ParticipantChannel["call"] = async (body, context, fate) => {
      const isControl = context.service === BRANCH_SERVICE;
      if (!isControl) fate.isUnstarted = false;
      const participant = await loading;
      if (isControl) return await participant.control(body);
      const run = () => runHandler(handler, body, context);
      return await participant.run(context, run) as Json;
    };
    const participants: ParticipantPool = {
      services: [service],
      isLocal: true,
      reserve: async (context) => ({
        call,
        concurrency: concurrency ?? Infinity,
        hasOnePhase: true,
        release: await registry.occupy(service, context),
      }),
    };
    const withdraw = registry.handle(service, handler, { ...plain, participants });
    loading.then((participant) => this.#stopped.signal.aborted ? [] : participant.recover()).then(
      (gids) => registry.transactions?.recover({ call }, [service], gids),
      (error) => this.#warnOfRecovery(service, error),
    );
    return withdraw;
  }

  /** Resolves when this node's participants have no open branch; `undefined` if they have none. */
  drain(): Promise<void> | undefined {
    this.#coordination.master?.flush();
    return this.#loaded?.host.drain();
  }

  stop(): Promise<void> | undefined {
    this.#stopped.abort();
    this.#local.stop();
    this.#coordination.stop();
    this.#loaded?.host.stop();
    if (this.#keepers.size === 0) return undefined;
    const closing = Array.from(this.#keepers.values(), ({ resource }) => resource.close());
    return Promise.all(closing).then(() => {});
  }

  *metrics(): Iterable<Metric> {
    for (const [resource, { problem }] of this.#keepers) {
      yield ["muster_resource_up", Number(problem === undefined), { resource }];
    }
    yield* this.#coordination.metrics();
  }

  #load(): Promise<Loaded> {
    return this.#loading ??= import("./roles.ts").then((code) => {
      const { rpc, services } = this.#below;
      const host = new code.BranchHost(this.#node, rpc, this.#askMaster, (request) => {
        const { master } = this.#coordination;
        const early = master && code.enlistEarly(master, request);
        if (early === undefined) return undefined;
        const stored = this.#local.replyOf(MASTER_SERVICE, early.stored, TX_STEP_MS).catch(() =>
          this.#askMaster(request)
        );
        return { ...early, stored: stored as typeof early.stored };
      });
      if (this.#stopped.signal.aborted) host.stop();
      const initiator = new code.Initiator(this.#node.ports.clock, {
        ask: async (given, timeoutMs, traceparent) => {
          // This is the program's input, and a master on this node does not check it again.
          const request = parseTxRequest(travelled("The body for", TX_SERVICE, given));
          return await this.#coordination.sendTraced({ request }, timeoutMs, traceparent);
        },
        call: (service, body, options) => services.call(service, body, options),
      });
      const finishers = new Map(Array.from(
        this.#keepers,
        ([name, { resource }]) => [name, new code.JobFinisher(resource, this.#node.ports.ids)],
      ));
      const attempts = new code.JobAttempts(
        this.#node,
        rpc.registry,
        host,
        (request) =>
          finishers.has(request.resource) ? this.#serveAsMember(request) : this.#askMaster(request),
      );
      return this.#loaded = { code, host, initiator, attempts, finishers };
    }, (cause) => {
      // A master that stayed would leave prepared rows locked.
      const error = loadFailure("transactions", cause);
      this.#node.fail(error);
      throw error;
    });
  }

  #warnOfRecovery(service: string, error: unknown): void {
    const message = `"${service}" cannot list its prepared branches: ${messageOf(error)}`;
    this.#node.events.emit({ event: "warning", code: "HANDLER_FAILED", message });
  }

  #serveClient(
    body: Json,
    { principal, rights, deadline, traceparent }: ServedCall,
  ): Promise<Json> {
    const request = parseTxRequest(body);
    if (request.op === "stage") {
      const { tx, effects } = request;
      checkNotCron({ op: "commit", effects });
      return this.#load().then(({ host }) => host.stage(tx, { ...effects, principal }));
    }
    const timeoutMs = Math.max(1, 0.9 * (deadline - this.#node.ports.clock.now()));
    return this.#coordination.sendTraced({ request, principal }, timeoutMs, traceparent).catch(
      (error) => {
        // Only a voter may act as an operator, so an owner must not claim to be one.
        const isOverruled = request.op === "abort" && error.code === "FORBIDDEN" &&
          rights?.allows({ action: "operate" }) === true;
        if (!isOverruled) throw error;
        return this.#coordination.send({ request, isOperator: true }, timeoutMs);
      },
    ).then((reply) => disclosed(request.op, reply, { principal, rights }));
  }

  async #serveAsMember(request: MemberRequest): Promise<unknown> {
    const { host, finishers } = this.#loaded ?? await this.#load();
    if (request.op === "prepare") {
      const master = () => this.#members.nameOf(this.#below.consensus.leader ?? this.#node.id);
      return await host.prepare(request.gid, master).catch((cause) => {
        // A failed vote names no resource, and most drivers drop the database's hint.
        const obstacles = [...this.#keepers.values()].flatMap((it) => it.twoPhaseObstacle ?? []);
        if (obstacles.length === 0) throw cause;
        const message = `${messageOf(cause)} (${obstacles.join("; ")})`;
        throw new ClusterError("TX_ABORTED", message, { cause });
      });
    }
    if (request.op === "staged") return await host.staged(request.gid);
    if (request.op === "tell") return await host.tell(request.gid, request.decision, request);
    const keeper = this.#keepers.get(request.resource);
    const jobs = finishers.get(request.resource);
    if (keeper === undefined || jobs === undefined) {
      throw new ClusterError("UNAVAILABLE", `There is no resource "${request.resource}"`);
    }
    switch (request.op) {
      case "finish":
        return await keeper.finish(request.gid, request.decision);
      case "verify":
        return await keeper.verify(request.gid);
      case "committed":
        return await keeper.resource.committed(possibleGids(parseGid(request.gid)?.id as string));
      case "jobs-committed":
        return await jobs.committed(request);
      case "jobs-fingerprint":
        return await keeper.resource.jobs.fingerprint();
      case "jobs-fence":
        return await jobs.fence(request);
      case "jobs-recover":
        return await jobs.recover(request);
      case "jobs-prune":
        return await jobs.prune(request);
    }
  }
}
