import type {
  ParticipantPool,
  QueueingHandler,
  ServiceLoad,
  ServiceRegistry,
} from "../../../base/rpc/mod.ts";
import { haveSameFeatures } from "../configuration/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { Program } from "../supervision/mod.ts";

/** A program, as it takes the calls of a service. */
export interface Provider {
  readonly plan: () => ProgramPlan;
  readonly serve: QueueingHandler;
  readonly participants: ParticipantPool;
  readonly supervision: Pick<Program, "isFree" | "load" | "slots">;
}

/** Registers each service once, and spreads its calls over the programs that offer it. */
export class SharedServices {
  readonly #registry: Pick<ServiceRegistry, "handle">;
  readonly #plans: () => ProgramPlan[];
  readonly #offered = new Map<string, { providers: Provider[]; withdraw: () => void }>();

  /** `plans` lists the programs that are meant to run. */
  constructor(registry: Pick<ServiceRegistry, "handle">, plans: () => ProgramPlan[]) {
    this.#registry = registry;
    this.#plans = plans;
  }

  /** The number of programs that offer a service now. */
  count(service: string): number {
    return this.#offered.get(service)?.providers.length ?? 0;
  }

  /** Throws unless a program may share a service with all that have or will have it. */
  check(plan: ProgramPlan, service: string): void {
    const planned = this.#plans().filter(({ services }) => services.includes(service));
    checkSharing(plan, service, [...planned, ...this.#offering(service)]);
  }

  /** Offers a service, and returns the function that withdraws it. Throws as `handle` does. */
  offer(service: string, provider: Provider): () => void {
    checkSharing(provider.plan(), service, this.#offering(service));
    const known = this.#offered.get(service);
    known?.providers.push(provider);
    const { providers, withdraw } = known ?? this.#register(service, provider);
    this.#offered.set(service, { providers, withdraw });
    return () => {
      if (providers.length > 1) return void providers.splice(providers.indexOf(provider), 1);
      this.#offered.delete(service);
      withdraw();
    };
  }

  #offering(service: string): ProgramPlan[] {
    return this.#offered.get(service)?.providers.map(({ plan }) => plan()) ?? [];
  }

  #register(service: string, first: Provider): { providers: Provider[]; withdraw: () => void } {
    const providers = [first];
    const serve: QueueingHandler = (body, call, fate) => choose(providers).serve(body, call, fate);
    const withdraw = this.#registry.handle(service, serve, {
      ...first.plan().features?.[service],
      isQueueing: true,
      isCopying: true,
      isRelaying: true,
      participants: () => choose(providers).participants,
      isFree: () => providers.some(isFree),
      load: () => providers.map(({ supervision }) => supervision.load).reduce(addLoads),
      slots: () => providers.reduce((sum, { supervision }) => sum + supervision.slots, 0),
    });
    return { providers, withdraw };
  }
}

function checkSharing(plan: ProgramPlan, service: string, others: readonly ProgramPlan[]): void {
  for (const other of others.filter(({ name }) => name !== plan.name)) {
    const taken = `This node already has a service "${service}"`;
    if (other.app?.name !== plan.app?.name) throw new TypeError(`${taken}, of another application`);
    if (!haveSameFeatures(plan, other, service)) {
      throw new TypeError(`${taken}, with another schema, cache or subscription in ${other.name}`);
    }
  }
}

/** Takes the free programs in turn, or else the least loaded. The chosen one moves to the end. */
function choose(providers: Provider[]): Provider {
  if (providers.length === 1) return providers[0] as Provider;
  const chosen = providers.find(isFree) ??
    providers.reduce((best, each) => callsPerSlot(each) < callsPerSlot(best) ? each : best);
  providers.push(...providers.splice(providers.indexOf(chosen), 1));
  return chosen;
}

function isFree({ supervision }: Provider): boolean {
  return supervision.isFree;
}

function callsPerSlot({ supervision: { load, slots } }: Provider): number {
  return (load.running + load.waiting + 1) / slots;
}

function addLoads(a: Required<ServiceLoad>, b: Required<ServiceLoad>): Required<ServiceLoad> {
  return {
    running: a.running + b.running,
    waiting: a.waiting + b.waiting,
    workers: a.workers + b.workers,
  };
}
