/**
 * Finds the files that may have changed without an inotify event: those that are written through a
 * memory mapping, or by Linux's asynchronous I/O, as MySQL does. `Reader` compares these *suspects*
 * with what it has sent to the standby. To *mark* a file in the feed is to have it sent.
 */
import type { SentFiles } from "./blocks.ts";
import { CHANGED, type Feed } from "./feed.ts";
import { type Status, statusOf } from "./libc.ts";
import { ASYNC_WRITE_MS, CTIME_TICK_MS, REMEMBERED_FILE_BYTES } from "./limits.ts";

/** What the node has found in the programs' memory maps. */
export type MappingScan = {
  /** The inodes that are mapped shared and writable. Some are not in the volumes. */
  readonly inodes: readonly string[];
  readonly hasAsyncIo: boolean;
  /** When the scan began, in Unix milliseconds. */
  readonly at: number;
};

/** Follows the scans of the programs' mappings. */
export class SilentWrites {
  readonly #feed: Feed;
  readonly #sent: SentFiles;
  /** The path of each mapped inode, if it has one. */
  #mapped = new Map<bigint, string | undefined>();
  /** A mapping that is not in `#mapped` was made after this time; 0 before the first scan. */
  #scannedAt = 0;
  readonly #startedAt = Date.now();
  /** While a program uses asynchronous I/O: the time before which its writes have been read. */
  #asyncReadAt: number | undefined;

  constructor(feed: Feed, sent: SentFiles) {
    this.#feed = feed;
    this.#sent = sent;
  }

  /** Takes a scan. A file whose mapping is new or gone may have unseen writes, so it is marked. */
  update({ inodes, hasAsyncIo, at }: MappingScan): void {
    const before = this.#mapped;
    this.#mapped = new Map(inodes.map(BigInt).map((inode) => [inode, before.get(inode)]));
    for (const [inode, path] of before) {
      if (path !== undefined && !this.#mapped.has(inode)) this.#feed.mark(path, CHANGED);
    }
    const added = new Set(this.#mapped.keys()).difference(before);
    if (added.size > 0) {
      this.#feed.walk((path, { inode, type }) => {
        if (type !== "file" || !added.has(inode)) return;
        this.#mapped.set(inode, path);
        this.#feed.mark(path, CHANGED);
      });
    }
    if (hasAsyncIo) this.#asyncReadAt ??= this.#scannedAt || this.#startedAt;
    else for (const path of this.#writtenAsync()) this.#feed.mark(path, CHANGED);
    if (!hasAsyncIo) this.#asyncReadAt = undefined;
    // The events of files that were closed before this scan need the time of the one before.
    this.#feed.drain();
    for (const path of this.#writtenAndClosed()) this.#feed.mark(path, CHANGED);
    for (const [path, createdAt] of this.#feed.created) {
      if (createdAt < at) this.#feed.created.delete(path);
    }
    this.#scannedAt = at;
  }

  /** Notes where a file is that has been read, since a mapped one may have been renamed. */
  locate(path: string, { inode }: Status): void {
    if (this.#mapped.has(inode)) this.#mapped.set(inode, path);
  }

  /** The files to compare now. The caller must compare all, or else mark them. */
  suspects(): Set<string> {
    const mapped = this.#mapped.values().filter((path) => path !== undefined);
    if (this.#scannedAt === 0) this.#feed.created.clear();
    const young = this.#feed.created.keys();
    return new Set([...mapped, ...young, ...this.#writtenAndClosed(), ...this.#writtenAsync()]);
  }

  /** The first write to a mapped page sets the ctime, so a file with an old one was only opened. */
  #writtenAndClosed(): string[] {
    const closed = [...this.#feed.closed];
    this.#feed.closed.clear();
    if (this.#scannedAt === 0) return closed;
    return closed.filter((path) => {
      const { changedAt = 0, size = 0 } = statusOf(this.#feed.locate(path)) ?? {};
      const sent = this.#sent.get(path);
      const isSent = sent?.changedAt === changedAt && sent.readAt > changedAt + CTIME_TICK_MS;
      return changedAt > this.#scannedAt - CTIME_TICK_MS &&
        !(isSent && size > REMEMBERED_FILE_BYTES);
    });
  }

  #writtenAsync(): string[] {
    if (this.#asyncReadAt === undefined) return [];
    const since = this.#asyncReadAt - ASYNC_WRITE_MS;
    this.#asyncReadAt = Date.now();
    const paths: string[] = [];
    this.#feed.walk((path, { type }) => {
      const changedAt = type === "file" && statusOf(this.#feed.locate(path))?.changedAt;
      if (changedAt && changedAt > since) paths.push(path);
    });
    return paths;
  }
}
