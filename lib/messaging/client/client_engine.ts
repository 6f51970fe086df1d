import {
  type Clock,
  type JsonObject,
  LEADER_WAIT_MS,
  type Millis,
  WATCH_POLL_MS,
} from "../../base/core/mod.ts";
import type {
  AnswerTo,
  AskOptions,
  Command,
  GetRequest,
  GetResult,
  ListRequest,
  ListResult,
  OutcomeOf,
  ReadOutcome,
  StateEngine,
  StateRequest,
  WatchOutcome,
  WatchRequest,
} from "../../cluster/state/access/mod.ts";
import type { AskTimeouts } from "./adaptive_timeout.ts";
import type { FailoverClient } from "./failover_client.ts";

/** Milliseconds to wait for one member before trying another. */
const TRY_MS: Millis = 1_000;

/** Derives a request's timeouts from its caller's timeout. */
export type TimeoutsOf = (request: StateRequest, withinMs: Millis) => AskTimeouts;

/**
 * The replicated state as a client reaches it, with failover between members.
 *
 * A request may be sent twice, so a command must be idempotent or numbered by its caller.
 */
export class ClientEngine implements StateEngine {
  readonly clock: Clock;
  readonly #client: FailoverClient;
  readonly #timeoutsOf: TimeoutsOf;

  /** Sends requests through `client`. */
  constructor(clock: Clock, client: FailoverClient, timeoutsOf: TimeoutsOf = timeoutsOfMember) {
    this.clock = clock;
    this.#client = client;
    this.#timeoutsOf = timeoutsOf;
  }

  apply<C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>> {
    return this.ask({ op: "apply", command }, options) as Promise<OutcomeOf<C>>;
  }

  get(request: GetRequest, options?: AskOptions): Promise<ReadOutcome<GetResult>> {
    return this.ask(request, options);
  }

  list(request: ListRequest, options?: AskOptions): Promise<ReadOutcome<ListResult>> {
    return this.ask(request, options);
  }

  watch(request: WatchRequest, options?: AskOptions): Promise<WatchOutcome> {
    return this.ask(request, options);
  }

  status(): JsonObject {
    return { kind: "member", through: this.#client.member ?? null };
  }

  onLost(callback: () => void): () => void {
    return this.#client.onLost(callback);
  }

  /** Sends a request, failing over until a member answers. */
  ask<Request extends StateRequest>(
    request: Request,
    { timeoutMs = 0, signal, traceparent }: AskOptions = {},
  ): Promise<AnswerTo<Request>> {
    return this.#client.ask(request, {
      ...this.#timeoutsOf(request, timeoutMs),
      signal,
      traceparent,
    });
  }
}

/** A watch gets a longer attempt, because it is not answered until something changes. */
function timeoutsOfMember(request: StateRequest, withinMs: Millis): AskTimeouts {
  const tryMs = request.op === "watch"
    ? (request.waitMs ?? WATCH_POLL_MS) + LEADER_WAIT_MS
    : TRY_MS;
  return { timeoutMs: Math.max(withinMs, tryMs), tryMs };
}
