import { invariant } from "../../../base/core/mod.ts";
import { BodyQueue } from "./body_queue.ts";
import type { FrameWriter } from "./frame_writer.ts";
import { HTTP2_CREDIT_BYTES, HTTP2_PRIORITY_BYTES } from "./limits.ts";
import { Turn } from "./turn.ts";

/**
 * What the peer sends next. The rest of an `oversized` message is discarded until it ends. A
 * `malformed` one never ends, so its stream cannot close as if all were well.
 */
export type Incoming = "head" | "body" | "oversized" | "malformed" | "ended";

/** What we send next. It is `ending` until the *driver* (the socket's owner) takes END_STREAM. */
export type Outgoing = "head" | "body" | "ending" | "ended";

/**
 * One stream. Its two directions advance independently, and any other step is a bug that throws.
 *
 *     incoming:  head ─┬─► body ──────┬─► ended      outgoing:  head ─► body ─► ending ─► ended
 *                      └─► oversized ─┘
 *                head or body ─► malformed
 *
 * In the terms of RFC 9113, 5.1, it is "half-closed (remote)" once `incoming` has ended,
 * "half-closed (local)" once `outgoing` has, and "closed" after both or after a reset. The
 * connection keeps no `Stream` that is idle or closed.
 */
export class Stream {
  readonly id: number;
  /** Whether we sent HEAD, whose response has a length but no body. */
  readonly isHeadRequest: boolean;
  /** Its place in the `Scheduler`. */
  readonly turn: Turn = new Turn();

  #incoming: Incoming = "head";
  /** What remains of the peer's `content-length`. */
  #expectedBytes: number | undefined;
  #receiveWindow: number;
  /** Bytes that the peer may send again, and that no WINDOW_UPDATE has told it of yet. */
  #creditBytes = 0;

  #outgoing: Outgoing = "head";
  readonly #body = new BodyQueue();
  #trailers: readonly string[] | undefined;
  #sendWindow: number;
  #sentBytes = 0;
  /** Whether the driver waits for `writable`. */
  #isBlocked = false;
  #lastFrameStart = -1;
  #lastFrameEnd = -1;

  constructor(id: number, receiveWindow: number, sendWindow: number, isHeadRequest: boolean) {
    this.id = id;
    this.#receiveWindow = receiveWindow;
    this.#sendWindow = sendWindow;
    this.isHeadRequest = isHeadRequest;
  }

  get incoming(): Incoming {
    return this.#incoming;
  }

  get outgoing(): Outgoing {
    return this.#outgoing;
  }

  /** Whether both directions have ended, so that the connection must close it. */
  get isComplete(): boolean {
    return this.#incoming === "ended" && this.#outgoing === "ended";
  }

  // The peer's message.

  /** Whether the body so far is shorter than its `content-length`. */
  get lacksBytes(): boolean {
    return (this.#expectedBytes ?? 0) > 0;
  }

  receiveHead(contentLength: number | undefined): void {
    invariant(this.#incoming === "head", "A stream receives one final head");
    this.#incoming = "body";
    this.#expectedBytes = contentLength;
  }

  receiveOversizedHead(): void {
    invariant(this.#incoming === "head", "A stream receives one final head");
    this.#incoming = "oversized";
  }

  /** Counts bytes of the body, and returns what remains of its length: negative if too long. */
  receiveBody(bytes: number): number {
    invariant(this.#incoming === "body", "A body arrives between its head and its end");
    return this.#expectedBytes === undefined ? Infinity : this.#expectedBytes -= bytes;
  }

  receiveEnd(): void {
    const isWhole = this.#incoming === "body" && !this.lacksBytes;
    invariant(isWhole || this.#incoming === "oversized", "Only a whole message ends");
    this.#incoming = "ended";
  }

  markMalformed(): void {
    const isOpen = this.#incoming === "head" || this.#incoming === "body";
    invariant(isOpen, "Only a message that is being delivered becomes malformed");
    this.#incoming = "malformed";
  }

  /** Counts a DATA frame, and returns what remains of the window: negative if it is exceeded. */
  useReceiveWindow(bytes: number): number {
    return this.#receiveWindow -= bytes;
  }

  /** Lets the peer send more. Returns the bytes for a WINDOW_UPDATE, or 0 if none is due yet. */
  addCredit(bytes: number): number {
    const credit = this.#creditBytes += bytes;
    const isDue = credit >= Math.min(HTTP2_CREDIT_BYTES, this.#receiveWindow);
    if (!isDue || this.#incoming === "ended") return 0;
    this.#receiveWindow += credit;
    this.#creditBytes = 0;
    return credit;
  }

  // Our message.

  /** Negative if the peer has shrunk it below what is in flight (RFC 9113, 6.9.2). */
  get sendWindow(): number {
    return this.#sendWindow;
  }

  /** Whether our message has proved long, so that it yields to short ones. */
  get isDownload(): boolean {
    return this.#sentBytes >= HTTP2_PRIORITY_BYTES;
  }

  /** The queued bytes that its window allows. It is positive only if there are some. */
  get sendableBytes(): number {
    return Math.min(this.#body.length, this.#sendWindow);
  }

  /** Whether all that remains of our message is END_STREAM, and perhaps trailers. */
  get isAtEnd(): boolean {
    return this.#outgoing === "ending" && this.#body.length === 0;
  }

  get trailers(): readonly string[] | undefined {
    return this.#trailers;
  }

  /** The position in the output of our last HEADERS or DATA, which can carry END_STREAM. */
  get lastFrameStart(): number {
    return this.#lastFrameStart;
  }

  /** The position after that frame, and after its CONTINUATION frames. */
  get lastFrameEnd(): number {
    return this.#lastFrameEnd;
  }

  changeSendWindow(bytes: number): void {
    this.#sendWindow += bytes;
  }

  beginBody(): void {
    invariant(this.#outgoing === "head", "A stream sends one final head");
    this.#outgoing = "body";
  }

  /** Returns false if the driver should now wait for `writable`. */
  queueBody(bytes: Uint8Array): boolean {
    invariant(this.#outgoing === "body", "A body is sent between its head and its end");
    this.#body.push(bytes);
    this.#isBlocked = this.#body.isFull;
    return !this.#isBlocked;
  }

  queueEnd(trailers: readonly string[] | undefined): void {
    invariant(this.#outgoing === "body", "A message ends once, after its head");
    this.#outgoing = "ending";
    this.#isBlocked = false;
    this.#trailers = trailers;
  }

  /** Moves queued bytes to the payload of a DATA frame. */
  moveBody(writer: FrameWriter, bytes: number): void {
    invariant(bytes === 0 || bytes <= this.sendableBytes, "DATA stays within its window");
    this.#body.moveTo(writer, bytes);
    this.#sendWindow -= bytes;
    this.#sentBytes += bytes;
  }

  /** Ends the driver's wait if the queue has room again, and returns whether it did. */
  unblock(): boolean {
    if (!this.#isBlocked || this.#body.isFull) return false;
    this.#isBlocked = false;
    return true;
  }

  recordFrame(start: number, end: number): void {
    this.#lastFrameStart = start;
    this.#lastFrameEnd = end;
  }

  /** The driver has taken our END_STREAM. */
  finishSending(): void {
    invariant(this.isAtEnd, "END_STREAM follows the whole body");
    this.#outgoing = "ended";
  }
}
