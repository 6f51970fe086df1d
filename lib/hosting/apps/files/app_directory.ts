import { ClusterError, type FileSystem, Semaphore, type Timer } from "../../../base/core/mod.ts";
import type { Application } from "../config/mod.ts";
import { assetIndex } from "./asset_index.ts";
import type { Disk } from "./file_writer.ts";
import {
  FILE_OVERHEAD_BYTES,
  RELEASE_FILES,
  SPARE_AFTER_MS,
  SPARE_FROM_BYTES,
  UNCLAIMED_MARK_BYTES,
  UNCLAIMED_MS,
  UNCLAIMED_UPLOADS,
} from "./limits.ts";
import { encodeManifest, withLayers } from "./manifest.ts";
import { LostObject, ObjectStore, replaceFile } from "./object_store.ts";
import type { ReleaseFiles, StoredRelease } from "./release_store.ts";
import { checkSiteFiles, staticDirectories, staticIndexOf } from "./site_files.ts";
import { concatenated } from "./transfer.ts";
import { WorkingCopy } from "./working_copy.ts";

const SUBDIRECTORIES = ["objects", "complete", "unclaimed", "releases"];
/** Marks a directory whose contents the node may delete. */
const OWNER_MARK = ".muster";

/**
 * Creates a directory for the node's own use, or takes an empty one. The data directory may be one
 * that the user also keeps files in.
 *
 * @throws {ClusterError} `STORE_FAILED` if something else is there.
 */
export async function claimDirectory(files: FileSystem, path: string): Promise<void> {
  if (files.info(`${path}/${OWNER_MARK}`) !== undefined) return;
  const kind = files.info(path)?.kind;
  if (kind === undefined) await files.createDirectory(path, 0o700);
  // It may be the mount point of a disk for releases.
  else if (kind === "file" || (await files.list(path)).some((name) => name !== "lost+found")) {
    const advice = "move it, or give the node another --data directory";
    throw new ClusterError("STORE_FAILED", `${path} was not created by Muster: ${advice}`);
  }
  await files.create(`${path}/${OWNER_MARK}`, 0o600, []);
  await files.syncDirectory(path);
  await files.syncDirectory(path.slice(0, path.lastIndexOf("/")));
}

/** A copy that is made ahead of the next release. */
interface Spare {
  readonly copy: WorkingCopy;
  readonly timer: Timer;
  /** Resolves to whether it is usable, once its writing has ended or paused. */
  written?: Promise<boolean>;
}

/**
 * One application's part of the data directory:
 *
 *     .muster         shows that the node made the directory
 *     objects/HASH    files, layers, and the pages and indexes of manifests
 *     complete/ID     marks a manifest whose objects are all here
 *     unclaimed/ID    keeps a recent transfer that no release names yet, also across a restart;
 *                     holds the number of the newest release that had the same files before
 *     assets          the objects that the proxy may serve, by their paths
 *     home/           the home directory of its isolated programs
 *     releases/N-ID/  where the programs of release N run
 *     releases/N-ID.static  the objects of its static sites, by their paths
 */
export class AppDirectory {
  /** Its files and manifests. */
  readonly store: ObjectStore;
  readonly #disk: Disk;
  readonly #path: string;
  /** Orders the changes to its directories, except the arrival of objects. */
  readonly #changes = new Semaphore(1);
  #transfers = 0;
  #spare: Spare | undefined;
  /** The manifests that the last collection kept, unless something has arrived since. */
  #collected: ReadonlySet<string> | undefined;
  #isStopped = false;

  /** Creates nothing until the first transfer. */
  constructor(disk: Disk, path: string) {
    this.store = new ObjectStore(disk, path);
    this.#disk = disk;
    this.#path = path;
  }

  /** Whether all the files are here. */
  async holds(release: ReleaseFiles): Promise<boolean> {
    if (this.store.isComplete(release.id)) return true;
    return await this.#changes.run(() => this.#recheck(release));
  }

  /** After a lost object, most manifests are still complete, but none is marked. */
  async #recheck(release: ReleaseFiles): Promise<boolean> {
    try {
      await this.store.complete(release, () => {
        throw new LostObject("STORE_FAILED", "Files are missing");
      });
      return true;
    } catch (error) {
      if (error instanceof LostObject) return false;
      throw error;
    }
  }

  /** Runs a transfer into `store`, and keeps the objects of the manifest `id` from collection. */
  async receive(id: string, transfer: (store: ObjectStore) => Promise<void>): Promise<void> {
    this.#transfers++;
    try {
      await this.#changes.run(() => this.#reserve(id));
      // A corrupt page of the manifest is noticed and deleted by the attempt that reads it.
      await transfer(this.store).catch((error) => {
        if (!(error instanceof LostObject)) throw error;
        return transfer(this.store);
      });
      await this.#changes.run(() => this.#reserve(id));
    } finally {
      this.#transfers--;
    }
  }

  async #reserve(id: string): Promise<void> {
    const { files } = this.#disk;
    this.#disk.checkRoom(FILE_OVERHEAD_BYTES);
    await claimDirectory(files, this.#path);
    for (const path of SUBDIRECTORIES.map((name) => `${this.#path}/${name}`)) {
      if (files.info(path) !== undefined) continue;
      await files.createDirectory(path, 0o700);
      await files.syncDirectory(this.#path);
    }
    const mark = new TextEncoder().encode(String(await this.#newestReleaseWith(id)));
    await replaceFile(this.#disk, `${this.#path}/unclaimed/${id}`, [mark]);
    await files.syncDirectory(`${this.#path}/unclaimed`);
    if (this.#collected !== undefined) this.#collected = new Set([...this.#collected, id]);
  }

  /** The number of the newest release here that has the manifest `id`; 0 if there is none. */
  async #newestReleaseWith(id: string): Promise<number> {
    const names = await this.#disk.files.list(`${this.#path}/releases`);
    const numbers = names.map((name) => parseInt(name)).filter((number) =>
      this.#disk.files.info(this.#releasePath(number, { id })) !== undefined
    );
    return Math.max(0, ...numbers);
  }

  /** Lets the next collection delete files that could not be stored. */
  async abandon(id: string): Promise<void> {
    if (this.store.isComplete(id)) return;
    await this.#disk.files.remove(`${this.#path}/unclaimed/${id}`);
  }

  /** Stops keeping pulled layers for their own sake, now that an upload includes them. */
  async takeOverLayers(id: string): Promise<void> {
    const { pages, layers } = await this.store.indexOf(id);
    if (pages.length === 0 || layers.length === 0) return;
    const pulled = withLayers(encodeManifest([]), layers).files;
    await this.#disk.files.remove(`${this.#path}/unclaimed/${pulled.id}`);
  }

  /** See `ReleaseStore.materialize`. */
  materialize({ release, files: wanted }: StoredRelease, isFresh: boolean): Promise<string> {
    const { files } = this.#disk;
    const path = this.#releasePath(release, wanted);
    return this.#changes.run(async () => {
      if (!isFresh && files.info(path) !== undefined) return path;
      let copy: WorkingCopy | undefined;
      try {
        if (!this.store.isComplete(wanted.id) && !await this.#recheck(wanted)) {
          const reason = `${this.#disk.member} lacks files of release ${release}`;
          throw new LostObject("STORE_FAILED", reason, { retryable: true });
        }
        const pages = await this.store.pagesOf(wanted.id);
        copy = await this.#takeSpare() ?? new WorkingCopy(this.#disk, this.store);
        await copy.update(pages, () => this.#isStopped);
        if (this.#isStopped) throw new Error("the node is stopping");
        await this.#remove(await this.#moveAway(path));
        await files.rename(copy.path, path);
        await files.syncDirectory(`${this.#path}/releases`);
        this.#planSpare(wanted, pages);
        return path;
      } catch (error) {
        if (error instanceof LostObject) await this.store.distrust();
        if (copy !== undefined) await files.remove(copy.path);
        throw error;
      }
    });
  }

  /** See `ReleaseStore.indexAssets`. */
  indexAssets(releases: readonly StoredRelease[], directories: readonly string[]): Promise<void> {
    return this.#changes.run(async () => {
      const held: StoredRelease[] = [];
      for (const each of releases) {
        if (this.store.isComplete(each.files.id) || await this.#recheck(each.files)) {
          held.push(each);
        }
      }
      const index = assetIndex(this.store, held, directories);
      await replaceFile(this.#disk, `${this.#path}/assets`, index);
    });
  }

  /** See `ReleaseStore.indexSites`. */
  indexSites(release: StoredRelease, application: Application): Promise<void> {
    return this.#changes.run(async () => {
      checkSiteFiles(application, await Array.fromAsync(this.store.entries(release.files.id)));
      const index = assetIndex(
        this.store,
        [release],
        staticDirectories(application),
        RELEASE_FILES,
      );
      await replaceFile(this.#disk, `${this.#path}/${staticIndexOf(release)}`, index);
      await this.#disk.files.syncDirectory(`${this.#path}/releases`);
    });
  }

  /** Numbers start again after an undeploy or a restore, so the name also tells the files. */
  #releasePath(release: number, { id }: Pick<ReleaseFiles, "id">): string {
    return `${this.#path}/releases/${release}-${id.slice(0, 12)}`;
  }

  /** Precedes a removal, so that a crash leaves no part of a directory under its name. */
  async #moveAway(path: string): Promise<string[]> {
    const { files } = this.#disk;
    const kind = files.info(path)?.kind;
    if (kind === undefined) return [];
    // A program may have made it read-only, and then it cannot get another parent.
    if (kind === "directory") await files.setMode(path, 0o700).catch(() => {});
    const doomed = this.#disk.temporary();
    await files.rename(path, doomed);
    return [doomed];
  }

  async #remove(paths: readonly string[]): Promise<void> {
    for (const path of paths) await this.#disk.discard(path);
  }

  #planSpare({ bytes, count }: ReleaseFiles, pages: readonly string[]): void {
    const size = bytes + count * FILE_OVERHEAD_BYTES;
    if (size < SPARE_FROM_BYTES || this.#isStopped) return;
    const write = async () => {
      // It is only an optimization, and must leave room for the next release.
      this.#disk.checkRoom(3 * size);
      await spare.copy.update(pages, () => this.#spare !== spare);
    };
    const spare: Spare = this.#spare = {
      copy: new WorkingCopy(this.#disk, this.store),
      timer: this.#disk.clock.setTimer(SPARE_AFTER_MS, () => {
        spare.written = write().then(() => true, async () => {
          await this.#disk.files.remove(spare.copy.path).catch(() => {});
          return false;
        });
      }),
    };
  }

  async #takeSpare(isWanted = true): Promise<WorkingCopy | undefined> {
    const spare = this.#spare;
    this.#spare = undefined;
    spare?.timer.cancel();
    if (spare === undefined || await spare.written !== true) return undefined;
    if (isWanted && await spare.copy.isIntact().catch(() => false)) return spare.copy;
    await this.#disk.files.remove(spare.copy.path);
    return undefined;
  }

  /**
   * Deletes what neither these releases nor recent transfers need.
   *
   * @returns whether something is left that a later call may delete.
   */
  collect(kept: readonly StoredRelease[]): Promise<boolean> {
    const { files } = this.#disk;
    const doomed: string[] = [];
    // Deleting a large release takes seconds, for which the next deploy need not wait.
    return this.#changes.run(async () => {
      const isOurs = [OWNER_MARK, ...SUBDIRECTORIES]
        .every((name) => files.info(`${this.#path}/${name}`));
      if (!isOurs) return false;
      const paths = kept.map(({ release, files }) => this.#releasePath(release, files))
        .concat(kept.map((each) => `${this.#path}/${staticIndexOf(each)}`));
      if (kept.length === 0) {
        await this.#takeSpare(false);
        doomed.push(...await this.#moveAway(`${this.#path}/home`));
      }
      for (const name of await files.list(`${this.#path}/releases`)) {
        const path = `${this.#path}/releases/${name}`;
        if (!paths.includes(path)) doomed.push(...await this.#moveAway(path));
      }
      // A transfer counts on the objects that it has found.
      if (this.#transfers > 0) return true;
      const unclaimed = await this.#expireUnclaimed(kept);
      const ids = new Set([...kept.map(({ files }) => files.id), ...unclaimed]);
      if (ids.size === 0) doomed.push(...await this.#moveAway(this.#path));
      else if (this.#collected?.isSubsetOf(ids) !== true) await this.store.keepOnly(ids);
      this.#collected = ids;
      return unclaimed.length > 0;
    }).finally(() => this.#remove(doomed));
  }

  /** Returns the transfers that are still kept without a release. */
  async #expireUnclaimed(kept: readonly StoredRelease[]): Promise<string[]> {
    const { files, clock } = this.#disk;
    const pathOf = (id: string) => `${this.#path}/unclaimed/${id}`;
    const ageOf = (id: string) => clock.wallTime() - (files.info(pathOf(id))?.modifiedAt ?? 0);
    const all = await files.list(`${this.#path}/unclaimed`);
    const claimed: string[] = [];
    for (const id of all) if (await this.#isClaimed(id, kept)) claimed.push(id);
    const recent = all.filter((id) => !claimed.includes(id) && Math.abs(ageOf(id)) < UNCLAIMED_MS)
      .sort((one, other) => ageOf(one) - ageOf(other)).slice(0, UNCLAIMED_UPLOADS);
    for (const id of all) if (!recent.includes(id)) await files.remove(pathOf(id));
    return recent;
  }

  /**
   * Whether the release for which a transfer was made exists. An older one with the same files does
   * not count: it may be gone already, if this member has missed an undeploy.
   */
  async #isClaimed(id: string, kept: readonly StoredRelease[]): Promise<boolean> {
    const mark = this.#disk.files.read(`${this.#path}/unclaimed/${id}`, UNCLAIMED_MARK_BYTES);
    // An empty or unreadable mark reads as 0.
    const bytes = await concatenated(mark).catch(() => new Uint8Array());
    const older = Number(new TextDecoder().decode(bytes));
    return kept.some(({ release, files }) => files.id === id && release > older);
  }

  /** Waits for the work in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const spare = this.#spare;
    this.#spare = undefined;
    spare?.timer.cancel();
    await this.#changes.run(async () => void await spare?.written);
  }
}
