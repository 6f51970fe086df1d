import {
  type Address,
  type Clock,
  type Millis,
  onAbort,
  parseAddress,
} from "../../base/core/mod.ts";
import { SEEKERS } from "./limits.ts";
import type { Hello } from "../../base/transport/mod.ts";

/**
 * Members that dialled this node while it belonged to no cluster. They expect a member at this
 * address, so the node was in their cluster before it restarted.
 *
 * They are ignored if the node left them gracefully and was given other addresses to join.
 */
export class Seekers {
  readonly #clock: Clock;
  readonly #namesOthers: () => boolean;
  /** The ignored members, as `host:port`; at most `SEEKERS`. */
  readonly passedBy = new Set<string>();
  /** The addresses not yet returned by `next`; at most `SEEKERS`. */
  readonly #addresses = new Map<string, Address>();
  #wake: (() => void) | undefined;

  /** `namesOthers` returns whether the node was given join addresses other than its own. */
  constructor(clock: Clock, namesOthers: () => boolean) {
    this.#clock = clock;
    this.#namesOthers = namesOthers;
  }

  /** Records a member's hello. */
  receive({ cluster, node, leftInOrder }: Hello): void {
    if (cluster === undefined || node === undefined) return;
    if (leftInOrder && this.#namesOthers()) {
      if (this.passedBy.size < SEEKERS) this.passedBy.add(node.address);
      return;
    }
    if (this.#addresses.size >= SEEKERS) return;
    this.#addresses.set(node.address, parseAddress(node.address));
    this.#wake?.();
  }

  /** Whether `next` has addresses to return. */
  get areThere(): boolean {
    return this.#addresses.size > 0;
  }

  /**
   * Removes and returns the collected addresses. If there are none, waits for one until `until`.
   */
  async next(until: Millis, signal: AbortSignal): Promise<Address[]> {
    const waitMs = until - this.#clock.now();
    if (this.#addresses.size === 0 && waitMs > 0 && !signal.aborted) {
      await new Promise<void>((resolve) => {
        const timer = this.#clock.setTimer(waitMs, () => this.#wake?.());
        this.#wake = () => {
          timer.cancel();
          stopListening();
          resolve();
        };
        const stopListening = onAbort(signal, this.#wake);
      });
      this.#wake = undefined;
    }
    const addresses = [...this.#addresses.values()];
    this.#addresses.clear();
    return addresses;
  }

  /**
   * Joins through the members that dial this node, until one admits it or no more dial.
   *
   * @param until how long to wait for the first.
   * @param join attempts a join. Only the first attempt waits for busy members.
   * @returns whether the node was admitted.
   */
  async joinThrough(
    until: Millis,
    signal: AbortSignal,
    join: (addresses: Address[], isFirst: boolean) => Promise<boolean>,
  ): Promise<boolean> {
    // Wait for a busy member only once. If another program accepts the connections at its address,
    // it would keep dialling forever.
    for (let isFirst = true;; isFirst = false) {
      const addresses = await this.next(until, signal);
      if (addresses.length === 0 || signal.aborted) return false;
      if (await join(addresses, isFirst)) return true;
    }
  }
}
