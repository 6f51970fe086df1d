import { Buffer } from "node:buffer";
import { REQUEST_HEADER_BYTES, RESPONSE_HEADER_BYTES } from "../limits.ts";
import type { Connection } from "./connection.ts";
import { growConnectionWindow, growStreamWindow } from "./flow_control.ts";
import { type FrameHandler, FrameReader } from "./frame_reader.ts";
import { ConnectionError, FLAG, FRAME, type FrameHead, MAX_31_BITS } from "./frames.ts";
import { HpackDecoder } from "./hpack_decoder.ts";
import {
  HTTP2_BLOCK_FRAMES,
  HTTP2_FIELD_WORK,
  HTTP2_FRAME_WORK,
  HTTP2_RECEIVE_WORK,
  HTTP2_REQUEST_FIELDS,
  HTTP2_RESPONSE_FIELDS,
} from "./limits.ts";
import { admitData, receiveEnd, receiveFields } from "./messages.ts";
import { receiveSettings } from "./settings.ts";

const PRIORITY_BYTES = 5;

/** A header block that awaits CONTINUATION frames. */
interface OpenBlock {
  readonly stream: number;
  readonly flags: number;
  readonly fragments: Buffer[];
}

/** Dispatches the peer's frames, within a budget of work. */
export class Receiver implements FrameHandler {
  readonly #connection: Connection;
  readonly #reader: FrameReader;
  readonly #decoder: HpackDecoder;
  #block: OpenBlock | undefined;
  #isFirstFrame = true;
  #work = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#reader = new FrameReader(this, connection.isServer);
    this.#decoder = connection.isServer
      ? new HpackDecoder(HTTP2_REQUEST_FIELDS, REQUEST_HEADER_BYTES)
      : new HpackDecoder(HTTP2_RESPONSE_FIELDS, RESPONSE_HEADER_BYTES);
  }

  /** Returns the bytes consumed. A finished connection discards all input. */
  receive(input: Buffer): number {
    this.#work = 0;
    try {
      for (let at = 0; at < input.length && !this.#connection.isFinished;) {
        if (this.#work >= HTTP2_RECEIVE_WORK) return at;
        at = this.#reader.read(input, at);
      }
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.#connection.goAway(error.code, error.message);
    }
    return input.length;
  }

  beginFrame({ type, flags, stream }: FrameHead): void {
    this.#work += HTTP2_FRAME_WORK;
    if (this.#isFirstFrame && (type !== FRAME.settings || flags & FLAG.ack)) {
      throw new ConnectionError("protocolError", "The first frame is not SETTINGS");
    }
    this.#isFirstFrame = false;
    const continued = type === FRAME.continuation ? stream : undefined;
    if (continued !== this.#block?.stream) {
      throw new ConnectionError("protocolError", "Missing or unexpected CONTINUATION");
    }
  }

  beginData(head: FrameHead, bodyBytes: number): void {
    admitData(this.#connection, head, bodyBytes);
  }

  data({ stream }: FrameHead, bytes: Buffer): void {
    const { streams, events } = this.#connection;
    if (streams.get(stream)?.incoming === "body") events.push({ type: "data", stream, bytes });
  }

  endData(head: FrameHead): void {
    if (!(head.flags & FLAG.endStream)) return;
    const stream = this.#connection.streams.get(head.stream);
    if (stream !== undefined) receiveEnd(this.#connection, stream, []);
  }

  /** Frames of unknown types are ignored (RFC 9113, 5.5). */
  frame(head: FrameHead, bytes: Buffer, at: number): void {
    const connection = this.#connection;
    const end = at + head.length;
    this.#work += head.length;
    switch (head.type) {
      case FRAME.headers:
        return this.#headers(head, bytes, at, end);
      case FRAME.continuation:
        return this.#addFragment(head, bytes.subarray(at, end));
      case FRAME.windowUpdate:
        return head.stream === 0
          ? growConnectionWindow(connection, read31Bits(bytes, at))
          : growStreamWindow(connection, head.stream, read31Bits(bytes, at));
      case FRAME.reset:
        return this.#reset(head.stream, bytes.readUInt32BE(at));
      case FRAME.priority:
        return checkPriority(head, bytes, at);
      case FRAME.settings:
        if (head.flags & FLAG.ack) return connection.downloads.receiveSettingsAck();
        // SETTINGS reschedules every open stream, and each costs about as much as a header field.
        this.#work += connection.streams.size * HTTP2_FIELD_WORK;
        return receiveSettings(connection, bytes.subarray(at, end));
      case FRAME.ping:
        if (head.flags & FLAG.ack) return connection.downloads.receivePingAck();
        connection.writer.head(FRAME.ping, FLAG.ack, 0, head.length);
        return connection.writer.bytes(bytes.subarray(at, end));
      case FRAME.goAway:
        return connection.receiveGoAway(read31Bits(bytes, at), bytes.readUInt32BE(at + 4));
      case FRAME.pushPromise:
        throw new ConnectionError("protocolError", "Push is disabled");
    }
  }

  #reset(id: number, code: number): void {
    const stream = this.#connection.streamOfFrame(id);
    if (stream !== undefined) this.#connection.close(stream, code);
  }

  #headers(head: FrameHead, bytes: Buffer, start: number, end: number): void {
    const { stream, flags } = head;
    if (flags & FLAG.padded) end -= bytes[start++] as number;
    if (flags & FLAG.priority) start += PRIORITY_BYTES;
    if (start > end) throw new ConnectionError("protocolError", "HEADERS too short for its flags");
    if (flags & FLAG.priority) checkPriority(head, bytes, start - PRIORITY_BYTES);
    if (flags & FLAG.endHeaders) return this.#decode(stream, flags, bytes, start, end);
    this.#addFragment(head, bytes.subarray(start, end));
  }

  #addFragment({ stream, flags }: FrameHead, fragment: Buffer): void {
    const block = this.#block ??= { stream, flags, fragments: [] };
    if (block.fragments.length === HTTP2_BLOCK_FRAMES) {
      throw new ConnectionError("enhanceYourCalm", "Too many CONTINUATION frames");
    }
    block.fragments.push(Buffer.from(fragment));
    if (!(flags & FLAG.endHeaders)) return;
    this.#block = undefined;
    const joined = Buffer.concat(block.fragments);
    this.#work += joined.length;
    this.#decode(stream, block.flags, joined, 0, joined.length);
  }

  /** Blocks of closed and refused streams are decoded too, since they change the HPACK table. */
  #decode(stream: number, flags: number, bytes: Buffer, start: number, end: number): void {
    const fields = this.#decoder.decode(bytes, start, end);
    this.#work += this.#decoder.work;
    receiveFields(this.#connection, stream, fields, (flags & FLAG.endStream) !== 0);
  }
}

/** RFC 7540's priorities are deprecated, so they have no other effect. */
function checkPriority({ stream }: FrameHead, bytes: Buffer, at: number): void {
  if (read31Bits(bytes, at) === stream) {
    throw new ConnectionError("protocolError", "A stream depends on itself");
  }
}

function read31Bits(bytes: Buffer, at: number): number {
  return bytes.readInt32BE(at) & MAX_31_BITS;
}
