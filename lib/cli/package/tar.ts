import { Buffer } from "node:buffer";
import { gunzipSync, gzipSync } from "node:zlib";
import { ClusterError, invariant } from "../../base/core/mod.ts";
import { UNPACKED_BYTES } from "./limits.ts";

const BLOCK = 512;
/** A fixed time makes archives reproducible. GNU tar warns about zero. */
const MODIFIED = Date.UTC(2000, 0) / 1_000;

/** Writes a reproducible, gzipped ustar archive that root owns and everyone can read. */
export function packTar(
  files: ReadonlyMap<string, Uint8Array>,
  isExecutable: (path: string) => boolean,
): Uint8Array {
  const blocks: Uint8Array[] = [];
  const directories = new Set<string>();
  for (const [path, bytes] of files) {
    for (const { index } of path.matchAll(/\//g)) {
      const directory = path.slice(0, index + 1);
      if (!directories.has(directory)) blocks.push(header(directory, 0o755, 0));
      directories.add(directory);
    }
    blocks.push(header(path, isExecutable(path) ? 0o755 : 0o644, bytes.length));
    blocks.push(bytes, new Uint8Array(padded(bytes.length) - bytes.length));
  }
  return gzipSync(Buffer.concat([...blocks, new Uint8Array(2 * BLOCK)]));
}

/**
 * Reads the regular files of a gzipped archive. Paths over 100 bytes are not restored.
 *
 * @throws {Error} if it is damaged or too large.
 */
export function unpackTar(archive: Uint8Array): Map<string, Uint8Array> {
  const tar = gunzipSync(archive, { maxOutputLength: UNPACKED_BYTES });
  const files = new Map<string, Uint8Array>();
  for (let at = 0; tar[at] !== 0;) {
    const field = (offset: number, length: number) =>
      tar.toString("utf8", at + offset, at + offset + length).split("\0")[0] as string;
    const start = at + BLOCK;
    const size = parseInt(field(124, 12), 8);
    if (!(size >= 0 && start + size <= tar.length)) throw new Error("the archive is damaged");
    if (field(156, 1) === "0") files.set(field(0, 100), tar.subarray(start, start + size));
    at = start + padded(size);
  }
  return files;
}

/** Writes an archive of regular files as they are read. Each must yield `size` bytes. */
export async function* streamTar(
  files: Iterable<{ name: string; size: number; read(): AsyncIterable<Uint8Array> }>,
): AsyncGenerator<Uint8Array> {
  for (const { name, size, read } of files) {
    yield header(name, 0o644, size);
    let readBytes = 0;
    for await (const bytes of read()) {
      readBytes += bytes.length;
      yield bytes;
    }
    if (readBytes !== size) throw new ClusterError("FAILED", `${name} changed while it was read`);
    yield new Uint8Array(padded(size) - size);
  }
  yield new Uint8Array(2 * BLOCK);
}

function padded(size: number): number {
  return Math.ceil(size / BLOCK) * BLOCK;
}

function header(path: string, mode: number, size: number): Uint8Array {
  invariant(Buffer.byteLength(path) <= 100, "a path fits in a tar header");
  const octal = (value: number, digits: number) => `${value.toString(8).padStart(digits, "0")}\0`;
  const block = Buffer.alloc(BLOCK);
  block.write(path);
  block.write(octal(mode, 7) + octal(0, 7).repeat(2), 100);
  // From 8 GiB on, GNU tar's binary form is needed.
  if (size < 8 ** 11) block.write(octal(size, 11), 124);
  else block.fill(0x80, 124, 125).writeBigUInt64BE(BigInt(size), 128);
  block.write(octal(MODIFIED, 11), 136);
  // The checksum counts its own field as spaces.
  block.write(" ".repeat(8) + (path.endsWith("/") ? "5" : "0"), 148);
  block.write("ustar\x0000", 257);
  block.write(octal(block.reduce((sum, byte) => sum + byte, 0), 6), 148);
  return block;
}
