import {
  CALL_TIMEOUT_MAX_MS,
  ClusterError,
  DRAIN_MS,
  isInteger,
  type Millis,
  onAbort,
  OUTCOME_UNKNOWN,
} from "../../base/core/mod.ts";
import {
  DRAIN_REST_MS,
  JOB_RELEASE_MS,
  LAST_ANSWER_MS,
  PROGRAMS_END_MS,
  REQUESTS_END_MS,
} from "./limits.ts";
import type { Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type { DrainingCalls, Rpc } from "../../base/rpc/mod.ts";
import type { Connection, Connections } from "../../base/transport/mod.ts";
import type { HeldLeases } from "../state/mod.ts";

/** The programs that stop with their node. */
export interface LeavingWorkers {
  /** Stops accepting HTTP requests, and finishes those in flight, if there are web programs. */
  drainRequests?(limitMs: Millis): Promise<void> | undefined;
  /** Stops them gracefully, if there are any. */
  drain(): Promise<void> | undefined;
  /** Kills those that are left. */
  stop(): Promise<void> | undefined;
  /** Starts them again after a cancelled leave. */
  resume(): void;
}

/** The components that drain when a member leaves. */
export interface LeaveParts {
  /** Its connections. */
  readonly connections: Connections;
  /** Its incoming and outgoing calls. */
  readonly rpc: Rpc;
  /** Its supervised programs. */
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
  /** Optional components above these, which drain first. */
  readonly more: readonly Pick<Part, "drain" | "afterPrograms">[];
  /** Its membership. */
  readonly membership: Pick<MembershipService, "step">;
}

/**
 * A graceful leave. The components drain from the top down, within one timeout:
 *
 *     finish HTTP requests ─► withdraw services, send `bye`, finish calls ─► stop workers
 *       └─► release leases ─► hand over the vote ─► gossip "left" ─► close the last connections
 *
 * The node keeps reading meanwhile, and rejects late calls as unstarted with `SHUTTING_DOWN`.
 * Callers close their own connections, so that no response is lost; the node closes the rest 1 s
 * after its last response.
 *
 * The vote is handed over late, because another voter may fail during the drain. If the cluster
 * then needs this one and the leave is not forced, the node stays and offers its services again.
 * After draining calls it checks that first, before it gives up its workers and leases.
 */
export class Leave {
  /** Why the node leaves. */
  readonly reason: string;
  /** Whether the node has left, and only its last connections are open. */
  isClosing = false;
  readonly #context: Pick<NodeContext, "ports" | "events">;
  readonly #below: LeaveParts;
  readonly #over: AbortSignal;
  readonly #boundMs: Millis;
  readonly #isRestart: boolean;
  /** Whether the default timeout applies, which jobs and programs may exceed, as on a reload. */
  readonly #isLenient: boolean;
  /** Advanced by the time that they exceed it. */
  #startedAt: Millis;
  readonly #isForced = () => this.#force;
  #force = false;
  #drained: Promise<void> | undefined;

  /**
   * Starts the timeout, but not the drain.
   *
   * @param over aborted when the node stops being a member, for any reason.
   * @param boundMs the total timeout; `undefined` for the defaults.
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
   * Drains all components, and starts leaving the membership. A second call waits for the first,
   * and can make it forced.
   *
   * @param isForced leave even if the cluster loses its quorum.
   * @throws {ClusterError} `NO_QUORUM` if the node must stay; it then offers its services again.
   */
  run(isForced: boolean): Promise<void> {
    this.#force ||= isForced;
    return this.#drained ??= this.#drain().catch((error) => {
      this.#below.rpc.offerAgain();
      this.#below.state.leases.resume();
      this.#below.workers.resume();
      // Log it, because a remote client has already been told that the node is leaving.
      const { code, message } = ClusterError.from(error);
      this.#context.events.emit({ event: "warning", code, message });
      throw error;
    });
  }

  async #drain(): Promise<void> {
    const { more, rpc, connections, workers, state, membership, consensus } = this.#below;
    const { departures } = consensus;
    const restart = this.#isRestart ? consensus.restart : undefined;
    const beganAt = this.#startedAt;
    // First, because a web program may need this node's services and queues to answer a request.
    const requestsMs = this.#isLenient ? REQUESTS_END_MS : this.#boundMs / 2;
    const requests = workers.drainRequests?.(requestsMs);
    if (requests !== undefined) {
      await this.#until(beganAt + requestsMs, requests);
      if (this.#isLenient) this.#startedAt = this.#now();
    }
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
      await this.#until(beganAt + programsEndMs, draining);
      // Work that a lock protects must have ended before the lock is released.
      await workers.stop();
    }
    if (this.#isLenient) this.#startedAt = Math.max(this.#startedAt, this.#now() - 0.8 * DRAIN_MS);
    const sending = this.#below.pubsub?.drain();
    if (sending !== undefined) await this.#until(this.#startedAt + 0.9 * this.#boundMs, sending);
    for (const flushing of more.flatMap((part) => part.afterPrograms?.() ?? [])) {
      await this.#until(this.#startedAt + 0.9 * this.#boundMs, flushing);
    }
    const restUntil = Math.max(this.#startedAt + this.#boundMs, this.#now() + DRAIN_REST_MS);
    await this.#until(restUntil, state.leases.releaseAll());
    if (restart?.keepsVote) await restart.handOver();
    else await departures.leave(this.#isForced, restUntil - this.#now());
    if (!this.#over.aborted) membership.step({ type: "leave" });
  }

  /** Once the departure is known, waits briefly for callers to close their connections. */
  async close(): Promise<void> {
    this.isClosing = true;
    const { rpc, connections } = this.#below;
    rpc.close();
    // Connections opened during the drain have not had a `bye` yet.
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

  async #finishCalls(underWay: DrainingCalls): Promise<void> {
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

  /** Waits until `done` resolves, `time` is reached, or the node is no longer a member. */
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

/** Throws a `TypeError` for an invalid drain timeout. */
export function checkDrainTimeout(timeoutMs: Millis): void {
  if (isInteger(timeoutMs, 0, CALL_TIMEOUT_MAX_MS)) return;
  throw new TypeError(
    `Invalid drainTimeoutMs ${timeoutMs}: expected 0 to ${CALL_TIMEOUT_MAX_MS} milliseconds`,
  );
}
