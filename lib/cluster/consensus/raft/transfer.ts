import type { Millis, NodeId } from "../../../base/core/mod.ts";
import type { RequestId } from "./input.ts";
import type { Progress } from "./progress.ts";
import type { Replica } from "./replica.ts";

/** A leadership transfer in progress (D §3.10). */
export class Transfer {
  /** `undefined` if the leader hands over by itself, because its disk is stalled. */
  readonly request: RequestId | undefined;
  readonly to: NodeId;
  readonly deadline: Millis;
  readonly #replica: Replica;
  #isSent = false;

  constructor(replica: Replica, request: RequestId | undefined, to: NodeId) {
    this.#replica = replica;
    this.request = request;
    this.to = to;
    this.deadline = replica.now + replica.electionTimeoutMs;
  }

  /** Whether `timeout-now` was sent. */
  get isSent(): boolean {
    return this.#isSent;
  }

  /** Sends `timeout-now` once the target has the whole log. */
  advance(progress: Progress | undefined): void {
    if (this.#isSent || progress === undefined) return;
    if (progress.match < this.#replica.log.lastIndex) return;
    this.#isSent = true;
    const cause = this.request === undefined ? { stalled: true } : {};
    this.#replica.send(this.to, { type: "timeout-now", term: this.#replica.term, ...cause });
  }

  end(ok: boolean): void {
    const { request, to, isSent } = this;
    if (request === undefined) return;
    this.#replica.emit({ type: "transferred", request, to, ok, isSent });
  }
}

/** The other voter with the highest match index: the default target of a transfer. */
export function mostAdvancedVoter(
  replica: Replica,
  progress: ReadonlyMap<NodeId, Progress>,
): NodeId | undefined {
  let best: NodeId | undefined;
  for (const voter of replica.otherVoters()) {
    const match = progress.get(voter)?.match ?? -1;
    if (best === undefined || match > (progress.get(best)?.match ?? -1)) best = voter;
  }
  return best;
}
