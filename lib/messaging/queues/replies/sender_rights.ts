import { ClusterError, type Json, type NodeId } from "../../../base/core/mod.ts";
import { object, string } from "../../../base/core/shapes/mod.ts";
import type { MembershipService } from "../../../cluster/membership/mod.ts";
import { isLive } from "../../../cluster/membership/swim/mod.ts";
import type { Rpc, SystemServices } from "../../../base/rpc/mod.ts";

/** The system service that tells whether a principal may enqueue, as far as that member knows. */
const SENDER_SERVICE = "muster.queue-sender";
/** How long a silent member is waited for, which may delay a commit. */
const ANSWER_MS = 2_000;
const QUESTION = object({ principal: string, queue: string });

/**
 * Finds out whether a job's sender may enqueue. Only replicas know a client's rights, and only the
 * members that run a program know that program's.
 */
export class SenderRights {
  /** What other members call. */
  readonly services: SystemServices = {
    [SENDER_SERVICE]: {
      from: "member",
      serve: (body) => {
        QUESTION(body, SENDER_SERVICE);
        const { principal, queue } = body as { principal: string; queue: string };
        return this.#allowsHere(principal, queue);
      },
    },
  };
  readonly #membership: MembershipService;
  readonly #rpc: Rpc;
  /** The member that confirmed a right last, which is asked before all the others. */
  #informant: NodeId | undefined;

  /** Sends nothing yet. */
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
    const live = this.#membership.members().filter(({ state }) => isLive(state)).map(({ id }) =>
      id
    );
    const question = { principal, queue };
    const informant = await this.#ask(live.filter((id) => id === this.#informant), question) ??
      await this.#ask(live, question);
    this.#informant = informant ?? this.#informant;
    return informant !== undefined;
  }

  #allowsHere(principal: string, queue: string): boolean {
    return this.#rpc.registry.allows(principal, { action: "enqueue", name: queue });
  }

  /** The first of these members that says yes. */
  #ask(members: readonly NodeId[], body: Json): Promise<NodeId | undefined> {
    return Promise.any(members.map(async (member) => {
      const request = { service: SENDER_SERVICE, body, timeoutMs: ANSWER_MS };
      const answer = await this.#rpc.client.call(member, request);
      return answer === true ? member : Promise.reject();
    })).catch(() => undefined);
  }
}
