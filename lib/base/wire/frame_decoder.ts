import { decodeUtf8, FRAME_BYTES } from "../core/mod.ts";
import { READ_BUFFER_BYTES, READ_BUFFER_SMALL_BYTES } from "./limits.ts";
import {
  type ForeignProtocol,
  foreignProtocol,
  isHttp2Settings,
  mayBecomeHttp,
} from "./foreign_protocol.ts";

/** Bytes of a frame's length prefix. */
export const HEADER_BYTES = 4;

const OPENING_BRACE = 0x7b;
const NEWLINE = 0x0a;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const CLOSING_BRACE = 0x7d;

/** The peer's framing, detected from its first byte. */
export type Mode = "frames" | "lines";

/** A protocol violation, which ends the connection. */
export class WireError extends Error {
  /** The class name. */
  override readonly name = "WireError";
  /** `TOO_LARGE` for a length over the limit, else `BAD_MESSAGE`. */
  readonly code: "TOO_LARGE" | "BAD_MESSAGE";
  /** The other protocol that the connection began with. */
  readonly foreign: ForeignProtocol | undefined;

  /** Creates the error. */
  constructor(code: "TOO_LARGE" | "BAD_MESSAGE", message: string, foreign?: ForeignProtocol) {
    super(message);
    this.code = code;
    this.foreign = foreign;
  }
}

/** Decodes a payload, or part of one. Throws a `WireError` unless it is UTF-8. */
export function decodePayload(bytes: Uint8Array): string {
  const text = decodeUtf8(bytes);
  if (text !== undefined) return text;
  throw new WireError("BAD_MESSAGE", "A frame that is not UTF-8; a frame is UTF-8 JSON");
}

/** The text of a frame, or of a line without the white space around it. */
export function textOfPayload(payload: Uint8Array, mode: Mode): string {
  const text = decodePayload(payload);
  return mode === "lines" ? text.trim() : text;
}

/**
 * Splits a byte stream into strings, one per frame or line.
 *
 * The reader fills `space()` and calls `filled()`; `next()` then returns each complete payload. The
 * buffer starts small, grows only with bytes received (never with an announced length), and shrinks
 * to `READ_BUFFER_BYTES` after a large frame.
 *
 * A connection that starts with `{` is read as JSON lines: as a frame length that would be over 2
 * GB. A line ends at a newline or at its closing brace, for old programs that send bare objects.
 */
export class FrameDecoder {
  /** The largest payload that is accepted, in bytes; it may change between two frames. */
  frameBytes: number;
  /** The URL of the web console, shown to browsers that connect to this port. */
  statusPage: string | undefined;
  /** `0 <= #start <= #end <= #buffer.length`: the bytes received but not yet consumed. */
  #buffer = new Uint8Array(READ_BUFFER_SMALL_BYTES);
  #start = 0;
  #end = 0;
  /** Bytes received in total. */
  totalBytes = 0;
  #mode: Mode | undefined;
  /** Whether a payload was decoded, so that later errors are not a foreign protocol. */
  #hasBegun = false;
  #line = { scanned: 0, depth: 0, inString: false, escaped: false };

  /** `frameBytes` is the largest payload to accept, in bytes. */
  constructor(frameBytes = FRAME_BYTES) {
    this.frameBytes = frameBytes;
  }

  /** The peer's framing; `undefined` before its first byte. */
  get mode(): Mode | undefined {
    return this.#mode;
  }

  /** Bytes received but not yet consumed. */
  get pendingBytes(): number {
    return this.#end - this.#start;
  }

  /** The buffer's size: at most `READ_BUFFER_BYTES`, or twice the received part of a frame. */
  get bufferBytes(): number {
    return this.#buffer.length;
  }

  /** Where the next bytes go; never empty. */
  space(): Uint8Array {
    if (this.#start === this.#end) {
      this.#start = 0;
      this.#end = 0;
      if (this.#buffer.length > READ_BUFFER_BYTES) this.#resize(READ_BUFFER_BYTES);
    } else if (this.#buffer.length - this.#end < this.#buffer.length / 4) {
      // Little room is left: move the pending bytes to the front, or double a full buffer.
      if (this.#start > 0) {
        this.#buffer.copyWithin(0, this.#start, this.#end);
        this.#end -= this.#start;
        this.#start = 0;
      } else if (this.#end === this.#buffer.length) {
        this.#resize(this.#buffer.length * 2);
      }
    }
    return this.#end === 0 ? this.#buffer : this.#buffer.subarray(this.#end);
  }

  /** Records how many bytes of `space()` were filled. */
  filled(bytes: number): void {
    this.#end += bytes;
    this.totalBytes += bytes;
    // A full buffer suggests more data. Busy connections get a larger one; idle ones stay small.
    const isFull = this.#end === this.#buffer.length;
    if (isFull && this.#buffer.length < READ_BUFFER_BYTES) this.#resize(READ_BUFFER_BYTES);
    if (this.#mode === undefined && this.#end > this.#start) {
      this.#mode = this.#buffer[this.#start] === OPENING_BRACE ? "lines" : "frames";
    }
  }

  /**
   * The next complete frame or line, or `undefined` if more bytes are needed.
   *
   * @throws {WireError} for invalid input, after which the decoder is unusable.
   */
  next(): string | undefined {
    const payload = this.nextPayload();
    return payload && textOfPayload(payload, this.#mode as Mode);
  }

  /** Like `next`, but not decoded. The bytes are valid until the next call of `space()`. */
  nextPayload(): Uint8Array | undefined {
    return this.#mode === "lines" ? this.#nextLine() : this.#nextFrame();
  }

  #nextFrame(): Uint8Array | undefined {
    const available = this.#end - this.#start;
    if (available < HEADER_BYTES) return undefined;
    const buffer = this.#buffer;
    const at = this.#start;
    const length = (buffer[at] as number) * 0x100_0000 + ((buffer[at + 1] as number) << 16) +
      ((buffer[at + 2] as number) << 8) + (buffer[at + 3] as number);
    if (length === 0) throw this.#lengthError(length);
    if (length > this.frameBytes) {
      if (!this.#hasBegun && mayBecomeHttp(buffer.subarray(at, this.#end))) return undefined;
      throw this.#lengthError(length);
    }
    if (!this.#hasBegun && isHttp2Settings(buffer.subarray(at, this.#end))) {
      const complaint = "These are the settings of an HTTP/2 server";
      throw new WireError("BAD_MESSAGE", complaint, { name: "HTTP/2", complaint });
    }
    if (available < HEADER_BYTES + length) return undefined;
    const from = at + HEADER_BYTES;
    this.#start = from + length;
    return this.#take(from, this.#start);
  }

  #lengthError(length: number): WireError {
    if (length === 0) {
      return new WireError(
        "BAD_MESSAGE",
        `A frame of length 0; a frame is 1 to ${this.frameBytes} bytes of JSON`,
      );
    }
    const begun = this.#buffer.subarray(this.#start, this.#end);
    const foreign = foreignProtocol(begun, this.statusPage);
    const what = foreign.complaint || `A frame of ${length} bytes is over the limit`;
    const message = `${what}; the limit is ${this.frameBytes} bytes`;
    return new WireError("TOO_LARGE", message, this.#hasBegun ? undefined : foreign);
  }

  #nextLine(): Uint8Array | undefined {
    const buffer = this.#buffer;
    const line = this.#line;
    for (let at = this.#start + line.scanned; at < this.#end; at++) {
      const byte = buffer[at] as number;
      if (byte === NEWLINE) {
        const payload = this.#takeLine(at + 1);
        if (textOfPayload(payload, "lines") !== "") return payload;
        continue;
      }
      if (line.inString) {
        if (line.escaped) line.escaped = false;
        else if (byte === BACKSLASH) line.escaped = true;
        else if (byte === QUOTE) line.inString = false;
      } else if (byte === QUOTE) line.inString = true;
      else if (byte === OPENING_BRACE) line.depth++;
      else if (byte === CLOSING_BRACE && --line.depth === 0) return this.#takeLine(at + 1);
    }
    line.scanned = this.#end - this.#start;
    this.#checkLine(line.scanned);
    return undefined;
  }

  #checkLine(bytes: number): void {
    if (bytes <= this.frameBytes) return;
    throw new WireError("TOO_LARGE", `A line is over the limit of ${this.frameBytes} bytes`);
  }

  #takeLine(end: number): Uint8Array {
    const from = this.#start;
    const hasNewline = this.#buffer[end - 1] === NEWLINE;
    this.#checkLine(end - from - (hasNewline ? 1 : 0));
    this.#start = end;
    this.#line = { scanned: 0, depth: 0, inString: false, escaped: false };
    return this.#take(from, end);
  }

  #take(from: number, to: number): Uint8Array {
    this.#hasBegun = true;
    return this.#buffer.subarray(from, to);
  }

  #resize(bytes: number): void {
    const larger = new Uint8Array(bytes);
    larger.set(this.#buffer.subarray(this.#start, this.#end));
    this.#end -= this.#start;
    this.#start = 0;
    this.#buffer = larger;
  }
}
