import {
  CALL_TIMEOUT_MAX_MS,
  ClusterError,
  DRAIN_MS,
  isInteger,
  type Millis,
  onAbort,
  OUTCOME_UNKNOWN,
} from "../core/mod.ts";
import { DRAIN_REST_MS, JOB_RELEASE_MS, LAST_ANSWER_MS, PROGRAMS_END_MS } from "./limits.ts";
import type { Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext, Part } from "../part/mod.ts";
import type { CallsUnderWay, Rpc } from "../rpc/mod.ts";
import type { Connection, Connections } from "../transport/mod.ts";
import type { HeldLeases } from "../state/mod.ts";

/** Programs that end with their node. */
export interface LeavingWorkers {
  /** Ends them in order, if there are any. */
  drain(): Promise<void> | undefined;
  /** Ends what is left of them, at once. */
  stop(): Promise<void> | undefined;
  /** The node has to stay: runs them again. */
  resume(): void;
}

/** The parts that drain when a member goes. */
export interface LeaveParts {
  /** Its links. */
  readonly connections: Connections;
  /** Its calls, both ways. */
  readonly rpc: Rpc;
  /** Programs of this machine, which serve its calls. */
  readonly workers: LeavingWorkers;
  /** Its subscribers, and the events that it has yet to send. */
  readonly pubsub?: { dismiss(): void; drain(): Promise<void> | undefined };
  /** The jobs that it runs. */
  readonly queues?: { finishJobs(timeoutMs: Millis): Promise<unknown> | undefined };
  /** The transactions that its handlers and workers are in. */
  readonly transactions?: { drain(): Promise<void> | undefined };
  /** The leases and locks that it holds. */
  readonly state: { readonly leases: HeldLeases };
  /** Its vote. */
  readonly consensus: Pick<Leadership, "departures" | "restart">;
  /** Parts above all of these. */
  readonly more: readonly Pick<Part, "drain">[];
  /** Its place among the members. */
  readonly membership: Pick<MembershipService, "step">;
}

/**
 * How a member goes: its parts drain from the top, one after another, under one bound.
 *
 *     services ─ withdrawn, good-bye said, the calls under way answered ─► workers ─ ended
 *       └─► leases ─ released ─► vote ─ handed over ─► membership ─ "left" ─► the last links
 *
 * Meanwhile it is read and answered: calls that come too late are `SHUTTING_DOWN`, unstarted. The
 * caller closes the link, so that no answer is lost; the node closes what is left 1 s after its
 * last answer.
 *
 * The vote goes last but one: while calls are answered another voter may fail, and the one that
 * leaves is there to replace it. Should the others not be able to do without it then, and nobody
 * forces it, the node stays, and offers again what it did. That is asked once more before leases
 * are given up.
 */
export class Leave {
  /** Why it goes. */
  readonly reason: string;
  /** Whether the node is no longer a member, and only its last links are open. */
  isClosing = false;
  readonly #context: Pick<NodeContext, "ports" | "events">;
  readonly #below: LeaveParts;
  readonly #over: AbortSignal;
  readonly #boundMs: Millis;
  readonly #isRestart: boolean;
  /** Whether nobody set the bound: jobs and programs may exceed it then, as on a reload. */
  readonly #isLenient: boolean;
  /** Moves on by the time that they exceed it. */
  #startedAt: Millis;
  readonly #isForced = () => this.#force;
  #force = false;
  #drained: Promise<void> | undefined;

  /**
   * Has not begun yet; its time runs.
   *
   * @param over aborted when the node is no longer a member, however that came.
   * @param boundMs how long all of it may take; `undefined`: the defaults.
   * @param isRestart whether the node will be started again: see `Leadership.restart`.
   */
  constructor(
    context: Pick<NodeContext, "ports" | "events">,
    below: LeaveParts,
    over: AbortSignal,
    reason: string,
    boundMs: Millis | undefined,
    isRestart = false,
  ) {
    this.#isRestart = isRestart;
    this.reason = reason;
    this.#context = context;
    this.#below = below;
    this.#over = over;
    this.#boundMs = boundMs ?? DRAIN_MS;
    this.#isLenient = boundMs === undefined;
    this.#startedAt = context.ports.clock.now();
  }

  /**
   * Drains everything down to membership, and begins to leave that; a second call waits for the
   * first.
   *
   * @param isForced whether it goes whatever that costs the others: somebody may say so only later.
   * @throws {ClusterError} `NO_QUORUM` when the node has to stay: it offers its services again.
   */
  run(isForced: boolean): Promise<void> {
    this.#force ||= isForced;
    return this.#drained ??= this.#drain().catch((error) => {
      this.#below.rpc.offerAgain();
      this.#below.state.leases.resume();
      this.#below.workers.resume();
      // A client that asked for it over the wire was told that the node leaves.
      const { code, message } = ClusterError.from(error);
      this.#context.events.emit({ event: "warning", code, message });
      throw error;
    });
  }

  async #drain(): Promise<void> {
    const { more, rpc, connections, workers, state, membership, consensus } = this.#below;
    const { departures } = consensus;
    const restart = this.#isRestart ? consensus.restart : undefined;
    const boundAt = this.#startedAt + this.#boundMs;
    for (const part of more.toReversed()) {
      const draining = part.drain?.(this.#over);
      if (draining !== undefined) await this.#until(boundAt, draining);
    }
    const { jobsMs, jobsEndMs, programsEndMs } = this.#isLenient
      ? { jobsMs: DRAIN_MS, jobsEndMs: DRAIN_MS + JOB_RELEASE_MS, programsEndMs: PROGRAMS_END_MS }
      : { jobsMs: this.#boundMs / 2, jobsEndMs: this.#boundMs, programsEndMs: 0.9 * this.#boundMs };
    const jobs = this.#below.queues?.finishJobs(jobsMs);
    const branches = this.#below.transactions?.drain();
    if (branches !== undefined) await this.#until(this.#startedAt + this.#boundMs / 2, branches);
    const underWay = rpc.withdraw();
    const hasCalls = underWay.size > 0;
    connections.sendBye(this.reason, true);
    this.#below.pubsub?.dismiss();
    await this.#finishCalls(underWay);
    if (jobs !== undefined) await this.#until(this.#startedAt + jobsEndMs, jobs.then(() => {}));
    if (hasCalls && !restart?.keepsVote) await departures.mayLeave(this.#isForced);
    const draining = workers.drain();
    if (draining !== undefined) {
      await this.#until(this.#startedAt + programsEndMs, draining);
      // What a lock lets only one do must be over before another may have it.
      await workers.stop();
    }
    if (this.#isLenient) this.#startedAt = Math.max(this.#startedAt, this.#now() - 0.8 * DRAIN_MS);
    const sending = this.#below.pubsub?.drain();
    if (sending !== undefined) await this.#until(this.#startedAt + 0.9 * this.#boundMs, sending);
    const restUntil = Math.max(this.#startedAt + this.#boundMs, this.#now() + DRAIN_REST_MS);
    await this.#until(restUntil, state.leases.releaseAll());
    if (restart?.keepsVote) await restart.handOver();
    else await departures.leave(this.#isForced, restUntil - this.#now());
    if (!this.#over.aborted) membership.step({ type: "leave" });
  }

  /**
   * The others have seen that it leaves: waits until callers have closed their links, or had the
   * time to.
   */
  async close(): Promise<void> {
    this.isClosing = true;
    const { rpc, connections } = this.#below;
    rpc.close();
    // Links that were made since hear it only now.
    const links = connections.sendBye(this.reason, true).filter((connection) => !connection.isOver);
    let open: readonly Connection[] = links;
    const closed = Promise.withResolvers<void>();
    for (const connection of links) {
      connection.onClosed.push(() => {
        open = open.filter((each) => each !== connection);
        if (open.length === 0) closed.resolve();
      });
    }
    while (open.length > 0) {
      const lastWordAt = Math.max(rpc.lastAnswerAt, ...open.map(({ byeAt }) => byeAt));
      const until = Math.min(lastWordAt + LAST_ANSWER_MS, this.#startedAt + this.#boundMs);
      if (this.#now() >= until || this.#over.aborted) return;
      await this.#until(until, closed.promise);
    }
  }

  async #finishCalls(underWay: CallsUnderWay): Promise<void> {
    if (underWay.size === 0) return;
    const { rpc } = this.#below;
    // The rest is for leases, votes and membership, which take tens of milliseconds.
    const withinMs = 0.9 * this.#boundMs;
    this.#context.events.emit({
      event: "leaving",
      reason: this.reason,
      calls: underWay.size,
      withinMs,
    });
    await this.#until(this.#startedAt + withinMs, underWay.ended);
    if (underWay.size === 0) return;
    const reason = `The node is leaving, and has waited ${Math.round(withinMs)} ms`;
    rpc.abandon(new ClusterError("SHUTTING_DOWN", reason, OUTCOME_UNKNOWN));
  }

  #now(): Millis {
    return this.#context.ports.clock.now();
  }

  /** Waits until something is done, the time has come, or the node is no longer a member. */
  #until(time: Millis, done: Promise<void>): Promise<void> {
    const { clock } = this.#context.ports;
    const signal = this.#over;
    return new Promise((resolve, reject) => {
      const end = () => {
        timer.cancel();
        stopListening();
        resolve();
      };
      const timer = clock.setTimer(Math.max(0, time - clock.now()), end);
      const stopListening = onAbort(signal, end);
      if (signal.aborted) end();
      done.then(end, reject);
    });
  }
}

/**
 * Checks how long a leave may take.
 *
 * @throws {TypeError} when it makes no sense.
 */
export function checkDrainTimeout(timeoutMs: Millis): void {
  if (isInteger(timeoutMs, 0, CALL_TIMEOUT_MAX_MS)) return;
  throw new TypeError(
    `Invalid drainTimeoutMs ${timeoutMs}: expected 0 to ${CALL_TIMEOUT_MAX_MS} milliseconds`,
  );
}
