import {
  checkOptions,
  ClusterError,
  isMetadataInBounds,
  type Metric,
} from "../../base/core/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type { TransactJob } from "../queues/mod.ts";
import type { JobDatabase } from "../queues/protocol/mod.ts";
import type {
  HandleOptions,
  ServedCall,
  ServiceHandler,
  SystemServices,
  TransactionHost,
} from "../../base/rpc/mod.ts";
import { heldError } from "../../cluster/state/mod.ts";
import type {
  DistributedTransaction,
  TransactionAccess,
  TransactOptions,
  TransactResult,
} from "./client/mod.ts";
import { serveClient } from "./client_requests.ts";
import { Coordination } from "./coordination.ts";
import type { TransactionDependencies, TransactionSettings } from "./dependencies.ts";
import {
  type AskMaster,
  JOB_ID_PREFIX,
  type MemberReply,
  type MemberRequest,
  TX_MASTER,
  TX_MEMBER,
} from "./envelopes.ts";
import { LazyRoles } from "./lazy_roles.ts";
import { offerHandler } from "./local_participants.ts";
import { LocalRequests } from "./local_requests.ts";
import { serveAsMember } from "./member_requests.ts";
import { Members, RESOURCES_TAG } from "./members.ts";
import {
  TRANSACTIONS,
  TX_STEP_MS,
  TX_TIMEOUT_MAX_MS,
  type TxReply,
  type TxRequest,
} from "./protocol/mod.ts";
import { ResourceKeeper } from "./resource_keeper.ts";

/** Distributed transactions on one node. It loads their code and sets timers only on first use. */
export class Transactions implements Part, TransactionAccess {
  readonly name = "transactions";
  readonly services: SystemServices;
  readonly #node: NodeContext;
  readonly #below: TransactionDependencies;
  readonly #members: Members;
  readonly #local: LocalRequests;
  readonly #settings: () => TransactionSettings | undefined;
  readonly #stopped = new AbortController();
  readonly #askMaster: AskMaster = (request) =>
    this.#coordination.send({ request }, TX_STEP_MS) as Promise<never>;
  #madeKeepers: ReadonlyMap<string, ResourceKeeper> | undefined;
  readonly #roles: LazyRoles;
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
        return this.#local.replyOf(TX_MEMBER.name, reply, request.timeoutMs ?? TX_STEP_MS);
      },
    }, node.ports.clock);
    this.services = {
      ...TRANSACTIONS.offer((request, call: ServedCall) => this.#serveClient(request, call)),
      ...TX_MASTER.offer((envelope) => this.#coordination.serve(envelope)),
      ...TX_MEMBER.offer((request) => this.#serveAsMember(request)),
    };
    this.#roles = new LazyRoles(node, below, {
      local: this.#local,
      stopped: this.#stopped.signal,
      askMaster: this.#askMaster,
      coordination: () => this.#coordination,
      keepers: () => this.#keepers,
      serveAsMember: (request) => this.#serveAsMember(request),
    });
    this.#coordination = new Coordination(node, below, {
      settings,
      members: this.#members,
      local: this.#local,
      stopped: this.#stopped.signal,
      loaded: () => this.#roles.loaded,
      load: () => this.#roles.load(),
    });
  }

  /** Serves the calls that are in a transaction. */
  get host(): TransactionHost {
    return this.#roles.host;
  }

  /** Runs a job of a transactional queue. */
  readonly transactJob: TransactJob = async (job, service, call) => {
    const leftMs = Math.max(0, Math.ceil(job.deadline - this.#node.ports.clock.now()));
    const timeoutMs = Math.min(leftMs + TX_STEP_MS, TX_TIMEOUT_MAX_MS);
    if (job.onePhase !== undefined) {
      const { attempts } = this.#roles.loaded ?? await this.#roles.load();
      const result = await attempts.run(job, service, call, timeoutMs);
      if (result !== undefined) return result;
    }
    const idempotencyId = JOB_ID_PREFIX + job.id;
    const options = { timeoutMs, idempotencyId, traceparent: job.traceparent ?? "" };
    await this.transact(async (tx) => tx.done(job, await call(tx.token, tx)), options);
    return undefined;
  };

  /** On the master: the database of a queue whose jobs commit there, without two-phase commit. */
  jobDatabase(resource: string): JobDatabase {
    if (this.#below.hold.isHeld) throw heldError("Transactions are unavailable");
    return this.#members.jobDatabase(resource);
  }

  /** One for each of this node's databases (*resources*), by name. */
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
    // A cluster restored from a backup is *held* (paused), and recovers nothing until it resumes.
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
    checkOptions("transact", options);
    const { initiator } = this.#roles.loaded ?? await this.#roles.load();
    const run = (traceparent = "") => initiator.transact(work, { ...options, traceparent });
    const { tracer } = this.#below.rpc.registry;
    return await (tracer?.transaction("transact", options.traceparent, run) ??
      run(options.traceparent));
  }

  /** Offers an in-process handler, as a participant if it is `transactional`. */
  handle(service: string, handler: ServiceHandler, options: HandleOptions): () => void {
    const dependencies = {
      node: this.#node,
      registry: this.#below.rpc.registry,
      roles: this.#roles,
      keepers: () => this.#keepers,
      stopped: this.#stopped.signal,
    };
    return offerHandler(dependencies, service, handler, options);
  }

  /** Resolves when this node's open *branches* (its shares of transactions), if any, have ended. */
  drain(): Promise<void> | undefined {
    this.#coordination.master?.flush();
    return this.#roles.loaded?.host.drain();
  }

  stop(): Promise<void> | undefined {
    this.#stopped.abort();
    this.#local.stop();
    this.#coordination.stop();
    this.#roles.loaded?.host.stop();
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

  #serveClient(request: TxRequest, call: ServedCall): Promise<TxReply<TxRequest>> {
    const { clock } = this.#node.ports;
    return serveClient(
      { clock, roles: this.#roles, coordination: this.#coordination },
      request,
      call,
    );
  }

  #serveAsMember(request: MemberRequest): Promise<MemberReply> {
    return serveAsMember({ roles: this.#roles, keepers: () => this.#keepers }, request);
  }
}
