import { Buffer } from "node:buffer";
import { Duplex } from "node:stream";
import { setImmediate, setTimeout } from "node:timers";
import {
  HTTP2_BACKLOG_BYTES,
  HTTP2_BURST_MS,
  HTTP2_READ_BYTES,
  HTTP2_READ_LEAST_BYTES,
  HTTP2_READ_MICROSECONDS,
  HTTP2_WRITE_BYTES,
} from "../limits.ts";
import type { ClientConnection } from "./client_connection.ts";

/**
 * Carries the bytes between an HTTP/2 session and its TLS socket, with back-pressure.
 *
 * Deno's session parses all that arrives at once, and writes each frame by itself, whether or not
 * the client reads. Here input comes in slices, so that other clients get their turns, and stops
 * while too much output is unsent. The frames of one turn share a write.
 */
export class Http2Transport extends Duplex {
  /** When the write that is still in progress began. */
  writingSince: number | undefined;
  /** Called and removed when congestion ends. */
  readonly waiting: Set<() => void> = new Set();
  /** Input waits until then. Output does not. */
  readAt = 0;
  readonly #client: ClientConnection;
  readonly #betweenSlices: () => void;
  readonly #filter: (slice: Buffer) => Buffer;
  readonly #input: Buffer[] = [];
  readonly #output: Buffer[] = [];
  #unsentBytes = 0;
  #sliceBytes = HTTP2_READ_LEAST_BYTES;
  /** The time spent on parsing since it last rested or ran out of input. */
  #burstMs = 0;
  #isScheduled = false;
  #isDelayed = false;

  /**
   * @param betweenSlices is called before input is read, and may set `readAt`.
   * @param filter turns a slice of input into what the session gets.
   */
  constructor(
    client: ClientConnection,
    betweenSlices: () => void,
    filter: (slice: Buffer) => Buffer,
  ) {
    super();
    this.#betweenSlices = betweenSlices;
    this.#filter = filter;
    this.#client = client;
    client.carrier.on("data", (chunk: Buffer) => {
      if (!this.writable) return;
      if (this.#input.push(chunk) > 1) client.carrier.pause();
      this.#schedule();
    });
    client.carrier.on("end", () => client.socket.destroy());
    client.socket.on("close", () => this.destroy());
  }

  /** Whether responses should wait before they write more. */
  get isCongested(): boolean {
    return this.#unsentBytes > HTTP2_WRITE_BYTES;
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#output.push(chunk);
    this.#unsentBytes += chunk.length;
    this.#schedule();
    done();
  }

  override _final(done: () => void): void {
    this.#schedule();
    done();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    // Deno seldom polls other sockets while immediates follow each other. A timer lets it.
    const mustRest = this.#burstMs > HTTP2_BURST_MS;
    if (mustRest) this.#burstMs = 0;
    const defer: (task: () => void) => unknown = mustRest ? setTimeout : setImmediate;
    defer(() => {
      this.#isScheduled = false;
      if (!this.#client.isOpen) return;
      if (this.writable && this.#unsentBytes < HTTP2_BACKLOG_BYTES) this.#receive();
      if (this.writingSince === undefined) this.#send();
    });
  }

  #receive(): void {
    if (this.#input.length === 0 || this.#isDelayed) return;
    this.#betweenSlices();
    const startedAt = performance.now();
    if (startedAt < this.readAt) return this.#delayInput(this.readAt - startedAt);
    this.push(this.#filter(take(this.#input, this.#sliceBytes)));
    const ms = performance.now() - startedAt;
    const hasBacklog = this.#input.length > 0;
    this.#burstMs = hasBacklog ? this.#burstMs + ms : 0;
    // An upload is cheap to parse, and earns larger slices. A flood of small frames does not.
    this.#sliceBytes = 1_000 * ms < HTTP2_READ_MICROSECONDS
      ? Math.min(2 * this.#sliceBytes, HTTP2_READ_BYTES)
      : HTTP2_READ_LEAST_BYTES;
    if (hasBacklog) this.#schedule();
    else this.#client.carrier.resume();
  }

  #delayInput(ms: number): void {
    this.#isDelayed = true;
    setTimeout(() => {
      this.#isDelayed = false;
      this.#schedule();
    }, ms);
  }

  #send(): void {
    if (this.#output.length === 0) return this.writable ? undefined : this.#client.close();
    const bytes = take(this.#output, HTTP2_WRITE_BYTES);
    this.writingSince = performance.now();
    this.#client.carrier.write(bytes, () => {
      this.writingSince = undefined;
      this.#unsentBytes -= bytes.length;
      if (this.#output.length + this.#input.length > 0 || !this.writable) this.#schedule();
      if (this.isCongested) return;
      for (const resume of [...this.waiting]) if (this.waiting.delete(resume)) resume();
    });
  }
}

/** Removes up to `limit` bytes from the front of a queue. */
function take(queue: Buffer[], limit: number): Buffer {
  let count = 0;
  for (let bytes = 0; count < queue.length && bytes < limit; count++) {
    bytes += (queue[count] as Buffer).length;
  }
  const joined = count === 1 ? queue.shift() as Buffer : Buffer.concat(queue.splice(0, count));
  if (joined.length <= limit) return joined;
  queue.unshift(joined.subarray(limit));
  return joined.subarray(0, limit);
}
