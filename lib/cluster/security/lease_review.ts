import { type Clock, type Millis, PROGRAM_PRINCIPAL, sleep } from "../../base/core/mod.ts";
import type { SharedState } from "../state/mod.ts";
import { rulesOf } from "./client_sessions.ts";
import { LEASE_REVIEW_MS, RuleRights, TOKEN_LOOK_MS } from "./rules/mod.ts";
import type { TokenBook } from "./token_book.ts";

/**
 * Revokes the leases of invalid tokens, and those that hold a lock which their roles no longer
 * allow. The master does it, since a client can keep a lease alive through any member.
 */
export class LeaseReview {
  readonly #clock: Clock;
  readonly #state: Pick<SharedState, "ownedLeases" | "endLease">;
  readonly #tokens: Pick<TokenBook, "version" | "find">;
  #version: string | undefined;
  /** The end of the current review period. */
  #until: Millis = -Infinity;

  constructor(
    clock: Clock,
    state: Pick<SharedState, "ownedLeases" | "endLease">,
    tokens: Pick<TokenBook, "version" | "find">,
  ) {
    this.#clock = clock;
    this.#state = state;
    this.#tokens = tokens;
  }

  /** Reviews leases after tokens or roles change, while this node leads. */
  async run(isLeader: () => boolean, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // After a failure or a change of leader, review everything again.
      const hasSeen = isLeader() && await this.#look().then(() => true, () => false);
      if (!hasSeen) this.#version = undefined;
      await sleep(this.#clock, TOKEN_LOOK_MS, signal);
    }
  }

  async #look(): Promise<void> {
    const tokens = this.#tokens;
    const now = this.#clock.now();
    const { version } = tokens;
    if (version !== this.#version) {
      this.#version = version;
      // Keep reviewing for a while, since members briefly keep using the old rights.
      this.#until = now + LEASE_REVIEW_MS;
    }
    if (now >= this.#until) return;
    for (const { lease, owner, locks } of [...await this.#state.ownedLeases()]) {
      // Only a program's own node knows its token. Its leases expire once it has stopped.
      if (owner.startsWith(PROGRAM_PRINCIPAL)) continue;
      const known = tokens.find(owner.replace("client:", ""));
      const rights = new RuleRights(known === undefined ? [] : rulesOf(known));
      const isAllowed = known !== undefined &&
        locks.every((name) => rights.allows({ action: "lock", name }));
      // The next pass retries a failure.
      if (!isAllowed) void this.#state.endLease(lease).catch(() => {});
    }
  }
}
