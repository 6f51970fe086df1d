/** Loads most of the transaction code on first use, so that nodes without transactions skip it. */
import { loadFailure, messageOf } from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import { type TransactionHost, travelled } from "../../base/rpc/mod.ts";
import type { JobDatabase } from "../queues/protocol/mod.ts";
import type { Coordination } from "./coordination.ts";
import type { TransactionDependencies } from "./dependencies.ts";
import { type AskMaster, type MemberRequest, TX_MASTER } from "./envelopes.ts";
import type { LocalRequests } from "./local_requests.ts";
import { TRANSACTIONS, TX_STEP_MS } from "./protocol/mod.ts";
import type { ResourceKeeper } from "./resource_keeper.ts";
import type * as Roles from "./roles.ts";

/** The roles that a node plays once it uses transactions. */
export interface LoadedRoles {
  readonly code: typeof Roles;
  /** Tracks the branches on this node. A branch is one participant's share of a transaction. */
  readonly host: Roles.BranchHost;
  /** Begins and commits the transactions of the program that embeds this node. */
  readonly initiator: Roles.Initiator;
  /** Runs the jobs that commit in one phase, in a single database. */
  readonly attempts: Roles.JobAttempts;
  /**
   * One for each database, by resource name. It finds out whether such a job has committed, and can
   * fence an attempt, so that it can no longer commit.
   */
  readonly finishers: ReadonlyMap<string, JobDatabase>;
}

/** What `LazyRoles` shares with the rest of the node's transactions component. */
interface Shared {
  readonly local: LocalRequests;
  readonly stopped: AbortSignal;
  readonly askMaster: AskMaster;
  /** A function, because `Coordination` is constructed later. */
  readonly coordination: () => Coordination;
  /** This node's databases, by resource name. */
  readonly keepers: () => ReadonlyMap<string, ResourceKeeper>;
  readonly serveAsMember: (request: MemberRequest) => Promise<unknown>;
}

/** Imports `roles.ts` when a role is first needed, and connects the roles to this node. */
export class LazyRoles {
  readonly #node: NodeContext;
  readonly #below: TransactionDependencies;
  readonly #shared: Shared;
  /** Stands in for the branch host until that is loaded. */
  readonly #lazyHost: TransactionHost = {
    serve: async (...call) => await (await this.load()).host.serve(...call),
    join: async (...request) => await (await this.load()).host.join(...request),
    recoverStore: async (...request) => await (await this.load()).host.recoverStore(...request),
    recover: (channel, services, prepared) => {
      if (!Array.isArray(prepared) || prepared.length === 0) return;
      this.load().then(({ host }) => host.recover(channel, services, prepared), (error) => {
        warnOfRecovery(this.#node, services.join(), error);
      });
    },
  };
  #loading: Promise<LoadedRoles> | undefined;
  #loaded: LoadedRoles | undefined;

  constructor(node: NodeContext, below: TransactionDependencies, shared: Shared) {
    this.#node = node;
    this.#below = below;
    this.#shared = shared;
  }

  /** The result of `load`, once there is one. Reading it first saves callers an `await`. */
  get loaded(): LoadedRoles | undefined {
    return this.#loaded;
  }

  /** Serves the calls that are in a transaction. */
  get host(): TransactionHost {
    return this.#loaded?.host ?? this.#lazyHost;
  }

  /** Loads the roles once. If their code cannot be imported, the node stops. */
  load(): Promise<LoadedRoles> {
    return this.#loading ??= import("./roles.ts").then((code) => {
      this.#loaded = this.#createRoles(code);
      return this.#loaded;
    }, (cause) => {
      // A master that kept running without this code would leave prepared rows locked.
      const error = loadFailure("transactions", cause);
      this.#node.fail(error);
      throw error;
    });
  }

  #createRoles(code: typeof Roles): LoadedRoles {
    const { askMaster, keepers, serveAsMember, stopped } = this.#shared;
    const host = this.#createHost(code);
    if (stopped.aborted) host.stop();
    const initiator = this.#createInitiator(code);
    const finishers = new Map(Array.from(
      keepers(),
      ([name, { resource }]) => [name, new code.JobFinisher(resource, this.#node.ports.ids)],
    ));
    const attempts = new code.JobAttempts(
      this.#node,
      this.#below.rpc.registry,
      host,
      (request) => finishers.has(request.resource) ? serveAsMember(request) : askMaster(request),
    );
    return { code, host, initiator, attempts, finishers };
  }

  #createHost(code: typeof Roles): Roles.BranchHost {
    const { askMaster, coordination, local } = this.#shared;
    return new code.BranchHost(this.#node, this.#below.rpc, askMaster, (request) => {
      const { master } = coordination();
      // On the master, a participant's call can start while the entry that enlists it (adds it to
      // the transaction) is still being logged. `stored` resolves once it has been.
      const early = master && code.enlistEarly(master, request);
      if (early === undefined) return undefined;
      // If this node stops being the master before the entry is logged, the next one is asked.
      const stored = local.replyOf(TX_MASTER.name, early.stored, TX_STEP_MS).catch(() =>
        askMaster(request)
      );
      return { ...early, stored: stored as typeof early.stored };
    });
  }

  #createInitiator(code: typeof Roles): Roles.Initiator {
    const { services } = this.#below;
    const { coordination } = this.#shared;
    return new code.Initiator(this.#node.ports.clock, {
      ask: async (given, timeoutMs, traceparent) => {
        // The request comes from user code, so it is copied through JSON and validated here. If
        // this node is the master, nothing validates it later.
        const request = TRANSACTIONS.parse(travelled("The body for", TRANSACTIONS.name, given));
        return await coordination().sendTraced({ request }, timeoutMs, traceparent);
      },
      call: (service, body, options) => services.call(service, body, options),
    });
  }
}

/** Warns that the branches which a service prepared before a restart cannot be recovered. */
export function warnOfRecovery(node: NodeContext, service: string, error: unknown): void {
  const message = `"${service}" cannot list its prepared branches: ${messageOf(error)}`;
  node.events.emit({ event: "warning", code: "HANDLER_FAILED", message });
}
