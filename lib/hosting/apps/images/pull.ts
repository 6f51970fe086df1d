/**
 * Pulls a container image from a registry with the tool skopeo. It resolves a reference like
 * `node:24` to a manifest, and downloads the layers that the application lacks on this member.
 *
 * Docker Hub's quota counts each GET of a manifest, and each run of skopeo makes one. So an image
 * that is known needs no run, and a new one needs two: one for the index, and one that downloads
 * the platform's manifest, the configuration and the layers together.
 */
import { ClusterError, type Processes, sleep } from "../../../base/core/mod.ts";
import type { ImageReference } from "../config/mod.ts";
import {
  type Disk,
  hashOf,
  IMAGE_BYTES,
  type Layer,
  layerBytes,
  type MemberFiles,
} from "../files/mod.ts";
import type { PullProgress, PullResult, ReleaseImage } from "../protocol/mod.ts";
import {
  ARCHITECTURE,
  checkLayers,
  describeImage,
  entryOfIndex,
  findManifest,
  hashIn,
  parseDocument,
} from "./documents.ts";
import {
  DOCUMENT_BYTES,
  PULL_MS,
  PULL_POLL_MS,
  PULL_SILENCE_MS,
  UNSIZED_PULL_ROOM_BYTES,
} from "./limits.ts";
import { credentialsFor, type RegistryLogin, Skopeo } from "./skopeo.ts";
import { digestOfTag, mayHaveRule } from "./tag_check.ts";

/** The inputs of one pull. */
export interface PullSetting {
  readonly files: MemberFiles;
  readonly processes: Processes;
  readonly app: string;
  /** The applications whose layers are reused instead of downloaded. */
  readonly siblings: readonly string[];
  readonly reference: ImageReference;
  readonly login: RegistryLogin | undefined;
  /** Records that save fetching the manifests, if one has the digest that the reference names. */
  readonly known: readonly ReleaseImage[];
  /** For which images the layers are downloaded: any, only one that is not `known`, or none. */
  readonly downloads: "all" | "new" | "none";
  readonly signal: AbortSignal;
  /** Called regularly with the number of bytes downloaded so far. */
  progress(progress: PullProgress): void;
}

/**
 * Pulls an image into a temporary directory, then stores its layers with the application's files.
 */
export async function pullImage(setting: PullSetting): Promise<PullResult> {
  const disk = await setting.files.disk();
  const directory = disk.temporary();
  try {
    for (const path of ["", "/blobs", "/blobs/sha256"]) {
      await disk.files.createDirectory(directory + path, 0o700);
    }
    return await new Pull(setting, disk, directory).run();
  } finally {
    await disk.discard(directory);
  }
}

class Pull {
  readonly #setting: PullSetting;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #blobs: string;
  readonly #skopeo: Skopeo;
  /** Stops skopeo when the download exceeds a limit. The abort reason is the error to report. */
  readonly #limitExceeded = new AbortController();

  constructor(setting: PullSetting, disk: Disk, directory: string) {
    this.#setting = setting;
    this.#disk = disk;
    this.#directory = directory;
    this.#blobs = `${directory}/blobs/sha256`;
    const signal = AbortSignal.any([setting.signal, this.#limitExceeded.signal]);
    this.#skopeo = new Skopeo({ ...setting, directory, signal });
  }

  /** Only the first request uses the tag, because a push may move the tag at any time. */
  async run(): Promise<PullResult> {
    const { reference, known, downloads } = this.#setting;
    let digest = reference.digest ?? await this.#unchangedDigest();
    const top = digest === undefined ? await this.#readManifest(undefined) : undefined;
    digest ??= `sha256:${hashOf(top as Uint8Array)}`;
    const record = known.find((each) => each.digest === digest);
    if (record && (downloads !== "all" || (await this.#missingOf(record.layers)).length === 0)) {
      return { image: { ...record, source: reference.full }, pulledBytes: 0 };
    }
    return await this.#fetch(digest, top ?? verifyDigest(digest, await this.#readManifest(digest)));
  }

  /** The digest of a known image, if a free request shows that the tag still names it. */
  async #unchangedDigest(): Promise<string | undefined> {
    const { reference, login, known, signal } = this.#setting;
    if (known.length === 0) return undefined;
    const registriesConf = await this.#skopeo.registriesConf().catch(() => undefined);
    if (registriesConf === undefined || mayHaveRule(registriesConf, reference)) return undefined;
    const { clock } = this.#disk;
    const digest = await digestOfTag(reference, credentialsFor(reference, login), {
      clock,
      signal,
    });
    return known.find((each) => each.digest === digest)?.digest;
  }

  /** Gets the image whose index or only manifest is `top`. */
  async #fetch(digest: string, top: Uint8Array): Promise<PullResult> {
    const { reference, downloads } = this.#setting;
    if (downloads !== "none") await this.#downloadBehindIndex(top);
    const read = async (wanted: string) =>
      wanted === digest
        ? top
        : verifyDigest(wanted, this.#downloaded(wanted) ?? await this.#readManifest(wanted));
    const manifest = await findManifest(digest, ARCHITECTURE, read);
    const { layers } = manifest;
    checkLayers(layers);
    const missing = downloads === "none" ? [] : await this.#missingOf(layers);
    // Either nothing is downloaded yet, or a layer that was skipped as stored has proved corrupt.
    const absent = missing.filter(([hash]) => !this.#isDownloaded(hash));
    if (absent.length > 0) {
      const wanted = new Map(absent);
      const skipped = layers.filter(([hash]) => !wanted.has(hash));
      await this.#download(manifest.digest, skipped, layerBytes(absent));
    }
    const config = this.#downloaded(manifest.config) ??
      await this.#withWatchdog(0, () => this.#skopeo.config(manifest.digest));
    const facts = { source: reference.full, digest, architecture: ARCHITECTURE, layers };
    const image = describeImage(facts, parseDocument(verifyDigest(manifest.config, config)));
    if (missing.length > 0) await this.#store(layers);
    return { image, fetched: image, pulledBytes: layerBytes(missing) };
  }

  /**
   * If `top` is an index, downloads this platform's manifest together with its layers, which saves
   * a GET. Their size is not known until the download has ended, so a nearly full disk skips this.
   */
  async #downloadBehindIndex(top: Uint8Array): Promise<void> {
    const { files, app, siblings } = this.#setting;
    const manifest = entryOfIndex(top, ARCHITECTURE);
    const room = this.#disk.files.room(this.#directory) ?? Infinity;
    if (manifest === undefined || room < UNSIZED_PULL_ROOM_BYTES) return;
    await this.#download(manifest, await files.storedLayers([app, ...siblings]), 0);
  }

  #readManifest(digest: string | undefined): Promise<Uint8Array> {
    return this.#withWatchdog(0, () => this.#skopeo.manifest(digest));
  }

  /** Takes what it can of these layers from the siblings, and returns the others. */
  async #missingOf(layers: readonly Layer[]): Promise<Layer[]> {
    const { files, app, siblings } = this.#setting;
    if (siblings.length > 0) await files.reuseLayers(app, layers, siblings);
    return await files.missingLayers(app, layers);
  }

  /**
   * Downloads a manifest and all that it names, except the `skipped` layers.
   *
   * @param totalBytes the size of the other layers, or 0 if the manifest has not been read yet.
   */
  async #download(manifest: string, skipped: readonly Layer[], totalBytes: number): Promise<void> {
    // The layers briefly take twice their size, since they are copied from here into the store.
    this.#disk.checkRoom(2 * totalBytes);
    // skopeo skips a layer whose file exists, so each of those gets an empty placeholder.
    const { files } = this.#disk;
    const placeholders = [...new Map(skipped).keys()].filter((hash) => !this.#isDownloaded(hash))
      .map((hash) => `${this.#blobs}/${hash}`);
    for (const path of placeholders) await files.create(path, 0o600, [], { isDeferred: true });
    await this.#withWatchdog(totalBytes, () => this.#skopeo.download(manifest));
    for (const path of placeholders) await files.remove(path);
  }

  #isDownloaded(hash: string): boolean {
    return this.#disk.files.info(`${this.#blobs}/${hash}`)?.kind === "file";
  }

  /** A manifest or configuration, if a download has brought it. Old skopeo converts Docker's. */
  #downloaded(digest: string): Uint8Array | undefined {
    if (!this.#isDownloaded(hashIn(digest))) return undefined;
    return this.#disk.files.readWhole(`${this.#blobs}/${hashIn(digest)}`, DOCUMENT_BYTES);
  }

  async #store(layers: readonly Layer[]): Promise<void> {
    const { files, app } = this.#setting;
    if ((await files.missingLayers(app, layers)).some(([hash]) => !this.#isDownloaded(hash))) {
      throw new ClusterError("UNAVAILABLE", "a stored layer was deleted meanwhile: deploy again");
    }
    await files.importLayers(app, layers, this.#blobs);
  }

  async #withWatchdog<Value>(totalBytes: number, work: () => Promise<Value>): Promise<Value> {
    const finished = new AbortController();
    const earlierBytes = await this.#downloadedBytes();
    const watching = this.#watch(earlierBytes, totalBytes, finished.signal).catch((error) =>
      this.#limitExceeded.abort(error)
    );
    try {
      return await work();
    } finally {
      finished.abort();
      await watching;
    }
  }

  /**
   * Reports progress until `finished`. It throws if the registry stalls or sends too much, or the
   * disk fills up, because skopeo enforces no such limits itself.
   */
  async #watch(earlierBytes: number, totalBytes: number, finished: AbortSignal): Promise<void> {
    const { clock } = this.#disk;
    const { progress, reference: { registry } } = this.#setting;
    const limitBytes = totalBytes || IMAGE_BYTES;
    const startedAt = clock.now();
    let lastProgress = { bytes: 0, at: startedAt };
    while (!finished.aborted) {
      const bytes = await this.#downloadedBytes() - earlierBytes;
      if (bytes !== lastProgress.bytes) lastProgress = { bytes, at: clock.now() };
      progress({ bytes: Math.min(bytes, limitBytes), totalBytes });
      if (bytes > limitBytes + 2 * DOCUMENT_BYTES) {
        const limit = totalBytes > 0 ? "the manifest states" : `the limit of ${IMAGE_BYTES} bytes`;
        throw registryFault(`${registry} sent more than ${limit}`);
      }
      if (clock.now() - lastProgress.at > PULL_SILENCE_MS) {
        throw registryFault(`${registry} sent nothing for ${PULL_SILENCE_MS / 1_000} s`);
      }
      if (clock.now() - startedAt > PULL_MS) {
        throw registryFault(`the download did not end within ${PULL_MS / 60_000} minutes`);
      }
      // The store needs room for a second copy of what has arrived.
      if (bytes > 0) this.#disk.checkRoom(totalBytes || bytes);
      await sleep(clock, PULL_POLL_MS, finished);
    }
  }

  /**
   * The bytes downloaded so far. skopeo moves each finished layer from `#directory` into `#blobs`.
   * Counting `#blobs` first ensures that a layer that moves meanwhile is not counted twice.
   */
  async #downloadedBytes(): Promise<number> {
    const { files } = this.#disk;
    let bytes = 0;
    for (const directory of [this.#blobs, this.#directory]) {
      for (const name of await files.list(directory)) {
        const info = files.info(`${directory}/${name}`);
        if (info?.kind === "file") bytes += info.size;
      }
    }
    return bytes;
  }
}

function verifyDigest(digest: string, document: Uint8Array): Uint8Array {
  if (hashOf(document) === hashIn(digest)) return document;
  throw registryFault(`the registry sent a corrupt copy of ${digest}`);
}

function registryFault(reason: string): ClusterError {
  return new ClusterError("HANDLER_FAILED", reason);
}
