import {
  ClusterError,
  EncodedJson,
  FRAME_BYTES,
  joinJson,
  type JsonPieces,
  type Message,
  piecesBytes,
  piecesLength,
  utf8Bytes,
  WRITE_CHUNK_BYTES,
  writePieces,
} from "../core/mod.ts";
import { BATCH_BYTES, BATCH_MESSAGES } from "./limits.ts";
import { HEADER_BYTES, type Mode } from "./frame_decoder.ts";

/**
 * White space after the JSON of a `hello`. A line-based server of another protocol takes it for the
 * end of a request and replies at once, which identifies it.
 */
const END_OF_REQUEST = "\r\n\r\n";
/** UTF-8 bytes that one UTF-16 unit can need at most. */
export const BYTES_PER_UNIT = 3;
/** Output buffer sizes: the first that holds twice the queued data is used, or else the last. */
const CHUNK_BYTES = [4_096, 65_536, WRITE_CHUNK_BYTES];

/** Shared by all idle connections, of which thousands release their buffers every second. */
const NO_BUFFER = new Uint8Array(0);

/** A message too long for a batch, whose carried values are written without joining them. */
interface LongMessage {
  readonly pieces: JsonPieces;
  /** In UTF-16 units, like a string's. */
  readonly length: number;
  readonly bytes: number;
}

type Queued = string | LongMessage;

/**
 * Queues messages and encodes them into few, large chunks: as frames, as arrays of messages if both
 * sides negotiated `batch`, or as lines.
 *
 * Messages stay strings until taken, because joining and encoding them once makes a batch cheap.
 * All chunks reuse one buffer: allocating each would cost a third of bulk throughput in GC.
 */
export class FrameEncoder {
  readonly #frameBytes: number;
  readonly #text = new TextEncoder();
  #buffer = NO_BUFFER;
  /** A cached view of the buffer after the first frame's header. */
  #room = NO_BUFFER;
  /** `0 <= #head <= #texts.length`: entries before `#head` have been taken. */
  #texts: Queued[] = [];
  #head = 0;
  /** UTF-16 code units queued: at most the number of bytes, and equal for ASCII. */
  #waitingCharacters = 0;
  /** Bytes taken in total. */
  totalBytes = 0;
  /** The framing that the peer reads. */
  mode: Mode = "frames";
  #batch = false;
  /** Messages before this index were queued before `batch`, and get a frame each. */
  #alone = 0;
  #lastWords: Uint8Array | undefined;

  /** `frameBytes` is the largest payload that the peer accepts, in bytes. */
  constructor(frameBytes = FRAME_BYTES) {
    this.#frameBytes = frameBytes;
  }

  /** Whether several messages may share a frame as an array. */
  get batch(): boolean {
    return this.#batch;
  }

  /** Applies only to messages queued from now on: the peer may not know of the agreement yet. */
  set batch(value: boolean) {
    this.#batch = value;
    this.#alone = this.#texts.length;
  }

  /** Characters queued, which for ASCII is the number of bytes. */
  get waiting(): number {
    return this.#waitingCharacters;
  }

  /**
   * Queues one message.
   *
   * @throws {ClusterError} `TOO_LARGE` when it is over the frame limit; nothing is queued then.
   */
  add(message: Message, json?: string): void {
    const { type } = message;
    const text = type === "hello"
      ? (json ?? JSON.stringify(message)) + END_OF_REQUEST
      : json ?? queuedFormOf(message);
    if (typeof text !== "string") checkFrameSize(text.bytes, type, this.#frameBytes);
    else if (text.length * BYTES_PER_UNIT > this.#frameBytes) {
      checkFrameSize(utf8Bytes(text), type, this.#frameBytes);
    }
    this.#texts.push(text);
    this.#waitingCharacters += text.length;
  }

  /** Replaces the whole queue with a connection's final bytes, in any protocol. */
  end(lastWords: Uint8Array): void {
    this.#texts = [];
    this.#head = 0;
    this.#alone = 0;
    this.#lastWords = lastWords;
    this.#waitingCharacters = lastWords.length;
  }

  /** The next chunk to write, valid until the next call; `undefined` if the queue is empty. */
  take(): Uint8Array | undefined {
    if (this.#lastWords !== undefined) {
      const lastWords = this.#lastWords;
      this.#lastWords = undefined;
      this.#waitingCharacters = 0;
      this.totalBytes += lastWords.length;
      return lastWords;
    }
    if (this.#head === this.#texts.length) return undefined;
    this.#fitBuffer();
    let used = 0;
    while (this.#head < this.#texts.length) {
      const end = this.#endOfPayload();
      const bytes = this.#encode(this.#payload(end), used);
      if (bytes === undefined) {
        if (used > 0) break;
        this.#resize(this.#payloadBytes(end));
        continue;
      }
      used += bytes;
      for (; this.#head < end; this.#head++) {
        this.#waitingCharacters -= (this.#texts[this.#head] as Queued).length;
      }
    }
    this.#forgetTaken();
    this.totalBytes += used;
    return this.#buffer.subarray(0, used);
  }

  /** Bytes of the buffer that is kept for the next chunk. */
  get bufferBytes(): number {
    return this.#buffer.length;
  }

  /**
   * Frees the buffer, which may be three times the length of a large message. Call it only after
   * the last chunk was written.
   */
  release(): void {
    this.#buffer = this.#room = NO_BUFFER;
  }

  #resize(bytes: number): void {
    this.#buffer = new Uint8Array(bytes);
    this.#room = this.#buffer.subarray(HEADER_BYTES);
  }

  /** Drops taken entries, so that a queue that never empties does not grow forever. */
  #forgetTaken(): void {
    if (this.#head * 2 < this.#texts.length) return;
    this.#texts = this.#head === this.#texts.length ? [] : this.#texts.slice(this.#head);
    this.#alone = Math.max(0, this.#alone - this.#head);
    this.#head = 0;
  }

  /** Grows the buffer for bulk traffic, and shrinks an enlarged one once the queue is short. */
  #fitBuffer(): void {
    const { length } = this.#buffer;
    const waiting = this.#waitingCharacters;
    if (waiting <= length / 2 && length <= WRITE_CHUNK_BYTES) return;
    const wanted = CHUNK_BYTES.find((bytes) => waiting <= bytes / 2) ?? WRITE_CHUNK_BYTES;
    const isOversized = length > WRITE_CHUNK_BYTES && waiting <= WRITE_CHUNK_BYTES;
    if (length < wanted || isOversized) this.#resize(wanted);
  }

  /**
   * The end index of the next payload: one message, or a batch of a few dozen. Larger batches gain
   * nothing and delay their first message.
   */
  #endOfPayload(): number {
    const first = this.#head;
    if (!this.#batch || first < this.#alone || this.mode === "lines") return first + 1;
    let characters = (this.#texts[first] as Queued).length;
    let end = first + 1;
    while (end < this.#texts.length && end - first < BATCH_MESSAGES) {
      characters += (this.#texts[end] as Queued).length;
      if (characters > BATCH_BYTES) break;
      end++;
    }
    return end;
  }

  #payload(end: number): Queued {
    const first = this.#texts[this.#head] as Queued;
    if (typeof first !== "string") {
      if (this.mode === "frames") return first;
      return { pieces: [...first.pieces, "\n"], length: first.length + 1, bytes: first.bytes + 1 };
    }
    if (this.mode === "lines") return `${first}\n`;
    return end - this.#head === 1 ? first : `[${this.#texts.slice(this.#head, end).join(",")}]`;
  }

  /** The bytes that a payload with its header can need at most. */
  #payloadBytes(end: number): number {
    const payload = this.#payload(end);
    const bytes = typeof payload === "string" ? payload.length * BYTES_PER_UNIT : payload.bytes;
    return HEADER_BYTES + bytes;
  }

  /** Writes one frame or line at `at`; `undefined` when the buffer has no room for it. */
  #encode(payload: Queued, at: number): number | undefined {
    const isFrame = this.mode === "frames";
    const from = isFrame ? at + HEADER_BYTES : at;
    const buffer = this.#buffer;
    const written = typeof payload === "string"
      ? this.#writeText(payload, from)
      : this.#writePieces(payload, from);
    if (written === undefined) return undefined;
    if (isFrame) {
      buffer[at] = written >>> 24;
      buffer[at + 1] = written >>> 16;
      buffer[at + 2] = written >>> 8;
      buffer[at + 3] = written;
    }
    return from - at + written;
  }

  #writeText(text: string, from: number): number | undefined {
    // Assume ASCII, one byte per unit. A payload that turns out larger is encoded again.
    if (this.#buffer.length - from < text.length) return undefined;
    const room = from === HEADER_BYTES ? this.#room : this.#buffer.subarray(from);
    const { read, written } = this.#text.encodeInto(text, room);
    return read < text.length ? undefined : written;
  }

  #writePieces({ pieces, bytes }: LongMessage, from: number): number | undefined {
    if (this.#buffer.length - from < bytes) return undefined;
    return writePieces(pieces, this.#buffer.subarray(from));
  }
}

/** Throws `TOO_LARGE` if a message has more bytes than `limit`. */
export function checkFrameSize(bytes: number, type: string, limit: number): void {
  if (bytes <= limit) return;
  throw new ClusterError(
    "TOO_LARGE",
    `A "${type}" message of ${bytes} bytes is over the limit of ${limit} bytes`,
    { details: { bytes, limit } },
  );
}

function queuedFormOf(message: Message): Queued {
  const pieces = EncodedJson.split(message);
  if (typeof pieces === "string") return pieces;
  const length = piecesLength(pieces);
  return length <= BATCH_BYTES ? joinJson(pieces) : { pieces, length, bytes: piecesBytes(pieces) };
}
