import type { Millis, NodeId } from "../../../base/core/mod.ts";
import { ACCUSERS_MAX } from "./limits.ts";
import type { Profile } from "./profile.ts";

/**
 * The shortest suspicion, which grows with log n because gossip needs that many rounds.
 * `memberCount` is the number of live members, including this node.
 */
export function suspicionMinMs(profile: Profile, memberCount: number): Millis {
  return profile.suspicionMultiplier * Math.max(1, Math.log10(memberCount + 1)) *
    profile.probeIntervalMs;
}

/** The confirmations needed for the shortest suspicion (Lifeguard's k): two, if possible. */
export function expectedConfirmations(memberCount: number): number {
  return Math.max(0, Math.min(2, memberCount - 2));
}

/**
 * How long a suspicion lasts (Lifeguard §IV-B): `maxMs` with no confirmation, `minMs` with all that
 * are expected. The first confirmation shortens it most.
 *
 * @param confirmations the accusers other than the first.
 */
export function suspicionTimeoutMs(
  minMs: Millis,
  maxMs: Millis,
  confirmations: number,
  expected: number,
): Millis {
  if (expected < 1) return minMs;
  const share = Math.log(confirmations + 1) / Math.log(expected + 1);
  return Math.max(minMs, maxMs - (maxMs - minMs) * share);
}

/** How an accuser failed to reach a member: no reply, or a refused dial. */
export type Evidence = "silent" | "refused";

/** A suspicion of one member: its accusers, their evidence, and the time left to refute. */
export class Suspicion {
  /** The incarnation that is accused: a higher one refutes it. */
  readonly incarnation: number;
  /** How long it lasts when enough members confirm it. */
  readonly minMs: Millis;
  /** How long it lasts with no confirmation. */
  readonly maxMs: Millis;
  readonly #expected: number;
  readonly #accusers = new Map<NodeId, Evidence>();
  /** When it began, shifted by any pause of this process. */
  #startedAt: Millis;
  /** Time added to the formula's result. */
  #extraMs: Millis = 0;

  /** Starts with no accuser: see `confirm`. */
  constructor(
    now: Millis,
    incarnation: number,
    profile: Profile,
    memberCount: number,
    k?: number,
  ) {
    this.#startedAt = now;
    this.incarnation = incarnation;
    this.minMs = suspicionMinMs(profile, memberCount);
    this.maxMs = this.minMs * profile.suspicionMaxMultiplier;
    this.#expected = k ?? expectedConfirmations(memberCount);
  }

  /** Raises the extra time to `extraMs`, if that is more. */
  extend(extraMs: Millis): void {
    this.#extraMs = Math.max(this.#extraMs, extraMs);
  }

  /** Adds one member's evidence, and returns whether it is new. */
  confirm(observer: NodeId, evidence: Evidence): boolean {
    const known = this.#accusers.get(observer);
    if (known === "refused" || known === evidence) return false;
    if (known === undefined && this.#accusers.size >= ACCUSERS_MAX) return false;
    this.#accusers.set(observer, evidence);
    return true;
  }

  /** The members that failed to reach the suspect. */
  get accusers(): NodeId[] {
    return [...this.#accusers.keys()];
  }

  /** The accusers whose dials were refused. */
  get refused(): NodeId[] {
    return this.accusers.filter((id) => this.#accusers.get(id) === "refused");
  }

  /** Whether further confirmations change nothing. */
  get isSettled(): boolean {
    return this.#accusers.size > this.#expected;
  }

  /** How long the suspect has to refute, with the confirmations so far. */
  get timeoutMs(): Millis {
    const confirmations = Math.min(this.#expected, Math.max(0, this.#accusers.size - 1));
    return this.#extraMs +
      suspicionTimeoutMs(this.minMs, this.maxMs, confirmations, this.#expected);
  }

  /** When the suspect is declared dead. */
  get deadline(): Millis {
    return this.#startedAt + this.timeoutMs;
  }

  /** Extends the deadline by a pause of this process, which could receive no refutation. */
  shift(lateness: Millis): void {
    this.#startedAt += lateness;
  }
}
