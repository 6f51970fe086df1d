import { ClusterError } from "../../../base/core/mod.ts";
import { type Disk, FileWriter } from "./file_writer.ts";
import { FILE_OVERHEAD_BYTES, INDEX_BYTES, PAGE_BYTES, WANTED_OBJECTS } from "./limits.ts";
import {
  type Entry,
  isHash,
  type Layer,
  layerName,
  ManifestCheck,
  type ManifestIndex,
  parseIndex,
  parsePage,
  refusal,
} from "./manifest.ts";
import { FileTasks, pacer } from "./pacing.ts";
import type { ReleaseFiles } from "./release_store.ts";
import { concatenated, type Transfer, verified, type Wanted } from "./transfer.ts";

/** An object that should be stored is missing or was corrupt. Fetching it again helps. */
export class LostObject extends ClusterError {}

/** Where missing objects come from: another machine, or a build. */
export type ObjectSource = Pick<Transfer, "ask" | "next">;

const CORRUPT = "was corrupted and has been deleted; the next deploy replaces it";

/** An object to receive, with what to call it in an error. */
interface Missing {
  readonly wanted: Wanted;
  readonly name: string;
  /** Whether the limit is its exact size. */
  readonly isExact: boolean;
}

/** Writes a file under a temporary name, so that its own never shows a part of it. */
export async function replaceFile(
  { files, temporary }: Disk,
  path: string,
  contents: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<void> {
  const unfinished = temporary();
  try {
    await files.create(unfinished, 0o600, contents);
    await files.rename(unfinished, path);
  } catch (error) {
    await files.remove(unfinished);
    throw error;
  }
}

/**
 * One application's files and manifests, each stored under its hash.
 *
 * An object gets its name only once it is verified and durable, and a manifest is marked complete
 * only once all its objects have theirs. Objects are verified again whenever they are read.
 */
export class ObjectStore {
  /** Describes the last corrupt object, until a manifest has been completed since. */
  corruption: string | undefined;
  readonly #disk: Disk;
  readonly #objects: string;
  readonly #complete: string;
  /** Counts lost objects, so that a check that overlaps a loss does not mark anything. */
  #losses = 0;
  /** The pages of the manifest completed last, whose objects had the sizes that they state. */
  #measured: ReadonlySet<string> = new Set();

  /** Uses `objects` and `complete` in the application's directory. */
  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#objects = `${directory}/objects`;
    this.#complete = `${directory}/complete`;
  }

  /** Whether a manifest is marked as complete. */
  isComplete(id: string): boolean {
    return this.#disk.files.info(`${this.#complete}/${id}`) !== undefined;
  }

  /** Where an object is stored, if it is. */
  pathOf([hash]: Wanted): string {
    return `${this.#objects}/${hash}`;
  }

  /** An object's bytes. It throws `LostObject` before it ends if they are wrong. */
  async *read(wanted: Wanted, name = "a file"): AsyncGenerator<Uint8Array> {
    const { files, member } = this.#disk;
    const path = this.pathOf(wanted);
    const size = files.info(path)?.size;
    const lost = (state: string) =>
      new LostObject("STORE_FAILED", `The copy of ${name} on ${member} ${state}`, {
        retryable: true,
      });
    if (size === undefined) throw lost("is missing or was corrupted; deploy again");
    try {
      // The limit may come from another member, and must not condemn a sound object.
      yield* verified(files.read(path, size), [wanted[0], size], () => lost(CORRUPT));
    } catch (error) {
      if (!(error instanceof LostObject) && (error as { code?: unknown }).code !== "EIO") {
        throw error;
      }
      await this.distrust();
      await files.remove(path);
      this.corruption = lost(CORRUPT).message;
      throw lost(CORRUPT);
    }
  }

  /** Unmarks all manifests, so that their objects are checked for again. */
  async distrust(): Promise<void> {
    const { files } = this.#disk;
    this.#losses++;
    this.#measured = new Set();
    for (const id of (await files.list(this.#complete)).filter(isHash)) {
      await files.remove(`${this.#complete}/${id}`);
    }
  }

  /** The hashes of a manifest's pages. */
  async pagesOf(id: string): Promise<string[]> {
    return (await this.indexOf(id)).pages;
  }

  /** A manifest's pages and layers. */
  async indexOf(id: string): Promise<ManifestIndex> {
    return parseIndex(await this.#readWhole([id, INDEX_BYTES]));
  }

  /** The layers of all complete manifests. */
  async layers(): Promise<Layer[]> {
    if (this.#disk.files.info(this.#complete) === undefined) return [];
    const layers: Layer[] = [];
    for (const id of (await this.#disk.files.list(this.#complete)).filter(isHash)) {
      // Garbage collection may delete a manifest meanwhile.
      layers.push(...await this.indexOf(id).then((index) => index.layers, () => []));
    }
    return layers;
  }

  /** The given layers that are not stored, without duplicates. */
  missingLayers(layers: readonly Layer[]): Layer[] {
    return [...new Map(layers)].filter(([hash, bytes]) => this.#sizeOf(hash) !== bytes);
  }

  /** A page's entries, which are valid if it belongs to a complete manifest. */
  async entriesOf(page: string): Promise<Entry[]> {
    return parsePage(await this.#readWhole([page, PAGE_BYTES])) as Entry[];
  }

  /** All entries of a complete manifest. */
  async *entries(id: string): AsyncGenerator<Entry> {
    const pace = pacer(this.#disk.clock);
    for (const page of await this.pagesOf(id)) {
      yield* await this.entriesOf(page);
      await pace();
    }
  }

  async #readWhole(wanted: Wanted): Promise<Uint8Array> {
    // Any object can be named as a page, however large.
    if ((this.#sizeOf(wanted[0]) ?? 0) > wanted[1]) throw refusal("its manifest is malformed");
    return await concatenated(this.read(wanted, "the manifest"));
  }

  /**
   * Validates a manifest, receives whatever is missing, and marks it as complete.
   *
   * @param open called when something is missing.
   */
  async complete(
    release: ReleaseFiles,
    open: () => ObjectSource,
    progress?: (bytes: number, totalBytes: number) => void,
  ): Promise<void> {
    const { files } = this.#disk;
    const losses = this.#losses;
    const { pages, layers } = await this.receiveIndex(release.id, open);
    await this.#receiveManifestParts(pages, PAGE_BYTES, open);
    const missing = await this.#missingOf(release, pages);
    for (const layer of this.missingLayers(layers)) {
      missing.push({ wanted: layer, name: layerName(layer), isExact: true });
    }
    await this.#receive(missing, open, release, progress);
    await files.syncDirectory(this.#objects);
    await replaceFile(this.#disk, `${this.#complete}/${release.id}`, []);
    if (losses !== this.#losses) await this.complete(release, open, progress);
    await files.syncDirectory(this.#complete);
    this.#measured = new Set(pages);
    this.corruption = undefined;
  }

  /** Returns a manifest's index, after receiving it if it is missing. */
  async receiveIndex(id: string, open: () => ObjectSource): Promise<ManifestIndex> {
    await this.#receiveManifestParts([id], INDEX_BYTES, open);
    return await this.indexOf(id);
  }

  #receiveManifestParts(hashes: string[], limit: number, open: () => ObjectSource): Promise<void> {
    const missing = [...new Set(hashes)].filter((hash) => this.#sizeOf(hash) === undefined)
      .map((hash): Missing => ({ wanted: [hash, limit], name: "The manifest", isExact: false }));
    return this.#receive(missing, open);
  }

  async #missingOf(release: ReleaseFiles, pages: readonly string[]): Promise<Missing[]> {
    const check = new ManifestCheck();
    const pace = pacer(this.#disk.clock);
    const missing = new Map<string, Missing>();
    // One listing takes a tenth of the time of asking about each object.
    const stored = new Set(await this.#disk.files.list(this.#objects));
    for (const page of pages) {
      const isMeasured = this.#measured.has(page);
      for (const given of await this.entriesOf(page)) {
        const entry = check.add(given);
        if (entry[1] !== "file") continue;
        const [name, , , size, hash] = entry;
        const known = missing.get(hash)?.wanted[1];
        if (known !== undefined && known !== size) throw wrongSize(name);
        if (stored.has(hash) && (isMeasured || this.#sizeOf(hash) === size)) continue;
        missing.set(hash, { wanted: [hash, size], name, isExact: true });
      }
      await pace();
    }
    if (check.count === release.count && check.bytes === release.bytes) {
      return [...missing.values()];
    }
    throw refusal("its manifest has another number of files or bytes than it states");
  }

  async #receive(
    missing: readonly Missing[],
    open: () => ObjectSource,
    copy: Omit<ReleaseFiles, "id"> = { bytes: 0, count: 0 },
    progress?: (bytes: number, totalBytes: number) => void,
  ): Promise<void> {
    if (missing.length === 0) return;
    const transfer = open();
    const total = missing.reduce((sum, { wanted, isExact }) => sum + (isExact ? wanted[1] : 0), 0);
    // The files are of no use unless the release directory fits too.
    this.#disk.checkRoom(total + copy.bytes + (missing.length + copy.count) * FILE_OVERHEAD_BYTES);
    let done = 0;
    async function* counted({ wanted, name, isExact }: Missing, onEnd: () => void) {
      const end = done + wanted[1];
      for await (const piece of transfer.next(wanted, name)) {
        if (isExact) done += piece.length;
        progress?.(done, total);
        yield piece;
      }
      if (isExact && done !== end) throw wrongSize(name);
      onEnd();
    }
    await using writer = new FileWriter(this.#disk, this.#objects, missing.length);
    for (let at = 0; at < missing.length; at += WANTED_OBJECTS) {
      const batch = missing.slice(at, at + WANTED_OBJECTS);
      await transfer.ask(batch.map(({ wanted }) => wanted), total - done);
      for (const each of batch) {
        const name = this.pathOf(each.wanted);
        // Objects share the stream, so each must have been read before the next is begun.
        const { promise, resolve, reject: onFailure } = Promise.withResolvers<void>();
        const path = this.#disk.temporary();
        const contents = counted(each, resolve);
        const file = { path, mode: 0o600, size: each.wanted[1], contents, name, onFailure };
        await Promise.all([writer.add(file), promise]);
      }
    }
    await writer.finish();
  }

  /** Deletes all other manifests, and the objects that these do not need. */
  async keepOnly(ids: ReadonlySet<string>): Promise<void> {
    const { files, clock } = this.#disk;
    for (const id of await files.list(this.#complete)) {
      if (!ids.has(id)) await files.remove(`${this.#complete}/${id}`);
    }
    // No mark may come back after a power loss, once its objects are gone.
    await files.syncDirectory(this.#complete);
    const unused = new Set(await files.list(this.#objects));
    const pace = pacer(clock);
    const pages = new Set<string>();
    // A manifest that is incomplete or invalid keeps what can be read of it.
    const orNone = async (error: unknown) => {
      if (!(error instanceof ClusterError)) throw error;
      await this.distrust();
      return undefined;
    };
    for (const id of ids) {
      if (!unused.delete(id) && !this.isComplete(id)) continue;
      const index = await this.indexOf(id).catch(orNone);
      for (const page of index?.pages ?? []) pages.add(page);
      for (const [hash] of index?.layers ?? []) unused.delete(hash);
    }
    for (const page of pages) {
      unused.delete(page);
      for (const entry of await this.entriesOf(page).catch(orNone) ?? []) {
        if (entry?.[1] === "file") unused.delete(entry[4]);
      }
      await pace();
    }
    await using tasks = new FileTasks(this.#disk.clock);
    for (const hash of unused) await tasks.add(() => files.remove(`${this.#objects}/${hash}`));
    await tasks.finish();
  }

  #sizeOf(hash: string): number | undefined {
    return this.#disk.files.info(`${this.#objects}/${hash}`)?.size;
  }
}

function wrongSize(path: string): ClusterError {
  return refusal(`its manifest states the wrong size for ${JSON.stringify(path)}`);
}
