import { messageOf, SERVICES_PER_NODE } from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import {
  isSystemService,
  type ParticipantPool,
  type ServiceRegistry,
} from "../../../base/rpc/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { Program, WorkerNumber } from "../supervision/mod.ts";
import type { ProgramCalls } from "./program_calls.ts";
import type { Provider, SharedServices } from "./shared_services.ts";
import type { WorkerIdentity } from "./worker_identity.ts";
import { WorkerServices } from "./worker_services.ts";

/** What a program needs from its node to offer services. */
export interface OffersHost {
  readonly node: HostNode;
  readonly registry: Pick<
    ServiceRegistry,
    "batch" | "has" | "names" | "invalidate" | "programPools"
  >;
  readonly shared: SharedServices;
}

/** The program whose services are offered. */
export interface OfferingProgram {
  readonly plan: () => ProgramPlan;
  readonly supervision: Pick<Program, "isFree" | "load" | "slots">;
  readonly calls: ProgramCalls;
  /** The offers of all its versions that may have processes. */
  readonly versions: () => ProgramOffers[];
}

/** Keeps the node's service registry in line with what a program's workers serve. */
export class ProgramOffers {
  readonly services: WorkerServices;
  readonly #provider: Provider;
  readonly #host: OffersHost;
  readonly #program: OfferingProgram;
  /** Withdraws each offered service. */
  readonly #withdrawals = new Map<string, () => void>();

  constructor(host: OffersHost, program: OfferingProgram) {
    this.#host = host;
    this.#program = program;
    const { plan, calls, supervision } = program;
    const served = this.services = new WorkerServices(plan().services);
    const participants: ParticipantPool = {
      get services() {
        return served.common;
      },
      isLocal: true,
      program: plan().name,
      reserve: (context, until) => calls.reserve(context, until),
      expect: (context) => calls.expect(context),
    };
    this.#provider = { plan, serve: calls.serve, participants, supervision };
  }

  /** Registers the services that the workers serve, or withdraws all unless `isOffered`. */
  update(isOffered: boolean): void {
    const wanted = isOffered ? this.services.offered : new Set<string>();
    const { registry, node, shared } = this.#host;
    this.#withdraw([...this.#withdrawals.keys()].filter((service) => !wanted.has(service)));
    const { name } = this.#program.plan();
    const { participants } = this.#provider;
    const pools = registry.programPools;
    if (isOffered) pools.set(name, participants);
    else if (pools.get(name) === participants) pools.delete(name);
    const offer = (service: string) => {
      try {
        this.#withdrawals.set(service, shared.offer(service, this.#provider));
      } catch (error) {
        const message = `${name} cannot offer "${service}": ${messageOf(error)}`;
        node.events.emit({ event: "warning", code: "NOT_PERMITTED", message });
      }
    };
    const added = [...wanted].filter((service) => !this.#withdrawals.has(service));
    try {
      registry.batch(() => added.forEach(offer));
    } catch {
      // The node's tags leave no room to announce them all, so offer those that fit.
      this.#withdraw(added);
      added.forEach(offer);
    }
  }

  #withdraw(services: readonly string[]): void {
    this.#host.registry.batch(() => {
      for (const service of services) {
        const withdraw = this.#withdrawals.get(service);
        this.#withdrawals.delete(service);
        withdraw?.();
      }
    });
  }

  /** Whether all of the node's calls of a service come here. */
  has(service: string): boolean {
    return this.#withdrawals.has(service) && this.#host.shared.count(service) === 1;
  }

  /** Discards the cached replies of the offered services. */
  invalidate(): void {
    for (const service of this.#withdrawals.keys()) this.#host.registry.invalidate(service);
  }

  /** Throws unless a worker with that identity may advertise these services. */
  check(worker: WorkerNumber, services: readonly string[], identity?: WorkerIdentity): void {
    const { registry, shared } = this.#host;
    const planned = this.#program.plan().services;
    const versions = [this, ...this.#program.versions()];
    const isOurs = (service: string) =>
      versions.some((each) =>
        each.#withdrawals.has(service) || each.#program.plan().services.includes(service)
      );
    for (const service of services) {
      if (!planned.includes(service)) identity?.checkOffer(service);
      if (isOurs(service)) continue;
      if (isSystemService(service) || (registry.has(service) && shared.count(service) === 0)) {
        throw new TypeError(`This node already has a service "${service}"`);
      }
      shared.check(this.#program.plan(), service);
    }
    const all = new Set([...registry.names, ...this.services.of(worker), ...services]);
    if (all.size > SERVICES_PER_NODE) {
      throw new TypeError(`A node offers at most ${SERVICES_PER_NODE} services`);
    }
  }
}
