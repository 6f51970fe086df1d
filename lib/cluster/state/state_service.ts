import {
  ClusterError,
  isInteger,
  type JsonObject,
  onAbort,
  otherMaster,
  type Random,
  randomId,
  WATCH_POLL_MS,
} from "../../base/core/mod.ts";
import type { ConsensusService } from "../consensus/mod.ts";
import {
  type AnswerTo,
  commandsOf,
  outcomesOfAll,
  type StateAnswers,
  type StateRequest,
  type WatchOutcome,
  type WatchRequest,
} from "./access/mod.ts";
import { ReplyPacer } from "./reply_pacer.ts";
import { namingOlder, olderLeader } from "./state_errors.ts";
import type { StateAnswer } from "./state_operations.ts";
import type { StateReplica } from "./state_replica.ts";
import {
  type Command,
  CommandError,
  isIdTaken,
  type Outcome,
  refusalOf,
  storedIfValid,
  type TableRegistry,
  type WatchNews,
  withValues,
} from "./store/mod.ts";

/** The service to which members forward a `StateRequest`. */
export const STATE_SERVICE = "muster.state";

/** Serves requests from this node's replica: all of them on the leader, stale reads anywhere. */
export class StateService {
  readonly #replica: StateReplica;
  readonly #consensus: ConsensusService;
  readonly #registry: TableRegistry;
  readonly #random: Random;
  readonly #pacer: ReplyPacer;
  #lastWatch = 0;

  constructor(
    replica: StateReplica,
    consensus: ConsensusService,
    registry: TableRegistry,
    random: Random,
  ) {
    this.#replica = replica;
    this.#registry = registry;
    this.#consensus = consensus;
    this.#random = random;
    this.#pacer = new ReplyPacer(replica.clock);
  }

  /** Serves another member's request like `answer`. */
  async serve(request: StateRequest, signal?: AbortSignal): Promise<StateAnswer> {
    const newer = this.#newerIn(request);
    if (newer !== undefined) this.#refuseNewer(newer);
    return await this.answer(request, signal);
  }

  /** Whether this version supports all the commands in the request. */
  knows(request: StateRequest): boolean {
    return this.#newerIn(request) === undefined;
  }

  #newerIn(request: StateRequest): Command | undefined {
    return commandsOf(request).find(({ type }) => this.#registry.find(type) === undefined);
  }

  /**
   * Members forward only commands that they know, so this node is older than the sender. The error
   * is retryable, since the leader may be replaced or upgraded.
   */
  #refuseNewer({ type }: Command): never {
    const { raft, leader } = this.#consensus;
    if (!raft.isLeader || leader === undefined) throw otherMaster(leader);
    throw olderLeader(this.#consensus.nameOf(leader), String(type).slice(0, 64));
  }

  /**
   * Serves a request. The request and reply may share values with the state.
   *
   * @param signal ends a watch's wait.
   * @throws {ClusterError} `NOT_MASTER`, `NO_QUORUM` or `NOT_READY` if this node cannot serve it.
   */
  async answer<Request extends StateRequest>(
    request: Request,
    signal?: AbortSignal,
  ): Promise<AnswerTo<Request>>;
  async answer(
    request: StateRequest,
    signal?: AbortSignal,
  ): Promise<StateAnswers[StateRequest["op"]]> {
    if (request.op === "apply") return this.#pacer.pace(await this.#propose(request.command));
    if (request.op === "apply-all") {
      const { commands } = request;
      return {
        ok: true,
        outcomes: await outcomesOfAll(commands.map((each) => this.#propose(each))),
      };
    }
    const { raft, leader } = this.#consensus;
    if (!raft.hasState) {
      throw new ClusterError("NOT_MASTER", "This node keeps no copy of the state", {
        details: { leader: leader ?? null },
      });
    }
    if (request.op === "watch") return this.#pacer.pace(await this.#watch(request, signal));
    if (request.stale !== true) await raft.read();
    raft.readiness.check();
    const { state } = this.#replica;
    return this.#pacer.pace(
      request.op === "get" ? state.get(request.key, request) : state.list(request.prefix, request),
    );
  }

  status(): JsonObject {
    return { ...this.#replica.state.status() };
  }

  /**
   * Proposes a command. Replicas must be deterministic, so lease and session ids are drawn here and
   * logged. They are random so that an id from another cluster, or from before a restore, does not
   * match a new lease.
   */
  async #propose(command: Command): Promise<Outcome> {
    const { type } = command;
    const known = this.#registry.find(type);
    if (known?.rule.proposedBy !== "clients") {
      throw new ClusterError(
        "BAD_REQUEST",
        known === undefined
          ? `Unknown command "${String(type).slice(0, 64)}"`
          : `Only the master can propose "${type}"`,
      );
    }
    const { rule, further } = known;
    if (further !== undefined) return await this.#proposeFurther(command, further);
    if (rule.drawsId !== true) return await this.#proposeNow(command);
    while (true) {
      const outcome = await this.#proposeNow({
        ...command,
        drawnId: randomId(this.#random),
      } as Command);
      if (!isIdTaken(outcome)) return outcome;
    }
  }

  /** Keeps refused commands out of the log, and malformed ones, which every replica would reject. */
  #proposeNow(given: Command, table?: string): Promise<Outcome> {
    const command = withValues(this.#registry.readable(given), storedIfValid);
    const known = refusalOf(command) ?? this.#registry.parse(command, table);
    if (known instanceof CommandError) {
      const { revision } = this.#replica.state;
      return Promise.resolve({ ok: false, revision, error: known.error });
    }
    return this.#consensus.raft.propose(command, table) as Promise<Outcome>;
  }

  /** Proposes a command of an extension table. The error names any nodes too old to support it. */
  async #proposeFurther(command: Command, table: string): Promise<Outcome> {
    try {
      return await this.#proposeNow(command, table);
    } catch (error) {
      throw namingOlder(error, table, (node) => this.#consensus.nameOf(node));
    }
  }

  /** Replies as soon as there are changes, or with none after `waitMs`. */
  async #watch(request: WatchRequest, signal?: AbortSignal): Promise<WatchOutcome> {
    const replica = this.#replica;
    const raft = this.#consensus.raft;
    const { fromRevision, waitMs, stale } = request;
    // Without a revision, the watch must start after every acknowledged write, so this replica
    // catches up first. A stale watch starts wherever the replica is.
    if (fromRevision === undefined && stale !== true) await raft.read();
    raft.readiness.check();
    const id = `poll-${++this.#lastWatch}`;
    const added = replica.watches.add(id, request);
    if (!added.ok) return { ok: false, revision: replica.state.revision, error: added.error };
    try {
      if (!added.isReady) {
        await this.#news(id, isInteger(waitMs, 0, WATCH_POLL_MS) ? waitMs : WATCH_POLL_MS, signal);
      }
      // Invariant: only this call knows the id, so the watch exists until it is removed below.
      const news = replica.watches.take(id) as WatchNews;
      const { revision } = replica.state;
      if (!news.ok) return { ok: false, revision, error: news.error };
      const { events, nextRevision, skip } = news;
      return { ok: true, revision, events, nextRevision, ...(skip === 0 ? {} : { skip }) };
    } finally {
      replica.watches.remove(id);
      replica.wakeOnNews(id, undefined);
    }
  }

  /** Resolves when the watch may have changes, times out or is aborted. */
  #news(id: string, waitMs: number, signal?: AbortSignal): Promise<void> {
    const replica = this.#replica;
    return new Promise((resolve) => {
      const timer = replica.clock.setTimer(waitMs, resolve);
      const wake = () => {
        timer.cancel();
        resolve();
      };
      replica.wakeOnNews(id, wake);
      if (signal?.aborted === true) wake();
      else onAbort(signal, wake);
    });
  }
}
