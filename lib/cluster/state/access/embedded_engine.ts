import {
  type Clock,
  ClusterError,
  type JsonObject,
  LEADER_WAIT_MS,
  type Millis,
  type NodeId,
  onAbort,
  sleep,
  WATCH_POLL_MS,
} from "../../../base/core/mod.ts";
import { CallerDeadline } from "./caller_deadline.ts";
import { CommandBatches } from "./command_batches.ts";
import { Doubt, isForgotten, mayBeDone, sendInDoubt } from "./doubt.ts";
import {
  type AnswerTo,
  type AskOptions,
  type GetRequest,
  isReadOnly,
  isWrite,
  type ListRequest,
  mayShare,
  type StateEngine,
  type StateRequest,
  type WatchOutcome,
  type WatchRequest,
} from "./engine.ts";
import { NO_QUORUM_WAIT_MS, SESSION_TTL_MS } from "./limits.ts";
import { NumberedCommands } from "./numbered_commands.ts";
import { leaderIsSlow, resultOf } from "./outcomes.ts";
import type {
  Command,
  GetResult,
  ListResult,
  Outcome,
  OutcomeOf,
  ReadOutcome,
} from "../store/mod.ts";

/** Milliseconds between retries while there is no leader: an election takes tens. */
const RETRY_MS = 20;
/** Milliseconds that a stale read waits for one replica before trying another. */
const STALE_TRY_MS = 2_000;
/** Error codes of a request that was retried until its timeout, and got no reply from a leader. */
const OUTAGES: ReadonlySet<string> = new Set([
  "NO_CLUSTER",
  "NO_QUORUM",
  "NOT_A_MEMBER",
  "NOT_READY",
  "OVERLOADED",
  "TIMEOUT",
  "UNAVAILABLE",
  "UNREACHABLE",
]);
/**
 * Idempotent commands of the four built-in tables, which need no sequence number. Listed here
 * because a client has no table registry.
 */
export const REPEATABLE_COMMANDS: ReadonlySet<string> = new Set([
  "compact",
  "keep-alive",
  "session-open",
  "session-close",
]);
/** One attempt of a request, at one node. */
export interface Attempt<Answer> {
  /** Rejects if there is no reply. */
  readonly answer: Promise<Answer>;
  /** Stops waiting: `answer` rejects. */
  giveUp(): void;
}

/** How requests reach the replicas. Members and clients each have an implementation. */
export interface StateRoute {
  /** Whether the node is leaving or the client is closed. */
  readonly isStopped: boolean;
  /** The error message once stopped. Default: that the node is leaving. */
  readonly whyStopped?: string;
  /** Whether too many voters are dead to elect a leader. */
  readonly isMajorityDead: boolean;
  /** The leader; `undefined` while none is known. */
  readonly leader: NodeId | undefined;
  /** How long to retry a read or write. Default: `LEADER_WAIT_MS`, as members promise clients. */
  retryMs?(hasDeadline: boolean, isInDoubt: boolean): Millis;
  /** The replicas for stale reads, with this node first if it is one. */
  replicas(): readonly NodeId[];
  /**
   * Sends a request to a node once.
   *
   * @param caller the trace context, for clients, and a signal that also triggers `giveUp`.
   */
  ask<Request extends StateRequest>(
    node: NodeId,
    request: Request,
    timeoutMs: Millis,
    caller: Pick<AskOptions, "signal" | "traceparent">,
  ): Attempt<AnswerTo<Request>>;
  /** Reports that a request to `leader` failed. `isDenied`: it replied `NOT_MASTER`. */
  reportFailure(leader: NodeId, isDenied: boolean): void;
  /** The error for a request that found no leader. `cause` is the last attempt's error. */
  noLeaderError(cause: unknown): ClusterError;
  /**
   * A more specific timeout error, if there is one: a leader knows whether a majority has responded
   * since the request arrived.
   */
  unheardError?(since: Millis, cause: unknown): ClusterError | undefined;
  /** The state's section of `status`. */
  status(): JsonObject;
}

/**
 * The engine for state replicated by the cluster's voters. It sends requests to the leader and
 * retries for up to the route's `retryMs`, or until the caller's deadline.
 *
 * Commands are numbered within a session, so that retries are applied once. A command that was sent
 * but got no reply fails with `outcome: "unknown"` in the error's details.
 */
export class EmbeddedEngine implements StateEngine {
  readonly clock: Clock;
  readonly #route: StateRoute;
  readonly #isRepeatable: (type: string) => boolean;
  /** Attempts in flight to a leader, and the node that each was sent to. */
  readonly #attempts = new Map<Attempt<unknown>, NodeId>();
  /** Attempts abandoned because the leader changed. */
  readonly #overtaken = new WeakSet<Attempt<unknown>>();
  /** Interrupts retry delays when the engine stops. */
  readonly #stopping = new AbortController();
  /** Interrupts the current retry delays when a leader appears. */
  #leading = new AbortController();
  readonly #numbered: NumberedCommands;
  readonly #batches: CommandBatches;

  /** `isRepeatable` says whether a command type is idempotent and needs no sequence number. */
  constructor(
    clock: Clock,
    route: StateRoute,
    isRepeatable: (type: string) => boolean = (type) => REPEATABLE_COMMANDS.has(type),
  ) {
    this.clock = clock;
    this.#route = route;
    this.#isRepeatable = isRepeatable;
    this.#batches = new CommandBatches((node, request, timeoutMs) => {
      return this.#send(node, request, timeoutMs, {});
    });
    this.#numbered = new NumberedCommands({
      openSession: () => this.#openSession(),
      shouldRetryOpen: (caller, error) => this.#shouldRetryOpen(caller, error),
      timeoutError: (caller, failure) => this.#timeoutError(caller, failure),
    });
  }

  get isOver(): boolean {
    return this.#route.isStopped;
  }

  /**
   * Numbers a command and sends it. A command with the caller's own session is sent unchanged,
   * since the caller may resend it through another member.
   */
  apply<C extends Command>(command: C, options: AskOptions = {}): Promise<OutcomeOf<C>> {
    return this.#apply(command, options) as Promise<OutcomeOf<C>>;
  }

  async applyAll(commands: readonly Command[], options: AskOptions = {}): Promise<Outcome[]> {
    const caller = new CallerDeadline(this.clock, options);
    const request = { op: "apply-all", commands } as const;
    const { outcomes } = await sendInDoubt((doubt) => this.#ask(request, caller, doubt));
    return outcomes;
  }

  get(request: GetRequest, options: AskOptions = {}): Promise<ReadOutcome<GetResult>> {
    return this.#ask(request, new CallerDeadline(this.clock, options));
  }

  list(request: ListRequest, options: AskOptions = {}): Promise<ReadOutcome<ListResult>> {
    return this.#ask(request, new CallerDeadline(this.clock, options));
  }

  watch(request: WatchRequest, options: AskOptions = {}): Promise<WatchOutcome> {
    return this.#ask(request, new CallerDeadline(this.clock, options));
  }

  status(): JsonObject {
    return this.#route.status();
  }

  /**
   * Resends pending requests to a new leader at once: the old one may be silent but not dead.
   *
   * @param leader absent if the path to the leader changed, which resends every request.
   */
  leaderChanged(leader?: NodeId): void {
    for (const [attempt, node] of [...this.#attempts]) {
      if (node === leader) continue;
      this.#overtaken.add(attempt);
      attempt.giveUp();
    }
    this.#leading.abort();
    this.#leading = new AbortController();
  }

  /**
   * Closes the engine's session. Otherwise it would occupy one of the `SESSIONS` slots for a
   * minute, and short-lived clients could fill them all and block other writers.
   *
   * @param withinMs the timeout, after which the session is left to expire.
   */
  async endSession(withinMs: Millis): Promise<void> {
    const session = this.#numbered.leave();
    if (session === undefined) return;
    await this.apply({ type: "session-close", session }, { timeoutMs: withinMs }).catch(() => {});
  }

  /** Interrupts all retry delays. The route must have stopped first. */
  stop(): void {
    this.#stopping.abort();
  }

  async #apply(command: Command, options: AskOptions): Promise<Outcome> {
    const caller = new CallerDeadline(this.clock, options);
    if (this.#isRepeatable(command.type) || command.session !== undefined) {
      return await sendInDoubt((doubt) => this.#ask({ op: "apply", command }, caller, doubt));
    }
    return await this.#numbered.run(caller, (id, doubt) => {
      const asked = this.#ask({ op: "apply", command: { ...command, ...id } }, caller, doubt);
      if (!isReadOnly(command)) return asked;
      // Unnumbered from the start, a read would wait for a member's session while writes pass it.
      return asked.then((outcome) =>
        isForgotten(outcome) ? this.#ask({ op: "apply", command }, caller, doubt) : outcome
      );
    });
  }

  async #openSession(): Promise<number> {
    const outcome = await this.apply({ type: "session-open", ttlMs: SESSION_TTL_MS });
    return resultOf(outcome).session;
  }

  /** Only a route with `retryMs` lets a caller's deadline extend the default timeout. */
  #shouldRetryOpen(caller: CallerDeadline, error: unknown): boolean {
    if (this.#route.retryMs === undefined || caller.at === Infinity) return false;
    const giveUpAt = Math.min(caller.at, caller.since + this.#route.retryMs(true, false));
    const isOutage = error instanceof ClusterError && error.retryable && OUTAGES.has(error.code);
    return isOutage && this.clock.now() < giveUpAt;
  }

  /**
   * Resends a request until a node replies. It does not use `retry`, because when to give up
   * depends on changes of leadership and liveness.
   *
   * @param doubt records that an attempt may have applied the command and lost the reply.
   */
  async #ask<Request extends StateRequest>(
    request: Request,
    caller: CallerDeadline,
    doubt = new Doubt(),
  ): Promise<AnswerTo<Request>> {
    const { clock } = this;
    const route = this.#route;
    const isStale = !isWrite(request) && request.stale === true;
    let failedReplicas = 0;
    let leaderlessSince = clock.now();
    while (true) {
      if (route.isStopped) {
        const why = route.whyStopped ?? "This node is leaving the cluster";
        throw new ClusterError("SHUTTING_DOWN", why);
      }
      caller.check();
      const node = isStale ? replicaOf(route, failedReplicas) : route.leader;
      const triedAt = clock.now();
      let failure: unknown;
      if (node !== undefined) {
        const retryMs = this.#retryMs(request, caller, doubt);
        const leftMs = Math.min(leaderlessSince + retryMs, caller.at) - triedAt;
        try {
          return await this.#try(node, request, tryMs(request, leftMs), caller);
        } catch (error) {
          if (!(error instanceof ClusterError) || !error.retryable) throw error;
          failure = error;
          if (isStale) failedReplicas++;
          else {
            if (isWrite(request) && mayBeDone(error)) doubt.isUnknown = true;
            route.reportFailure(node, error.code === "NOT_MASTER");
          }
        }
      }
      // A watch may have been long-polling for a while before it lost its leader.
      if (request.op === "watch" && clock.now() - triedAt > RETRY_MS) leaderlessSince = clock.now();
      const waitedMs = clock.now() - leaderlessSince;
      const hasNobodyToAsk = node === undefined || isNotReady(failure);
      // Members that restart together find each other within `NO_QUORUM_WAIT_MS`.
      const isHopeless = hasNobodyToAsk && route.isMajorityDead && waitedMs >= NO_QUORUM_WAIT_MS;
      const isLate = waitedMs >= this.#retryMs(request, caller, doubt);
      if (isHopeless || (isLate && !isSilence(failure))) throw this.#noLeaderError(failure);
      if (isLate || caller.isOver) throw this.#timeoutError(caller, failure);
      await this.#pause(caller.signal);
    }
  }

  #retryMs(request: StateRequest, caller: CallerDeadline, doubt: Doubt): Millis {
    if (request.op === "watch") return LEADER_WAIT_MS;
    return this.#route.retryMs?.(caller.at < Infinity, doubt.isUnknown) ?? LEADER_WAIT_MS;
  }

  /** Sends a request to one node, batching commands that have no signal or trace context. */
  #try<Request extends StateRequest>(
    node: NodeId,
    request: Request,
    timeoutMs: Millis,
    caller: CallerDeadline,
  ): Promise<AnswerTo<Request>> {
    const isPlain = caller.signal === undefined && caller.traceparent === undefined;
    if (isPlain && request.op === "apply" && mayShare(request.command)) {
      const outcome: Promise<unknown> = this.#batches.apply(node, request.command, timeoutMs);
      return outcome as Promise<AnswerTo<Request>>;
    }
    this.#batches.flush();
    return this.#send(node, request, timeoutMs, caller);
  }

  /** Sends a request to one node. Fails if the leader changes before the reply. */
  async #send<Request extends StateRequest>(
    node: NodeId,
    request: Request,
    timeoutMs: Millis,
    caller: Pick<AskOptions, "signal" | "traceparent">,
  ): Promise<AnswerTo<Request>> {
    const { signal } = caller;
    const isStale = !isWrite(request) && request.stale === true;
    const attempt = this.#route.ask(node, request, timeoutMs, caller);
    const stopListening = onAbort(signal, () => attempt.giveUp());
    if (!isStale) this.#attempts.set(attempt, node);
    try {
      return await attempt.answer;
    } catch (error) {
      if (!this.#overtaken.has(attempt) || signal?.aborted === true) throw error;
      const reason = "Another node became the master before that one answered";
      throw new ClusterError("UNREACHABLE", reason, { cause: error });
    } finally {
      this.#attempts.delete(attempt);
      stopListening();
    }
  }

  /** Waits before a retry. A new leader, the caller's signal or `stop` ends the wait early. */
  #pause(signal: AbortSignal | undefined): Promise<void> {
    const { signal: leading } = this.#leading;
    return sleep(this.clock, RETRY_MS, leading, signal, this.#stopping.signal);
  }

  /** `NO_QUORUM` if no leader is known or it has no majority, otherwise `TIMEOUT`. */
  #timeoutError({ since }: CallerDeadline, failure: unknown): ClusterError {
    const isRefused = isNotReady(failure) ||
      (failure instanceof ClusterError && failure.code === "NO_QUORUM");
    const isLeaderless = this.#route.leader === undefined || this.#route.isMajorityDead;
    return isRefused || isLeaderless
      ? this.#noLeaderError(failure)
      : this.#route.unheardError?.(since, failure) ?? leaderIsSlow(failure);
  }

  #noLeaderError(cause: unknown): ClusterError {
    return isNotReady(cause) ? cause : this.#route.noLeaderError(cause);
  }
}

/** The next replica for a stale read: if one is not ready, another may be. */
function replicaOf(route: StateRoute, failed: number): NodeId | undefined {
  const replicas = route.replicas();
  return replicas[failed % replicas.length];
}

/** Whether the attempt timed out: the node may be alive but slow. */
function isSilence(failure: unknown): boolean {
  return failure instanceof ClusterError && failure.code === "TIMEOUT";
}

function isNotReady(failure: unknown): failure is ClusterError {
  return failure instanceof ClusterError && failure.code === "NOT_READY";
}

/**
 * The timeout of one attempt. A leader gets all the remaining time, since a retry would only add
 * load to a busy one. A watch gets more, because it is a long poll.
 */
function tryMs(request: StateRequest, leftMs: Millis): Millis {
  if (request.op === "watch") return WATCH_POLL_MS + LEADER_WAIT_MS;
  const isStale = !isWrite(request) && request.stale === true;
  return Math.max(1, Math.ceil(isStale ? Math.min(STALE_TRY_MS, leftMs) : leftMs));
}
