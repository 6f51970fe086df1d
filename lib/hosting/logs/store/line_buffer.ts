import type { Millis } from "../../../base/core/mod.ts";
import { LOG_CHUNK_BYTES, LOG_WAITING_CHUNKS } from "../limits.ts";
import { formatLoss } from "./line_format.ts";
import type { Extent } from "./scan.ts";

const ENCODER = new TextEncoder();

/** Whole lines in memory, in order of time. */
export class Chunk implements Extent {
  readonly start: number;
  readonly firstAt: Millis;
  /** Whether it is the note that stands for dropped lines. */
  readonly isLoss: boolean;
  lastAt: Millis;
  size = 0;
  /** The lines that it holds, or stands for. */
  lines = 0;
  readonly #room: Uint8Array;

  constructor(start: number, at: Millis, bytes: number, isLoss = false) {
    this.start = start;
    this.firstAt = this.lastAt = at;
    this.isLoss = isLoss;
    this.#room = new Uint8Array(bytes);
  }

  get bytes(): Uint8Array {
    return this.#room.subarray(0, this.size);
  }

  /** Adds a line, unless it does not fit or the clock has gone back. */
  add(at: Millis, line: string): boolean {
    if (at < this.lastAt) return false;
    const { read, written } = ENCODER.encodeInto(line, this.#room.subarray(this.size));
    if (read < line.length) return false;
    this.size += written;
    this.lastAt = at;
    this.lines++;
    return true;
  }

  read(offset: number, into: Uint8Array): Promise<number> {
    const part = this.bytes.subarray(offset, offset + into.length);
    into.set(part);
    return Promise.resolve(part.length);
  }
}

/** An application's newest lines. When it is full, a note that counts them replaces the oldest. */
export class LineBuffer {
  /** Oldest first. */
  readonly chunks: Chunk[] = [];
  /** The position after the newest line. */
  end: number;
  /** The first chunk while it is being written: it must neither grow nor be dropped. */
  #writing: Chunk | undefined;
  readonly #whyFull: () => string;

  constructor(end: number, whyFull: () => string) {
    this.end = end;
    this.#whyFull = whyFull;
  }

  add(at: Millis, line: string): void {
    let last = this.chunks.at(-1);
    if (last === undefined || last === this.#writing || !last.add(at, line)) {
      this.chunks.push(last = new Chunk(this.end, at, LOG_CHUNK_BYTES));
      last.add(at, line);
      if (this.chunks.length > LOG_WAITING_CHUNKS) this.#drop();
    }
    this.end = last.start + last.size;
  }

  /** Passes the oldest chunk to `write`, and forgets it unless that throws. */
  async writeOldest(write: (chunk: Chunk) => Promise<void>): Promise<void> {
    this.#writing = this.chunks[0];
    if (this.#writing === undefined) return;
    try {
      await write(this.#writing);
      this.chunks.shift();
    } finally {
      this.#writing = undefined;
    }
  }

  /** The note takes the last positions of what it replaces, so only those who missed it see it. */
  #drop(): void {
    const first = Number(this.#writing !== undefined);
    const { start } = this.chunks[first] as Chunk;
    for (let count = 2;; count++) {
      const dropped = this.chunks.slice(first, first + count);
      const last = dropped.at(-1) as Chunk;
      const lines = dropped.reduce((sum, { lines }) => sum + lines, 0);
      const text = formatLoss(last.lastAt, `${lines} lines were dropped: ${this.#whyFull()}`);
      const { length } = ENCODER.encode(text);
      if (last.start + last.size - length < start) continue;
      const note = new Chunk(last.start + last.size - length, last.lastAt, length, true);
      note.add(last.lastAt, text);
      note.lines = lines;
      return void this.chunks.splice(first, count, note);
    }
  }
}
