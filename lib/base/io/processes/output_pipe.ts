import type { LineSplitter } from "./line_splitter.ts";
import { LogLines } from "./log_lines.ts";

/** Milliseconds in which the pipes of a program that has ended are read to their end. */
export const LEFTOVER_MS = 100;
/** Bytes that a program can leave unread when it ends: one read, and a full pipe. */
export const LEFTOVER_BYTES = 131_072;
/** Bytes of one read: a pipe's capacity. */
const READ_BYTES = 65_536;
/** Lines a millisecond that are read from a daemon's pipe: a faster one waits, and loses none. */
const LOG_LINES_PER_MS = 20;
/** Bytes a millisecond, likewise. */
const LOG_BYTES_PER_MS = 4_096;
/**
 * The share of the node's time for all logs together. A runtime that is never idle polls its
 * sockets only rarely, and misses heartbeats.
 */
const LOG_SHARE = 1 / 5;
/** Milliseconds that one slice counts for at most: the process may have been suspended. */
const SLICE_MS = 50;
/** Milliseconds of the shortest pause: a shorter one may end before the runtime is idle. */
const PAUSE_MS = 5;

/** Waits for a promise, but no longer than `ms`. */
export async function atMost(ms: number, promise: Promise<unknown>): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  await Promise.race([promise, new Promise((resolve) => timer = setTimeout(resolve, ms))]);
  clearTimeout(timer);
}

/** Reads a program's output as lines. */
export class OutputPipe {
  /** The pipes that are pausing. They share one event loop, and divide `LOG_SHARE` equally. */
  static #pausing = 0;
  readonly #reader: ReadableStreamBYOBReader;
  readonly #lines: LineSplitter | LogLines;
  readonly #hasRateLimit: boolean;
  readonly #isPaced: () => boolean;
  /** How much more is read without pauses. */
  #hurriedBytes = 0;
  #wake: (() => void) | undefined;
  /** When the output so far is within the rate limit. */
  #readAt = 0;

  constructor(
    stream: ReadableStream<Uint8Array>,
    lines: LineSplitter | LogLines,
    hasRateLimit: boolean,
    isFlooding: () => boolean = () => false,
  ) {
    this.#reader = stream.getReader({ mode: "byob" });
    this.#lines = lines;
    this.#hasRateLimit = hasRateLimit;
    this.#isPaced = lines instanceof LogLines ? () => true : isFlooding;
  }

  /** Reads the rest, or the next `bytes`, without pauses. */
  hurry(bytes = Infinity): void {
    this.#hurriedBytes = bytes;
    this.#wake?.();
  }

  /** Passes on a millisecond's worth at a time: 64 KiB of short lines would flood the log. */
  async #pushPaced(bytes: Uint8Array): Promise<void> {
    for (let from = 0; from < bytes.length; from += LOG_BYTES_PER_MS) {
      const slice = bytes.subarray(from, from + LOG_BYTES_PER_MS);
      const startedAt = performance.now();
      this.#lines.push(slice);
      this.#hurriedBytes -= slice.length;
      if (this.#hurriedBytes >= 0 || !this.#isPaced()) continue;
      const lines = slice.reduce((count, byte) => count + Number(byte === 0x0a), 0);
      const now = performance.now();
      const rateMs = Math.max(lines / LOG_LINES_PER_MS, slice.length / LOG_BYTES_PER_MS);
      const shareMs = Math.min(now - startedAt, SLICE_MS) * (OutputPipe.#pausing + 1) / LOG_SHARE;
      this.#readAt = Math.max(this.#readAt, startedAt) +
        Math.max(shareMs, this.#hasRateLimit ? rateMs : 0);
      if (this.#readAt - now <= PAUSE_MS) continue;
      OutputPipe.#pausing++;
      await atMost(this.#readAt - now, new Promise<void>((resolve) => this.#wake = resolve));
      OutputPipe.#pausing--;
    }
  }

  async read(): Promise<void> {
    try {
      // One buffer serves all reads: allocating one for each took a third of a call's time.
      for (let buffer = new ArrayBuffer(READ_BYTES);;) {
        const { done, value } = await this.#reader.read(new Uint8Array(buffer));
        if (done) break;
        if (this.#isPaced()) await this.#pushPaced(value);
        else this.#lines.push(value);
        buffer = value.buffer;
      }
    } catch {
      // Treat a broken pipe as the end.
    }
    this.#lines.end();
  }

  /** Stops reading. The unfinished line is still flushed. */
  close(): void {
    void this.#reader.cancel().catch(() => {});
  }
}
