import { Buffer } from "node:buffer";
import { gunzipSync, gzipSync } from "node:zlib";
import { Header, Parser } from "npm:tar@8.2.9/core";
import { ClusterError, invariant } from "../../base/core/mod.ts";
import { UNPACKED_BYTES } from "./limits.ts";

const BLOCK = 512;
/** A fixed time makes archives reproducible. GNU tar warns about zero. */
const MODIFIED = new Date(Date.UTC(2000, 0));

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
    blocks.push(bytes, padding(bytes.length));
  }
  return gzipSync(Buffer.concat([...blocks, new Uint8Array(2 * BLOCK)]));
}

/**
 * Reads the regular files of a gzipped archive.
 *
 * @throws {Error} if it is empty, damaged or too large.
 */
export function unpackTar(archive: Uint8Array): Map<string, Uint8Array> {
  const parser = new Parser({ strict: true });
  const tar = gunzipSync(archive, { maxOutputLength: UNPACKED_BYTES });
  parser.push(tar);
  parser.end();
  const files = new Map<string, Uint8Array>();
  for (let event = parser.next(); event !== undefined; event = parser.next()) {
    if (event.type !== "entry" || event.entry.type !== "File") continue;
    files.set(event.entry.path, tar.subarray(parser.offset, parser.offset + event.entry.size));
  }
  // `position` is the end of the last entry. The parser does not require the marker after it.
  if (parser.offset <= parser.position) throw new Error("the archive is cut short");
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
    yield padding(size);
  }
  yield new Uint8Array(2 * BLOCK);
}

function padding(size: number): Uint8Array {
  return new Uint8Array((BLOCK - size % BLOCK) % BLOCK);
}

function header(path: string, mode: number, size: number): Uint8Array {
  // The previous release reads only the name field, and `Header` would split a longer path.
  invariant(Buffer.byteLength(path) < 100, "a path fits in a tar header");
  const type = path.endsWith("/") ? "Directory" : "File";
  const block = new Uint8Array(BLOCK);
  new Header({ path, type, mode, size, uid: 0, gid: 0, mtime: MODIFIED }).encode(block);
  return block;
}
