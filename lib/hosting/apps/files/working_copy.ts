import { type Disk, FileWriter } from "./file_writer.ts";
import { FILE_OVERHEAD_BYTES } from "./limits.ts";
import type { Entry } from "./manifest.ts";
import type { ObjectStore } from "./object_store.ts";
import { pacer } from "./pacing.ts";

/**
 * A directory that is filled from the store, to become a release's.
 *
 * Its files are copies, not hard links: whatever a hook or program writes there can reach neither
 * the store nor another release. Copying 10,000 files takes seconds, so a spare copy of the latest
 * release is made ahead of time, and the next release only applies its differences.
 */
export class WorkingCopy {
  /** Its temporary location. */
  readonly path: string;
  readonly #disk: Disk;
  readonly #store: ObjectStore;
  /** The manifest pages that it holds, in order, each with the time when it was written. */
  #pages = new Map<string, number>();
  /** Directories with changes that are not durable yet. */
  readonly #unsynced = new Set<string>();

  /** Starts empty. After any error, it can only be removed. */
  constructor(disk: Disk, store: ObjectStore) {
    this.path = disk.temporary();
    this.#disk = disk;
    this.#store = store;
  }

  /** Whether it still holds exactly what was written. */
  async isIntact(): Promise<boolean> {
    const { files, clock } = this.#disk;
    const pace = pacer(clock);
    for (const [page, writtenAt] of this.#pages) {
      for (const entry of await this.#store.entriesOf(page)) {
        const info = files.info(`${this.path}/${entry[0]}`);
        if (info?.kind !== entry[1]) return false;
        if (entry[1] === "file" && (info.size !== entry[3] || info.changedAt > writtenAt)) {
          return false;
        }
      }
      await pace();
    }
    return true;
  }

  /**
   * Makes it hold the pages of a complete manifest, durably.
   *
   * @param isPaused ends the first call early, between two pages. A later call goes on from there.
   */
  async update(pages: readonly string[], isPaused: () => boolean = () => false): Promise<void> {
    const { files, clock } = this.#disk;
    if (files.info(this.path) === undefined) await files.createDirectory(this.path, 0o755);
    const before = this.#pages;
    const added = pages.filter((page) => !before.has(page));
    const { kept, count } = await this.#removeOthers(new Set(pages), added);
    this.#pages = new Map();
    await using writer = new FileWriter(this.#disk, this.path, count);
    // The end of a page is awaited only after the next has begun, so that the disk never idles.
    let previous: Promise<unknown> | undefined;
    for (const page of pages) {
      if (isPaused()) break;
      for (const entry of before.has(page) ? [] : await this.#store.entriesOf(page)) {
        if (!kept.has(entry[0])) await this.#create(entry, writer);
        else if (entry[1] === "directory") await files.setMode(this.#pathOf(entry), entry[2]);
      }
      await previous;
      previous = writer.settle()
        .then(() => this.#pages.set(page, before.get(page) ?? clock.wallTime() + 1));
      previous.catch(() => {});
    }
    await previous;
    await writer.addDirectories(this.#unsynced);
    await writer.finish();
    this.#unsynced.clear();
  }

  /** Removes what the new pages lack. Returns the paths that they keep, and how many they add. */
  async #removeOthers(
    pages: ReadonlySet<string>,
    added: readonly string[],
  ): Promise<{ kept: Set<string>; count: number }> {
    const pace = pacer(this.#disk.clock);
    const old = new Map<string, Entry>();
    for (const page of this.#pages.keys()) {
      if (pages.has(page)) continue;
      for (const entry of await this.#store.entriesOf(page)) old.set(entry[0], entry);
      await pace();
    }
    const kept = new Set<string>();
    let [bytes, count] = [0, 0];
    for (const page of added) {
      for (const entry of await this.#store.entriesOf(page)) {
        const other = old.get(entry[0]);
        const isSame = other?.[1] === entry[1] &&
          (entry[1] === "directory" || other.join() === entry.join());
        if (isSame) kept.add(entry[0]);
        else {
          bytes += FILE_OVERHEAD_BYTES + (entry[1] === "file" ? entry[3] : 0);
          count++;
        }
      }
      await pace();
    }
    for (const entry of [...old.values()].reverse()) {
      if (kept.has(entry[0])) continue;
      await this.#disk.files.remove(this.#changing(entry));
      this.#unsynced.delete(this.#pathOf(entry));
      await pace();
    }
    this.#disk.checkRoom(bytes);
    return { kept, count };
  }

  async #create(entry: Entry, writer: FileWriter): Promise<void> {
    const { files } = this.#disk;
    const path = this.#changing(entry);
    // A directory exists before anything in it is begun. So where names ignore case, a link of the
    // same name fails instead of being followed.
    if (entry[1] === "directory") return await files.createDirectory(path, entry[2]);
    if (entry[1] === "link") return await files.createLink(path, entry[2]);
    const [name, , mode, size, hash] = entry;
    const source = { path: this.#store.pathOf([hash, size]), size, sha256: hash };
    await writer.add({ path, mode, size, source, contents: this.#store.read([hash, size], name) });
  }

  #changing(entry: Entry): string {
    const path = this.#pathOf(entry);
    this.#unsynced.add(path.slice(0, path.lastIndexOf("/")));
    return path;
  }

  #pathOf([path]: Entry): string {
    return `${this.path}/${path}`;
  }
}
