import {
  CARRIED_BYTES,
  ClusterError,
  EncodedJson,
  encodeJson,
  isInteger,
  type Json,
  jsonFault,
  MESSAGE_DEPTH,
  messageOf,
  utf8Bytes,
} from "../core/mod.ts";
import { CHUNK_BYTES, CREDIT_STEP_BYTES, MIN_CHUNK_BYTES, WINDOW_BYTES } from "./limits.ts";

const ENCODER = new TextEncoder();
/** Encoding a large chunk measures it over ten times as fast as scanning it. */
const SCRATCH = new Uint8Array(CHUNK_BYTES);

/** One value of a stream. */
export interface Chunk {
  /** The value, or its `EncodedJson`. */
  readonly body: Json;
  /** The credit that it costs. */
  readonly bytes: number;
  /** Its JSON. Always present if `body` still belongs to the program that sent it. */
  readonly text: string | undefined;
}

/** Where the chunks of a flow go. */
export interface ChunkSink {
  /** Takes the next chunk. */
  push(chunk: Chunk): void;
  /** Marks the end of the flow. */
  end(): void;
}

/**
 * Validates and measures a value.
 *
 * @throws {ClusterError} `BAD_REQUEST` or `TOO_LARGE`.
 */
export function chunkOf(value: unknown): Chunk & { readonly text: string } {
  const text = encode(value);
  const bytes = Math.max(
    MIN_CHUNK_BYTES,
    value instanceof EncodedJson ? value.bytes : sizeOf(text),
  );
  if (bytes <= CHUNK_BYTES) return { body: (value ?? null) as Json, bytes, text };
  const reason = `A chunk of ${bytes} bytes is over the limit of ${CHUNK_BYTES} bytes: split it`;
  throw new ClusterError("TOO_LARGE", reason, { details: { bytes, limit: CHUNK_BYTES } });
}

function sizeOf(text: string): number {
  const { read, written } = ENCODER.encodeInto(text, SCRATCH);
  return read === text.length ? written : utf8Bytes(text);
}

function encode(value: unknown): string {
  let fault: string | undefined;
  try {
    if (ArrayBuffer.isView(value)) throw new TypeError("encode binary data, such as in base64");
    fault = jsonFault(value, MESSAGE_DEPTH - 1);
    if (fault === undefined) return encodeJson(value);
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", `A chunk is not JSON: ${messageOf(cause)}`, { cause });
  }
  throw new ClusterError("BAD_REQUEST", `A chunk ${fault}`);
}

/** A chunk that can be kept: its sender may change an object after sending it. */
export function detached(chunk: Chunk): Chunk {
  const { body, bytes, text } = chunk;
  if (text === undefined) return chunk;
  if (bytes >= CARRIED_BYTES && typeof body !== "string") {
    return { body: new EncodedJson(text, bytes) as unknown as Json, bytes, text };
  }
  return { body: typeof body === "string" ? body : JSON.parse(text), bytes, text: undefined };
}

/** One direction of a stream. It holds no chunks, and enforces credit on those that pass. */
export class Flow {
  /** Chunks that have passed. */
  chunks = 0;
  /** Their bytes. Invariant: `consumed <= sent < consumed + window + CHUNK_BYTES`. */
  sent = 0;
  /** Bytes that the sender knows to be consumed. */
  consumed = 0;
  /** Unconsumed bytes at which the sender waits. It never shrinks; see `Pipe.widen`. */
  window: number = WINDOW_BYTES;
  /** Whether the receiver accepts chunks yet. */
  isOpen: boolean;
  /** Whether the sender has finished. */
  isEnded = false;
  /** Whether the sender is code in this process. */
  hasLocalSender = false;
  /** Tells the sender that there is more credit. */
  onCredit: (() => void) | undefined;
  #sink: ChunkSink | undefined;

  /** A flow that is not open yet opens with its first credit. */
  constructor(isOpen: boolean) {
    this.isOpen = isOpen;
  }

  /** Whether the sender may be waiting for credit: a wider window need not have reached it. */
  get isFull(): boolean {
    return this.sent - this.consumed >= WINDOW_BYTES;
  }

  /** Whether one more chunk, of any size, may be sent. */
  get hasCredit(): boolean {
    return this.isOpen && this.sent - this.consumed < this.window;
  }

  /** Sets the receiver. A retry or a forward replaces it before the first chunk. */
  deliverTo(sink: ChunkSink): void {
    this.#sink = sink;
    if (this.isEnded) sink.end();
  }

  /** Passes a chunk on, or throws `BAD_MESSAGE`. */
  push(chunk: Chunk): void {
    if (this.isEnded) throw new ClusterError("BAD_MESSAGE", 'A chunk was sent after "end"');
    if (!this.hasCredit) throw new ClusterError("BAD_MESSAGE", "A chunk was sent without credit");
    this.chunks++;
    this.sent += chunk.bytes;
    this.#sink?.push(chunk);
  }

  /** Marks the end of the flow. */
  end(): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.#sink?.end();
  }

  /** Takes the total that the receiver has consumed, or throws `BAD_MESSAGE`. */
  credit(consumed: unknown): void {
    if (!isInteger(consumed, 0, this.sent)) {
      throw new ClusterError("BAD_MESSAGE", `The "bytes" of a credit must be 0 to ${this.sent}`);
    }
    if (this.isOpen && consumed - this.consumed < CREDIT_STEP_BYTES) return;
    this.isOpen = true;
    this.consumed = consumed;
    this.onCredit?.();
  }
}
