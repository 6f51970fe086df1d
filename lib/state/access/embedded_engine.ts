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
} from "../../core/mod.ts";
import { CallerDeadline } from "./caller_deadline.ts";
import { CommandBatches } from "./command_batches.ts";
import { Doubt, mayBeDone, sendInDoubt } from "./doubt.ts";
import {
  type AnswerTo,
  type AskOptions,
  type GetRequest,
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

/** Milliseconds between two tries of a request that met no leader: an election takes tens. */
const RETRY_MS = 20;
/** Milliseconds that one copy of the state may take to be read: after that another one is asked. */
const STALE_TRY_MS = 2_000;
/**
 * The commands that programs send and that may be done twice, of the first four tables: they need
 * no number, and a client, which has no tables, knows them by this.
 */
export const REPEATABLE_COMMANDS: ReadonlySet<string> = new Set([
  "compact",
  "keep-alive",
  "session-open",
  "session-close",
]);
/** One try of a request, at one node. */
export interface Attempt<Answer> {
  /** The answer. It rejects when there is none. */
  readonly answer: Promise<Answer>;
  /** Stops waiting: `answer` rejects. */
  giveUp(): void;
}

/** How requests reach the nodes that keep the state. A member has one way, a client another. */
export interface StateRoute {
  /** Whether requests have ended for good, since the node leaves or the client is closed. */
  readonly isStopped: boolean;
  /** Why they have. Default: the node leaves. */
  readonly whyStopped?: string;
  /** Whether so many voters are dead that no leader can be elected, and waiting is in vain. */
  readonly isMajorityDead: boolean;
  /** The node that leads; `undefined` while none is known. */
  readonly leader: NodeId | undefined;
  /** The nodes that have a copy of the state, for stale reads; this node first if it has one. */
  replicas(): readonly NodeId[];
  /**
   * Sends a request to a node, once.
   *
   * @param caller the trace that it belongs to, for callers from outside of the cluster, and the
   * signal upon which `giveUp` is called anyway.
   */
  ask<Request extends StateRequest>(
    node: NodeId,
    request: Request,
    timeoutMs: Millis,
    caller: Pick<AskOptions, "signal" | "traceparent">,
  ): Attempt<AnswerTo<Request>>;
  /**
   * The node that `leader` named has not answered.
   *
   * @param isDenied whether it said that it does not lead.
   */
  reportFailure(leader: NodeId, isDenied: boolean): void;
  /**
   * The error of a request for which no leader was found.
   *
   * @param cause why the last try failed, if there was one.
   */
  noLeaderError(cause: unknown): ClusterError;
  /**
   * The error of a request that was not answered in time, where more is known than that: a leader
   * itself knows whether a majority has answered it since the request came. Default: nothing is.
   */
  unheardError?(since: Millis, cause: unknown): ClusterError | undefined;
  /** What `status` shows of the state. */
  status(): JsonObject;
}

/**
 * The state that the voters of the cluster keep. A request is sent to their leader, and again until
 * there is an answer, for up to `LEADER_WAIT_MS` or as long as its caller waits.
 *
 * Commands are numbered within a session, so that each is done once however often it is sent. A
 * command that was sent and never answered fails with `outcome: "unknown"` in the error's details.
 */
export class EmbeddedEngine implements StateEngine {
  readonly clock: Clock;
  readonly #route: StateRoute;
  readonly #isRepeatable: (type: string) => boolean;
  /** The tries that wait for an answer of a leader, and which node that is. */
  readonly #attempts = new Map<Attempt<unknown>, NodeId>();
  /** Those that were given up since another node leads now. */
  readonly #overtaken = new WeakSet<Attempt<unknown>>();
  /** Ends all pauses between two tries, since the engine stops. */
  readonly #stopping = new AbortController();
  /** Ends those of now, since there is somebody to ask. */
  #leading = new AbortController();
  /** All commands of this engine are of one session. */
  readonly #numbered: NumberedCommands;
  readonly #batches: CommandBatches;

  /**
   * An engine that sends its requests by that route.
   *
   * @param isRepeatable whether commands of a type need no number, since doing them again changes
   * nothing. Default: as in the first four tables.
   */
  constructor(
    clock: Clock,
    route: StateRoute,
    isRepeatable: (type: string) => boolean = (type) => REPEATABLE_COMMANDS.has(type),
  ) {
    this.clock = clock;
    this.#route = route;
    this.#isRepeatable = isRepeatable;
    this.#batches = new CommandBatches(clock, (node, request, timeoutMs) => {
      return this.#send(node, request, timeoutMs, {});
    });
    this.#numbered = new NumberedCommands({
      openSession: () => this.#openSession(),
      timeoutError: (caller) => this.#timeoutError(caller, undefined),
    });
  }

  get isOver(): boolean {
    return this.#route.isStopped;
  }

  /**
   * Numbers a command and sends it. A command that already has a session of its caller's own is
   * sent as it is, since the caller may send it again through another member.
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
   * Another node leads. Requests that wait for an earlier leader, or for the next try, are sent to
   * this one at once: the earlier one may be silent without being dead.
   *
   * @param leader absent when the path to the leader changed: then every request is sent again.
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
   * Ends the session of its commands, since none follows. The state has room for `SESSIONS`, and
   * one that nobody ends takes its place for a minute: programs that write and go would soon have
   * it full, and no other could write.
   *
   * @param withinMs after which it is left to end by itself.
   */
  async endSession(withinMs: Millis): Promise<void> {
    const session = this.#numbered.leave();
    if (session === undefined) return;
    await this.apply({ type: "session-close", session }, { timeoutMs: withinMs }).catch(() => {});
  }

  /** Ends all pauses between two tries. The route must have stopped. */
  stop(): void {
    this.#stopping.abort();
  }

  async #apply(command: Command, options: AskOptions): Promise<Outcome> {
    const caller = new CallerDeadline(this.clock, options);
    if (this.#isRepeatable(command.type) || command.session !== undefined) {
      return await sendInDoubt((doubt) => this.#ask({ op: "apply", command }, caller, doubt));
    }
    return await this.#numbered.run(
      caller,
      (id, doubt) => this.#ask({ op: "apply", command: { ...command, ...id } }, caller, doubt),
    );
  }

  async #openSession(): Promise<number> {
    const outcome = await this.apply({ type: "session-open", ttlMs: SESSION_TTL_MS });
    return resultOf(outcome).session;
  }

  /**
   * Sends a request until a node has answered it. This is not a `retry`: how long it goes on
   * depends on who leads and who lives meanwhile.
   *
   * @param doubt is set when a try may have done the command, and its answer was lost.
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
        const leftMs = Math.min(leaderlessSince + LEADER_WAIT_MS, caller.at) - triedAt;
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
      // A watch may have waited for news for long before its leader went.
      if (request.op === "watch" && clock.now() - triedAt > RETRY_MS) leaderlessSince = clock.now();
      const waitedMs = clock.now() - leaderlessSince;
      const hasNobodyToAsk = node === undefined || isNotReady(failure);
      // Members that restart together find each other within `NO_QUORUM_WAIT_MS`.
      const isHopeless = hasNobodyToAsk && route.isMajorityDead && waitedMs >= NO_QUORUM_WAIT_MS;
      const isLate = waitedMs >= LEADER_WAIT_MS;
      if (isHopeless || (isLate && !isSilence(failure))) throw this.#noLeaderError(failure);
      if (isLate || caller.isOver) throw this.#timeoutError(caller, failure);
      await this.#pause(caller.signal);
    }
  }

  /** Sends a request to one node: a command with others, if it needs nothing of its own. */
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

  /** Sends a request to one node, and fails when another one leads before there is an answer. */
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

  /**
   * Waits before the next try, unless another node leads, the caller gives up or the engine stops.
   */
  #pause(signal: AbortSignal | undefined): Promise<void> {
    const { signal: leading } = this.#leading;
    return sleep(this.clock, RETRY_MS, leading, signal, this.#stopping.signal);
  }

  /**
   * The error when the time for an answer is over: `NO_QUORUM` if no leader is known, or it has no
   * majority, else `TIMEOUT`.
   */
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

/** The next node for a stale read: where one copy cannot be read yet, another one may be. */
function replicaOf(route: StateRoute, failed: number): NodeId | undefined {
  const replicas = route.replicas();
  return replicas[failed % replicas.length];
}

/** Whether a node was asked until its time was over: it may be there, and slow. */
function isSilence(failure: unknown): boolean {
  return failure instanceof ClusterError && failure.code === "TIMEOUT";
}

/** Whether a node was there and may not answer yet. */
function isNotReady(failure: unknown): failure is ClusterError {
  return failure instanceof ClusterError && failure.code === "NOT_READY";
}

/**
 * The milliseconds for one try. A leader has all that are left: it may be slow because much is
 * asked of it, and would have more to do if it were asked again. A watch takes longer, as it is
 * silent while nothing changes.
 */
function tryMs(request: StateRequest, leftMs: Millis): Millis {
  if (request.op === "watch") return WATCH_POLL_MS + LEADER_WAIT_MS;
  const isStale = !isWrite(request) && request.stale === true;
  return Math.max(1, Math.ceil(isStale ? Math.min(STALE_TRY_MS, leftMs) : leftMs));
}
