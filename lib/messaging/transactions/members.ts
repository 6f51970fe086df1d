import {
  type Clock,
  ClusterError,
  messageOf,
  type Millis,
  type NodeId,
  RESERVED_TAG_PREFIX,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { JobDatabase } from "../queues/protocol/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { Enlistment, FinishResult } from "./coordinator/mod.ts";
import {
  type Enlisted,
  type HostRequest,
  type MemberOp,
  type MemberReply,
  type MemberRequest,
  TX_MEMBER,
} from "./envelopes.ts";
import {
  type Decision,
  HEDGE_MS,
  type PreparedBranch,
  programIn,
  STAND_IN_MS,
  TX_STEP_MS,
} from "./protocol/mod.ts";

/** The tag that lists the resources whose branches a member can finish. */
export const RESOURCES_TAG: string = `${RESERVED_TAG_PREFIX}resources`;

/** The result for a branch of hooks that a participant has finished. */
export const CONFIRMED: FinishResult = { status: "done", detail: "confirmed" };

/** The result for a hook's error, if that reports that its store has lost the branch. */
export function lossIn(error: unknown): FinishResult | undefined {
  if (ClusterError.from(error).code !== "TX_UNKNOWN") return undefined;
  return { status: "missing", detail: messageOf(error) };
}

/** An enlistment that is still being logged. */
export interface EarlyEnlistment {
  /** The result, unless the master changes. */
  readonly expected: Enlisted;
  /** This master's reply. */
  readonly stored: Promise<Enlisted | null>;
}

/** Enlists without waiting for the log, if this node is the master and can predict the result. */
export type EnlistEarly = (
  request: Extract<HostRequest, { op: "enlist" }>,
) => EarlyEnlistment | undefined;

/** The members, as the master uses them in transactions. */
export class Members {
  readonly #self: NodeId;
  readonly #membership: MembershipService;
  readonly #rpc: MemberCalls;
  readonly #clock: Clock;
  /** By resource, the member that last answered when the first one did not. */
  readonly #standIns = new Map<string, { node: NodeId; until: Millis }>();
  #finishers: Map<string, NodeId[]> | undefined;

  /** Follows the member list. */
  constructor(self: NodeId, membership: MembershipService, rpc: MemberCalls, clock: Clock) {
    this.#clock = clock;
    this.#self = self;
    this.#membership = membership;
    this.#rpc = rpc;
    membership.onChange.subscribe(() => this.#finishers = undefined);
  }

  /** The members that have each resource, this one first. */
  get finishers(): ReadonlyMap<string, NodeId[]> {
    if (this.#finishers !== undefined) return this.#finishers;
    const finishers = new Map<string, NodeId[]>();
    for (const { id, state, tags } of this.#membership.members()) {
      if (state !== "alive" && state !== "suspect") continue;
      for (const resource of tags[RESOURCES_TAG]?.split(",") ?? []) {
        const others = finishers.get(resource) ?? [];
        finishers.set(resource, id === this.#self ? [id, ...others] : [...others, id]);
      }
    }
    return this.#finishers = finishers;
  }

  /** A member's name, or its id once it is forgotten. */
  nameOf(node: NodeId): string {
    return this.#membership.record(node)?.name ?? node;
  }

  /** Sends a request to a member. */
  ask<Op extends MemberOp>(
    node: NodeId,
    request: MemberRequest & { op: Op },
    timeoutMs: Millis = TX_STEP_MS,
  ): Promise<MemberReply<Op>> {
    return TX_MEMBER.call(
      request,
      (service, body) => this.#rpc.call(node, { service, body, timeoutMs }),
    );
  }

  /**
   * Asks the members that have a resource in turn, until a reply `isFinal`. A slow one is not
   * awaited alone, since it may have lost its link to the database. Every request may be repeated.
   */
  async askFinisher<Op extends MemberOp>(
    request: Extract<MemberRequest, { resource: string }> & { op: Op },
    isFinal: (reply: MemberReply<Op>) => boolean = () => true,
  ): Promise<MemberReply<Op>> {
    type Reply = MemberReply<Op>;
    const { resource } = request;
    const nodes = this.#candidates(resource);
    if (nodes.length === 1) {
      const node = nodes[0] as NodeId;
      return await this.ask<Op>(node, request).catch((error) => {
        throw new ClusterError("UNAVAILABLE", this.#failureOn(node, error));
      });
    }
    const replies: Reply[] = [];
    const failures: string[] = [];
    const final = Promise.withResolvers<{ node: NodeId; reply: Reply }>();
    const attempts: Promise<void>[] = [];
    for (const node of nodes) {
      const attempt = this.ask<Op>(node, request).then((reply) => {
        if (isFinal(reply)) final.resolve({ node, reply });
        else replies.push(reply);
      }, (error) => void failures.push(this.#failureOn(node, error)));
      const isLast = attempts.push(attempt) === nodes.length;
      const hedge = Promise.withResolvers<void>();
      const timer = isLast ? undefined : this.#clock.setTimer(HEDGE_MS, hedge.resolve);
      const ended = isLast ? Promise.all(attempts).then(() => {}) : attempt;
      const winner = await Promise.race([final.promise, ended, hedge.promise]);
      timer?.cancel();
      if (winner === undefined) continue;
      if (winner.node !== nodes[0]) {
        this.#standIns.set(resource, { node: winner.node, until: this.#clock.now() + STAND_IN_MS });
      }
      return winner.reply;
    }
    if (replies.length > 0) return replies[0] as Reply;
    throw new ClusterError(
      "UNAVAILABLE",
      failures[0] ?? `no running member has the resource "${resource}": start one with --resources`,
    );
  }

  /** Reaches the database of one-phase jobs. */
  jobDatabase(resource: string): JobDatabase {
    return {
      committed: (request) => this.askFinisher({ op: "jobs-committed", resource, ...request }),
      fence: (request) => this.askFinisher({ op: "jobs-fence", resource, ...request }),
      recover: (request) => this.askFinisher({ op: "jobs-recover", resource, ...request }),
      prune: (request) => this.askFinisher({ op: "jobs-prune", resource, ...request }),
    };
  }

  /** Whether a database shows a branch as prepared. Hooks cannot be asked. */
  async isPrepared({ gid, resource }: PreparedBranch): Promise<boolean> {
    return resource !== null &&
      await this.askFinisher({ op: "verify", gid, resource }).then(() => true, () => false);
  }

  /** Tries once to finish a branch, which `participant` has prepared. */
  async finish(
    { gid, resource }: PreparedBranch,
    decision: Decision,
    participant: Enlistment | undefined,
  ): Promise<FinishResult> {
    if (resource !== null) {
      const request = { op: "finish", gid, resource, decision } as const;
      return await this.askFinisher(request, ({ status }) => status !== "missing");
    }
    if (participant === undefined) return { status: "retry", detail: "its participant is down" };
    const service = participant.isLocal ? participant.services[0] : undefined;
    const program = programIn(participant.nonce);
    try {
      await this.ask(participant.node, { op: "tell", gid, decision, service, program });
      return CONFIRMED;
    } catch (error) {
      const loss = lossIn(error);
      if (loss === undefined) throw error;
      return loss;
    }
  }

  #failureOn(node: NodeId, error: unknown): string {
    return `${messageOf(error)} (on ${this.nameOf(node)})`;
  }

  #candidates(resource: string): readonly NodeId[] {
    if (!this.finishers.has(resource)) this.#finishers = undefined;
    const nodes = this.finishers.get(resource) ?? [];
    const standIn = this.#standIns.get(resource);
    if (standIn === undefined || standIn.until <= this.#clock.now()) return nodes;
    return nodes.toSorted((a, b) => Number(b === standIn.node) - Number(a === standIn.node));
  }
}
