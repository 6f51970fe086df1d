import {
  type Clock,
  ClusterError,
  isId,
  isJsonObject,
  type Json,
  LEAVING_SAY_MS,
  type Millis,
  type NodeId,
  sleep,
} from "../core/mod.ts";
import type { NodeContext } from "../part/mod.ts";
import type { MemberCalls } from "../rpc/mod.ts";
import type { AutopilotRunner } from "./autopilot_runner.ts";
import type { LeaderTracker } from "./leader_tracker.ts";
import { LEAVING_LOOK_MS, LEAVING_RETRY_MS } from "./limits.ts";
import type { RaftNode } from "./raft_node.ts";
import type { HandedOver } from "./voter_drain.ts";

/** The service by which a member has the master let a voter go that is to be removed. */
export const RELEASE_SERVICE = "muster.release";

/**
 * How a voter is taken out that is to be removed: as one that leaves, and its vote goes before it
 * does. Removed at once, it would take the majority with it when another has just fallen silent.
 */
export class Release {
  /** How long the others may take to do without a voter. */
  readonly patienceMs: Millis;
  readonly #id: NodeId;
  readonly #clock: Clock;
  readonly #leaders: Pick<LeaderTracker, "leader" | "hasVote">;
  readonly #raft: Pick<RaftNode, "read">;
  readonly #autopilot: Pick<AutopilotRunner, "leaves" | "missedBy">;
  readonly #rpc: MemberCalls;
  #isStopped = false;

  /** Releases nobody yet. */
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

  /** The node is no longer a member. */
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
   * Waits until the others could do without a voter, which keeps its vote for now.
   *
   * @param isNeeded whether anybody has to be asked.
   * @param waits told once, if that takes long: whom it waits for.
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
   * Whether the master says that a voter was let go: the voter itself may have missed the message
   * that this is committed, and the master that would have sent it again.
   */
  async isDone(node: NodeId): Promise<boolean> {
    return (await this.#ask({ node, forMs: 0 }, LEAVING_SAY_MS))?.ok === true;
  }

  /** Asks the master; `undefined` when there is none, or it does not answer. */
  async #ask(body: Json, timeoutMs: Millis): Promise<HandedOver | undefined> {
    const { leader } = this.#leaders;
    if (leader === undefined) return undefined;
    try {
      const request = { service: RELEASE_SERVICE, body, timeoutMs };
      return readAnswer(await this.#rpc.call(leader, request));
    } catch (error) {
      // An older master lets a voter go when it is gone.
      const isOlder = error instanceof ClusterError && error.code === "UNKNOWN_SERVICE";
      return isOlder ? { ok: true } : undefined;
    }
  }

  /**
   * Serves it, as the master: `{node, forMs}` lets the voter go, with `isAsked` it only says
   * whether the others could do without it.
   */
  async serve(body: Json): Promise<Json> {
    const clock = this.#clock;
    const patienceMs = this.patienceMs;
    const { node, forMs, isAsked }: Record<string, unknown> = isJsonObject(body) ? body : {};
    if (!isId(node)) throw new ClusterError("BAD_REQUEST", `"${RELEASE_SERVICE}" takes a "node"`);
    const waitMs = typeof forMs === "number" ? Math.min(forMs, patienceMs) : patienceMs;
    const startedAt = clock.now();
    const giveUpAt = startedAt + waitMs;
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

  /** Waits until a majority has acknowledged something, until the next look at most. */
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

function readAnswer(answer: Json): HandedOver {
  if (!isJsonObject(answer) || answer["ok"] === true) return { ok: true };
  const { silent } = answer;
  return { ok: false, silent: Array.isArray(silent) ? silent.filter(isId) : [] };
}
