import { cpuUsage } from "node:process";
import { type Millis, tally } from "../../core/mod.ts";
import { TimeBudget } from "../read_scheduler.ts";
import {
  HANDSHAKE_BURST_MS,
  HANDSHAKE_PERCENT,
  HANDSHAKE_PIECE_MS,
  HANDSHAKES_AT_ONCE,
  HANDSHAKES_FOR_MEMBERS,
  HANDSHAKES_PER_ADDRESS,
} from "./limits.ts";

/**
 * Limits the incoming handshakes in progress. Accepting never pauses, since members share the
 * backlog; excess connections from others are closed before any cryptography.
 */
export class Handshakes {
  readonly #ofHost = new Map<string, number>();
  /** Abort functions of the non-member handshakes that wait for their peer, longest wait first. */
  readonly #silent = new Set<() => void>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /**
   * Admits a handshake, which counts until `ended`. When full, it evicts the longest-silent
   * non-member, so that a few silent hosts cannot lock everyone out.
   */
  begin(host: string, isMember: boolean): boolean {
    const most = HANDSHAKES_AT_ONCE - (isMember ? 0 : HANDSHAKES_FOR_MEMBERS);
    const ofHost = this.#ofHost.get(host) ?? 0;
    if (!isMember && ofHost >= HANDSHAKES_PER_ADDRESS) return false;
    const [endLongest] = this.#silent;
    if (this.#count >= most) endLongest?.();
    if (this.#count >= most) return false;
    this.#count++;
    this.#ofHost.set(host, ofHost + 1);
    return true;
  }

  /** Marks a non-member handshake as waiting for its peer. `end` aborts it. */
  waitFor(end: () => void): void {
    this.#silent.add(end);
  }

  /** Unmarks it: the peer has sent data, or the handshake has ended. */
  heard(end: () => void): void {
    this.#silent.delete(end);
  }

  /** Releases a slot. */
  ended(host: string): void {
    this.#count--;
    tally(this.#ofHost, host, -1);
  }
}

/**
 * Throttles the handshakes of non-members: one read per event loop turn, round-robin by host,
 * within a shared CPU budget. A handshake with 200 certificates takes 20 times as long as one
 * without.
 *
 * Excess handshakes wait instead of failing, since many clients may share one address.
 */
export class HandshakeThrottle {
  /** Waiters by host, in round-robin order. */
  readonly #waiting = new Map<string, (() => void)[]>();
  readonly #budget = new TimeBudget(HANDSHAKE_PERCENT / 100, HANDSHAKE_BURST_MS);
  #isTaken = false;
  /** When the next may run, by `performance.now()`. */
  #readyAt: Millis = 0;

  /** Resolves when it is that host's turn. */
  wait(host: string): Promise<void> {
    return new Promise((resolve) => {
      const waiting = this.#waiting.get(host);
      if (waiting === undefined) this.#waiting.set(host, [resolve]);
      else waiting.push(resolve);
      this.#next();
    });
  }

  #next(): void {
    if (this.#isTaken || this.#waiting.size === 0) return;
    this.#isTaken = true;
    const leftMs = this.#readyAt - performance.now();
    if (leftMs > 0) setTimeout(() => this.#go(), leftMs);
    else this.#go();
  }

  #go(): void {
    for (const [host, waiting] of this.#waiting) {
      const goOn = waiting.shift();
      this.#waiting.delete(host);
      if (waiting.length > 0) this.#waiting.set(host, waiting);
      goOn?.();
      break;
    }
    // TLS processes the data before the next turn. Measure CPU time, because wall time is much
    // longer on a busy machine.
    const before = cpuUsage();
    setImmediate(() => {
      const { user, system } = cpuUsage(before);
      const now = performance.now();
      this.#budget.spent(Math.max(HANDSHAKE_PIECE_MS, (user + system) / 1_000), now);
      this.#readyAt = now + this.#budget.pauseMs();
      this.#isTaken = false;
      this.#next();
    });
  }
}
