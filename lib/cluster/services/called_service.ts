import { FailureStreaks, type Json, type NodeId } from "../../base/core/mod.ts";
import type { CallFailure, CallFollower, OutgoingRequest } from "../../base/rpc/mod.ts";
import {
  type CircuitBreaker,
  type FailedTry,
  NO_POLICY,
  RetryBudget,
  ServiceBreakers,
  type ServicePolicy,
} from "./routing/mod.ts";

/** Handles the failure of a call's first attempt, and returns the call's outcome. */
export type FirstFailure = (
  service: CalledService,
  request: OutgoingRequest,
  failure: CallFailure,
  tried: FailedTry,
) => Promise<Json>;

/** This node's routing state for a service that it calls. */
export class CalledService {
  /** The service's name. */
  readonly name: string;
  /** Its cluster-wide call policy. */
  policy: ServicePolicy = NO_POLICY;
  /** Limits its retries. */
  readonly budget: RetryBudget = new RetryBudget();
  /** Its circuit breakers, one per member. */
  readonly breakers: ServiceBreakers = new ServiceBreakers();
  /** The members whose last calls have failed. They lose calls long before a breaker opens. */
  readonly streaks: FailureStreaks<NodeId> = new FailureStreaks();
  /** The round-robin counter. */
  turns = 0;
  /** The number of retries so far. */
  retries = 0;
  readonly #members = new Map<NodeId, CalledMember>();
  readonly #failed: FirstFailure;

  /** Starts without history. */
  constructor(name: string, failed: FirstFailure) {
    this.name = name;
    this.#failed = failed;
  }

  /** The follower for calls to a member. */
  at(node: NodeId): CalledMember {
    let member = this.#members.get(node);
    if (member === undefined) {
      member = new CalledMember(this, node, this.#failed);
      this.#members.set(node, member);
    }
    return member;
  }

  /** Forgets a member that is gone, so that it starts afresh if it returns. */
  forget(node: NodeId): void {
    this.#members.delete(node);
    this.breakers.forget(node);
    this.streaks.forget(node);
  }
}

/**
 * Observes the first attempts of all calls of one service to one member. Per-call state is created
 * only after a failure, which keeps successful calls cheap.
 */
export class CalledMember implements CallFollower {
  /** The member. */
  readonly node: NodeId;
  readonly #service: CalledService;
  readonly #breaker: CircuitBreaker;
  readonly #failed: FirstFailure;

  /** Uses the service's breaker for that member. */
  constructor(service: CalledService, node: NodeId, failed: FirstFailure) {
    this.node = node;
    this.#service = service;
    this.#breaker = service.breakers.of(node);
    this.#failed = failed;
  }

  answered(sentAt: number): void {
    this.#breaker.answered(sentAt);
    this.#service.streaks.succeeded(this.node);
    this.#service.budget.refund();
  }

  failed(request: OutgoingRequest, failure: CallFailure): Promise<Json> {
    return this.#failed(this.#service, request, failure, triedAt(this.node, failure));
  }
}

/** Converts a failure to the form that the routing logic takes. */
export function triedAt(node: NodeId, failure: CallFailure): FailedTry {
  const { error: { code, details }, isUnstarted, isAnswered } = failure;
  const hasTries = isAnswered && Array.isArray(details?.["tries"]);
  return { node, code, isUnstarted, isAnswered, hasTries };
}
