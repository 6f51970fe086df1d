import {
  ClusterError,
  type ErrorCode,
  messageOf,
  type Millis,
  type NodeId,
  OUTCOME_UNKNOWN,
} from "../../base/core/mod.ts";
import type { ConsensusCounts } from "./consensus_counts.ts";
import type { ConsensusEffect, RequestId } from "./raft/mod.ts";

interface Waiting<T> {
  resolve(value: T): void;
  reject(error: ClusterError): void;
}

/** A pending proposal, and when it was made. */
interface WaitingProposal extends Waiting<unknown> {
  readonly at: Millis;
}

/** The Raft effects that report the outcome of a request. */
export type AnswerEffect = Extract<
  ConsensusEffect,
  { type: "accepted" | "refused" | "failed" | "read-ready" | "read-failed" | "transferred" }
>;

/** The promises of pending proposals, reads and transfers, by request id. */
export class PendingRequests {
  readonly #counts: ConsensusCounts;
  #last: RequestId = 0;
  /** Proposals that are not in the log yet. */
  readonly #asked = new Map<RequestId, WaitingProposal>();
  /** Proposals in the log, by index. The term shows whether the committed entry is the same one. */
  readonly #accepted = new Map<
    number,
    { term: number; waiting: WaitingProposal }
  >();
  readonly #reads = new Map<RequestId, Waiting<void>>();
  readonly #transfers = new Map<RequestId, Waiting<NodeId>>();

  constructor(counts: ConsensusCounts) {
    this.#counts = counts;
  }

  /** A new request id. */
  next(): RequestId {
    return ++this.#last;
  }

  /** Resolves to a proposal's result once it is committed and applied. */
  ofProposal(request: RequestId): Promise<unknown> {
    const at = this.#counts.now();
    return new Promise((resolve, reject) => this.#asked.set(request, { at, resolve, reject }));
  }

  /** Waits for a read to be confirmed. */
  ofRead(request: RequestId): Promise<void> {
    return new Promise((resolve, reject) => this.#reads.set(request, { resolve, reject }));
  }

  /** Waits for a transfer to end. */
  ofTransfer(request: RequestId): Promise<NodeId> {
    return new Promise((resolve, reject) => this.#transfers.set(request, { resolve, reject }));
  }

  /** Settles the proposal at an applied index, if there is one. */
  applied(index: number, term: number, result: unknown): void {
    const accepted = take(this.#accepted, index);
    if (accepted === undefined) return;
    if (accepted.term === term) {
      this.#counts.committed(accepted.waiting.at);
      accepted.waiting.resolve(result);
    } else {
      this.#counts.proposals.refused++;
      accepted.waiting.reject(overtaken());
    }
  }

  /** Settles or advances the request that an effect refers to. */
  answer(effect: AnswerEffect): void {
    switch (effect.type) {
      case "accepted": {
        const { index, term } = effect;
        const waiting = take(this.#asked, effect.request);
        if (waiting !== undefined) this.#accepted.set(index, { term, waiting });
        return;
      }
      case "refused": {
        const error = refusal(effect.code, effect.reason, effect.leader, effect.missing);
        const proposal = take(this.#asked, effect.request);
        if (proposal !== undefined) this.#counts.proposals.refused++;
        proposal?.reject(error);
        take(this.#transfers, effect.request)?.reject(error);
        return;
      }
      case "failed": {
        const accepted = take(this.#accepted, effect.index);
        if (accepted !== undefined) this.#counts.proposals.unknown++;
        return accepted?.waiting.reject(outcomeUnknown());
      }
      case "read-ready":
        return take(this.#reads, effect.request)?.resolve();
      case "read-failed": {
        const { code, leader, missing } = effect;
        const error = refusal(code, "No majority confirmed the read", leader, missing);
        return take(this.#reads, effect.request)?.reject(error);
      }
      case "transferred": {
        const waiting = take(this.#transfers, effect.request);
        if (effect.ok) return waiting?.resolve(effect.to);
        const reason = "The other node did not take over in time";
        // A target that was sent `timeout-now` may still be elected.
        return waiting?.reject(
          effect.isSent
            ? new ClusterError("TIMEOUT", reason, OUTCOME_UNKNOWN)
            : new ClusterError("TIMEOUT", `${reason}; the master stays`),
        );
      }
    }
  }

  /** Fails all requests at shutdown. The outcome of proposals and transfers is unknown. */
  stop(): void {
    const changes = [
      ...this.#asked.values(),
      ...[...this.#accepted.values()].map(({ waiting }) => waiting),
      ...this.#transfers.values(),
    ];
    for (const waiting of changes) waiting.reject(stopped(OUTCOME_UNKNOWN));
    for (const waiting of this.#reads.values()) waiting.reject(stopped());
    for (const map of [this.#asked, this.#accepted, this.#reads, this.#transfers]) map.clear();
  }
}

function take<K, V>(map: Map<K, V>, key: K): V | undefined {
  const value = map.get(key);
  map.delete(key);
  return value;
}

/** The error for requests to a node that is shutting down. */
export function stopped(about = {}): ClusterError {
  return new ClusterError("SHUTTING_DOWN", "This node is leaving the cluster", about);
}

function outcomeUnknown(): ClusterError {
  return new ClusterError("UNREACHABLE", "The outcome is unknown", OUTCOME_UNKNOWN);
}

function overtaken(): ClusterError {
  return refusal("NOT_MASTER", "Another master took over before the commit", undefined, []);
}

function refusal(
  code: ErrorCode,
  reason: string,
  leader: NodeId | undefined,
  missing: readonly NodeId[],
): ClusterError {
  const details = { leader: leader ?? null, missing: [...missing] };
  return new ClusterError(code, reason, { details });
}

/** Converts a store exception into the error that stops the node. */
export function storeFailure(error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const reason = `The data directory failed: ${messageOf(error)}`;
  return new ClusterError("STORE_FAILED", reason, { cause: error });
}
