import { Buffer } from "node:buffer";
import {
  checkFrameHead,
  ConnectionError,
  FLAG,
  FRAME,
  type FrameHead,
  HEAD_BYTES,
  MAX_31_BITS,
  PREFACE,
} from "./frames.ts";

/** Takes the frames. Their heads and payloads are valid only during a call. */
export interface FrameHandler {
  /** Any frame begins. */
  beginFrame(head: FrameHead): void;
  /** A frame other than DATA is complete. Its payload starts at `at`. */
  frame(head: FrameHead, bytes: Buffer, at: number): void;
  /** `bodyBytes` is the frame's length without its padding. */
  beginData(head: FrameHead, bodyBytes: number): void;
  data(head: FrameHead, bytes: Buffer): void;
  endData(head: FrameHead): void;
}

/** Splits input into frames. DATA passes as it arrives; other frames are copied only if split. */
export class FrameReader {
  readonly #handler: FrameHandler;
  readonly #head: FrameHead = { length: 0, type: 0, flags: 0, stream: 0 };
  #prefaceRead: number;
  #headRead = 0;
  #payloadRead = 0;
  #paddingBytes = 0;
  #splitPayload: Buffer | undefined;

  constructor(handler: FrameHandler, expectsPreface: boolean) {
    this.#handler = handler;
    this.#prefaceRead = expectsPreface ? 0 : PREFACE.length;
  }

  /** Reads at least one byte and at most one frame. Returns the position after them. */
  read(input: Buffer, at: number): number {
    if (this.#prefaceRead < PREFACE.length) {
      if (input[at] === PREFACE.charCodeAt(this.#prefaceRead++)) return at + 1;
      throw new ConnectionError("protocolError", "Invalid preface");
    }
    const head = this.#head;
    if (this.#headRead < HEAD_BYTES) at = this.#readHead(input, at);
    if (this.#headRead < HEAD_BYTES || (at === input.length && head.length > 0)) return at;

    const end = Math.min(input.length, at + head.length - this.#payloadRead);
    const isLast = this.#payloadRead + end - at === head.length;
    if (head.type === FRAME.data) this.#readData(input, at, end, isLast);
    else if (end - at === head.length) this.#handler.frame(head, input, at);
    else this.#collect(input.subarray(at, end), isLast);
    this.#payloadRead += end - at;
    if (isLast) {
      this.#headRead =
        this.#payloadRead =
        head.length =
        head.stream =
          0;
    }
    return end;
  }

  #readHead(input: Buffer, at: number): number {
    const head = this.#head;
    let read = this.#headRead;
    for (; read < HEAD_BYTES && at < input.length; read++) {
      const byte = input[at++] as number;
      if (read < 3) head.length = head.length << 8 | byte;
      else if (read === 3) head.type = byte;
      else if (read === 4) head.flags = byte;
      else head.stream = (head.stream << 8 | byte) & MAX_31_BITS;
    }
    this.#headRead = read;
    if (read === HEAD_BYTES) {
      checkFrameHead(head);
      this.#handler.beginFrame(head);
    }
    return at;
  }

  #readData(input: Buffer, at: number, end: number, isLast: boolean): void {
    const head = this.#head;
    const frameEnd = at + head.length - this.#payloadRead;
    if (this.#payloadRead === 0) {
      this.#paddingBytes = head.flags & FLAG.padded ? input[at++] as number : 0;
      const bodyBytes = frameEnd - this.#paddingBytes - at;
      if (bodyBytes < 0) throw new ConnectionError("protocolError", "Too much padding");
      this.#handler.beginData(head, bodyBytes);
    }
    const bodyEnd = Math.min(end, frameEnd - this.#paddingBytes);
    if (at < bodyEnd) this.#handler.data(head, input.subarray(at, bodyEnd));
    if (isLast) this.#handler.endData(head);
  }

  #collect(piece: Buffer, isLast: boolean): void {
    const payload = this.#splitPayload ?? Buffer.allocUnsafe(this.#head.length);
    payload.set(piece, this.#payloadRead);
    this.#splitPayload = isLast ? undefined : payload;
    if (isLast) this.#handler.frame(this.#head, payload, 0);
  }
}
