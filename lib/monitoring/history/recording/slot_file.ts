import { type FileSystem, tryParseJson, utf8Bytes } from "../../../base/core/mod.ts";
import { HISTORY_BLOCK_BYTES } from "../limits.ts";

/** The first byte of each record. Change it with the layout, so that old records read as empty. */
const VERSION = "1";
const LINE_FEED = 0x0a;

/** Consecutive slots of one size. */
export interface Slots {
  /** The byte offset of the first slot. It is never 0, since a write at 0 creates the file. */
  readonly at: number;
  readonly count: number;
  readonly slotBytes: number;
}

/** The bytes that a record needs in a slot. */
export function storedBytes(record: unknown): number {
  return utf8Bytes(lineOf(record));
}

/**
 * A sparse file of slots, each with at most one line of JSON. Nothing is synced: a crash may tear a
 * record, which then reads as empty and affects no other.
 */
export class SlotFile {
  readonly #files: FileSystem;
  readonly #path: string;

  constructor(files: FileSystem, path: string) {
    this.#files = files;
    this.#path = path;
  }

  /** Yields each slot's record, or `undefined` for an empty one. */
  async *read({ at, count, slotBytes }: Slots): AsyncIterable<unknown> {
    const perBlock = Math.min(count, HISTORY_BLOCK_BYTES / slotBytes);
    const buffer = new Uint8Array(perBlock * slotBytes);
    for (let first = 0; first < count; first += perBlock) {
      const length = await this.#files.readAt(this.#path, at + first * slotBytes, buffer);
      const block = buffer.subarray(0, Math.min(length, (count - first) * slotBytes));
      for (let start = 0; start < block.length; start += slotBytes) {
        yield parse(block.subarray(start, start + slotBytes));
      }
    }
  }

  /** Replaces a slot's record. One that does not fit is dropped. */
  async write({ at, slotBytes }: Slots, index: number, record: unknown): Promise<void> {
    const line = new TextEncoder().encode(lineOf(record));
    if (line.length > slotBytes) return;
    const position = at + index * slotBytes;
    try {
      await this.#files.writeAt(this.#path, position, line, false);
    } catch {
      // The file may be missing, so create it and retry. Checking first with `files.info`, which is
      // synchronous, would block the node on a stalled disk.
      await this.#files.writeAt(this.#path, 0, new Uint8Array(), false);
      await this.#files.writeAt(this.#path, position, line, false);
    }
  }
}

function lineOf(record: unknown): string {
  return `${VERSION}${JSON.stringify(record)}\n`;
}

function parse(slot: Uint8Array): unknown {
  if (slot[0] !== VERSION.charCodeAt(0)) return undefined;
  return tryParseJson(new TextDecoder().decode(slot.subarray(1, slot.indexOf(LINE_FEED))));
}
