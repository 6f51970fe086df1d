/**
 * The rules for joining a cluster, as a pure machine. `join.ts` runs it.
 *
 * A joining node asks all its addresses in rounds. After each round, the machine gives a verdict:
 *
 *     beginRound ──► ask every address ──► endRound ─┬─► joined     a member admitted this node
 *         ▲                                          ├─► refused    a member never will
 *         │                                          ├─► forbidden  it may not dial an address
 *         │                                          ├─► nobody     there is no cluster to join
 *         │                                          ├─► too-late   there may be one, but not in time
 *         └──────────────── pause ◄──────────────────┴── again
 *
 * `nobody` lets a node with `--makeMasterOnError` create a cluster, so a wrong one would make a
 * second master. It is never given while a member might exist unseen: while an address may not be
 * dialled, DNS fails, or a busy address still has time. If several would-be founders find only each
 * other, only the one with the smallest id gets it.
 *
 * @module
 */
import {
  backoffMs,
  type ClusterError,
  DIAL_MS,
  formatAddress,
  isId,
  JOIN_MS,
  type Millis,
  type NodeId,
} from "../../base/core/mod.ts";
import type { ResolvedAddress } from "../../base/transport/mod.ts";
import { JOIN_BACK_OFF_MS, JOIN_BUSY_MS, JOIN_ROUNDS } from "./limits.ts";

/** What the caller does if the node is not admitted: fail, create a cluster, or retry later. */
export type Otherwise = "fail" | "found" | "ask-again";

/** The outcome of a join at one address. */
export type JoinAnswer =
  | { outcome: "joined"; through: string }
  /**
   * No other node answered. `isCertain`: a quick retry would not change that. `isBusy`: the
   * connection was accepted but silent, or the name does not resolve yet.
   */
  | { outcome: "no-answer"; reason: string; isCertain: boolean; isBusy?: true }
  /** This process lacks permission to dial it, so a cluster may be there. */
  | { outcome: "not-asked"; reason: string }
  /** A node is there that may admit this one later. */
  | { outcome: "not-yet"; reason: string; joining?: Joining }
  /** The cluster refused permanently. */
  | { outcome: "refused"; error: ClusterError };

/** A node that refused because it is still joining. */
export interface Joining {
  node: unknown;
  /** Whether it will create a cluster if it finds none. */
  founds: boolean;
}

/** How to run one round. */
export interface Round {
  /** Whom to ask. The answers must come in this order. */
  readonly addresses: readonly ResolvedAddress[];
  /** The timeout of the whole round. */
  readonly withinMs: Millis;
  /** The timeout for each dial, and again for its request. */
  readonly patienceMs: Millis;
  /** The previous round's answers; none if the addresses are new. */
  readonly before: readonly JoinAnswer[];
}

/** What follows a round. `busy` is set the first time that a busy address extends the deadline. */
export type Verdict =
  | { type: "joined" | "forbidden" | "nobody" | "too-late" }
  | { type: "refused"; error: ClusterError }
  | { type: "again"; pauseMs: Millis; busy?: { at: number; leftMs: Millis } };

/** The time that a join has in each stage, from its start. The stages follow in this order. */
const DEADLINE_MS = {
  normal: JOIN_MS,
  /** An address has accepted the connection but is silent, as a member on a busy machine is. */
  busy: JOIN_BUSY_MS,
  /** The founder with the smallest id has waited just as long, and needs time to found. */
  "awaiting-founder": JOIN_BUSY_MS + JOIN_MS,
} as const;

/** Decides how long a node tries to join, and what it concludes. */
export class JoinMachine {
  readonly #self: NodeId;
  readonly #otherwise: Otherwise;
  readonly #begunAt: Millis;
  #stage: keyof typeof DEADLINE_MS = "normal";
  /** The timeout of the next round's dials. It grows while an address is busy. */
  #patienceMs: Millis = DIAL_MS;
  /** The rounds that have ended, and those of them in which nothing listened anywhere. */
  readonly #rounds = { ended: 0, empty: 0 };
  /** The latest round. `answers[i]` is from `addresses[i]`. */
  #latest: { addresses: readonly ResolvedAddress[]; answers: readonly JoinAnswer[] };

  /** Begins a join through the addresses that the user gave. */
  constructor(
    self: NodeId,
    addresses: readonly ResolvedAddress[],
    otherwise: Otherwise,
    now: Millis,
  ) {
    this.#self = self;
    this.#otherwise = otherwise;
    this.#begunAt = now;
    this.#latest = { addresses, answers: [] };
  }

  /** Plans a round over what the addresses resolve to now. New ones get a full `JOIN_MS`. */
  beginRound(resolved: readonly ResolvedAddress[], now: Millis): Round {
    const isNew = keyOf(resolved) !== keyOf(this.#latest.addresses);
    if (isNew) this.#latest = { addresses: resolved, answers: [] };
    const { addresses, answers: before } = this.#latest;
    const withinMs = Math.max(this.#leftMs(now), isNew ? JOIN_MS : 1);
    return { addresses, withinMs, patienceMs: this.#patienceMs, before };
  }

  /** Judges the answers of a round. */
  endRound(answers: readonly JoinAnswer[], now: Millis): Verdict {
    this.#latest = { ...this.#latest, answers };
    const decided = decidedBy(answers);
    if (decided !== undefined) return decided;

    const busyAt = answers.findIndex(isBusy);
    const isNewlyBusy = busyAt >= 0 && this.#stage === "normal";
    this.#record(answers);
    const isLate = this.#leftMs(now) <= 0;
    const ending = answers.some(isNotYet) ? this.#withCompany(isLate) : this.#alone(isLate);
    if (ending !== undefined) return { type: ending };

    if (isLate) this.#stage = "awaiting-founder";
    const leftMs = Math.max(1, this.#leftMs(now));
    const backoff = backoffMs(JOIN_BACK_OFF_MS, 8 * JOIN_BACK_OFF_MS, this.#rounds.ended - 1);
    const pauseMs = Math.min(backoff, leftMs);
    return { type: "again", pauseMs, ...isNewlyBusy && { busy: { at: busyAt, leftMs } } };
  }

  /** Counts the round, and gives a busy address more time. */
  #record(answers: readonly JoinAnswer[]): void {
    this.#rounds.ended++;
    if (answers.every(isCertainlyEmpty)) this.#rounds.empty++;
    if (!answers.some(isBusy)) return;
    if (this.#stage === "normal") this.#stage = "busy";
    // Would-be founders choose among themselves between rounds, so their rounds stay short.
    const isChoosing = this.#otherwise === "found" && answers.some(isNotYet);
    this.#patienceMs = isChoosing ? DIAL_MS : Math.min(JOIN_MS, this.#patienceMs * 2);
  }

  /** No node has answered. Returns how the join ends, if it does. */
  #alone(isLate: boolean): Ending | undefined {
    if (this.#isForbidden) return "forbidden";
    if (isLate && this.#isBlindFounder) return "too-late";
    const isEmpty = this.#rounds.empty >= JOIN_ROUNDS &&
      this.#latest.answers.every(isCertainlyEmpty);
    return isLate || isEmpty || this.#mayMoveOn(isLate) ? "nobody" : undefined;
  }

  /** Some node has answered "not yet". Returns how the join ends, if it does. */
  #withCompany(isLate: boolean): Ending | undefined {
    if (isLate && this.#isBlindFounder) return "too-late";
    const goesFirst = this.#rounds.ended > JOIN_ROUNDS &&
      this.#latest.answers.every((answer) => givesWay(answer, this.#self));
    if (goesFirst && this.#mayMoveOn(isLate)) return this.#isForbidden ? "forbidden" : "nobody";
    const mayAwaitFounder = this.#otherwise === "found" && this.#stage === "busy";
    return isLate && !mayAwaitFounder ? "too-late" : undefined;
  }

  /** Whether the caller has a next step. A founder first waits for busy addresses. */
  #mayMoveOn(isLate: boolean): boolean {
    if (this.#otherwise === "found") return isLate || !this.#latest.answers.some(isBusy);
    return this.#otherwise === "ask-again";
  }

  /** A node that only joins needs one address that it may dial. Any other needs all of them. */
  get #isForbidden(): boolean {
    const { answers } = this.#latest;
    const forbidden = answers.filter(({ outcome }) => outcome === "not-asked").length;
    return forbidden > 0 && (this.#otherwise !== "fail" || forbidden === answers.length);
  }

  /** Whether this node would create a cluster while failing DNS may hide one. */
  get #isBlindFounder(): boolean {
    return this.#otherwise === "found" &&
      this.#latest.addresses.some(({ unresolved }) => unresolved === "failed");
  }

  #leftMs(now: Millis): Millis {
    return this.#begunAt + DEADLINE_MS[this.#stage] - now;
  }
}

type Ending = "forbidden" | "nobody" | "too-late";

/** The verdict if a member has given a final answer. */
function decidedBy(answers: readonly JoinAnswer[]): Verdict | undefined {
  if (answers.some(({ outcome }) => outcome === "joined")) return { type: "joined" };
  const refusal = answers.find((answer) => answer.outcome === "refused");
  return refusal && { type: "refused", error: refusal.error };
}

function isNotYet({ outcome }: JoinAnswer): boolean {
  return outcome === "not-yet";
}

function isBusy(answer: JoinAnswer): boolean {
  return answer.outcome === "no-answer" && answer.isBusy === true;
}

function isCertainlyEmpty(answer: JoinAnswer): boolean {
  return answer.outcome === "not-asked" || (answer.outcome === "no-answer" && answer.isCertain);
}

/** Whether the replying node will not create a cluster before this one does. */
function givesWay(answer: JoinAnswer, self: NodeId): boolean {
  if (answer.outcome !== "not-yet") return true;
  const { joining } = answer;
  return joining !== undefined && (!joining.founds || (isId(joining.node) && joining.node > self));
}

/** Equal for the same addresses in any order, since DNS rotates them. */
function keyOf(addresses: readonly ResolvedAddress[]): string {
  return addresses.map((each) => `${formatAddress(each)} ${each.unresolved}`).sort().join();
}
