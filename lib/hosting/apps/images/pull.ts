/**
 * Pulls a container image from a registry with the tool skopeo. It resolves a reference like
 * `node:24` to a manifest, and downloads the layers that the application lacks on this member.
 */
import { ClusterError, type Processes, sleep } from "../../../base/core/mod.ts";
import type { ImageReference } from "../config/mod.ts";
import { type Disk, hashOf, type Layer, layerBytes, type MemberFiles } from "../files/mod.ts";
import type { PullProgress, PullResult, ReleaseImage } from "../protocol/mod.ts";
import { ARCHITECTURE, describeImage, findManifest, hashIn, parseDocument } from "./documents.ts";
import { DOCUMENT_BYTES, PULL_MS, PULL_POLL_MS, PULL_SILENCE_MS } from "./limits.ts";
import { type RegistryLogin, Skopeo } from "./skopeo.ts";

/** The inputs of one pull. */
export interface PullSetting {
  readonly files: MemberFiles;
  readonly processes: Processes;
  readonly app: string;
  /** The applications whose layers are reused instead of downloaded. */
  readonly siblings: readonly string[];
  readonly reference: ImageReference;
  readonly login: RegistryLogin | undefined;
  /** Whether to describe the image, and download no layer. */
  readonly isDryRun: boolean;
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

  async run(): Promise<PullResult> {
    const { files, app, siblings, isDryRun } = this.#setting;
    const { image, manifest } = await this.#withWatchdog(0, this.#resolve());
    if (isDryRun) return { image, pulledBytes: 0 };
    if (siblings.length > 0) await files.reuseLayers(app, image.layers, siblings);
    const missing = await files.missingLayers(app, image.layers);
    if (missing.length > 0) await this.#download(manifest, image.layers, missing);
    return { image, pulledBytes: layerBytes(missing) };
  }

  /**
   * Fetches the image's manifest and configuration. Only the first request uses the tag, and the
   * others use digests, because a push may point the tag at another image at any time.
   */
  async #resolve(): Promise<{ image: ReleaseImage; manifest: string }> {
    const { reference } = this.#setting;
    const top = await this.#skopeo.manifest(reference.digest);
    const digest = reference.digest ?? `sha256:${hashOf(top)}`;
    const read = async (wanted: string) =>
      verifyDigest(wanted, wanted === digest ? top : await this.#skopeo.manifest(wanted));
    const manifest = await findManifest(digest, ARCHITECTURE, read);
    const config = verifyDigest(manifest.config, await this.#skopeo.config(manifest.digest));
    const known = {
      source: reference.full,
      digest,
      architecture: ARCHITECTURE,
      layers: manifest.layers,
    };
    return { image: describeImage(known, parseDocument(config)), manifest: manifest.digest };
  }

  async #download(
    manifest: string,
    layers: readonly Layer[],
    missing: readonly Layer[],
  ): Promise<void> {
    const { files, app, progress } = this.#setting;
    const totalBytes = layerBytes(missing);
    // The layers briefly take twice their size, since they are copied from here into the store.
    this.#disk.checkRoom(2 * totalBytes);
    progress({ bytes: 0, totalBytes });
    // skopeo skips a layer whose file exists, so each layer that we have gets an empty placeholder.
    const missingHashes = new Set(missing.map(([hash]) => hash));
    const storedHashes = new Set(layers.map(([hash]) => hash)).difference(missingHashes);
    for (const hash of storedHashes) {
      await this.#disk.files.create(`${this.#blobs}/${hash}`, 0o600, [], { isDeferred: true });
    }
    await this.#withWatchdog(totalBytes, this.#skopeo.download(manifest));
    const needed = await files.missingLayers(app, layers);
    if (needed.some(([hash]) => !missingHashes.has(hash))) {
      throw new ClusterError("UNAVAILABLE", "a stored layer was deleted meanwhile: deploy again");
    }
    await files.importLayers(app, layers, this.#blobs);
  }

  async #withWatchdog<Value>(totalBytes: number, work: Promise<Value>): Promise<Value> {
    const finished = new AbortController();
    const watching = this.#watch(totalBytes, finished.signal).catch((error) =>
      this.#limitExceeded.abort(error)
    );
    try {
      return await work;
    } finally {
      finished.abort();
      await watching;
    }
  }

  /**
   * Reports progress until `finished`. It throws if the registry stalls or sends too much, or the
   * disk fills up, because skopeo enforces no such limits itself.
   */
  async #watch(totalBytes: number, finished: AbortSignal): Promise<void> {
    const { clock } = this.#disk;
    const { progress, reference: { registry } } = this.#setting;
    const startedAt = clock.now();
    let lastProgress = { bytes: 0, at: startedAt };
    while (!finished.aborted) {
      const bytes = await this.#downloadedBytes();
      if (bytes !== lastProgress.bytes) lastProgress = { bytes, at: clock.now() };
      progress({ bytes: Math.min(bytes, totalBytes), totalBytes });
      if (bytes > totalBytes + 2 * DOCUMENT_BYTES) {
        throw registryFault(`${registry} sent more than the manifest states`);
      }
      if (clock.now() - lastProgress.at > PULL_SILENCE_MS) {
        throw registryFault(`${registry} sent nothing for ${PULL_SILENCE_MS / 1_000} s`);
      }
      if (clock.now() - startedAt > PULL_MS) {
        throw registryFault(`the download did not end within ${PULL_MS / 60_000} minutes`);
      }
      if (bytes > 0) this.#disk.checkRoom(totalBytes);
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
