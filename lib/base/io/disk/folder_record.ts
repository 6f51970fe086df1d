import { crc32 } from "node:zlib";
import { isJsonObject } from "../../core/mod.ts";
import { FileTooLarge, readWholeText } from "../../whole_files/mod.ts";
import { type Held, NOTHING_HELD } from "./held.ts";
import { RECORD_FILE } from "./folder_files.ts";
import { syncFolder } from "./file_access.ts";
import { SyncedFile } from "./synced_file.ts";

/** One disk sector, which is written atomically. */
const SLOT_BYTES = 512;
const SLOTS = 2;
/** Milliseconds that updates wait to share a write. A write per entry added 6% latency. */
export const NOTE_MS = 10;

interface Slot extends Held {
  /** The slot with the higher serial is current. */
  serial: number;
  /** Whether the database had been fully created when this was written. */
  isMade: boolean;
}

/**
 * A file beside the database that summarizes its contents, to detect lost data.
 *
 * It is created before the database. Its two slots are then overwritten alternately, after each
 * change and without a sync, since it only serves detection. A process crash loses at most the last
 * `NOTE_MS` of updates, and a power failure more. A slot is one line: a checksum and JSON.
 */
export class FolderRecord {
  readonly #folder: string;
  readonly #path: string;
  readonly #bytes = new Uint8Array(SLOT_BYTES);
  readonly #encoder = new TextEncoder();
  #file: SyncedFile | undefined;
  #slot: Slot;
  /** Cancels the pending delayed write. */
  #cancelWrite: (() => void) | undefined;
  /** The error of a delayed write, thrown by the next call. */
  #failure: unknown;

  private constructor(folder: string, slot: Slot) {
    this.#folder = folder;
    this.#path = `${folder}/${RECORD_FILE}`;
    this.#slot = slot;
  }

  /** Returns `undefined` if there is no record, and `"damaged"` if neither slot is valid. */
  static read(folder: string): FolderRecord | "damaged" | undefined {
    let text: string;
    try {
      text = readWholeText(`${folder}/${RECORD_FILE}`);
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return undefined;
      if (error instanceof FileTooLarge) return "damaged";
      throw error;
    }
    const slots = text.split("\n").map(parseSlot).filter((slot) => slot !== undefined);
    const [latest] = slots.toSorted((a, b) => b.serial - a.serial);
    return latest === undefined ? "damaged" : new FolderRecord(folder, latest);
  }

  /** Durably creates the record. Returns `undefined` if another process has just created one. */
  static create(folder: string, held: Held, isMade: boolean): FolderRecord | undefined {
    const record = new FolderRecord(folder, { ...held, serial: 0, isMade });
    const temporary = `${record.#path}.new`;
    using file = Deno.openSync(temporary, { write: true, create: true });
    // Serializes processes that start at once. Closing the file releases the lock.
    file.lockSync(true);
    if (FolderRecord.read(folder) !== undefined) {
      removeIfThere(temporary);
      return undefined;
    }
    file.truncateSync(0);
    for (let slot = 0; slot < SLOTS; slot++) file.writeSync(record.#encode());
    file.syncSync();
    Deno.renameSync(temporary, record.#path);
    syncFolder(folder);
    return record;
  }

  /** Its file, which a sync makes durable as of the last `note`. */
  get file(): SyncedFile {
    return this.#file ??= new SyncedFile(this.#path);
  }

  get held(): Held {
    return this.#slot;
  }

  /** Whether the database has been created, and so must exist. */
  get isMade(): boolean {
    return this.#slot.isMade;
  }

  /** Whether no other process has updated the record since it was read. */
  get isLatest(): boolean {
    const latest = FolderRecord.read(this.#folder);
    return latest instanceof FolderRecord && latest.#slot.serial === this.#slot.serial;
  }

  /** See `SyncedFile.prefetch`. */
  async prefetch(): Promise<void> {
    await this.file.prefetch(0, SLOTS * SLOT_BYTES);
  }

  /** Writes the summary now. Throws if an earlier `noteSoon` failed. */
  note(held: Held): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#cancelWrite?.();
    this.#cancelWrite = undefined;
    this.#slot = { ...held, isMade: true, serial: this.#slot.serial + 1 };
    this.file.writeAt((this.#slot.serial % SLOTS) * SLOT_BYTES, this.#encode());
  }

  /** Writes the summary within `NOTE_MS`. Throws if an earlier such write failed. */
  noteSoon(held: Held): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#slot = { ...held, isMade: true, serial: this.#slot.serial };
    if (this.#cancelWrite !== undefined) return;
    const timer = setTimeout(() => {
      try {
        this.note(this.#slot);
      } catch (error) {
        this.#failure = error;
      }
    }, NOTE_MS);
    this.#cancelWrite = () => clearTimeout(timer);
  }

  close(): void {
    try {
      if (this.#cancelWrite !== undefined) this.note(this.#slot);
    } catch {
      // A record that lags is never mistaken for data loss.
    }
    this.#file?.close();
    this.#file = undefined;
  }

  #encode(): Uint8Array {
    const text = JSON.stringify(this.#slot);
    this.#bytes.fill(0x20);
    this.#encoder.encodeInto(`${crc32(text)} ${text}`, this.#bytes);
    this.#bytes[SLOT_BYTES - 1] = 0x0a;
    return this.#bytes;
  }
}

function removeIfThere(path: string): void {
  try {
    Deno.removeSync(path);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

function parseSlot(line: string): Slot | undefined {
  const at = line.indexOf(" ");
  const text = line.slice(at + 1).trimEnd();
  if (at < 1 || line.slice(0, at) !== String(crc32(text))) return undefined;
  const slot: unknown = JSON.parse(text);
  return isJsonObject(slot) ? { ...NOTHING_HELD, ...slot } as Slot : undefined;
}
