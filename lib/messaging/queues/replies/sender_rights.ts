import { ClusterError, type NodeId } from "../../../base/core/mod.ts";
import {
  object,
  reply,
  type RequestOf,
  singleService,
  string,
} from "../../../base/core/shapes/mod.ts";
import type { MembershipService } from "../../../cluster/membership/mod.ts";
import { isLive } from "../../../cluster/membership/swim/mod.ts";
import type { Rpc, SystemServices } from "../../../base/rpc/mod.ts";

/** The service by which a member says whether a principal (a client or program) may enqueue. */
const SENDER = singleService("muster.queue-sender", { from: "member" }, {
  request: object({ principal: string, queue: string }),
  reply: reply<boolean>(),
});
/** Milliseconds to wait for a member's answer. A transaction's commit may be delayed that long. */
const ANSWER_MS = 2_000;

/**
 * Checks that a job's sender may enqueue into the reply queue that it names. Otherwise a sender
 * could use replies to write to any queue.
 *
 * Other members may have to be asked. Only those that replicate the state know a client's rights,
 * and only those that run a program know that program's.
 */
export class SenderRights {
  /** What other members call. */
  readonly services: SystemServices = SENDER.offer(({ principal, queue }) =>
    this.#allowsHere(principal, queue)
  );
  readonly #membership: MembershipService;
  readonly #rpc: Rpc;
  /** The member that confirmed a right last, which is asked before all the others. */
  #lastConfirmer: NodeId | undefined;

  /** Members are asked only when a right cannot be confirmed on this node. */
  constructor(membership: MembershipService, rpc: Rpc) {
    this.#membership = membership;
    this.#rpc = rpc;
  }

  /** Throws `FORBIDDEN` unless a member confirms the right. */
  async check(principal: string, queue: string): Promise<void> {
    if (await this.allows(principal, queue)) return;
    throw new ClusterError(
      "FORBIDDEN",
      `The message names the queue "${queue}", but its sender ${principal} lacks the right ` +
        `enqueue:${queue}, has expired, or is a program that is not running`,
    );
  }

  /** Whether a member confirms the right. */
  async allows(principal: string, queue: string): Promise<boolean> {
    if (this.#allowsHere(principal, queue)) return true;
    const members = this.#membership.members();
    const live = members.filter(({ state }) => isLive(state)).map(({ id }) => id);
    const question = { principal, queue };
    const confirmer = await this.#ask(live.filter((id) => id === this.#lastConfirmer), question) ??
      await this.#ask(live, question);
    this.#lastConfirmer = confirmer ?? this.#lastConfirmer;
    return confirmer !== undefined;
  }

  #allowsHere(principal: string, queue: string): boolean {
    return this.#rpc.registry.allows(principal, { action: "enqueue", name: queue });
  }

  /** The first of these members that says yes. */
  #ask(
    members: readonly NodeId[],
    question: RequestOf<typeof SENDER>,
  ): Promise<NodeId | undefined> {
    return Promise.any(members.map(async (member) => {
      const answer = await SENDER.call(
        question,
        (service, body) => this.#rpc.client.call(member, { service, body, timeoutMs: ANSWER_MS }),
      );
      return answer === true ? member : Promise.reject();
    })).catch(() => undefined);
  }
}
