import type {
  CarriedPaths,
  Clock,
  ClusterError,
  JsonObject,
  Millis,
  NodeId,
} from "../../base/core/mod.ts";
import { type ConsensusService, keptHere } from "../consensus/mod.ts";
import {
  cancelled,
  DeadlineSweep,
  type MemberCalls,
  type PendingCall,
  PendingCalls,
  timedOut,
} from "../../base/rpc/mod.ts";
import {
  type AnswerTo,
  type Attempt,
  type GetRequest,
  isWrite,
  type RequestWindow,
  type StateRequest,
  type StateRoute,
} from "./access/mod.ts";
import { distantLeader, noQuorum, unheardLeader } from "./state_errors.ts";
import { STATE_SERVICE, type StateService } from "./state_service.ts";

/** The window's probe: a linearizable read, which passes through the master and a majority. */
export const WINDOW_PROBE: GetRequest = { op: "get", key: "$policy/" };

/** Where another member's reply has values, which this node passes on as it got them. */
const REPLY_VALUES: CarriedPaths = [
  "body.events[].value",
  "body.result.entry.value",
  "body.result.entries[].value",
  "body.result.results[].entry.value",
  "body.result.results[].entries[].value",
];

/** A request that this node serves itself. */
interface OwnRequest extends PendingCall {
  readonly timeoutMs: Millis;
  fail(error: ClusterError): void;
}

/**
 * A member's route to the state: in process, without JSON, if this node can serve the request, and
 * otherwise by calling the node that can.
 */
export class MemberRoute implements StateRoute {
  isStopped = false;
  readonly #id: NodeId;
  readonly #clock: Clock;
  readonly #consensus: ConsensusService;
  readonly #service: StateService;
  readonly #rpc: MemberCalls;
  readonly #window: RequestWindow;
  readonly #own = new PendingCalls<OwnRequest>();
  readonly #sweep: DeadlineSweep<PendingCalls<OwnRequest>>;

  /** @param service serves the requests addressed to this node. */
  constructor(
    id: NodeId,
    clock: Clock,
    consensus: ConsensusService,
    service: StateService,
    rpc: MemberCalls,
    window: RequestWindow,
  ) {
    this.#id = id;
    this.#clock = clock;
    this.#consensus = consensus;
    this.#service = service;
    this.#rpc = rpc;
    this.#window = window;
    this.#sweep = new DeadlineSweep(clock, (own, now) => {
      for (const [, { fail, timeoutMs }] of own.expire(now)) {
        fail(timedOut(STATE_SERVICE, timeoutMs, { name: undefined }));
      }
      return own.earliest;
    });
  }

  get isMajorityDead(): boolean {
    return this.#consensus.isMajorityDead();
  }

  get leader(): NodeId | undefined {
    return this.#consensus.leader;
  }

  replicas(): readonly NodeId[] {
    return this.#consensus.replicas();
  }

  ask<Request extends StateRequest>(
    node: NodeId,
    request: Request,
    timeoutMs: Millis,
  ): Attempt<AnswerTo<Request>> {
    if (bypassesWindow(request)) return this.#askNow(node, request, timeoutMs);
    const waiting = this.#window.isOpen ? undefined : new AbortController();
    let attempt: Attempt<AnswerTo<Request>> | undefined;
    const answer = this.#window.run(
      (leftMs) => (attempt = this.#askNow(node, request, leftMs)).answer,
      timeoutMs,
      waiting?.signal,
      request.op === "apply-all" ? request.commands.length : 1,
    );
    return { answer, giveUp: () => attempt === undefined ? waiting?.abort() : attempt.giveUp() };
  }

  #askNow<Request extends StateRequest>(
    node: NodeId,
    request: Request,
    timeoutMs: Millis,
  ): Attempt<AnswerTo<Request>> {
    // Unknown commands are refused locally: `StateService.serve` relies on that.
    if (node === this.#id || !this.#service.knows(request)) {
      return this.#askHere(request, timeoutMs);
    }
    const ending = new AbortController();
    const answer = this.#rpc.call(node, {
      service: STATE_SERVICE,
      body: request,
      timeoutMs,
      signal: ending.signal,
      carried: REPLY_VALUES,
    });
    return {
      answer: answer as Promise<unknown> as Promise<AnswerTo<Request>>,
      giveUp: () => ending.abort(),
    };
  }

  reportFailure(leader: NodeId, isDenied: boolean): void {
    this.#consensus.reportFailure(leader, isDenied);
  }

  noLeaderError(cause: unknown): ClusterError {
    const consensus = this.#consensus;
    return noQuorum(
      consensus.missingVoters(),
      cause,
      keptHere(consensus.secondCopy()),
      consensus.paceAdvice(),
    );
  }

  unheardError(since: Millis, cause: unknown): ClusterError | undefined {
    const consensus = this.#consensus;
    const silent = consensus.silentSince(since);
    const pace = consensus.paceAdvice();
    if (silent.length > 0) return unheardLeader(silent, cause, pace, consensus.stallNotes());
    return pace === undefined ? undefined : distantLeader(pace, cause);
  }

  status(): JsonObject {
    return this.#service.status();
  }

  /** Refuses new requests. Those being served locally run to completion. */
  stop(): void {
    this.isStopped = true;
    this.#sweep.stop();
  }

  #askHere<Request extends StateRequest>(
    request: Request,
    timeoutMs: Millis,
  ): Attempt<AnswerTo<Request>> {
    const { promise: answer, resolve, reject } = Promise.withResolvers<AnswerTo<Request>>();
    // Only a watch needs cleaning up when its caller stops waiting.
    const ending = request.op === "watch" ? new AbortController() : undefined;
    const deadline = this.#clock.now() + timeoutMs;
    const fail = (error: ClusterError) => {
      this.#own.take(number);
      ending?.abort();
      reject(error);
    };
    const number = this.#own.add({ deadline, timeoutMs, fail });
    this.#sweep.watch(this.#own, deadline);
    this.#service.answer(request, ending?.signal).then((given) => {
      this.#own.take(number);
      resolve(given);
    }, (error) => {
      this.#own.take(number);
      reject(error);
    });
    return { answer, giveUp: () => fail(cancelled(STATE_SERVICE, undefined, true)) };
  }
}

/** A lease must not expire behind a backlog, and a stale read needs no master. */
function bypassesWindow(request: StateRequest): boolean {
  if (!isWrite(request)) return request === WINDOW_PROBE || request.stale === true;
  return request.op === "apply" && request.command.type === "keep-alive";
}
