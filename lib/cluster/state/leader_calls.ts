import {
  type CarriedPaths,
  ClusterError,
  isInDoubt,
  type Json,
  LEADER_WAIT_MS,
  type Millis,
  type NodeId,
  onAbort,
  type Ports,
  RetryDeadline,
  type Signal,
} from "../../base/core/mod.ts";
import { HANDOVER_MS, type Leadership, noMasterText, TRANSFER_SERVICE } from "../consensus/mod.ts";
import { cancelled, type MemberCalls, type OutgoingRequest } from "../../base/rpc/mod.ts";
import { Doubt } from "./access/mod.ts";

/** Error codes that suggest a new leader. The call had no effect unless it is marked in doubt. */
const ELSEWHERE: ReadonlySet<string> = new Set(["NOT_MASTER", "SHUTTING_DOWN"]);

/** Calls of members, over a path that may change. */
export interface ReroutedCalls extends MemberCalls {
  /** Calls to the leader take another path now: those in flight may never be answered. */
  readonly onDetour?: Signal;
  /** Stops looking for other paths. */
  stop?(): void;
}

/** Calls system services of the leader, which may be this node. */
export class LeaderCalls {
  readonly #clock: Ports["clock"];
  readonly #consensus: Leadership;
  readonly #rpc: ReroutedCalls;
  /** Aborted when this node stops being a member. */
  readonly #over = new AbortController();

  /** Finds the leader as consensus knows it. */
  constructor(clock: Ports["clock"], consensus: Leadership, rpc: ReroutedCalls) {
    this.#clock = clock;
    this.#consensus = consensus;
    this.#rpc = rpc;
  }

  /** See {@linkcode ReroutedCalls.onDetour}. */
  get onDetour(): Signal | undefined {
    return this.#rpc.onDetour;
  }

  /**
   * Calls a service of the leader, following leader changes. It waits for the next leader rather
   * than for a delay, so it does not use `retry`.
   *
   * @param timeoutMs covers everything, including the wait for a leader.
   * @param isRepeatable whether the call is idempotent. If so, it is resent as soon as the leader
   * changes, since the old one may be partitioned and never reply.
   * @param carried where the reply may have `EncodedJson`.
   * @throws {ClusterError} `NO_QUORUM` if no leader appears in time, `CANCELLED`, `SHUTTING_DOWN`,
   * or the service's error.
   */
  async call(
    service: string,
    body: Json,
    timeoutMs: Millis,
    signal?: AbortSignal,
    isRepeatable = false,
    carried?: CarriedPaths,
  ): Promise<Json> {
    const giveUpAt = this.#clock.now() + timeoutMs;
    const deadline = new RetryDeadline(this.#clock.now(), giveUpAt);
    const doubt = new Doubt();
    let denied: NodeId | undefined;
    let previous: ClusterError | undefined;
    while (true) {
      const waitUntil = previous === undefined ? giveUpAt : deadline.lastAttemptAt;
      const waitMs = Math.min(waitUntil - this.#clock.now(), LEADER_WAIT_MS);
      const leader = await this.#leader(waitMs, denied, signal);
      if (leader === undefined) throw doubt.explain(this.#whyNobody(service, signal));
      const startedAt = this.#clock.now();
      if (previous !== undefined && deadline.isTooLate(startedAt)) throw doubt.explain(previous);
      try {
        const leftMs = Math.max(1, Math.ceil(giveUpAt - startedAt));
        const request = { service, body, timeoutMs: leftMs, signal, carried };
        return await (isRepeatable
          ? this.#callUntilReplaced(leader, request)
          : this.#rpc.call(leader, request));
      } catch (error) {
        const isElsewhere = error instanceof ClusterError && ELSEWHERE.has(error.code) &&
          (isRepeatable || !isInDoubt(error));
        if (!isElsewhere) throw deadline.explain(error, startedAt, previous);
        doubt.isUnknown ||= isInDoubt(error) || isInDoubt(error.cause);
        if (this.#clock.now() >= deadline.lastAttemptAt) throw doubt.explain(error);
        previous = error;
        // Only the path changed, or the next leader is known already.
        if (error.cause instanceof ClusterError && error.cause.code === "CANCELLED") continue;
        this.#consensus.reportFailure(leader, true);
        denied = leader;
      }
    }
  }

  /** Transfers leadership to `to`, or by default to the best voter: see `Node.transfer`. */
  async transfer(to: NodeId | undefined): Promise<NodeId> {
    try {
      const request = to === undefined ? {} : { to };
      return await TRANSFER_SERVICE.call(
        request,
        (service, body) => this.call(service, body, HANDOVER_MS),
      );
    } catch (error) {
      // The target may lead anyway: it already did, or only the reply was lost.
      if (to !== undefined && this.#consensus.leader === to) return to;
      throw error;
    }
  }

  /** Fails the calls that are waiting for a leader. */
  stop(): void {
    this.#over.abort();
  }

  #whyNobody(service: string, signal: AbortSignal | undefined): ClusterError {
    if (this.#over.signal.aborted) {
      return new ClusterError("SHUTTING_DOWN", "This node is leaving the cluster");
    }
    if (signal?.aborted === true) return cancelled(service, signal, false);
    const missing = this.#consensus.missingVoters();
    return new ClusterError("NO_QUORUM", `There is no master to ask: ${noMasterText(missing)}`, {
      details: { voters: missing },
    });
  }

  /** @throws {ClusterError} `NOT_MASTER` as soon as the leader or the path changes. */
  async #callUntilReplaced(leader: NodeId, request: OutgoingRequest): Promise<Json> {
    const replaced = new AbortController();
    const signal = request.signal
      ? AbortSignal.any([replaced.signal, request.signal])
      : replaced.signal;
    const look = ({ leader: now }: Pick<Leadership, "leader">) => {
      if (now !== undefined && now !== leader) replaced.abort();
    };
    const stop = this.#consensus.onChange.subscribe(look);
    const stopWatchingPath = this.#rpc.onDetour?.subscribe(() => replaced.abort());
    // The leader may have changed since it was looked up.
    look(this.#consensus);
    try {
      return await this.#rpc.call(leader, { ...request, signal });
    } catch (error) {
      if (!replaced.signal.aborted) throw error;
      throw new ClusterError("NOT_MASTER", "Another member is now the master", { cause: error });
    } finally {
      stopWatchingPath?.();
      stop();
    }
  }

  /** Returns the leader. Waits for a change if none is known, or `denied` just denied leading. */
  #leader(
    waitMs: Millis,
    denied: NodeId | undefined,
    signal: AbortSignal | undefined,
  ): Promise<NodeId | undefined> {
    const { leader } = this.#consensus;
    const signals = [signal, this.#over.signal];
    if (signals.some((each) => each?.aborted === true)) return Promise.resolve(undefined);
    if (leader !== undefined && leader !== denied) return Promise.resolve(leader);
    return new Promise((resolve) => {
      const end = (found: NodeId | undefined) => {
        timer.cancel();
        stop();
        for (const stopListening of listening) stopListening();
        resolve(found);
      };
      const listening = signals.map((each) => onAbort(each, () => end(undefined)));
      const timer = this.#clock.setTimer(waitMs, () => end(this.#consensus.leader));
      const stop = this.#consensus.onChange.subscribe((view) => {
        if (view.leader !== undefined) end(view.leader);
      });
    });
  }
}
