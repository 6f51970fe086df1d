/**
 * One *pass*: reads the changed paths of the volumes, and emits the *patches* that bring the
 * standby's copy up to date. `Reader` runs one or more per *round* (an update that the standby
 * commits as a whole). A path's *mark* says how much of it to read. From lowest to highest:
 *
 *     SUSPECT   may have been written without an event: sent only if its contents differ
 *     LOGGED    a log was written: if it has only grown, only its end is read
 *     CHANGED   the entry has changed, or is new or gone
 *     REPLACED  it and the paths below it, which it *covers*, are removed and sent as NEW
 *     NEW       the standby has nothing there: sent whole, with everything below it
 */
import { type BlockHasher, type KnownBlocks, readBlocks, type SentFiles } from "./blocks.ts";
import {
  addMark,
  CHANGED,
  checkLength,
  type Feed,
  isCovered,
  LOGGED,
  type Marks,
  REPLACED,
} from "./feed.ts";
import { childrenOf, OpenFile, readLink, type Status, statusOf } from "./libc.ts";
import { BLOCK_BYTES, PIECE_BYTES, REMEMBERED_FILE_BYTES } from "./limits.ts";
import { type BlockHashes, type LargeFile, parentOf, type Patch, volumeOf } from "./messages.ts";
import type { SilentWrites } from "./silent_writes.ts";

/** What a pass needs of its round. */
export interface PassContext {
  readonly feed: Feed;
  readonly sent: SentFiles;
  readonly silent: SilentWrites;
  readonly hasher: BlockHasher;
  /** The paths that have patches in this round, which the standby has not applied yet. */
  readonly patched: Marks;
  /** The logs of which only the end was read, until `Reader.verifyLogs` has them read whole. */
  readonly unverified: Set<string>;
  /** Other growing files of which only the end was read: see `Reader.confirmGrowth`. */
  readonly assumed: Set<string>;
  emit(patch: Patch, data?: Uint8Array): Promise<void> | void;
  askHashes(path: string): Promise<BlockHashes | null>;
  announce(file: LargeFile): void;
  /** Takes over an entry that has been sent, to make it durable. */
  keepForSync(path: string, file: OpenFile | undefined): void;
}

/** Two marks that only a pass uses, below and above those of the feed (`feed.ts`). */
const SUSPECT = 0;
const NEW = REPLACED + 1;

/** Sends the patches for some paths. The files may change meanwhile: the feed then marks them. */
export class Pass {
  /** Whether it has sent any patch. */
  hasPatches = false;
  readonly #context: PassContext;
  /** The directories whose entries have changed, and with them their times. */
  readonly #parents = new Set<string>();
  /** The directories in which an entry was missing. */
  readonly #lacking = new Set<string>();
  readonly #isDirectory = new Map<string, boolean>([["", true]]);
  /** The names that were sent of each inode with several, and how many it has. */
  readonly #linked = new Map<string, { readonly paths: Set<string>; readonly links: number }>();

  constructor(context: PassContext) {
    this.#context = context;
  }

  /** Sends the marked paths, and those `suspects` whose contents differ. */
  async run(marks: Marks, suspects: Iterable<string>): Promise<void> {
    const { sent, feed, assumed } = this.#context;
    // This pass reads those again, or finds them gone, like an upload that has got its final name.
    for (const path of assumed) {
      if (marks.get(path) === CHANGED || isCovered(marks, path)) assumed.delete(path);
    }
    if (marks.values().some((mark) => mark === REPLACED)) {
      sent.deleteIf((path) => isCovered(marks, path));
    }
    for (const path of suspects) if (!marks.has(path)) marks.set(path, SUSPECT);
    for (const [path, mark] of marks) {
      if (isCovered(marks, path) || !this.#isReachable(path)) continue;
      if (mark === REPLACED) await this.#begin({ op: "remove", path }, REPLACED);
      await this.#send(path, mark === REPLACED ? NEW : mark);
    }
    await this.#sendOtherLinks();
    for (const { paths } of this.#linked.values()) {
      for (const path of paths) feed.links.set(path, paths);
    }
    for (const path of this.#parents) {
      const status = path === "" ? undefined : statusOf(feed.locate(path));
      if (status?.type === "directory") await this.#finishDirectory(path, status);
    }
    // A rename is visible shortly before its event is queued. Listing a directory waits for that.
    for (const path of this.#lacking) {
      using directory = OpenFile.read(feed.locate(path));
      directory?.nextChildren(512);
    }
  }

  /** Whether only directories are above a path. Otherwise one of those is marked. */
  #isReachable(path: string): boolean {
    const parent = parentOf(path);
    if (!this.#isDirectory.has(parent)) {
      const isDirectory = this.#isReachable(parent) && this.#statusOf(parent)?.type === "directory";
      this.#isDirectory.set(parent, isDirectory);
    }
    return this.#isDirectory.get(parent) === true;
  }

  #statusOf(path: string): Status | undefined {
    const status = statusOf(this.#context.feed.locate(path));
    if (status !== undefined) return status;
    if (parentOf(path) === "") throw new Error(`${path} is missing here`);
    this.#lacking.add(parentOf(path));
    return undefined;
  }

  async #send(path: string, mark: number): Promise<void> {
    const { feed } = this.#context;
    const status = this.#statusOf(path);
    const isLink = status?.type === "symlink";
    const target = isLink ? readLink(feed.locate(path)) : undefined;
    if (mark === SUSPECT && status?.type !== "file") return;
    // A socket is useless without its process.
    if (status?.type === undefined || (isLink && target === undefined)) {
      return mark === NEW ? undefined : await this.#begin({ op: "remove", path });
    }
    checkLength(path);
    if (status.type === "directory") return await this.#sendDirectory(path, status, mark);
    const others = status.links > 1
      ? this.#linked.get(keyOf(path, status.inode))?.paths
      : undefined;
    if (others !== undefined) return await this.#sendLink(path, others);
    if (status.type === "file") return await this.#sendFile(path, mark);
    await this.#begin(target ? { op: "symlink", path, target } : { op: "fifo", path }, mark);
    await this.#finish(path, status);
  }

  async #sendDirectory(path: string, status: Status, mark: number): Promise<void> {
    const { feed } = this.#context;
    feed.watch(path);
    await this.#begin({ op: "directory", path }, mark);
    if (mark !== NEW) return void this.#parents.add(path);
    for (const { name } of [...childrenOf(feed.locate(path))]) {
      await this.#send(`${path}/${name}`, NEW);
    }
    this.#parents.delete(path);
    await this.#finishDirectory(path, status);
  }

  /**
   * Sends the blocks that differ from the standby's, or all if those are not known. Of a log or a
   * growing file, it skips the blocks before `first`. A `SUSPECT` with known blocks gets no patch
   * until one differs, which `hasBegun` tracks.
   */
  async #sendFile(path: string, mark: number): Promise<void> {
    const { feed, sent, silent, hasher, emit, announce, keepForSync } = this.#context;
    const { unverified, assumed } = this.#context;
    const readAt = Date.now();
    using owner = new DisposableStack();
    const file = OpenFile.read(feed.locate(path));
    const status = owner.use(file)?.status();
    if (!file || status?.type !== "file") return void this.#lacking.add(parentOf(path));
    const { size, isSparse, changedAt, links } = status;
    silent.locate(path, status);
    if (size > REMEMBERED_FILE_BYTES) announce({ path, bytes: size });
    // A file with several names is sent whole, so that replaying its `link` patches is safe.
    if (links > 1 && mark === SUSPECT && await hasher.matchesFile(file, sent.get(path))) return;
    const known = mark === NEW || links > 1 ? undefined : await this.#knownBlocks(path, size);
    const old = sent.get(path);
    const readsEnd = mark === LOGGED || (mark === CHANGED && old?.isGrowing);
    const first = readsEnd && known ? await this.#unchangedBlocks(path, file, status) : 0;
    const head = { op: "file", path, size, isSparse, isDelta: known !== undefined } as const;
    const blocks = known ?? new Map();
    let hasBegun = mark !== SUSPECT || known === undefined;
    if (hasBegun) await this.#begin(head, mark);
    if (first > 0) (mark === LOGGED ? unverified : assumed).add(path);
    let isGrowing = old !== undefined && size > REMEMBERED_FILE_BYTES &&
      (size === old.size ? old.isGrowing : size > old.size);
    for await (const [index, bytes] of hasher.differences(file, size, blocks, first)) {
      isGrowing &&= (index + 1) * BLOCK_BYTES > (old?.size ?? 0);
      if (!hasBegun) await this.#begin(head);
      hasBegun = true;
      await emit({ op: "block", path, at: index * BLOCK_BYTES }, bytes);
    }
    sent.set(path, { blocks, size, changedAt, readAt, isGrowing });
    if (!hasBegun) return;
    await this.#finish(path, status);
    owner.move();
    keepForSync(path, file);
  }

  /** What the standby has of a file. Asking for that pays only for a large one. */
  async #knownBlocks(path: string, size: number): Promise<KnownBlocks | undefined> {
    const { sent, patched, askHashes } = this.#context;
    const known = sent.get(path)?.blocks;
    if (known || size <= PIECE_BYTES || patched.has(path) || isCovered(patched, path)) return known;
    const hashes = await askHashes(path);
    return hashes === null ? undefined : new Map(hashes);
  }

  /** How many leading blocks to skip, if the file seems to have been only appended to. */
  async #unchangedBlocks(
    path: string,
    file: OpenFile,
    { size, changedAt }: Status,
  ): Promise<number> {
    const { sent, hasher } = this.#context;
    const old = sent.get(path);
    const count = Math.floor((old?.size ?? 0) / BLOCK_BYTES);
    if (old === undefined || count === 0 || size < old.size) return 0;
    if (size === old.size && changedAt !== old.changedAt) return 0;
    for (const index of [0, count - 1]) {
      const [[block] = []] = readBlocks(file, (index + 1) * BLOCK_BYTES, index);
      if (block === undefined || !await hasher.matches(old.blocks, block)) return 0;
    }
    return count;
  }

  async #sendLink(path: string, paths: Set<string>): Promise<void> {
    if (paths.has(path)) return;
    const [target = path] = paths.add(path);
    await this.#begin({ op: "link", path, target });
  }

  /** An event names only one link of a file, so this looks for the others. */
  async #sendOtherLinks(): Promise<void> {
    if (this.#linked.values().every(({ paths, links }) => paths.size >= links)) return;
    const found: [path: string, others: Set<string>][] = [];
    this.#context.feed.walk((path, { inode, type }) => {
      const others = type === "directory" ? undefined : this.#linked.get(keyOf(path, inode))?.paths;
      if (others) found.push([path, others]);
    });
    for (const [path, others] of found) await this.#sendLink(path, others);
  }

  /**
   * Sends the first patch of a path, and notes it in `patched`, from which a failed round is marked
   * again. So `SUSPECT` is raised to the feed's lowest mark. `NEW` needs no entry: `run` has noted
   * the path, or a directory above it, as `REPLACED`.
   */
  async #begin(patch: Patch, mark: number = CHANGED): Promise<void> {
    const { feed, sent, patched, emit } = this.#context;
    this.hasPatches = true;
    feed.links.delete(patch.path);
    if (mark !== NEW) addMark(patched, patch.path, Math.max(mark, LOGGED));
    sent.delete(patch.path);
    this.#parents.add(parentOf(patch.path));
    await emit(patch);
  }

  async #finish(
    path: string,
    { mode, uid, gid, mtime, type, inode, links }: Status,
  ): Promise<void> {
    if (type !== "directory" && links > 1) {
      this.#linked.set(keyOf(path, inode), { paths: new Set([path]), links });
    }
    await this.#context.emit({ op: "attributes", path, mode, uid, gid, mtime });
  }

  async #finishDirectory(path: string, status: Status): Promise<void> {
    const { feed, emit, keepForSync } = this.#context;
    await emit({ op: "directory", path });
    await this.#finish(path, status);
    keepForSync(path, OpenFile.read(feed.locate(path)));
  }
}

/** Identifies a file. Programs cannot link across volumes, which may be on different disks. */
function keyOf(path: string, inode: bigint): string {
  return `${volumeOf(path)}/${inode}`;
}
