import { type Clock, sleep } from "../core/mod.ts";
import { PACED_REPLY_BYTES, REPLY_TURN_BYTES } from "./limits.ts";

/**
 * Spreads large replies over turns of the event loop. One commit or read index can finish many
 * reads at once, and serializing them all in that turn would stall writes and heartbeats.
 */
export class ReplyPacer {
  readonly #clock: Pick<Clock, "setTimer">;
  /** The latest turn that was given out, and the size of its replies. */
  #turn: Promise<void> = Promise.resolve();
  #bytes = 0;

  constructor(clock: Pick<Clock, "setTimer">) {
    this.#clock = clock;
  }

  /** Returns a small reply at once, and a large one in its turn. It must not change meanwhile. */
  pace<Reply>(reply: Reply): Reply | Promise<Reply> {
    const bytes = roughBytes(reply);
    if (bytes < PACED_REPLY_BYTES) return reply;
    if (this.#bytes + bytes > REPLY_TURN_BYTES) {
      this.#turn = this.#turn.then(() => sleep(this.#clock, 0));
      this.#bytes = 0;
    }
    this.#bytes += bytes;
    return this.#turn.then(() => reply);
  }
}

/** Estimates the size of JSON without reading its strings. */
function roughBytes(value: unknown): number {
  if (typeof value === "string") return value.length + 8;
  if (typeof value !== "object" || value === null) return 8;
  let bytes = 8;
  for (const item of Array.isArray(value) ? value : Object.values(value)) bytes += roughBytes(item);
  return bytes;
}
