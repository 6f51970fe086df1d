import { Buffer } from "node:buffer";
import { constants } from "node:http2";
import { HTTP2_HEADER_FRAMES } from "../limits.ts";
import { type Field, HpackDecoder } from "./hpack.ts";
import { isValidField } from "./http2_request.ts";

// RFC 9113, sections 3.4, 4 and 6.
const PREFACE_BYTES = 24;
const HEAD_BYTES = 9;
const PAYLOAD_BYTES = 16_384;
const HEADERS = 1;
const CONTINUATION = 9;
const END_STREAM = 1;
const END_HEADERS = 4;
const PADDED = 8;
const PRIORITY = 0x20;

/** What the filter finds, before the session sees the same frames. */
export interface HeaderEvents {
  /** `fields` is `undefined` if they exceed the limits. */
  request(stream: number, fields: Field[] | undefined): void;
  malformedTrailers(stream: number): void;
  /** A connection error. All further input is discarded. */
  failed(code: number): void;
}

/**
 * Takes the header blocks out of a client's frames, and leaves valid placeholders.
 *
 * Deno's nghttp2 ends the whole connection for one malformed request, where RFC 9113, 8.1.1 asks
 * for a stream error, and Deno has no option against that. So it never sees the real fields.
 */
export class Http2HeaderFilter {
  readonly #events: HeaderEvents;
  readonly #decoder = new HpackDecoder();
  /** The bytes to pass on unread, until the next frame. */
  #passBytes = PREFACE_BYTES;
  /** An incomplete frame head, or an incomplete frame of a header block. */
  #rest: Buffer | undefined;
  #block: { stream: number; flags: number; fragments: Buffer[] } | undefined;
  #lastStream = 0;
  #hasFailed = false;

  constructor(events: HeaderEvents) {
    this.#events = events;
  }

  /** Returns the session's input for the connection's next bytes. */
  filter(chunk: Buffer): Buffer {
    let input = this.#rest === undefined ? chunk : Buffer.concat([this.#rest, chunk]);
    const output: Buffer[] = [];
    while (input.length > 0 && !this.#hasFailed) {
      if (this.#passBytes > 0) {
        const passed = input.subarray(0, this.#passBytes);
        output.push(passed);
        this.#passBytes -= passed.length;
        input = input.subarray(passed.length);
        continue;
      }
      if (input.length < HEAD_BYTES) break;
      const bytes = HEAD_BYTES + input.readUIntBE(0, 3);
      if (this.#block === undefined && input[3] !== HEADERS) this.#passBytes = bytes;
      else if (bytes > HEAD_BYTES + PAYLOAD_BYTES) this.#fail(constants.NGHTTP2_FRAME_SIZE_ERROR);
      else if (input.length < bytes) break;
      else {
        const replacement = this.#collect(input.subarray(0, bytes));
        if (replacement !== undefined) output.push(replacement);
        input = input.subarray(bytes);
      }
    }
    this.#rest = input.length === 0 || this.#hasFailed ? undefined : input;
    return output.length === 1 ? output[0] as Buffer : Buffer.concat(output);
  }

  /** Adds a frame to the current block. After the last, returns the frame that replaces them. */
  #collect(frame: Buffer): Buffer | undefined {
    const flags = frame[4] as number;
    const stream = frame.readUInt32BE(5) & 0x7fff_ffff;
    let start = HEAD_BYTES;
    let end = frame.length;
    if (this.#block === undefined) {
      if (flags & PADDED) end -= frame[start++] ?? 0;
      if (flags & PRIORITY) start += 5;
      if (start > end || stream % 2 === 0) return this.#fail(constants.NGHTTP2_PROTOCOL_ERROR);
    } else if (frame[3] !== CONTINUATION || stream !== this.#block.stream) {
      return this.#fail(constants.NGHTTP2_PROTOCOL_ERROR);
    }
    const block = this.#block ??= { stream, flags, fragments: [] };
    block.fragments.push(frame.subarray(start, end));
    if (block.fragments.length > HTTP2_HEADER_FRAMES) {
      return this.#fail(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    }
    if (!(flags & END_HEADERS)) return undefined;
    this.#block = undefined;
    return this.#replace(stream, (block.flags & END_STREAM) !== 0, Buffer.concat(block.fragments));
  }

  #replace(stream: number, isEnd: boolean, block: Buffer): Buffer | undefined {
    let fields: Field[] | undefined;
    try {
      fields = this.#decoder.decode(block);
    } catch {
      return this.#fail(constants.NGHTTP2_COMPRESSION_ERROR);
    }
    if (stream > this.#lastStream) {
      this.#events.request(this.#lastStream = stream, fields);
      return headersFrame(stream, isEnd, placeholderFor(fields ?? []));
    }
    if (!isEnd || !fields?.every(isValidField)) this.#events.malformedTrailers(stream);
    // Workers get no trailers.
    return isEnd ? headersFrame(stream, true, "") : undefined;
  }

  #fail(code: number): undefined {
    this.#hasFailed = true;
    this.#events.failed(code);
  }
}

/** The block of `POST https://a/`, with what the session acts on: HEAD, and RFC 9218's priority. */
function placeholderFor(fields: readonly Field[]): string {
  let method = "\x83";
  let priority = "";
  for (const [name, value] of fields) {
    if (name === ":method" && value === "HEAD") method = "\x02\x04HEAD";
    if (name === "priority" && /^[ -~]{1,32}$/.test(value)) {
      priority = `\0\x08priority${String.fromCharCode(value.length)}${value}`;
    }
  }
  return `${method}\x87\x84\x01\x01a${priority}`;
}

function headersFrame(stream: number, isEnd: boolean, block: string): Buffer {
  const frame = Buffer.allocUnsafe(HEAD_BYTES + block.length);
  frame.writeUIntBE(block.length, 0, 3);
  frame[3] = HEADERS;
  frame[4] = END_HEADERS | (isEnd ? END_STREAM : 0);
  frame.writeUInt32BE(stream, 5);
  frame.write(block, HEAD_BYTES, "latin1");
  return frame;
}
