import {
  ClusterError,
  isJsonObject,
  type Json,
  loadSoon,
  type Message,
  type Metric,
  NO_NEEDS,
  OPERATE_NEEDS,
  type Processes,
  SEE_NEEDS,
  type Timer,
} from "../core/mod.ts";
import type { Messages, NodeContext, Part, SystemServices } from "../part/mod.ts";
import type { CallOptions, ConnectionCalls, ServiceRegistry } from "../rpc/mod.ts";
import type { Lock, LockOptions } from "../state/mod.ts";
import type { Connection } from "../transport/mod.ts";
import { LAST_GRACE_MS } from "./limits.ts";
import type { ClientOffers } from "./offers/mod.ts";
import type { ProgramOptions, ProgramPlan, ServedProgram } from "./program_options.ts";
import type { AcquireLock, CallForWorker, Programs, ReadPlans } from "./programs/mod.ts";

/** Calls services wherever they are offered. */
export interface CallingPart {
  /** See `Node.call`. */
  call(service: string, body: Json, options: CallOptions): Promise<Json>;
}

/** Acquires locks of the cluster. */
export interface LockingPart {
  /** See `Node.lock`. */
  lock(name: string, options: LockOptions): Promise<Lock>;
}

/** The calls of a node, as those who serve need them. */
export interface ServingRpc {
  /** Where services are offered. */
  readonly registry: ServiceRegistry;
  /** Calls over links. */
  readonly calls: ConnectionCalls;
}

/**
 * The programs that a node runs so that they serve. What runs them is loaded behind the start, or
 * with the first: most nodes have none.
 */
export class Workers implements Part {
  /** Its name among the parts. */
  readonly name = "workers";
  /** What operators ask. */
  readonly services: SystemServices = {
    "muster.serving": {
      from: "anyone",
      // What a program writes to its log may be anything.
      needs: (request) =>
        isJsonObject(request) && request["op"] === "ps" ? SEE_NEEDS : OPERATE_NEEDS,
      serve: (request) => this.#answer(request),
    },
  };
  /**
   * What clients offer themselves (what it takes of them is looked at by the services' names), and
   * that the programs are to be what their file says now.
   */
  readonly messages: Messages = {
    "offer": {
      from: "client",
      needs: NO_NEEDS,
      receive: (from, message) => void this.#offered().then((all) => all.offer(from, message)),
    },
    "withdraw": {
      from: "client",
      needs: NO_NEEDS,
      receive: (from, message) => void this.#offered().then((all) => all.withdraw(from, message)),
    },
    "reload-config": {
      from: "client",
      needs: OPERATE_NEEDS,
      receive: (from, message) => void this.#reloadConfig(from, message),
    },
  };
  /** Reads anew which programs are to run here; set where a file names them. */
  readPlans: ReadPlans | undefined;
  /** Whether another member offers a service; set by the node. */
  isOfferedElsewhere: (service: string) => boolean = () => false;
  readonly #node: NodeContext;
  readonly #rpc: ServingRpc;
  readonly #calls: CallingPart;
  readonly #leases: LockingPart;
  #loading: Timer | undefined;
  #processes: Promise<Processes> | undefined;
  #programs: Programs | undefined;
  #offers: ClientOffers | undefined;

  /** Runs none yet. */
  constructor(node: NodeContext, rpc: ServingRpc, calls: CallingPart, leases: LockingPart) {
    this.#node = node;
    this.#rpc = rpc;
    this.#calls = calls;
    this.#leases = leases;
  }

  /** It is a member: soon others may ask for programs. */
  joined(): void {
    const { ports } = this.#node;
    this.#loading = loadSoon(ports.clock, async () => {
      await Promise.all([import("./configuration/mod.ts"), import("./offers/mod.ts")]);
      await this.#loadProcesses();
    });
  }

  /** See `Node.serve`. */
  async serve(name: string, options: ProgramOptions): Promise<ServedProgram> {
    const { readProgram } = await import("./configuration/mod.ts");
    return await this.run(readProgram(name, options));
  }

  /**
   * Runs a program from now on.
   *
   * @returns it, when its first worker takes calls or has failed: then it is tried on.
   * @throws {TypeError} when its name, or that of one of its services, is taken on this node.
   * @throws {ClusterError} `NOT_PERMITTED` when it cannot be started, `SHUTTING_DOWN` when the node
   * leaves: nobody would end the program.
   */
  async run(plan: ProgramPlan): Promise<ServedProgram> {
    const programs = await this.#load();
    const { phase, self } = this.#node;
    if (phase === "leaving" || phase === "stopped") {
      throw new ClusterError("SHUTTING_DOWN", `${self.name} is leaving the cluster`);
    }
    return await programs.run(plan);
  }

  /** The node leaves, and its calls are answered: the programs end in order. */
  drain(): Promise<void> | undefined {
    return this.#programs?.leave();
  }

  /** The node has to stay: what ran runs again. */
  resume(): void {
    this.#programs?.resume();
  }

  /** The node is no longer a member: what is left of them ends. */
  stop(): Promise<void> | undefined {
    this.#loading?.cancel();
    return this.#programs?.kill(LAST_GRACE_MS);
  }

  metrics(): Iterable<Metric> {
    return this.#programs?.metrics() ?? [];
  }

  /** Applies the configuration file again, for a caller that is already authorized. */
  async applyConfig(): Promise<Record<string, string[]>> {
    const { applyConfig } = await import("./programs/mod.ts");
    return await applyConfig(this.readPlans, () => this.#load());
  }

  async #answer(request: Json): Promise<Json> {
    return await (await this.#load()).answer(request);
  }

  async #reloadConfig(from: Connection, message: Message): Promise<void> {
    const { reloadConfig } = await import("./programs/mod.ts");
    await reloadConfig(from, message, this.readPlans, () => this.#load());
  }

  async #loadProcesses(): Promise<Processes> {
    const { recoveredProcesses } = await import("./programs/mod.ts");
    return await (this.#processes ??= recoveredProcesses(this.#node));
  }

  async #load(): Promise<Programs> {
    const { Programs } = await import("./programs/mod.ts");
    const processes = await this.#loadProcesses();
    const { registry } = this.#rpc;
    const call: CallForWorker = (service, body, options) => {
      // As a client: what members ask each other is not for programs.
      registry.checkClient(service);
      return this.#calls.call(service, body, options);
    };
    const lock: AcquireLock = (name, options) => this.#leases.lock(name, options);
    return this.#programs ??= new Programs(this.#node, processes, registry, call, lock);
  }

  async #offered(): Promise<ClientOffers> {
    const { ClientOffers } = await import("./offers/mod.ts");
    const { registry, calls } = this.#rpc;
    return this.#offers ??= new ClientOffers(
      this.#node.ports.clock,
      registry,
      calls,
      this.isOfferedElsewhere,
    );
  }
}
