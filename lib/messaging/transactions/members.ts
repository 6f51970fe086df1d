import {
  type Clock,
  ClusterError,
  type Json,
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
  type Decision,
  HEDGE_MS,
  type PreparedBranch,
  programIn,
  STAND_IN_MS,
  TX_STEP_MS,
} from "./protocol/mod.ts";

/** The system service that takes a {@linkcode MemberRequest}. */
export const MEMBER_SERVICE = "muster.tx-member";
/** The tag that lists the resources whose branches a member can finish. */
export const RESOURCES_TAG: string = `${RESERVED_TAG_PREFIX}resources`;

/** The result for a branch of hooks that a participant has finished. */
export const CONFIRMED: FinishResult = { status: "done", detail: "confirmed" };

/** The result for a hook's error, if that reports that its store has lost the branch. */
export function lossIn(error: unknown): FinishResult | undefined {
  if (ClusterError.from(error).code !== "TX_UNKNOWN") return undefined;
  return { status: "missing", detail: messageOf(error) };
}

/** What the master asks of a member that hosts a participant or has a resource. */
export type MemberRequest =
  | { op: "prepare"; gid: string }
  /** Takes the place of `prepare` for a branch of job operations, and returns those. */
  | { op: "staged"; gid: string }
  | { op: "tell"; gid: string; decision: Decision } & StandIn
  | { op: "verify" | "committed"; gid: string; resource: string }
  | { op: "finish"; gid: string; resource: string; decision: Decision }
  | { op: "jobs-fingerprint"; resource: string }
  | JobRequest;

/** Who may finish the branch of a lost participant. */
export interface StandIn {
  /** Any local participant of this service. */
  readonly service?: string | undefined;
  /** Any worker of this program. */
  readonly program?: string | undefined;
}

/** A method of `JobDatabase`, for a member that has the resource. */
export type JobRequest =
  & { resource: string }
  & (
    | { op: "jobs-committed" | "jobs-recover"; jobs: string[] }
    | { op: "jobs-fence"; job: string; token: string }
    | { op: "jobs-prune"; epochs: string[]; ageMs: Millis }
  );

/** What a member asks of the master on its own behalf. */
export type HostRequest =
  /** Finds the participant that has a service, and enlists this one if there is none. */
  | {
    op: "enlist";
    id: string;
    secret: string;
    service: string;
    participant: Enlistment | undefined;
  }
  /** Asks what to do with branches. Only `isPrepared` ones are recorded as in doubt. */
  | { op: "judge"; branches: PreparedBranch[]; isPrepared: boolean }
  /** A participant of those services has finished a branch of its own hooks. */
  | { op: "confirm"; gid: string; services: readonly string[] }
  /** Asks which branches a worker of that program should commit and abort in its store. */
  | { op: "recover"; program: string } & StoreReport
  /** Replaces the list of a resource's sessions that outlive their aborted transactions. */
  | { op: "lingering"; resource: string; sessions: Lingering[] }
  /** Asks which one-phase jobs have committed in a resource that this member lacks. */
  | { op: "jobs-committed"; resource: string; jobs: string[] }
  /** Asks for the fingerprint of such a resource. */
  | { op: "jobs-fingerprint"; resource: string }
  /** Asks which of these markers may be deleted. */
  | { op: "obsolete"; gids: string[] };

/** What a worker has found in a store that the workers on other members share. */
export interface StoreReport {
  /** The store's name, as in the votes. */
  readonly store: string;
  /** The branches that are prepared there. */
  readonly prepared: readonly string[];
  /** The branches that are still at work there, and hold locks. */
  readonly open: readonly string[];
  /** The branches that it has finished since its last report. */
  readonly finished: readonly string[];
}

/** A database session that a node could not end. */
export interface Lingering {
  /** Its branch. */
  readonly gid: string;
  /** Why, and what an operator can do. */
  readonly detail: string;
}

/** The reply to `enlist`: the participant that has the service, which may be an earlier one. */
export interface Enlisted extends Pick<Enlistment, "node" | "nonce"> {
  /** Its number. */
  readonly participant: number;
  /** The time left until the transaction times out. */
  readonly leftMs: Millis;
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

/** Sends a request to the master, and repeats it across failovers. */
export type AskMaster = <Reply>(request: HostRequest) => Promise<Reply>;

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
  ask(node: NodeId, request: MemberRequest, timeoutMs: Millis = TX_STEP_MS): Promise<Json> {
    return this.#rpc.call(node, { service: MEMBER_SERVICE, body: request as Json, timeoutMs });
  }

  /**
   * Asks the members that have a resource in turn, until a reply `isFinal`. A slow one is not
   * awaited alone, since it may have lost its link to the database. Every request may be repeated.
   */
  async askFinisher<Reply>(
    request: Extract<MemberRequest, { resource: string }>,
    isFinal: (reply: Reply) => boolean = () => true,
  ): Promise<Reply> {
    const { resource } = request;
    const nodes = this.#candidates(resource);
    if (nodes.length === 1) {
      const node = nodes[0] as NodeId;
      return await this.ask(node, request).catch((error) => {
        throw new ClusterError("UNAVAILABLE", this.#failureOn(node, error));
      }) as Reply;
    }
    const replies: Reply[] = [];
    const failures: string[] = [];
    const final = Promise.withResolvers<{ node: NodeId; reply: Reply }>();
    const attempts: Promise<void>[] = [];
    for (const node of nodes) {
      const attempt = (this.ask(node, request) as Promise<Reply>).then((reply) => {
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
      return await this.askFinisher<FinishResult>(request, ({ status }) => status !== "missing");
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
