import {
  ClusterError,
  copyJson,
  EncodedJson,
  FRAME_BYTES,
  type Link,
  LINK_QUEUE_BYTES,
  type Message,
  OUTCOME_UNKNOWN,
  piecesBytes,
  piecesLength,
} from "../core/mod.ts";

/** The memory left for replies that wait, shared by all connections of a node. */
export interface ReplyBudget {
  /** Characters of JSON. */
  characters: number;
}

/**
 * Sends one connection's replies in order, no faster than the caller reads them.
 *
 * A congested connection is not read, so it starts no more calls. Calls that already run can still
 * finish together with more data than a link may queue; those replies wait here.
 */
export class ReplyQueue {
  readonly #link: Link;
  /**
   * Serialized, because a handler may change an object after it has returned it. A message with
   * `EncodedJson` in it is copied instead, so that it is sent without parsing.
   */
  readonly #waiting: { reply: string | Message; length: number; budget: ReplyBudget }[] = [];
  #isPaused = false;

  /** Starts empty. */
  constructor(link: Link) {
    this.#link = link;
  }

  /** The number of messages that wait. */
  get size(): number {
    return this.#waiting.length;
  }

  /**
   * Sends a message now, or when the link has room. Errors are small and always accepted.
   *
   * @throws {ClusterError} `TOO_LARGE` over the frame limit, `OVERLOADED` over the budget.
   */
  send(message: Message, budget: ReplyBudget): void {
    if (!this.#mustWait) return this.#write(message);
    const pieces = EncodedJson.split(message);
    const length = piecesLength(pieces);
    const isTooLarge = length * 3 > FRAME_BYTES && piecesBytes(pieces) > FRAME_BYTES;
    // The link refuses it with the usual error.
    if (isTooLarge) return this.#write(message);
    if (length > budget.characters && message.type !== "error") {
      throw new ClusterError(
        "OVERLOADED",
        "The call ran, but too many replies are waiting to be read: make fewer large calls at once",
        { ...OUTCOME_UNKNOWN, retryable: false },
      );
    }
    budget.characters -= length;
    const reply = typeof pieces === "string" ? pieces : copyJson(message);
    this.#waiting.push({ reply, length, budget });
  }

  /** Discards what waits, once the connection has closed. */
  clear(): void {
    for (const { length, budget } of this.#waiting.splice(0)) budget.characters += length;
  }

  get #mustWait(): boolean {
    if (!this.#isPaused) return false;
    return this.size > 0 || (this.#link.traffic?.queuedBytes ?? Infinity) > LINK_QUEUE_BYTES / 2;
  }

  #write(message: Message, json?: string): void {
    if (this.#link.send(message, json) || this.#isPaused) return;
    this.#isPaused = true;
    this.#link.pause();
    this.#link.drained(() => this.#drain());
  }

  #drain(): void {
    this.#isPaused = false;
    while (!this.#isPaused) {
      const next = this.#waiting.shift();
      if (next === undefined) return this.#link.resume();
      next.budget.characters += next.length;
      if (typeof next.reply === "string") this.#write(JSON.parse(next.reply), next.reply);
      else this.#write(next.reply);
    }
  }
}
