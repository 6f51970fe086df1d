/**
 * Keeps a local copy of a file that changes during a backup, by writing only the blocks that
 * differ. `stage.ts` updates it while the programs run, and again while they are paused. To shorten
 * that pause, it may only `append`, and verify the skipped part after the programs have resumed.
 */
import { Buffer } from "node:buffer";
import { ifExists, inodeOf, versionOf } from "./files.ts";
import { COMPARED_BLOCK_BYTES } from "./limits.ts";

const ORIGINAL = Buffer.alloc(COMPARED_BLOCK_BYTES);
const COPIED = Buffer.alloc(COMPARED_BLOCK_BYTES);

/** The copy of one inode, whatever its names. */
export class Copy {
  /** Where it is. */
  readonly path: string;
  /** The disk space that has been set aside for it. */
  reservedBytes = 0;
  #size = 0;
  /** The `versionOf` (inode, size and times) of the original that it is known to equal. */
  #version: string | undefined;
  /** Whether the original has been seen to change other than at its end. */
  #isRewritten = false;

  constructor(path: string) {
    this.path = path;
    Deno.writeFileSync(path, new Uint8Array());
  }

  /** Whether it is up to date without a comparison. */
  isCurrent(info: Deno.FileInfo): boolean {
    return this.#version === versionOf(info);
  }

  /**
   * Makes it equal to the original, and returns whether it already was. `isSettled` says that any
   * further write will change the original's version, so that `isCurrent` may rely on that.
   */
  update(original: string, info: Deno.FileInfo, isSettled: boolean): boolean {
    const isSame = this.#copyRange(original, info, 0, info.size);
    this.#version = isSettled && isSame !== undefined ? versionOf(info) : undefined;
    return isSame === true;
  }

  /**
   * Copies only the end, if the original looks like a log. Returns a check that the rest is still
   * the same, which can wait until after the pause.
   */
  append(original: string, info: Deno.FileInfo): (() => boolean) | undefined {
    const end = this.#size - this.#size % COMPARED_BLOCK_BYTES;
    if (this.#isRewritten || end === 0 || info.size < this.#size) return undefined;
    this.#version = undefined;
    const isCopied = this.#copyRange(original, info, end, info.size) !== undefined;
    return () => isCopied && this.#copyRange(original, info, 0, end) === true;
  }

  /** Returns whether the range was already equal, or `undefined` if the original has gone. */
  #copyRange(original: string, info: Deno.FileInfo, from: number, to: number): boolean | undefined {
    using source = ifExists(() => Deno.openSync(original));
    if (source === undefined || inodeOf(source.statSync()) !== inodeOf(info)) return undefined;
    using copy = Deno.openSync(this.path, { read: true, write: true });
    let isSame = info.size === this.#size;
    // The new part reads as zeros, so holes stay holes.
    if (!isSame) copy.truncateSync(info.size);
    for (let at = from; at < to; at += COMPARED_BLOCK_BYTES) {
      const block = readBlock(source, at, ORIGINAL.subarray(0, to - at));
      if (block.equals(readBlock(copy, at, COPIED.subarray(0, to - at)))) continue;
      isSame = false;
      this.#isRewritten ||= at + COMPARED_BLOCK_BYTES <= this.#size;
      copy.seekSync(at, Deno.SeekMode.Start);
      for (let done = 0; done < block.length;) done += copy.writeSync(block.subarray(done));
    }
    this.#size = info.size;
    return isSame;
  }
}

/** Fills a buffer. What lies beyond the end of a file that has just shrunk becomes zeros. */
function readBlock(file: Deno.FsFile, at: number, into: Buffer): Buffer {
  file.seekSync(at, Deno.SeekMode.Start);
  for (let done = 0; done < into.length;) {
    const bytes = file.readSync(into.subarray(done));
    if (bytes === null) return into.fill(0, done);
    done += bytes;
  }
  return into;
}
