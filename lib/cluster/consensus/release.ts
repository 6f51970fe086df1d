import {
  type Clock,
  ClusterError,
  isId,
  type Json,
  LEAVING_SAY_MS,
  type Millis,
  type NodeId,
  sleep,
} from "../../base/core/mod.ts";
import {
  boolean,
  expect,
  number,
  openObject,
  reply,
  type RequestOf,
  singleService,
} from "../../base/core/shapes/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { AutopilotRunner } from "./autopilot_runner.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import { LEAVING_LOOK_MS, LEAVING_RETRY_MS } from "./limits.ts";
import type { RaftNode } from "./raft_node.ts";
import type { HandedOver } from "./voter_drain.ts";

/** Asks the master to release a voter, or with `isAsked`, whether a quorum would remain. */
export const RELEASE_SERVICE = singleService("muster.release", { from: "voter" }, {
  request: openObject({ node: expect("a member's id", isId) }, { forMs: number, isAsked: boolean }),
  reply: reply<HandedOver>(),
});

type ReleaseRequest = RequestOf<typeof RELEASE_SERVICE>;

/**
 * Asks the master to take away a voter's vote before the voter is removed. Removing it at once
 * could cost the quorum if another voter has just failed.
 */
export class Release {
  /** How long to wait for a voter to be released. */
  readonly patienceMs: Millis;
  readonly #id: NodeId;
  readonly #clock: Clock;
  readonly #leaders: Pick<LeaderTracker, "leader" | "hasVote">;
  readonly #raft: Pick<RaftNode, "read">;
  readonly #autopilot: Pick<AutopilotRunner, "leaves" | "missedBy">;
  readonly #rpc: MemberCalls;
  #isStopped = false;

  constructor(
    { id, ports }: Pick<NodeContext, "id" | "ports">,
    leaders: Pick<LeaderTracker, "leader" | "hasVote">,
    raft: Pick<RaftNode, "read">,
    autopilot: Pick<AutopilotRunner, "leaves" | "missedBy">,
    rpc: MemberCalls,
    patienceMs: Millis,
  ) {
    this.#id = id;
    this.#clock = ports.clock;
    this.#leaders = leaders;
    this.#raft = raft;
    this.#autopilot = autopilot;
    this.#rpc = rpc;
    this.patienceMs = patienceMs;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Asks the master to release a voter, even if another node becomes the master meanwhile. */
  async run(node: NodeId): Promise<HandedOver> {
    const clock = this.#clock;
    const giveUpAt = clock.now() + this.patienceMs;
    let silent: NodeId[] = [];
    while (!this.#isStopped && clock.now() < giveUpAt) {
      const forMs = Math.ceil(giveUpAt - clock.now());
      const released = await this.#ask({ node, forMs }, forMs + 1);
      if (released?.ok === true) return released;
      silent = released?.silent ?? silent;
      await sleep(clock, LEAVING_RETRY_MS);
    }
    return { ok: false, silent };
  }

  /**
   * Waits until a quorum would remain without a voter, which keeps its vote for now.
   *
   * @param isNeeded returns false to end the wait early.
   * @param waits called once with the blocking voters, if the wait is long.
   */
  async await(
    node: NodeId,
    isNeeded: () => boolean,
    waits: (silent: NodeId[]) => void,
  ): Promise<HandedOver> {
    const clock = this.#clock;
    const startedAt = clock.now();
    let silent: NodeId[] = [];
    let hasSaid = false;
    while (!this.#isStopped && isNeeded()) {
      if (clock.now() >= startedAt + this.patienceMs) return { ok: false, silent };
      const question = { node, forMs: LEAVING_RETRY_MS, isAsked: true };
      const answer = await this.#ask(question, LEAVING_SAY_MS);
      if (answer?.ok === true) return answer;
      silent = answer?.silent ?? silent;
      if (!hasSaid && clock.now() >= startedAt + LEAVING_SAY_MS) {
        hasSaid = true;
        waits(silent);
      }
      await sleep(clock, LEAVING_RETRY_MS);
    }
    return { ok: true };
  }

  /**
   * Asks the master whether a voter was released. The voter may have missed the commit, and a new
   * master would not send it again.
   */
  async isDone(node: NodeId): Promise<boolean> {
    return (await this.#ask({ node, forMs: 0 }, LEAVING_SAY_MS))?.ok === true;
  }

  /** Asks the master; `undefined` when there is none, or it does not answer. */
  async #ask(request: ReleaseRequest, timeoutMs: Millis): Promise<HandedOver | undefined> {
    const { leader } = this.#leaders;
    if (leader === undefined) return undefined;
    const send = (service: string, body: Json) =>
      this.#rpc.call(leader, { service, body, timeoutMs });
    return await RELEASE_SERVICE.call(request, send).catch(() => undefined);
  }

  /** On the master: serves {@linkcode RELEASE_SERVICE}. */
  async serve({ node, forMs = Infinity, isAsked }: ReleaseRequest): Promise<HandedOver> {
    const clock = this.#clock;
    const startedAt = clock.now();
    const giveUpAt = startedAt + Math.min(forMs, this.patienceMs);
    if (isAsked === true) await this.#confirmed();
    let silent: NodeId[] = [];
    while (!this.#isStopped && this.#leaders.hasVote(node)) {
      if (this.#leaders.leader !== this.#id) {
        throw new ClusterError("NOT_MASTER", "Another node is the master");
      }
      if (isAsked !== true) silent = this.#autopilot.leaves(node);
      else {
        silent = this.#autopilot.missedBy(node, startedAt);
        if (silent.length === 0) return { ok: true };
      }
      if (clock.now() >= giveUpAt) return { ok: false, silent };
      await sleep(clock, LEAVING_LOOK_MS);
    }
    return { ok: true };
  }

  /** Waits for a majority to acknowledge a round, for at most `LEAVING_LOOK_MS`. */
  #confirmed(): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel();
        resolve();
      };
      const timer = this.#clock.setTimer(LEAVING_LOOK_MS, end);
      this.#raft.read().then(end, end);
    });
  }
}
