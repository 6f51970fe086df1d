import type { Clock, Millis, Timer } from "../../base/core/mod.ts";
import type { Connection } from "../../base/transport/mod.ts";
import { CLIENT_SILENCE_MS, PAUSED_MS, UPLOAD_BYTES_PER_PING, UPLOAD_PINGS } from "./limits.ts";

/** Consecutive silent checks after which a member counts as unresponsive. */
const QUESTIONS = 3;

/**
 * Pings a silent member, to detect a stopped process or a dead machine, whose connection stays
 * open.
 *
 * It counts checks rather than elapsed time. If this process is suspended, only one check is late,
 * and the member's messages are read before the next.
 */
export class SilenceWatch {
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #lookMs: Millis;
  readonly #isSilent: () => void;
  /** Consecutive checks at which nothing had been received. */
  #looks = 0;
  /** The connection's traffic at the last check. */
  #last = { receivedBytes: 0, sentBytes: 0 };
  /** Bytes sent as of the last check before the member last sent anything. */
  #answeredBytes = 0;
  /** Extra checks, for an upload that delays the first ping. */
  #grace = 0;
  readonly #mostGrace: number;
  #timer: Timer;
  /** After this time, the next check is late. */
  #lateAt: Millis = Infinity;
  #wasLate = false;

  /** `isSilent` is called once, when the member has sent nothing for `silenceMs`. */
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

  /** Whether this process was paused, so that the connection may have ended unnoticed. */
  get wasPaused(): boolean {
    return this.#wasLate || this.#clock.now() > this.#lateAt;
  }

  /** The member has answered a request that was sent after the pause. */
  confirm(): void {
    this.#wasLate = false;
    if (this.wasPaused) this.#lateAt = this.#clock.now() + this.#lookMs + PAUSED_MS;
  }

  stop(): void {
    this.#timer.cancel();
  }

  #next(): Timer {
    this.#wasLate = this.wasPaused;
    this.#lateAt = this.#clock.now() + this.#lookMs + PAUSED_MS;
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
