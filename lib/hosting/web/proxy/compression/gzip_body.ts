import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import type { ProxyResponse } from "../message_types.ts";
import type { GzipThreads } from "./gzip_threads.ts";
import {
  COMPRESSED_LEAST_BYTES,
  GZIP_GATHER_MS,
  GZIP_PIECE_BYTES,
  GZIP_UNPACED_BYTES,
} from "./limits.ts";
import { type Variants, withoutDigests } from "./negotiation.ts";

/** RFC 1952, 2.3: DEFLATE, without a name or a time, from an unknown system. */
const GZIP_HEADER = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);
/** An empty DEFLATE block that is marked as the last. */
const LAST_BLOCK = Uint8Array.of(3, 0);

/** A head that waits for the first piece of its body, which may be the only one. */
export interface HeldHead extends Required<Variants> {
  readonly status: number;
  readonly reason: string | undefined;
  readonly isLast: boolean;
}

/**
 * Writes a response's body as one gzip stream.
 *
 * The body is cut into *pieces*, which threads compress independently, one at a time. So a response
 * holds no compressor state, however long it lasts or its client stalls.
 */
export class GzipBody implements Pick<ProxyResponse, "write" | "end" | "cut"> {
  /** The bytes that have been written to the client. */
  sentBytes = 0;
  readonly #response: ProxyResponse;
  readonly #threads: GzipThreads;
  readonly #onRoom: () => void;
  #head: HeldHead | undefined;
  /** The bytes that wait to become a piece. */
  #gathered: Uint8Array[] = [];
  #gatheredBytes = 0;
  /** Limits how long gathered bytes, or the held head, wait for more of the body. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isScheduled = false;
  #hasTimerFired = false;
  /** The size of the piece that is with the threads, or 0. */
  #deflatingBytes = 0;
  #isClientBlocked = false;
  /** The size and the CRC-32 of the pieces so far. */
  #totalBytes = 0;
  #checksum = 0;
  /** Set once the worker's body has ended. */
  #trailers: string[] | undefined;
  #isClosed = false;

  /** `onRoom` is called when the caller may go on after `write` has returned false. */
  constructor(response: ProxyResponse, head: HeldHead, threads: GzipThreads, onRoom: () => void) {
    this.#response = response;
    this.#head = head;
    this.#threads = threads;
    this.#onRoom = onRoom;
    this.#schedule();
  }

  get #hasRoom(): boolean {
    return !this.#isClientBlocked && this.#gatheredBytes + this.#deflatingBytes < GZIP_PIECE_BYTES;
  }

  write(bytes: Uint8Array): boolean {
    if (bytes.length > 0) this.#gathered.push(bytes);
    this.#gatheredBytes += bytes.length;
    this.#updateBacklog();
    this.#schedule();
    return this.#hasRoom;
  }

  end(trailers: string[] = []): void {
    this.#trailers = trailers;
    this.#schedule();
  }

  /** Aborts the response. The head is still sent, or the client might repeat the request. */
  cut(): void {
    if (!this.#isClosed) this.#sendHead();
    this.close();
    this.#response.cut();
  }

  onClientDrained(): void {
    if (this.#isClientBlocked) this.#schedule();
    this.#isClientBlocked = false;
    if (this.#hasRoom) this.#onRoom();
  }

  /** Stops all work, without ending the response. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#threads.turns.delete(this.#deflate);
    this.#updateBacklog();
  }

  #updateBacklog(): void {
    const hasWork = this.#gatheredBytes + this.#deflatingBytes > 0;
    if (hasWork && !this.#isClientBlocked && !this.#isClosed) this.#threads.backlog.add(this);
    else this.#threads.backlog.delete(this);
  }

  /** Advances in a microtask, so that the rest of the worker's current read is gathered first. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      this.#isScheduled = false;
      this.#advance();
    });
  }

  /** Takes the next step. Compressing ahead for a blocked client would only use up memory. */
  #advance(): void {
    this.#updateBacklog();
    if (this.#isClosed || this.#isClientBlocked || this.#deflatingBytes > 0) return;
    const bytes = this.#gatheredBytes;
    if (bytes >= GZIP_PIECE_BYTES) {
      if (this.#totalBytes < GZIP_UNPACED_BYTES) this.#deflate();
      else this.#threads.turns.add(this.#deflate);
    } else if (this.#trailers !== undefined) {
      if (this.#head && bytes < COMPRESSED_LEAST_BYTES) this.#sendPlain(this.#head);
      else if (bytes > 0) this.#deflate();
      else this.#send();
    } else if (this.#hasTimerFired && bytes > 0) this.#deflate();
    else if (this.#hasTimerFired) this.#sendHeadAlone();
    else if (bytes > 0 || this.#head) this.#timer ??= setTimeout(this.#onTimer, GZIP_GATHER_MS);
  }

  readonly #onTimer = (): void => {
    this.#hasTimerFired = true;
    this.#advance();
  };

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#hasTimerFired = false;
  }

  readonly #deflate = (): void => {
    this.#stopTimer();
    this.#threads.deflate(this.#takePiece(), (blocks) => {
      this.#deflatingBytes = 0;
      if (this.#isClosed) return;
      if (blocks === undefined) return this.cut();
      this.#send(blocks);
      this.#advance();
      if (this.#hasRoom) this.#onRoom();
    });
  };

  /** Takes the parts of the next piece, and counts them in the size and the checksum. */
  #takePiece(): Uint8Array[] {
    const parts: Uint8Array[] = [];
    const rest: Uint8Array[] = [];
    for (const bytes of this.#gathered) {
      const part = bytes.subarray(0, GZIP_PIECE_BYTES - this.#deflatingBytes);
      if (part.length < bytes.length) rest.push(bytes.subarray(part.length));
      if (part.length === 0) continue;
      parts.push(part);
      this.#deflatingBytes += part.length;
      this.#checksum = crc32(part, this.#checksum);
    }
    this.#gathered = rest;
    this.#gatheredBytes -= this.#deflatingBytes;
    this.#totalBytes += this.#deflatingBytes;
    return parts;
  }

  /** Sends a piece's blocks, with whatever must precede and follow them. */
  #send(blocks?: Uint8Array): void {
    const trailers = this.#gatheredBytes === 0 ? this.#trailers : undefined;
    const parts: Uint8Array[] = this.sentBytes === 0 ? [GZIP_HEADER] : [];
    if (blocks !== undefined) parts.push(blocks);
    if (trailers !== undefined) parts.push(LAST_BLOCK, this.#footer());
    const bytes = parts.length === 1 ? parts[0] as Uint8Array : Buffer.concat(parts);
    // If this is the whole body, declare its length, unless it has trailers, which need chunking.
    this.#sendHead(trailers?.length === 0 ? ["Content-Length", `${bytes.length}`] : []);
    this.#write(bytes);
    if (trailers !== undefined) this.#finish(withoutDigests(trailers));
  }

  #footer(): Uint8Array {
    const footer = Buffer.alloc(8);
    footer.writeUInt32LE(this.#checksum, 0);
    footer.writeUInt32LE(this.#totalBytes % 2 ** 32, 4);
    return footer;
  }

  /** A body without a declared length has turned out to be tiny. */
  #sendPlain({ status, reason, plain, isLast }: HeldHead): void {
    this.#response.writeHead(status, reason, plain, isLast);
    this.#write(Buffer.concat(this.#gathered));
    this.#finish(this.#trailers ?? []);
  }

  #sendHeadAlone(): void {
    this.#stopTimer();
    this.#sendHead();
  }

  #sendHead(more: readonly string[] = []): void {
    if (this.#head === undefined) return;
    const { status, reason, compressed, isLast } = this.#head;
    this.#head = undefined;
    this.#response.writeHead(status, reason, [...compressed, ...more], isLast);
  }

  #write(bytes: Uint8Array): void {
    this.sentBytes += bytes.length;
    if (!this.#response.write(bytes)) this.#isClientBlocked = true;
  }

  #finish(trailers: string[]): void {
    this.close();
    this.#response.end(trailers.length > 0 ? trailers : undefined);
  }
}
