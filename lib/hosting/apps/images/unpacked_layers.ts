/** A member's cache of unpacked container image layers, and its garbage collection. */
import { Buffer } from "node:buffer";
import { ClusterError, diskMessageOf, Semaphore, tryParseJson } from "../../../base/core/mod.ts";
import {
  concatenated,
  type FetchOptions,
  hashOf,
  type Layer,
  layerName,
  replaceFile,
  type StoredRelease,
} from "../files/mod.ts";
import { notIsolated, type ReleaseImage, releaseLayersOf } from "../protocol/mod.ts";
import type { ReleaseContents } from "../records.ts";
import { ARCHITECTURE } from "./documents.ts";
import { LAYER_DIRECTORIES, type Users } from "./directories.ts";
import { DOCUMENT_BYTES, UNPACKED_IMAGE_BYTES } from "./limits.ts";
import type { ImageDependencies } from "./pull_service.ts";
import type { ownerOf, UnpackedLayer } from "./unpack/mod.ts";

/** The directories that overlayfs stacks to form an image's root file system. */
export interface ImageLayers {
  /** The layers' parent directory. Absolute paths would be too long for a mount's options. */
  readonly directory: string;
  /** The layers' directory names, the base layer first. overlayfs allows no duplicates. */
  readonly names: readonly string[];
}

/** A layer to unpack. `onRead` is told how many bytes of its archive have been read. */
interface WantedLayer {
  readonly app: string;
  readonly users: Users;
  readonly layer: Layer;
  onRead(bytes: number): void;
}

/**
 * The unpacked layers of a member, which its applications share, in each of `LAYER_DIRECTORIES`:
 *
 *     NAME/                 a layer, named after the hash of its archive
 *     NAME.json             its size and owners
 *     users/APP.RELEASE.ID  a claim: the layers that a release uses, which must not be deleted
 *
 * A release can claim only layers that are among its own files. An application therefore cannot
 * read another's private image just by naming its digest.
 */
export class UnpackedLayers {
  readonly #dependencies: ImageDependencies;
  /** The size and owners of the layers that `unpack` has seen since the node started, by path. */
  readonly #known = new Map<string, UnpackedLayer>();
  /** The directories that can have no unclaimed layer until a claim ends. */
  readonly #swept = new Set<string>();
  /** Serializes claims and garbage collection, so that no layer is deleted as it is claimed. */
  readonly #changes = new Semaphore(1);
  /**
   * Unpacking one layer at a time bounds memory use, and keeps a layer from being unpacked twice.
   */
  readonly #unpacking = new Semaphore(1);
  /** Imported by the first `unpack`, so that members without images never load that module. */
  #ownerOf: typeof ownerOf | undefined;

  /** Creates nothing until a release has an image. */
  constructor(dependencies: ImageDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Unpacks what is missing of a release's images, and keeps it for as long as the release.
   *
   * @param progress told how many bytes of the layers' archives have been unpacked.
   * @throws {ClusterError} that is `retryable` if the release's files must be fetched first.
   */
  async unpack(
    release: ReleaseContents,
    signal: AbortSignal,
    progress?: FetchOptions["progress"],
  ): Promise<void> {
    const { image, programImages = {}, application: { name: app, users = "one" } } = release;
    if (image === undefined) return;
    const { member } = await this.#dependencies.files.disk();
    if (!this.#dependencies.isolates) throw notIsolated("An image", [member]);
    for (const { architecture } of [image, ...Object.values(programImages)]) {
      if (architecture === ARCHITECTURE) continue;
      const reason = `its image is for ${architecture}, and this member is ${ARCHITECTURE}`;
      throw new ClusterError("NOT_SUPPORTED", reason);
    }
    if (users === "image") await this.#dependencies.processes.enableImages?.("users");
    const layers = releaseLayersOf(release);
    await this.#changes.run(() => this.#claim(release, layers));
    this.#ownerOf ??= (await import("./unpack/mod.ts")).ownerOf;
    let remainingBytes = UNPACKED_IMAGE_BYTES;
    const archives = new Map(layers);
    const totalBytes = archives.values().reduce((sum, bytes) => sum + bytes, 0);
    let doneBytes = 0;
    for (const layer of archives) {
      const onRead = (bytes: number) => progress?.(doneBytes + bytes, totalBytes);
      const wanted = { app, users, layer, onRead };
      const path = `${this.#directoryOf(users)}/${nameOf(layer)}`;
      const unpacked = await this.#find(path) ??
        await this.#unpacking.run(async () =>
          await this.#find(path) ?? await this.#add(wanted, remainingBytes, signal)
        );
      this.#known.set(path, unpacked);
      remainingBytes -= unpacked.bytes;
      doneBytes += layer[1];
    }
  }

  /** The layers of an image, which exist after `unpack`. */
  layersOf(image: Pick<ReleaseImage, "layers">, users: Users = "one"): ImageLayers {
    // Only a layer's last occurrence matters, since it overwrites all that an earlier one added.
    const names = image.layers.map(nameOf).filter((name, at, all) => all.lastIndexOf(name) === at);
    return { directory: this.#directoryOf(users), names };
  }

  /**
   * The user id that an image gives to a directory. It throws `UNAVAILABLE` until the image has
   * been unpacked for `"users": "one"`, where the files on disk lose their owners.
   */
  ownerOf(image: ReleaseImage, directory: string): number {
    const owners = this.layersOf(image).names.map((name) => {
      const unpacked = this.#known.get(`${this.#directoryOf("one")}/${name}`);
      if (unpacked !== undefined) return unpacked.owners;
      throw new ClusterError("UNAVAILABLE", `The image ${image.source} is not unpacked here yet`);
    });
    return this.#ownerOf?.(owners, directory) ?? 0;
  }

  /** Deletes the layers that none of these releases uses. */
  async keepOnly(releases: readonly StoredRelease[]): Promise<void> {
    const toDelete = await this.#changes.run(async () => [
      ...await this.#moveAwayUnused(this.#directoryOf("one"), releases),
      ...await this.#moveAwayUnused(this.#directoryOf("image"), releases),
    ]);
    // Deleting takes seconds, so it happens outside the lock, where it delays no deploy.
    for (const path of toDelete) await (await this.#dependencies.files.disk()).discard(path);
  }

  #directoryOf(users: Users = "one"): string {
    return `${this.#dependencies.files.data}/${LAYER_DIRECTORIES[users]}`;
  }

  /** Drops other releases' claims, and moves unclaimed layers to the temporary paths it returns. */
  async #moveAwayUnused(directory: string, releases: readonly StoredRelease[]): Promise<string[]> {
    const { files, temporary } = await this.#dependencies.files.disk();
    const used = new Set(["users"]);
    const kept = new Set(releases.map(({ app, release }) => `${app}.${release}`));
    const claims = await files.list(`${directory}/users`);
    const ended = new Set(claims.filter((claim) => !kept.has(claim.split(".", 2).join("."))));
    if (ended.size === 0 && this.#swept.has(directory)) return [];
    this.#swept.delete(directory);
    for (const claim of claims) {
      const path = `${directory}/users/${claim}`;
      if (!ended.has(claim)) {
        // A damaged claim could name any layer, so all are kept until the release's next start
        // rewrites the claim.
        const names = await this.#read<string[]>(path) ?? await files.list(directory);
        for (const name of names) used.add(name).add(`${name}.json`);
      } else await files.remove(path);
    }
    const toDelete: string[] = [];
    for (const name of new Set(await files.list(directory)).difference(used)) {
      const path = temporary();
      this.#known.delete(`${directory}/${name}`);
      await files.rename(`${directory}/${name}`, path);
      toDelete.push(path);
    }
    this.#swept.add(directory);
    // The renames must be durable first, or a power loss could bring back a half-deleted layer.
    if (toDelete.length > 0) await files.syncDirectory(directory);
    return toDelete;
  }

  /** Records durably which layers a release uses, after checking that they are among its files. */
  async #claim(
    { application: { name: app, users }, number, files }: ReleaseContents,
    layers: readonly Layer[],
  ): Promise<void> {
    const store = this.#dependencies.files;
    const disk = await store.disk();
    const names = Buffer.from(JSON.stringify(layers.map(nameOf)));
    const claimsDirectory = `${this.#directoryOf(users)}/users`;
    // The name includes a hash, because release numbers are reused after a restore from a backup.
    const path = `${claimsDirectory}/${app}.${number}.${hashOf(names)}`;
    if (await this.#read(path) !== undefined) return;
    if (!await store.holds(app, files)) {
      throw new ClusterError("STORE_FAILED", `${disk.member} lacks files of release ${number}`, {
        retryable: true,
      });
    }
    if (String(await store.layersOf(app, files)) !== String(layers)) {
      throw new ClusterError("BAD_REQUEST", "the layers of its image are not among its files");
    }
    for (const directory of [this.#directoryOf(users), claimsDirectory]) {
      if (disk.files.info(directory) === undefined) {
        await disk.files.createDirectory(directory, 0o700);
      }
    }
    await replaceFile(disk, path, [names]);
    await disk.files.syncDirectory(claimsDirectory);
  }

  async #find(path: string): Promise<UnpackedLayer | undefined> {
    if (this.#dependencies.files.system.info(path) === undefined) return undefined;
    return this.#known.get(path) ?? await this.#read(`${path}.json`);
  }

  async #add(
    { app, users, layer, onRead }: WantedLayer,
    maxBytes: number,
    signal: AbortSignal,
  ): Promise<UnpackedLayer> {
    const { files: store, processes } = this.#dependencies;
    const { unpackLayer } = await import("./unpack/mod.ts");
    const disk = await store.disk();
    const { files } = disk;
    const archive = await store.verifyLayer(app, layer, signal);
    const blob = counted(files.read(archive, layer[1]), onRead);
    const directory = disk.temporary();
    const path = `${this.#directoryOf(users)}/${nameOf(layer)}`;
    const unpacking = { processes, files, blob, directory, maxBytes, signal };
    try {
      const unpacked = await unpackLayer({ ...unpacking, hasImageUsers: users === "image" });
      await replaceFile(disk, `${path}.json`, [Buffer.from(JSON.stringify(unpacked))]);
      // The layer's directory may exist already, if a crash left it without its `.json` file.
      if (files.info(path) === undefined) await files.rename(directory, path);
      await files.syncDirectory(this.#directoryOf(users));
      return unpacked;
    } catch (cause) {
      signal.throwIfAborted();
      const reason = `cannot unpack the ${layerName(layer)} of its image: ${diskMessageOf(cause)}`;
      throw new ClusterError("STORE_FAILED", reason, { cause });
    } finally {
      await disk.discard(directory);
    }
  }

  /** Parses a JSON file. Returns `undefined` if it is missing or damaged. */
  async #read<Value>(path: string): Promise<Value | undefined> {
    if (this.#dependencies.files.system.info(path) === undefined) return undefined;
    const bytes = await concatenated(this.#dependencies.files.system.read(path, DOCUMENT_BYTES));
    return tryParseJson(new TextDecoder().decode(bytes)) as Value | undefined;
  }
}

async function* counted(
  pieces: AsyncIterable<Uint8Array>,
  onRead: WantedLayer["onRead"],
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const piece of pieces) {
    bytes += piece.length;
    onRead(bytes);
    yield piece;
  }
}

/**
 * A layer's directory name: 128 bits of its hash, in base 36. The name is short because all layers
 * of an image must fit in the 4,096 bytes of a mount's options.
 */
function nameOf([hash]: Layer): string {
  return BigInt(`0x${hash.slice(0, 32)}`).toString(36).padStart(25, "0");
}
