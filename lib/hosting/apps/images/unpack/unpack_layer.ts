/**
 * Unpacks one untrusted layer of a container image into a directory. The layer is decompressed,
 * checked and rewritten entry by entry, and piped into `tar` in a sandbox.
 */
import { Buffer } from "node:buffer";
import { posix } from "node:path";
import type { FileSystem, Processes } from "../../../../base/core/mod.ts";
import { runTool, syncFiles } from "../../volumes/mod.ts";
import { decompressed } from "./decompress.ts";
import { LayerTree } from "./layer_tree.ts";
import {
  DISK_BLOCK_BYTES,
  LAYER_ERROR_CHARACTERS,
  LAYER_PIECE_BYTES,
  LAYER_ROOM_BYTES,
} from "./limits.ts";
import type { LayerOwners } from "./owners.ts";
import { forImageUsers, forOneUser } from "./ownership.ts";
import { readTar } from "./tar_reader.ts";
import { encodeHeader, endMarker, padding } from "./tar_writer.ts";

/**
 * Without `--absolute-names`, `tar` would create links with absolute or `..` targets only at the
 * end, and the disk would differ from the tree that `LayerTree` has checked.
 */
const EXTRACT_COMMAND: readonly string[] = [
  "tar",
  "-xpf",
  "-",
  "--numeric-owner",
  "--delay-directory-restore",
  "--absolute-names",
  "--xattrs",
  "--xattrs-include=user.overlay.opaque",
  "--warning=no-timestamp",
];

/** A layer to unpack. */
export interface LayerUnpacking {
  /** Starts the sandbox. */
  readonly processes: Processes;
  /** The member's disk. */
  readonly files: FileSystem;
  /** A tar archive: plain, gzip or zstd. */
  readonly blob: AsyncIterable<Uint8Array>;
  /**
   * The directory to create, whose parent must be private. A crash may leave `DIRECTORY.partial`.
   */
  readonly directory: string;
  /** The limit on both the decompressed archive and the layer's size on disk. */
  readonly maxBytes: number;
  /** Whether the files keep their owners and modes, in the pool of user ids. */
  readonly hasImageUsers?: boolean;
  /** Aborts the unpacking. */
  readonly signal: AbortSignal;
}

/** The metadata of an unpacked layer. */
export interface UnpackedLayer {
  /** An estimate of its size on disk. */
  readonly bytes: number;
  /** The owners that the archive gave to its directories. */
  readonly owners: LayerOwners;
}

/**
 * Unpacks a layer atomically and durably.
 *
 * @throws {Error} whose message does not name the layer. A failed extraction leaves no files.
 */
export async function unpackLayer(layer: LayerUnpacking): Promise<UnpackedLayer> {
  const { processes, files, directory, signal } = layer;
  const partial = `${directory}.partial`;
  const tree = new LayerTree();
  const budget = new DiskBudget(layer);
  await files.remove(partial);
  await files.createDirectory(partial, 0o700);
  try {
    await extract(layer, partial, batched(rewritten(layer, tree, budget)));
    await syncFiles({ processes, isIsolated: true, directory: partial, signal });
    await files.rename(partial, directory);
    await files.syncDirectory(posix.dirname(directory));
    return { bytes: budget.spent, owners: tree.owners() };
  } catch (error) {
    await files.remove(partial);
    throw error;
  }
}

/** Counts bytes before they are written, and throws if they exceed the limit or the free space. */
class DiskBudget {
  spent = 0;
  readonly #layer: LayerUnpacking;
  /** The free space is checked again once `spent` exceeds this. */
  #checkedUpTo = 0;

  constructor(layer: LayerUnpacking) {
    this.#layer = layer;
  }

  spend(bytes: number): void {
    const { files, directory, maxBytes } = this.#layer;
    this.spent += bytes;
    if (this.spent > maxBytes) throw tooLarge(maxBytes);
    if (this.spent <= this.#checkedUpTo) return;
    this.#checkedUpTo = this.spent + LAYER_ROOM_BYTES;
    const room = files.room(posix.dirname(directory)) ?? Infinity;
    if (room < bytes + LAYER_ROOM_BYTES) throw new Error("the disk has no room for it");
    const inodes = files.inodeRoom?.(posix.dirname(directory)) ?? Infinity;
    if (inodes < LAYER_ROOM_BYTES / DISK_BLOCK_BYTES) {
      throw new Error("the disk has too few free inodes for it");
    }
  }
}

async function* decompressedWithinLimit(layer: LayerUnpacking): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const piece of decompressed(layer.blob)) {
    layer.signal.throwIfAborted();
    bytes += piece.length;
    if (bytes > layer.maxBytes) throw tooLarge(layer.maxBytes);
    yield piece;
  }
}

/** Yields a new tar archive with the entries as `tree` has sanitized them. */
async function* rewritten(
  layer: LayerUnpacking,
  tree: LayerTree,
  budget: DiskBudget,
): AsyncGenerator<Uint8Array> {
  const owned = layer.hasImageUsers ? forImageUsers : forOneUser;
  for await (const entry of readTar(decompressedWithinLimit(layer))) {
    for (const header of tree.add(entry)) {
      budget.spend(DISK_BLOCK_BYTES - header.size % DISK_BLOCK_BYTES);
      yield encodeHeader(owned(header));
      if (header.size === 0) continue;
      for await (const piece of entry.body) {
        budget.spend(piece.length);
        yield piece;
      }
      yield padding(header.size);
    }
  }
  for (const header of tree.finish()) {
    budget.spend(DISK_BLOCK_BYTES);
    yield encodeHeader(owned(header));
  }
  yield endMarker();
}

/** Joins small pieces, since each write to a process is a system call. */
async function* batched(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const batch: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of pieces) {
    batch.push(piece);
    bytes += piece.length;
    if (bytes < LAYER_PIECE_BYTES) continue;
    yield Buffer.concat(batch.splice(0));
    bytes = 0;
  }
  yield Buffer.concat(batch);
}

async function extract(
  { processes, hasImageUsers, signal }: LayerUnpacking,
  cwd: string,
  input: AsyncIterable<Uint8Array>,
): Promise<void> {
  // In another locale, `tar` would convert the names.
  const env = { PATH: "/usr/bin:/bin", LC_ALL: "C" };
  const isolation = { release: cwd, home: cwd, volumes: [], hidesRoot: true, hasImageUsers };
  const command = [...EXTRACT_COMMAND, hasImageUsers ? "--same-owner" : "--no-same-owner"];
  let stderr = "";
  const code = await runTool(processes, { command, cwd, env, isolation }, signal, {
    input,
    errors(bytes) {
      stderr = (stderr + new TextDecoder().decode(bytes)).slice(0, LAYER_ERROR_CHARACTERS);
    },
  });
  // Warnings count as failures: `tar` exits with 0 even if it cannot mark a directory as opaque,
  // which would bring back files that the layer deletes.
  if (code !== 0 || stderr !== "") {
    throw new Error(stderr.trim() || `tar exited with status ${code}`);
  }
}

function tooLarge(maxBytes: number): Error {
  return new Error(`it unpacks to more than the ${Math.floor(maxBytes / 2 ** 20)} MiB allowed`);
}
