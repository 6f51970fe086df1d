import { backoffMs, type Clock, ClusterError, type Timer } from "../../base/core/mod.ts";
import { RESYNC_MS, SUBSCRIPTIONS, SYNC_MS } from "./fanout/mod.ts";
import { INTEREST, type InterestUpdate } from "./messages.ts";
import type { Subscribers } from "./subscribers.ts";

/** The member at the other end of an exchange. */
export interface SyncPartner {
  /** This node's session with it. */
  readonly session: string;
  /** Whether it is worth calling. */
  readonly isLive: boolean;
  /** Sends an update. A full one is answered with the member's own; changes with a boolean. */
  announce(update: InterestUpdate): Promise<InterestUpdate | boolean>;
  /** Records the member's subscriptions. */
  learn(update: InterestUpdate): boolean;
}

/** Keeps one member informed of this node's subscriptions, with one call in flight at most. */
export class InterestSync {
  readonly #clock: Clock;
  readonly #subscribers: Subscribers;
  readonly #partner: SyncPartner;
  /** The ids that changed after the last update; `undefined` if a full exchange is due. */
  #changed: Set<number> | undefined;
  #sentVersion = 0;
  /** Resolved by the next exchange that begins. */
  #next: PromiseWithResolvers<void> | undefined;
  #isRunning = false;
  #failures = 0;
  #timer: Timer | undefined;

  /** Sends nothing until `sync`. */
  constructor(clock: Clock, subscribers: Subscribers, partner: SyncPartner) {
    this.#clock = clock;
    this.#subscribers = subscribers;
    this.#partner = partner;
  }

  /** Notes that a subscription was added or removed; without an id, that anything may differ. */
  invalidate(id?: number): void {
    if (id === undefined || this.#changed?.size === SUBSCRIPTIONS) this.#changed = undefined;
    else this.#changed?.add(id);
  }

  /**
   * Resolves when the member is up to date or unreachable. Failures are retried in the background.
   */
  sync(): Promise<void> {
    const { promise } = this.#next ??= Promise.withResolvers();
    if (!this.#isRunning) void this.#run();
    return promise;
  }

  /** All subscriptions of this node. */
  fullUpdate(): InterestUpdate {
    return this.#updateOf([...this.#subscribers.all.keys()]);
  }

  /** Stops retrying. */
  stop(): void {
    this.#timer?.cancel();
    this.#next?.resolve();
  }

  #updateOf(ids: readonly number[]): InterestUpdate {
    const { all, version } = this.#subscribers;
    const added = ids.flatMap((id) => all.get(id) ?? []).map(({ interest }) => interest);
    const removed = ids.filter((id) => !all.has(id));
    const silent = ids.filter((id) => all.get(id)?.isSilent);
    return { session: this.#partner.session, version, added, removed, silent };
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // The changes of this turn share an update.
    await undefined;
    for (let round = this.#next; round !== undefined; round = this.#next) {
      this.#next = undefined;
      this.#timer?.cancel();
      try {
        if (this.#partner.isLive) await this.#exchange();
        this.#failures = 0;
      } catch (error) {
        this.invalidate();
        if (this.#partner.isLive) {
          const pauseMs = backoffMs(RESYNC_MS, SYNC_MS, this.#failures++);
          this.#timer = this.#clock.setTimer(pauseMs, () => void this.sync());
          // The member is reachable, and will soon learn that this node has joined.
          if (ClusterError.from(error).code === "NOT_READY" && 2 * pauseMs < SYNC_MS) {
            round.resolve((this.#next ??= Promise.withResolvers<void>()).promise);
            break;
          }
        }
      }
      round.resolve();
    }
    this.#isRunning = false;
  }

  async #exchange(): Promise<void> {
    const changed = this.#changed;
    const since = this.#sentVersion;
    if (changed?.size === 0) return;
    this.#changed = new Set();
    this.#sentVersion = this.#subscribers.version;
    if (changed && await this.#partner.announce({ ...this.#updateOf([...changed]), since })) return;
    this.#partner.learn(INTEREST.parse(await this.#partner.announce(this.fullUpdate())));
  }
}
