import { Buffer } from "node:buffer";
import { HELD_BODY_BYTES } from "../limits.ts";
import { BodyBuffer } from "./body_buffer.ts";
import type { BodySource, ResponseHead } from "./message_types.ts";

/**
 * Holds back the parts of a response from which a client may conclude that its write is stored: the
 * head, the last bytes of a body with a length, and the end. Each needs a *confirmation* that the
 * standby (the volumes' second copy) has all writes, requested after that part arrived. The middle
 * of a body waits only behind the head.
 *
 * `ResponseRelay` offers each part to a `keeps` method. On true, it must wait for `onSettled`.
 */
export class ResponseHold {
  /** Set once the end has arrived. */
  trailers: string[] | undefined;
  readonly #confirm: () => Promise<boolean>;
  readonly #onSettled: (isConfirmed: boolean) => void;
  readonly #body = new BodyBuffer(() => {});
  /** What remains of the body's length, if that is known. */
  #missingBytes: number;
  #hasAsked = false;
  /** The latest confirmation, while it is pending. It covers all earlier parts too. */
  #pending: Promise<boolean> | undefined;

  constructor(
    { headers }: ResponseHead,
    confirm: () => Promise<boolean>,
    onSettled: (isConfirmed: boolean) => void,
  ) {
    this.#missingBytes = Number(headers["content-length"] ?? Infinity);
    this.#confirm = confirm;
    this.#onSettled = onSettled;
  }

  get isWaiting(): boolean {
    return this.#pending !== undefined;
  }

  keepsHead(): boolean {
    if (!this.#hasAsked) this.#ask();
    return this.isWaiting;
  }

  /** Reads ahead a little, so that a short response needs no second wait for its end. */
  keepsBody(bytes: Uint8Array, source: BodySource | undefined): boolean {
    this.#missingBytes -= bytes.length;
    if (this.#missingBytes <= 0) this.#ask();
    if (!this.keepsHead()) return false;
    this.#body.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    if (this.#body.length >= HELD_BODY_BYTES) source?.pause();
    return true;
  }

  keepsEnd(trailers: string[]): boolean {
    if (this.trailers === undefined) this.#ask();
    this.trailers = trailers;
    return this.isWaiting;
  }

  /** Returns the bytes that it has kept, and resumes the source if it has paused that. */
  takeBody(source: BodySource | undefined): Uint8Array | undefined {
    if (this.#body.length >= HELD_BODY_BYTES) source?.resume();
    return this.#body.take();
  }

  /** Drops what it keeps. `onSettled` is not called afterwards. */
  cancel(): void {
    this.#pending = undefined;
    this.#body.discard();
  }

  #ask(): void {
    const pending = this.#confirm();
    this.#hasAsked = true;
    this.#pending = pending;
    void pending.then((isConfirmed) => {
      if (this.#pending !== pending) return;
      this.#pending = undefined;
      this.#onSettled(isConfirmed);
    });
  }
}
