import type { Leadership } from "../consensus/mod.ts";
import {
  type Clock,
  ClusterError,
  type Json,
  LEADER_WAIT_MS,
  type Millis,
  type NodeId,
  Signal,
  sleep,
  type Timer,
} from "../../base/core/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import { type MemberCalls, type OutgoingRequest, relayedTo } from "../../base/rpc/mod.ts";
import { DIRECT_HEAD_START_MS, PATH_SILENCE_MS, RELAY_REVIEW_MS, RELAYS_PROBED } from "./limits.ts";

/** Errors that do not prove that the leader received a call. */
const NO_ANSWER: ReadonlySet<string> = new Set([
  "UNREACHABLE",
  "TIMEOUT",
  "CANCELLED",
  "SHUTTING_DOWN",
]);

/**
 * Calls the leader directly, or through another member while only the direct path is broken.
 *
 * When calls go unanswered, a small probe races over the direct path and a few relays, and the
 * winner carries the following calls. The calls themselves are not duplicated, since a leader that
 * is merely busy would get busier.
 */
export class LeaderPath implements MemberCalls {
  /** Calls now go through a new relay: those in flight may never be answered. */
  readonly onDetour: Signal = new Signal();
  readonly #self: NodeId;
  readonly #clock: Clock;
  readonly #rpc: MemberCalls;
  readonly #consensus: Pick<Leadership, "leader" | "view">;
  readonly #membership: Pick<MembershipService, "members" | "isSecured">;
  #detour: { leader: NodeId; relay: NodeId; reviewAt: Millis } | undefined;
  /** When the first call since the leader's last answer was sent. */
  #silentSince: Millis | undefined;
  #timer: Timer | undefined;
  #probing: AbortController | undefined;
  #isStopped = false;

  /** Starts with the direct path. */
  constructor(
    self: NodeId,
    clock: Clock,
    rpc: MemberCalls,
    consensus: Pick<Leadership, "leader" | "view">,
    membership: Pick<MembershipService, "members" | "isSecured">,
  ) {
    this.#self = self;
    this.#clock = clock;
    this.#rpc = rpc;
    this.#consensus = consensus;
    this.#membership = membership;
  }

  /** Calls a system service. Members other than the leader are always called directly. */
  call(member: NodeId, request: OutgoingRequest): Promise<Json> {
    if (member === this.#self || member !== this.#consensus.view.leader || this.#isStopped) {
      return this.#rpc.call(member, request);
    }
    const detour = this.#detour?.leader === member ? this.#detour : undefined;
    if (detour !== undefined && this.#clock.now() >= detour.reviewAt) void this.#probe();
    this.#silentSince ??= this.#clock.now();
    this.#timer ??= this.#clock.setTimer(PATH_SILENCE_MS, this.#checkSilence);
    const answer = detour === undefined
      ? this.#rpc.call(member, request)
      : this.#rpc.call(detour.relay, relayedTo(member, request));
    answer.then(this.#answered, this.#failed);
    return answer;
  }

  /** Stops probing. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#probing?.abort();
  }

  readonly #answered = (): void => {
    this.#silentSince = undefined;
  };

  readonly #failed = (error: unknown): void => {
    if (error instanceof ClusterError && !NO_ANSWER.has(error.code)) this.#answered();
  };

  readonly #checkSilence = (): void => {
    this.#timer = undefined;
    if (this.#silentSince === undefined) return;
    const leftMs = this.#silentSince + PATH_SILENCE_MS - this.#clock.now();
    if (leftMs >= 1) this.#timer = this.#clock.setTimer(leftMs, this.#checkSilence);
    else void this.#probe();
  };

  async #probe(): Promise<void> {
    const { leader } = this.#consensus;
    if (leader === undefined || leader === this.#self || this.#probing !== undefined) return;
    this.#silentSince = undefined;
    const { signal } = this.#probing = new AbortController();
    const ping = { service: "muster.rtt", body: { to: leader }, timeoutMs: LEADER_WAIT_MS, signal };
    const through = (relay: NodeId) =>
      this.#rpc.call(relay, relayedTo(leader, ping)).then(() => relay);
    const relay = await Promise.any([
      this.#rpc.call(leader, ping).then(() => undefined),
      sleep(this.#clock, DIRECT_HEAD_START_MS, signal)
        .then(() => signal.aborted ? undefined : Promise.any(this.#relays(leader).map(through))),
    ]).catch(() => undefined);
    this.#probing.abort();
    this.#probing = undefined;
    const before = this.#detour;
    const reviewAt = this.#clock.now() + RELAY_REVIEW_MS;
    this.#detour = relay === undefined ? undefined : { leader, relay, reviewAt };
    if (relay === undefined || (before?.relay === relay && before.leader === leader)) return;
    this.onDetour.emit();
  }

  /** A relay reads requests and could forge answers, so a secured cluster uses replicas only. */
  #relays(leader: NodeId): NodeId[] {
    const { voters, learners } = this.#consensus.view;
    const isReplica = (id: NodeId) => voters.includes(id) || learners.includes(id);
    return this.#membership.members()
      .filter(({ isSelf, state, isOutOfReach }) => !isSelf && state === "alive" && !isOutOfReach)
      .map(({ id }) => id)
      .filter((id) => id !== leader && (isReplica(id) || !this.#membership.isSecured))
      .sort((a, b) => Number(isReplica(b)) - Number(isReplica(a)))
      .slice(0, RELAYS_PROBED);
  }
}
