/**
 * Reads an untrusted tar archive, such as an image layer, as a stream and within limits.
 *
 * The `tar` package decodes and checks each header. Its `Parser` is not used, because it replaces
 * the bytes of a name that are not UTF-8, and refuses some layers that container runtimes accept,
 * such as one with a size on a link. So names are read here, at their offsets in a ustar header.
 */
import type { Buffer } from "node:buffer";
import { Header } from "npm:tar@8.2.9/core";
import { ByteReader } from "./byte_reader.ts";
import { TAR_ALL_EXTENSION_BYTES, TAR_EXTENSION_BYTES, TAR_EXTENSIONS } from "./limits.ts";

/** Bytes of a header. Contents are padded to a multiple of this. */
export const BLOCK = 512;
/** The kinds of entries, indexed by a header's numeric type flag. */
const KINDS: readonly TarKind[] = [
  "file",
  "hardlink",
  "symlink",
  "character",
  "block",
  "directory",
  "fifo",
];
/** The type flags of extended headers, which describe other entries and are not files. */
const EXTENSION = { pax: "x", paxGlobal: "g", gnuLongPath: "L", gnuLongLink: "K" };
const EXTENSION_FLAGS: readonly string[] = Object.values(EXTENSION);
/** The keys that we read from a pax extended header. Each overrides a field of the next entry. */
const USED_PAX_KEYS: readonly string[] = ["path", "linkpath", "size", "uid", "gid", "mtime"];

/** What an entry is. `character` and `block` are devices. */
export type TarKind =
  | "file"
  | "hardlink"
  | "symlink"
  | "character"
  | "block"
  | "directory"
  | "fifo";

/**
 * Describes an entry. Names need not be UTF-8, so they are read as Latin-1, which keeps every byte.
 */
export interface TarHeader {
  /** Its name, unchecked. */
  readonly path: string;
  /** What it is. */
  readonly kind: TarKind;
  /** A link's target, unchecked. */
  readonly link: string;
  /** A regular file's size in bytes; 0 for other kinds. */
  readonly size: number;
  /** Its permission bits. */
  readonly mode: number;
  /** Its owner. */
  readonly uid: number;
  /** Its group. */
  readonly gid: number;
  /** In Unix seconds. */
  readonly modifiedAt: number;
}

/** An entry of an archive. */
export interface TarEntry extends TarHeader {
  /**
   * The contents, which can be read only until the next entry is requested. If they are truncated,
   * this stream just ends, and the request for the next entry throws.
   */
  readonly body: AsyncIterable<Uint8Array>;
}

/**
 * Reads an archive in the ustar, pax or GNU format, to the end of its stream.
 *
 * @throws {Error} if it is damaged, or has sparse files.
 */
export async function* readTar(archive: AsyncIterable<Uint8Array>): AsyncGenerator<TarEntry> {
  const reader = new ByteReader(archive);
  const budget = { extensionBytes: TAR_ALL_EXTENSION_BYTES };
  try {
    while (true) {
      const header = await readHeader(reader, budget);
      if (header === undefined) break;
      const start = reader.position;
      yield { ...header, body: reader.until(start + header.size) };
      await reader.skipTo(start + padded(header.size));
      // Some builders omit the last padding, and the end marker.
      if (reader.position < start + header.size) throw damaged("it is cut short");
    }
    await reader.skipTo(Infinity);
  } finally {
    await reader.close();
  }
}

/** Rounds a size up to whole blocks. */
export function padded(size: number): number {
  return Math.ceil(size / BLOCK) * BLOCK;
}

/** Reads the next header, with the extensions that precede it. */
async function readHeader(
  reader: ByteReader,
  budget: { extensionBytes: number },
): Promise<TarHeader | undefined> {
  const records = new Map<string, string>();
  for (let count = 1;; count++) {
    const block = await reader.read(BLOCK);
    if (block.every((byte) => byte === 0)) return undefined;
    if (block.length < BLOCK) throw damaged("it is cut short");
    const header = decodeBlock(block);
    const flag = textAt(block, 156, 1);
    if (!EXTENSION_FLAGS.includes(flag)) return describe(header, block, flag, records);

    const { size = Infinity } = header;
    if (size > TAR_EXTENSION_BYTES) throw damaged("an extended header is too large");
    budget.extensionBytes -= size;
    if (count > TAR_EXTENSIONS || budget.extensionBytes < 0) {
      throw damaged("it has too many extended headers");
    }
    const extension = (await reader.read(padded(size))).subarray(0, size);
    if (extension.length < size) throw damaged("it is cut short");
    if (flag === EXTENSION.gnuLongPath) records.set("path", textAt(extension, 0, size));
    if (flag === EXTENSION.gnuLongLink) records.set("linkpath", textAt(extension, 0, size));
    if (flag === EXTENSION.pax) addRecords(extension, records);
  }
}

function decodeBlock(block: Buffer): Header {
  let header: Header;
  try {
    header = new Header(block);
  } catch {
    throw damaged("a number is invalid");
  }
  if (!header.cksumValid) throw damaged("a checksum is wrong");
  return header;
}

function describe(
  header: Header,
  block: Buffer,
  flag: string,
  records: Map<string, string>,
): TarHeader {
  const prefix = textAt(block, 257, 6) === "ustar" ? textAt(block, 345, 155) : "";
  const path = records.get("path") ?? (prefix && `${prefix}/`) + textAt(block, 0, 100);
  if (flag === "S") throw sparseFile();
  const kind = flag === "" && path.endsWith("/") ? "directory" : KINDS[Number(flag)];
  if (kind === undefined) throw damaged(`an entry has the unknown type ${JSON.stringify(flag)}`);
  const size = kind === "file" ? Number(records.get("size") ?? header.size) : 0;
  if (!Number.isSafeInteger(size) || size < 0) throw damaged("a size is invalid");
  return {
    path,
    kind,
    link: records.get("linkpath") ?? textAt(block, 157, 100),
    size,
    mode: (header.mode ?? 0) & 0o7777,
    uid: Number(records.get("uid") ?? header.uid) >>> 0,
    gid: Number(records.get("gid") ?? header.gid) >>> 0,
    modifiedAt: Number(records.get("mtime") ?? Math.max(0, Number(header.mtime) / 1_000)) >>> 0,
  };
}

/** Parses pax records. Each is `LENGTH KEY=VALUE\n`, where the length includes its own digits. */
function addRecords(extension: Buffer, records: Map<string, string>): void {
  for (let rest = extension; rest.length > 0;) {
    const length = parseInt(textAt(rest, 0, 8));
    const [start, key] = /^\d+ ([^=]+)=/.exec(textAt(rest, 0, length)) ?? [];
    if (!start || !key || rest[length - 1] !== 0x0a) throw damaged("an extended header is invalid");
    if (key.startsWith("GNU.sparse.")) throw sparseFile();
    const value = textAt(rest, start.length, length - start.length - 1);
    if (USED_PAX_KEYS.includes(key) && value !== "") records.set(key, value);
    rest = rest.subarray(length);
  }
}

function textAt(block: Buffer, offset: number, length: number): string {
  const field = block.subarray(offset, offset + length);
  const end = field.indexOf(0);
  return field.toString("latin1", 0, end < 0 ? field.length : end);
}

function damaged(why: string): Error {
  return new Error(`it is not a valid tar archive: ${why}`);
}

function sparseFile(): Error {
  return new Error("it has a sparse file: build it without tar --sparse");
}
