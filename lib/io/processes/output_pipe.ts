import type { LineSplitter } from "./line_splitter.ts";
import type { LogLines } from "./log_lines.ts";

/** Milliseconds in which the pipes of a program that has ended are read to their end. */
export const LEFTOVER_MS = 100;
/** Lines a millisecond that are read from a daemon's pipe: a faster one waits, and loses none. */
const LOG_LINES_PER_MS = 20;
/** Bytes a millisecond, likewise. */
const LOG_BYTES_PER_MS = 4_096;

/** Waits for a promise, but no longer than `ms`. */
export async function atMost(ms: number, promise: Promise<unknown>): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  await Promise.race([promise, new Promise((resolve) => timer = setTimeout(resolve, ms))]);
  clearTimeout(timer);
}

/** Reads a program's output as lines. */
export class OutputPipe {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #lines: LineSplitter | LogLines;
  #isPaced: boolean;
  #wake: (() => void) | undefined;
  /** When the output so far is within the rate limit. */
  #readAt = 0;

  constructor(
    stream: ReadableStream<Uint8Array>,
    lines: LineSplitter | LogLines,
    isPaced: boolean,
  ) {
    this.#reader = stream.getReader();
    this.#lines = lines;
    this.#isPaced = isPaced;
  }

  /** Reads the rest without pauses. */
  hurry(): void {
    this.#isPaced = false;
    this.#wake?.();
  }

  /** Passes on a millisecond's worth at a time: 64 KiB of short lines would flood the log. */
  async #pushPaced(bytes: Uint8Array): Promise<void> {
    for (let from = 0; from < bytes.length; from += LOG_BYTES_PER_MS) {
      const slice = bytes.subarray(from, from + LOG_BYTES_PER_MS);
      this.#lines.push(slice);
      const lines = slice.reduce((count, byte) => count + Number(byte === 0x0a), 0);
      const now = performance.now();
      this.#readAt = Math.max(this.#readAt, now) +
        Math.max(lines / LOG_LINES_PER_MS, slice.length / LOG_BYTES_PER_MS);
      if (!this.#isPaced || this.#readAt - now <= 1) continue;
      await atMost(this.#readAt - now, new Promise<void>((resolve) => this.#wake = resolve));
    }
  }

  async read(): Promise<void> {
    try {
      for (let part = await this.#reader.read(); !part.done; part = await this.#reader.read()) {
        if (this.#isPaced) await this.#pushPaced(part.value);
        else this.#lines.push(part.value);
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
