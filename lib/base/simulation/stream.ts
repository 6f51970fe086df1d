import type { Millis } from "../core/mod.ts";
import type { Scheduler } from "./scheduler.ts";

/** TCP's initial retransmission timeout: Linux's minimum. It doubles with each attempt. */
const RETRANSMIT_MIN_MS = 200;
/** TCP's maximum retransmission timeout. */
const RETRANSMIT_MAX_MS = 120_000;

/**
 * One direction of a TCP connection: ordered and reliable. A lost item waits for a retransmission,
 * and delays everything behind it.
 */
export class Stream<Item> {
  readonly #scheduler: Scheduler;
  readonly #attempt: () => Millis | undefined;
  readonly #deliver: (item: Item) => void;
  #waiting: Item[] = [];
  #retransmitMs = RETRANSMIT_MIN_MS;
  /** Nothing arrives before what was sent earlier. */
  #lastArrival: Millis = -Infinity;
  #isClosed = false;
  #hasDelivered: boolean;
  #stuckSince: Millis | undefined;

  /**
   * Creates an empty stream.
   *
   * @param attempt returns one transmission's duration, or `undefined` if it is lost.
   * @param isMade whether the connection is already established.
   */
  constructor(
    scheduler: Scheduler,
    attempt: () => Millis | undefined,
    deliver: (item: Item) => void,
    isMade = false,
  ) {
    this.#scheduler = scheduler;
    this.#attempt = attempt;
    this.#deliver = deliver;
    this.#hasDelivered = isMade;
  }

  /** Since when the stream has been stuck without ever delivering, like a pending connect. */
  get diallingSince(): Millis | undefined {
    return this.#hasDelivered ? undefined : this.#stuckSince;
  }

  /** Whether nothing is queued or in flight, so that the stream can be replaced. */
  get isQuiet(): boolean {
    return this.#waiting.length === 0 && this.#lastArrival <= this.#scheduler.now;
  }

  /** Sends after all that was sent before. */
  send(item: Item): void {
    if (this.#isClosed) return;
    if (this.#waiting.length > 0) {
      this.#waiting.push(item);
      return;
    }
    const transitMs = this.#attempt();
    if (transitMs === undefined) {
      this.#waiting.push(item);
      this.#retryLater();
    } else this.#arrive(item, transitMs);
  }

  /** Stops delivering, even items in flight. */
  close(): void {
    this.#isClosed = true;
    this.#waiting = [];
  }

  #retryLater(): void {
    this.#stuckSince ??= this.#scheduler.now;
    this.#scheduler.after(this.#retransmitMs, () => this.#retry());
    this.#retransmitMs = Math.min(RETRANSMIT_MAX_MS, this.#retransmitMs * 2);
  }

  #retry(): void {
    if (this.#isClosed) return;
    const transitMs = this.#attempt();
    if (transitMs === undefined) return this.#retryLater();
    this.#retransmitMs = RETRANSMIT_MIN_MS;
    for (const item of this.#waiting.splice(0)) this.#arrive(item, transitMs);
  }

  #arrive(item: Item, transitMs: Millis): void {
    const { now } = this.#scheduler;
    this.#lastArrival = Math.max(this.#lastArrival, now + transitMs);
    this.#scheduler.after(this.#lastArrival - now, () => {
      if (this.#isClosed) return;
      this.#hasDelivered = true;
      this.#deliver(item);
    });
  }
}
