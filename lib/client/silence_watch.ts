import type { Clock, Millis, Timer } from "../core/mod.ts";
import type { Connection } from "../transport/mod.ts";
import { CLIENT_SILENCE_MS, UPLOAD_BYTES_PER_PING, UPLOAD_PINGS } from "./limits.ts";

/** After how many questions without an answer a member counts as silent. */
const QUESTIONS = 3;

/**
 * Asks a silent member whether it is there, and notices when it is not: a process that was stopped,
 * or a machine that lost its power, says nothing of it, and its link stays.
 *
 * Only the looks are counted, not the time between them: a program that was itself suspended finds
 * one of them late when it goes on, and hears the member before the next.
 */
export class SilenceWatch {
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #lookMs: Millis;
  readonly #isSilent: () => void;
  /** How many looks in a row have found that nothing came. */
  #looks = 0;
  /** What the link had carried at the last look. */
  #last = { receivedBytes: 0, sentBytes: 0 };
  /** What it had sent at the last look before the member was last heard. */
  #answeredBytes = 0;
  /** Further looks, for an upload that the first ping has to wait behind. */
  #grace = 0;
  readonly #mostGrace: number;
  #timer: Timer;

  /** @param isSilent told once, when the member has not answered for `silenceMs`. */
  constructor(clock: Clock, connection: Connection, silenceMs: Millis, isSilent: () => void) {
    this.#clock = clock;
    this.#connection = connection;
    this.#lookMs = silenceMs / QUESTIONS;
    this.#isSilent = isSilent;
    // A shorter limit is for a connection that the client can do without.
    this.#mostGrace = silenceMs < CLIENT_SILENCE_MS ? 0 : UPLOAD_PINGS;
    connection.hasReceived = false;
    this.#timer = this.#next();
  }

  /** Stops asking. */
  stop(): void {
    this.#timer.cancel();
  }

  #next(): Timer {
    return this.#clock.setTimer(this.#lookMs, () => this.#look());
  }

  #look(): void {
    const { receivedBytes = 0, sentBytes = 0 } = this.#connection.link.traffic ?? {};
    // A part of a large frame is a sign of life too.
    const isHeard = this.#connection.hasReceived || receivedBytes > this.#last.receivedBytes;
    this.#looks = isHeard ? 0 : this.#looks + 1;
    this.#connection.hasReceived = false;
    if (isHeard) this.#answeredBytes = this.#last.sentBytes;
    this.#last = { receivedBytes, sentBytes };
    if (this.#looks === 1) {
      const pings = Math.floor((sentBytes - this.#answeredBytes) / UPLOAD_BYTES_PER_PING);
      this.#grace = Math.min(pings, this.#mostGrace);
    }
    if (this.#looks >= QUESTIONS + this.#grace) return this.#isSilent();
    this.#timer = this.#next();
    if (this.#looks > 0) this.#connection.send({ type: "ping" });
  }
}
