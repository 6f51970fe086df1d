import { CALL_TIMEOUT_MS, type Json, type Millis } from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { type CallFailure, isSystemService, type OutgoingRequest } from "../../base/rpc/mod.ts";
import type { CalledStats } from "../../base/wire/mod.ts";
import type { CallSender } from "./call_sender.ts";
import { CalledService } from "./called_service.ts";
import { CALLED_SERVICES } from "./limits.ts";
import type { MemberChooser, ServiceNode } from "./member_chooser.ts";
import { RepeatedCall } from "./repeated_call.ts";
import { type FailedTry, judgeFailure, NO_POLICY, REPEATS, Retry } from "./routing/mod.ts";
import type { ServiceRoutes } from "./service_routes.ts";

/** The bounded table of the services that this node calls, whose failed calls it retries. */
export class CalledServices {
  readonly #node: ServiceNode;
  readonly #members: MemberChooser;
  readonly #sender: CallSender;
  readonly #routes: Pick<ServiceRoutes, "policyOf">;
  /** Least recently checked by `#review` first. */
  readonly #called = new Map<string, CalledService>();

  /** Forgets each member that dies or leaves. */
  constructor(
    node: ServiceNode,
    membership: Pick<MembershipService, "onChange">,
    members: MemberChooser,
    sender: CallSender,
    routes: Pick<ServiceRoutes, "policyOf">,
  ) {
    this.#node = node;
    this.#members = members;
    this.#sender = sender;
    this.#routes = routes;
    membership.onChange.subscribe(({ member: { id, state } }) => {
      if (state === "alive" || state === "suspect") return;
      for (const service of this.#called.values()) service.forget(id);
    });
  }

  /** Gives each service its current policy, after the policies or routes have changed. */
  applyPolicies(): void {
    for (const service of this.#called.values()) {
      service.policy = this.#routes.policyOf(service.name) ?? NO_POLICY;
    }
  }

  /** Retry and breaker statistics of the application services that this node calls. */
  stats(): CalledStats[] {
    const now = this.#node.ports.clock.now();
    const called = [...this.#called.values()].filter(({ name }) => !isSystemService(name));
    return called.map(({ name, retries, budget, breakers }) => ({
      service: name,
      retries,
      retriesLeft: Math.floor(budget.tokens),
      breakers: breakers.views(now),
    }));
  }

  /** Handles a failed first attempt, and creates retry state only if it may be retried. */
  #failed(
    service: CalledService,
    request: OutgoingRequest,
    failure: CallFailure,
    tried: FailedTry,
  ): Promise<Json> {
    this.#members.failed(service, tried, failure);
    if (judgeFailure(tried) === "final") return Promise.reject(failure.error);
    return this.#repeated(service, request, failure.deadline).next(request, failure.error, tried);
  }

  /** Makes a call as soon as a member offers its service. */
  whenOffered(service: CalledService, request: OutgoingRequest): Promise<Json> {
    const deadline = this.#node.ports.clock.now() + (request.timeoutMs ?? CALL_TIMEOUT_MS);
    return this.#repeated(service, request, deadline).whenOffered(request);
  }

  #repeated(
    service: CalledService,
    { idempotent, tx }: OutgoingRequest,
    deadline: Millis,
  ): RepeatedCall {
    const { policy, budget } = service;
    const { clock, random } = this.#node.ports;
    const isIdempotent = !tx && (idempotent ?? policy.idempotent ?? false);
    const retry = new Retry({ isIdempotent, repeats: policy.retries ?? REPEATS }, budget, random);
    return new RepeatedCall(clock, this.#members, this.#sender, service, retry, deadline);
  }

  /**
   * A service's routing state. Throws if no member offers it, so that invented names cannot fill
   * the memory.
   */
  get(name: string): CalledService {
    let called = this.#called.get(name);
    if (called !== undefined) return called;
    this.#members.checkOffered(name);
    called = new CalledService(name, (...first) => this.#failed(...first));
    called.policy = this.#routes.policyOf(name) ?? NO_POLICY;
    this.#called.set(name, called);
    this.#review();
    return called;
  }

  /**
   * For each new service, rechecks the two least recently checked, and forgets them if no member
   * offers them. Programs may use a new service name on every start.
   */
  #review(): void {
    for (const [name, called] of [...this.#called.entries().take(2)]) {
      this.#called.delete(name);
      const isKept = this.#called.size < CALLED_SERVICES && this.#members.offering(name).length > 0;
      if (isKept) this.#called.set(name, called);
    }
  }
}
