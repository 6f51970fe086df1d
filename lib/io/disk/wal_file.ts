/** SQLite's write-ahead log (WAL), which stays the same file while the database is open. */
export class WalFile {
  readonly #file: Deno.FsFile;
  /** An error is reported once for each open file, so syncs that may overlap need one each. */
  readonly #background: Deno.FsFile;

  private constructor(file: Deno.FsFile, background: Deno.FsFile) {
    this.#file = file;
    this.#background = background;
  }

  /** The WAL's contents; empty if there is none. */
  static read(database: string): Uint8Array {
    try {
      return Deno.readFileSync(`${database}-wal`);
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return new Uint8Array();
      throw error;
    }
  }

  /** Opens the WAL of an open database, for syncing. */
  static open(database: string): WalFile {
    // Windows syncs only what is open for writing.
    const open = () => Deno.openSync(`${database}-wal`, { write: true });
    return new WalFile(open(), open());
  }

  /** Makes SQLite's writes durable: `fdatasync` covers all descriptors of a file. */
  sync(): void {
    this.#file.syncDataSync();
  }

  /** As `sync`, on another thread. */
  syncInBackground(): Promise<void> {
    return this.#background.syncData();
  }

  /** Whether the file has been unlinked. */
  get isRemoved(): boolean {
    return this.#file.statSync().nlink === 0;
  }

  close(): void {
    this.#file.close();
    this.#background.close();
  }
}

const HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
const MAGIC = 0x377f0682;

/**
 * Describes WAL corruption that SQLite would mistake for the end of the log
 * (https://sqlite.org/fileformat2.html#walformat).
 *
 * SQLite silently drops everything from the first bad frame on, which is right for a torn last
 * transaction. But each commit is synced before the next begins, so if frames of a later
 * transaction follow, the bad frame was once durable. Corruption in the last transaction cannot be
 * told from a torn write.
 */
export function findWalDamage(wal: Uint8Array): string | undefined {
  if (wal.length <= HEADER_BYTES) return undefined;
  const view = new DataView(wal.buffer, wal.byteOffset, wal.byteLength);
  const magic = view.getUint32(0);
  const isLittle = magic === MAGIC;
  const sum = new WalChecksum(view, isLittle);
  sum.add(0, 24);
  const isHeaderWhole = (isLittle || magic === MAGIC + 1) && sum.matches(24);
  if (!isHeaderWhole) return "the header of its write-ahead log is corrupt";
  const frameBytes = FRAME_HEADER_BYTES + view.getUint32(8);
  let isWhole = true;
  /** Whether a commit frame was seen at or after the first bad frame. */
  let hasCommitted = false;
  for (let at = HEADER_BYTES; at + frameBytes <= wal.length; at += frameBytes) {
    // Frames from before the last WAL reset have other salts.
    const isOurs = view.getUint32(at + 8) === view.getUint32(16) &&
      view.getUint32(at + 12) === view.getUint32(20);
    if (isWhole && isOurs) {
      sum.add(at, 8);
      sum.add(at + FRAME_HEADER_BYTES, frameBytes - FRAME_HEADER_BYTES);
      isWhole = sum.matches(at + 16);
    } else isWhole = false;
    if (isWhole || !isOurs) continue;
    if (hasCommitted) return "a durable part of its write-ahead log is corrupt";
    hasCommitted = view.getUint32(at + 4) !== 0;
  }
  return undefined;
}

/** The WAL's cumulative checksum. */
class WalChecksum {
  readonly #view: DataView;
  readonly #isLittle: boolean;
  #first = 0;
  #second = 0;

  constructor(view: DataView, isLittle: boolean) {
    this.#view = view;
    this.#isLittle = isLittle;
  }

  add(from: number, bytes: number): void {
    for (let at = from; at < from + bytes; at += 8) {
      this.#first = (this.#first + this.#view.getUint32(at, this.#isLittle) + this.#second) >>> 0;
      this.#second = (this.#second + this.#view.getUint32(at + 4, this.#isLittle) + this.#first) >>>
        0;
    }
  }

  matches(at: number): boolean {
    return this.#view.getUint32(at) === this.#first &&
      this.#view.getUint32(at + 4) === this.#second;
  }
}
