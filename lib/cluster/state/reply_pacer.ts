import { type Clock, EncodedJson, sleep } from "../../base/core/mod.ts";
import { PACED_REPLY_BYTES, REPLY_TURN_BYTES } from "./limits.ts";

/** Items of an array or object from which its size is estimated. */
const SAMPLED_ITEMS = 32;
/** The estimates for large values, which replies share with the state. */
const LARGE_SIZES = new WeakMap<object, number>();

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

/** Estimates the size of JSON from a sample: visiting all of it costs more than serializing it. */
function roughBytes(value: unknown): number {
  if (typeof value === "string") return value.length + 8;
  if (typeof value !== "object" || value === null) return 8;
  if (value instanceof EncodedJson) return value.bytes;
  const known = LARGE_SIZES.get(value);
  if (known !== undefined) return known;
  const items = Array.isArray(value) ? value : Object.values(value);
  const step = Math.ceil(items.length / SAMPLED_ITEMS);
  let bytes = 8;
  for (let at = 0; at < items.length; at += step) {
    bytes += roughBytes(items[at]) * Math.min(step, items.length - at);
  }
  if (step > 1 && bytes >= PACED_REPLY_BYTES) LARGE_SIZES.set(value, bytes);
  return bytes;
}
