import { type Clock, diskMessageOf, sleep } from "../../base/core/mod.ts";
import { UsageError } from "../exit_code.ts";

/** A writer that may accept only some of the bytes. */
export interface ByteSink {
  write(bytes: Uint8Array): Promise<number>;
}

/** Lines of a log that could not be written. */
export interface LostLines {
  /** How many lines were lost. */
  readonly lines: number;
  /** The most recent error message. */
  readonly why: string;
}

/** Buffered text. */
interface Waiting {
  readonly text: string;
  /** For log text, the lines to count if it is lost; `undefined` if it must not be lost. */
  readonly lines: number | undefined;
}

/** The delay before retrying a non-blocking sink that is full. */
const FULL_PAUSE_MS = 10;

/**
 * Writes text in order in the background, so that the producer never blocks.
 *
 * EPIPE (as with `| head`) closes the writer and is not a failure. Any other error, such as a full
 * disk, closes it and sets `failure`, unless only log lines were affected: those are counted as
 * lost, and writing continues.
 */
export class TextWriter {
  readonly #sink: ByteSink;
  readonly #clock: Pick<Clock, "setTimer">;
  readonly #encoder = new TextEncoder();
  #waiting: Waiting[] = [];
  #waitingCharacters = 0;
  #writing: Promise<void> | undefined;
  #isClosed = false;
  #failure: string | undefined;
  #lost: LostLines | undefined;
  /** Whether a failure truncated a line, so the next write must start with a line break. */
  #isMidLine = false;
  readonly #end = Promise.withResolvers<void>();

  /** Creates a writer on `sink`. */
  constructor(sink: ByteSink, clock: Pick<Clock, "setTimer">) {
    this.#sink = sink;
    this.#clock = clock;
  }

  /** Characters not yet written. */
  get waitingCharacters(): number {
    return this.#waitingCharacters;
  }

  /** Whether writing has stopped: the reader has gone, or a write failed. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves when `isClosed` becomes true. */
  get closed(): Promise<void> {
    return this.#end.promise;
  }

  /** Why text queued by `write` could not be written. EPIPE does not set it. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Queues text that must not be lost. */
  write(text: string): void {
    this.#queue({ text, lines: undefined });
  }

  /** Queues a log line. If it is lost it counts as `lines`: more than 1 if it reports losses. */
  writeLog(line: string, lines: number): void {
    this.#queue({ text: line, lines });
  }

  /** Returns the log lines lost since the last call. */
  takeLost(): LostLines | undefined {
    const lost = this.#lost;
    this.#lost = undefined;
    return lost;
  }

  /**
   * Resolves once everything is written or the writer closes. After `limitMs` the rest is dropped,
   * since a paused terminal may never read it.
   */
  async flush(limitMs?: number): Promise<void> {
    const timer = limitMs === undefined
      ? undefined
      : this.#clock.setTimer(limitMs, () => this.#close());
    while (this.#writing !== undefined && !this.#isClosed) {
      await Promise.race([this.#writing, this.closed]);
    }
    timer?.cancel();
  }

  #queue(waiting: Waiting): void {
    if (this.#isClosed) return;
    this.#waiting.push(waiting);
    this.#waitingCharacters += waiting.text.length;
    this.#writing ??= this.#writeAll();
  }

  #close(): void {
    this.#isClosed = true;
    this.#waiting = [];
    this.#waitingCharacters = 0;
    this.#end.resolve();
  }

  async #writeAll(): Promise<void> {
    // Batch everything queued in this tick into one write.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const batch = this.#waiting;
      this.#waiting = [];
      await this.#writeBatch(batch);
      if (!this.#isClosed) {
        for (const { text } of batch) this.#waitingCharacters -= text.length;
      }
    }
    this.#writing = undefined;
  }

  async #writeBatch(batch: readonly Waiting[]): Promise<void> {
    const lineBreak = this.#isMidLine ? "\n" : "";
    const bytes = this.#encoder.encode(lineBreak + batch.map(({ text }) => text).join(""));
    let written = 0;
    try {
      while (written < bytes.length) written += await this.#writeSome(bytes.subarray(written));
      this.#isMidLine = false;
    } catch (error) {
      if (written > 0) this.#isMidLine = bytes[written - 1] !== NEWLINE;
      if (error instanceof Deno.errors.BrokenPipe) this.#close();
      else this.#failed(batch, written - lineBreak.length, diskMessageOf(error));
    }
  }

  async #writeSome(bytes: Uint8Array): Promise<number> {
    while (true) {
      try {
        return await this.#sink.write(bytes);
      } catch (error) {
        if (!(error instanceof Deno.errors.WouldBlock)) throw error;
      }
      await sleep(this.#clock, FULL_PAUSE_MS);
      if (this.#isClosed) return bytes.length;
    }
  }

  #failed(batch: readonly Waiting[], writtenBytes: number, why: string): void {
    let end = 0;
    for (const { text, lines } of batch) {
      end += this.#encoder.encode(text).length;
      if (end <= writtenBytes) continue;
      if (lines === undefined) {
        this.#failure = why;
        return this.#close();
      }
      this.#lost = { lines: (this.#lost?.lines ?? 0) + lines, why };
    }
  }
}

const NEWLINE = 10;

/**
 * Reads all input as a string. Throws `UsageError` if it exceeds `limitBytes` or is not UTF-8,
 * since replacing invalid bytes would silently corrupt the data.
 */
export async function inputText(
  input: AsyncIterable<Uint8Array>,
  limitBytes: number,
): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    bytes += chunk.length;
    if (bytes > limitBytes) {
      throw new UsageError(`The standard input is over ${limitBytes} bytes`);
    }
    chunks.push(chunk);
  }
  const whole = await new Blob(chunks as BlobPart[]).bytes();
  try {
    // Keep a byte order mark as part of the text.
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(whole);
  } catch (error) {
    throw new UsageError(
      "The standard input is not valid UTF-8: encode binary data, for example with base64",
      { cause: error },
    );
  }
}
