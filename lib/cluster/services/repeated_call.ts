import {
  type Clock,
  ClusterError,
  type ErrorCode,
  type Json,
  type Millis,
  type NodeId,
  OUTCOME_UNKNOWN,
  RetryDeadline,
  sleep,
} from "../../base/core/mod.ts";
import {
  type CallFailure,
  type CallFollower,
  cancelled,
  type OutgoingRequest,
} from "../../base/rpc/mod.ts";
import type { CallSender } from "./call_sender.ts";
import { type CalledService, triedAt } from "./called_service.ts";
import type { MemberChooser } from "./member_chooser.ts";
import type { FailedTry, Retry } from "./routing/mod.ts";

/** A call whose first attempt failed or found no member, and that may be retried. */
export class RepeatedCall implements CallFollower {
  readonly #clock: Clock;
  readonly #members: MemberChooser;
  readonly #sender: CallSender;
  readonly #service: CalledService;
  readonly #retry: Retry;
  readonly #deadline: RetryDeadline;
  /** The member of the current attempt; `undefined` before the first. */
  #node: NodeId | undefined;

  /** `deadline` applies to all attempts together. */
  constructor(
    clock: Clock,
    members: MemberChooser,
    sender: CallSender,
    service: CalledService,
    retry: Retry,
    deadline: Millis,
  ) {
    this.#clock = clock;
    this.#members = members;
    this.#sender = sender;
    this.#service = service;
    this.#retry = retry;
    this.#deadline = new RetryDeadline(clock.now(), deadline);
  }

  answered(sentAt: Millis): void {
    this.#service.at(this.#node as NodeId).answered(sentAt);
  }

  failed(request: OutgoingRequest, failure: CallFailure): Promise<Json> {
    const tried = triedAt(this.#node as NodeId, failure);
    this.#members.failed(this.#service, tried, failure);
    return this.next(request, failure.error, tried);
  }

  /**
   * Retries the call if that is allowed. `tried` describes the last attempt.
   *
   * @throws {ClusterError} the last attempt's error, with `details.tries` if there were several.
   */
  async next(request: OutgoingRequest, error: ClusterError, tried: FailedTry): Promise<Json> {
    if (request.pipe?.hasBegun === true) throw error;
    const candidates = this.#members.remaining(this.#service);
    const waitMs = this.#retry.failed(tried, candidates ?? [], this.#leftMs);
    const member = await this.#wait(request, error, candidates && waitMs);
    this.#service.retries++;
    return await this.#send(request, member);
  }

  /**
   * Makes the first attempt as soon as a member offers the service.
   *
   * @throws {ClusterError} `MemberChooser.missing` if none does in time, or the last attempt's
   * error.
   */
  async whenOffered(request: OutgoingRequest): Promise<Json> {
    const waitMs = this.#retry.missed(this.#leftMs);
    return await this.#send(request, await this.#wait(request, undefined, waitMs));
  }

  get #leftMs(): Millis {
    return this.#deadline.at - this.#clock.now();
  }

  /**
   * Waits up to `waitMs`, then finds a member for the next attempt. `error` is `undefined` before
   * the first attempt: creating one up front for thousands of waiting calls would double their
   * cost.
   */
  async #wait(
    request: OutgoingRequest,
    error: ClusterError | undefined,
    waitMs: Millis | undefined,
  ): Promise<NodeId> {
    const members = this.#members;
    const service = this.#service;
    const retry = this.#retry;
    const { signal, key } = request;
    while (waitMs !== undefined) {
      if (waitMs !== 0) {
        await sleep(this.#clock, waitMs, signal, members.returnOf(service.name));
      }
      if (signal?.aborted) throw this.#end(request, cancelled(service.name, signal, false));
      const candidates = members.remaining(service);
      // On a busy machine, the timer may fire too late for another attempt.
      if (this.#deadline.isTooLate(this.#clock.now()) || candidates === undefined) break;
      const member = members.choose(service, retry.others(candidates), key);
      if (member !== undefined) return member;
      // All candidates have gone meanwhile.
      waitMs = retry.missed(this.#leftMs, members.isStarting(service.name));
    }
    throw this.#end(request, error ?? members.missing(service.name));
  }

  #send(request: OutgoingRequest, member: NodeId): Promise<Json> {
    this.#node = member;
    const attempt = this.#retry.tries.length + 1;
    const again = { ...request, attempt, timeoutMs: Math.ceil(this.#leftMs), follower: this };
    return this.#sender.send(this.#service, member, again);
  }

  /** The caller's error, with all attempts and whether the outcome is unknown. */
  #end({ fate }: OutgoingRequest, error: ClusterError): ClusterError {
    const retry = this.#retry;
    // An earlier attempt may have started, even if the last one did not.
    if (fate !== undefined) fate.isUnstarted = retry.isUnstarted;
    const { code, message, retryable, cause } = error;
    const details = {
      ...error.details,
      ...(retry.tries.length > 1 ? { tries: retry.tries.map(nodeAndCode) } : {}),
      ...(retry.isUnknown ? OUTCOME_UNKNOWN.details : {}),
    };
    if (Object.keys(details).length === 0) return error;
    return new ClusterError(code as ErrorCode, message, { cause, retryable, details });
  }
}

function nodeAndCode({ node, code }: FailedTry): { node: NodeId; code: string } {
  return { node, code };
}
