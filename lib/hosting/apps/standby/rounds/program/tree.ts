/**
 * Applies *patches* (changes of one path, from the member that has the volumes) to a *tree*: a
 * numbered directory with the standby's copy of each volume. `Writer` calls it, in the *store*, the
 * directory that contains the trees. A new tree starts as hard links to the files of the one
 * before, so a file with several links is never written in place. No write follows a symbolic link.
 */
import { Buffer } from "node:buffer";
import { type BlockHasher, readBlocks } from "./blocks.ts";
import {
  childrenOf,
  OpenFile,
  remove,
  setOwner,
  setTime,
  type Status,
  statusOf,
  withMode,
  withSource,
} from "./libc.ts";
import { BLOCK_BYTES } from "./limits.ts";
import { type BlockHashes, type Frame, parentOf, type Patch, volumeOf } from "./messages.ts";

/** Where a file is copied before it takes the place of its original. */
const COPY = "copy";
/** The size of the smallest hole on common file systems. */
const PAGE_BYTES = 4_096;
/** Matches an empty, `.` or `..` component, a NUL, or a character that does not fit one byte. */
const UNSAFE_PATH = /\/\.{0,2}(\/|$)|\0|[\u0100-\uffff]/;

/** Which tree to write. */
export type TreeOptions = {
  /** Its directory in the store. */
  readonly tree: number;
  readonly volumes: readonly string[];
  readonly hasImageUsers: boolean;
};

/** One tree. The `block` patches of a file must directly follow its `file` patch. */
export class Tree implements Disposable {
  readonly #options: TreeOptions;
  /**
   * The directory that `#prepare` last made writable. It and all above it are real directories: a
   * patch that could replace one of them first prepares its own parent, which changes this.
   */
  #ready: string | undefined;
  /** The file that takes the next blocks. */
  #file: OpenFile | undefined;
  #isSparse = false;

  constructor(options: TreeOptions) {
    this.#options = options;
  }

  /** Applies a patch. It is asynchronous only if it has to copy a file. */
  apply({ message: patch, data }: Frame<Patch>): Promise<void> | void {
    if (patch.op === "block") return this.#write(patch.at, data);
    this[Symbol.dispose]();
    const place = this.#locate(patch.path);
    if (patch.op === "directory") return this.#prepare(patch.path);
    if (patch.op === "attributes") return this.#setAttributes(place, patch);
    this.#prepare(parentOf(patch.path));
    const old = statusOf(place);
    this.#isSparse = patch.op === "file" && patch.isSparse;
    if (patch.op === "file" && patch.isDelta && old?.type === "file") {
      return this.#reopen(place, old, patch.size);
    }
    removeAll(place, old?.type);
    if (patch.op === "fifo") withMode("mkfifo", place, 0o600);
    else if (patch.op === "symlink") withSource("symlink", patch.target, place);
    else if (patch.op === "link") this.#link(patch.target, place);
    else if (patch.op === "file") this.#open(place, patch.size);
  }

  /** The hashes of a file; `null` if the path is none. */
  async hashes(path: string, hasher: BlockHasher): Promise<BlockHashes | null> {
    if (this.#statusOf(path)?.type !== "file") return null;
    using file = OpenFile.read(this.#locate(path));
    return file ? await hasher.hashFile(file) : null;
  }

  /** Whether a path exists. It may follow links, so it serves only estimates. */
  has(path: string): boolean {
    return statusOf(this.#locate(path)) !== undefined;
  }

  /** Counts the files with contents at or below a path, up to a limit. */
  countFiles(path: string, limit = Infinity): number {
    const count = (place: string, status: Status | undefined, limit: number): number => {
      if (status?.type !== "directory") return Number(status?.type === "file" && status.size > 0);
      let sum = 0;
      for (const { name } of childrenOf(place)) {
        if (sum >= limit) break;
        sum += count(`${place}/${name}`, statusOf(`${place}/${name}`), limit - sum);
      }
      return sum;
    };
    return count(this.#locate(path), this.#statusOf(path), limit);
  }

  /** Deletes what an earlier round has left of other volumes. */
  removeOtherVolumes(): void {
    const { tree, volumes } = this.#options;
    for (const { name, type } of [...childrenOf(String(tree))]) {
      if (!volumes.includes(name)) removeAll(`${tree}/${name}`, type);
    }
  }

  /** Closes the file that it is writing. */
  [Symbol.dispose](): void {
    this.#file?.[Symbol.dispose]();
    this.#file = undefined;
  }

  #locate(path: string): string {
    const { tree, volumes } = this.#options;
    if (volumes.includes(volumeOf(path)) && !UNSAFE_PATH.test(path)) {
      return `${tree}/${path}`;
    }
    throw new Error("the holder has sent a path outside the volumes");
  }

  /** The status of a path that has only directories above it. */
  #statusOf(path: string): Status | undefined {
    const parent = parentOf(path);
    const isReachable = parent === "" || this.#statusOf(parent)?.type === "directory";
    return isReachable ? statusOf(this.#locate(path)) : undefined;
  }

  /** Makes a path a writable directory. A later patch restores its mode. */
  #prepare(path: string): void {
    if (path !== this.#ready && path !== "") unlock(this.#locate(path), this.#create(path));
    this.#ready = path;
  }

  /** Makes a path and those above it directories, and returns its mode. */
  #create(path: string): number {
    const parent = parentOf(path);
    const parentMode = parent === "" ? undefined : this.#create(parent);
    const place = this.#locate(path);
    const old = statusOf(place);
    if (old?.type === "directory") return old.mode;
    if (parentMode !== undefined) unlock(this.#locate(parent), parentMode);
    remove(place);
    withMode("mkdir", place, 0o700);
    return 0o700;
  }

  #setAttributes(place: string, patch: Patch & { op: "attributes" }): void {
    const { path } = patch;
    const hasRealParents = path === this.#ready || parentOf(path) === this.#ready;
    const { type } = (hasRealParents ? statusOf(place) : this.#statusOf(path)) ?? {};
    if (type === undefined) return;
    if (path === this.#ready) this.#ready = undefined;
    // A change of owner clears setuid, so it comes first.
    if (this.#options.hasImageUsers) setOwner(place, patch);
    if (type !== "symlink") withMode("chmod", place, patch.mode);
    setTime(place, patch);
  }

  /** Skips a target that is gone or a directory by now: later patches send all its names again. */
  #link(target: string, place: string): void {
    const { type = "directory" } = this.#statusOf(target) ?? {};
    if (type !== "directory") withSource("link", this.#locate(target), place);
  }

  /** Opens a file to change it in place. If another name or tree shares it, it is copied first. */
  async #reopen(place: string, { links, mode, size }: Status, newSize: number): Promise<void> {
    if (links > 1) {
      remove(COPY);
      using original = OpenFile.read(place) as OpenFile;
      const copy = this.#open(COPY, size);
      for (const blocks of readBlocks(original, size)) {
        for (const [index, bytes] of blocks) this.#write(index * BLOCK_BYTES, bytes);
      }
      // The journal has only the blocks that change, so a power cut must not take the others.
      await copy.sync();
      withSource("rename", COPY, place);
    } else if ((mode & 0o600) !== 0o600) withMode("chmod", place, 0o600);
    this.#open(place, newSize);
  }

  /**
   * Writes a block. In a sparse file it writes only the pages that differ, which keeps the holes.
   */
  #write(at: number, block: Uint8Array): void {
    if (!this.#isSparse) return this.#file?.writeAt(at, block);
    for (let from = 0; from < block.length; from += PAGE_BYTES) {
      const page = block.subarray(from, from + PAGE_BYTES);
      const old = this.#file?.readAt(at + from, new Uint8Array(page.length));
      if (old && Buffer.compare(old, page) !== 0) this.#file?.writeAt(at + from, page);
    }
  }

  #open(place: string, size: number): OpenFile {
    this[Symbol.dispose]();
    this.#file = OpenFile.write(place);
    this.#file.truncate(size);
    return this.#file;
  }
}

/** Lets the owner change a directory, for hosts on which tools cannot ignore modes. */
function unlock(place: string, mode: number): void {
  if ((mode & 0o700) !== 0o700) withMode("chmod", place, mode | 0o700);
}

function removeAll(place: string, type: Status["type"]): void {
  if (type === "directory") {
    withMode("chmod", place, 0o700);
    for (const child of [...childrenOf(place)]) removeAll(`${place}/${child.name}`, child.type);
  }
  remove(place);
}
