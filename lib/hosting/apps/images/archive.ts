/** Reads an image from the output of `docker save`, or from an OCI archive. */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { posix } from "node:path";
import type { FileSystem, JsonObject } from "../../../base/core/mod.ts";
import { DIGEST } from "../config/mod.ts";
import { hashOf, type Layer, layerName, verified } from "../files/mod.ts";
import type { ReleaseImage } from "../protocol/mod.ts";
import {
  describeImage,
  fieldsIn,
  findManifest,
  hashIn,
  matchesPlatform,
  parseDocument,
  severalImages,
  textOf,
  unusable,
} from "./documents.ts";
import { ARCHIVE_READ_BYTES, DOCUMENT_BYTES } from "./limits.ts";
import { type Extent, indexTar, notAnImage, type ReadExtent } from "./tar_index.ts";

/** An image in a file. */
export interface ArchivedImage {
  /** The description of the image that a release stores. */
  readonly image: ReleaseImage;
  /**
   * Streams a layer, if the image has it. The stream throws before its end if the hash is wrong.
   */
  read(hash: string): AsyncIterable<Uint8Array> | undefined;
}

/** A layer's hash, and its position in the archive. */
interface LocatedLayer {
  readonly hash: string;
  readonly extent: Extent;
}

/** An image's configuration, and where each layer is. */
interface Contents {
  readonly config: Uint8Array;
  readonly layers: readonly LocatedLayer[];
}

/** The first bytes of gzip and of zstd, in hex. */
const COMPRESSED = /^(1f8b|28b52ffd)/;

/**
 * Opens an uncompressed archive. A layer's hash is verified only when the layer is read, so a
 * deploy spends no time on layers that the receiving member already has.
 */
export async function openArchive(
  files: Pick<FileSystem, "readAt">,
  { path, size }: { readonly path: string; readonly size: number },
  { source, architecture }: Pick<ReleaseImage, "source" | "architecture">,
): Promise<ArchivedImage> {
  const read: ReadExtent = async ({ at, bytes }) => {
    const buffer = Buffer.alloc(bytes);
    for (let filled = 0; filled < bytes;) {
      const count = await files.readAt(path, at + filled, buffer.subarray(filled));
      if (count === 0) throw unusable(`${source} changed during the deploy`);
      filled += count;
    }
    return buffer;
  };
  const archive = new Archive(read, await indexTar(read, size));
  const { config, layers: located } = await archive.contents(architecture);
  const layers = located.map(({ hash, extent }): Layer => [hash, extent.bytes]);
  const digest = `sha256:${hashOf(config)}`;
  return {
    image: describeImage({ source, digest, architecture, layers }, parseDocument(config)),
    read(hash) {
      const extent = located.findLast((layer) => layer.hash === hash)?.extent;
      if (extent === undefined) return undefined;
      const layer: Layer = [hash, extent.bytes];
      const corrupt = () =>
        unusable(`The ${layerName(layer)} of ${source} is corrupt: save it again`);
      return verified(archive.pieces(extent), layer, corrupt);
    },
  };
}

class Archive {
  readonly #read: ReadExtent;
  readonly #index: ReadonlyMap<string, Extent>;

  constructor(read: ReadExtent, index: ReadonlyMap<string, Extent>) {
    this.#read = read;
    this.#index = index;
  }

  /**
   * Finds the image through Docker's `manifest.json`, or else OCI's `index.json`. Docker 25 and
   * later write both, but only `index.json` lists more than one platform.
   */
  async contents(architecture: string): Promise<Contents> {
    const isOci = this.#index.has("index.json");
    if (this.#index.has("manifest.json")) {
      const [first, second] = [parseDocument(await this.#document("manifest.json"))].flat();
      if (second !== undefined) throw severalImages();
      const contents = await this.#dockerContents(fieldsIn(first));
      if (!isOci || matchesPlatform(parseDocument(contents.config), architecture)) return contents;
    }
    if (!isOci) throw notAnImage();
    // The top index has no digest, so the empty string stands for it.
    const read = (digest: string) =>
      digest === "" ? this.#document("index.json") : this.#blob(digest);
    const { config, layers } = await findManifest("", architecture, read);
    return {
      config: await this.#blob(config),
      layers: layers.map(([hash]) => ({ hash, extent: this.#find(`blobs/sha256/${hash}`) })),
    };
  }

  async #dockerContents({ Config: configPath, Layers: paths }: JsonObject): Promise<Contents> {
    if (!Array.isArray(paths)) throw notAnImage();
    const config = await this.#document(textOf(configPath));
    const diffIds = [fieldsIn(fieldsIn(parseDocument(config))["rootfs"])["diff_ids"]].flat();
    const layers: LocatedLayer[] = [];
    for (const [at, path] of paths.map(textOf).entries()) {
      const extent = this.#find(path);
      const hashInPath = /^blobs\/sha256\/([0-9a-f]{64})$/.exec(path)?.[1];
      const hash = hashInPath ?? await this.#hashOf(extent, textOf(diffIds[at]));
      layers.push({ hash, extent });
    }
    return { config, layers };
  }

  /**
   * A layer's SHA-256. Its diff ID, from the image's configuration, is the digest of the
   * uncompressed layer, so an uncompressed layer need not be read.
   */
  async #hashOf(extent: Extent, diffId: string): Promise<string> {
    const start = await this.#read({ ...extent, bytes: Math.min(4, extent.bytes) });
    if (DIGEST.test(diffId) && !COMPRESSED.test(start.toString("hex"))) return hashIn(diffId);
    const hash = createHash("sha256");
    for await (const piece of this.pieces(extent)) hash.update(piece);
    return hash.digest("hex");
  }

  async *pieces({ at, bytes }: Extent): AsyncGenerator<Uint8Array> {
    for (let done = 0; done < bytes; done += ARCHIVE_READ_BYTES) {
      yield await this.#read({ at: at + done, bytes: Math.min(ARCHIVE_READ_BYTES, bytes - done) });
    }
  }

  async #blob(digest: string): Promise<Uint8Array> {
    const bytes = await this.#document(`blobs/sha256/${hashIn(digest)}`);
    if (hashOf(bytes) === hashIn(digest)) return bytes;
    throw unusable(`its copy of ${digest} is corrupt: save it again`);
  }

  async #document(path: string): Promise<Uint8Array> {
    const extent = this.#find(path);
    if (extent.bytes <= DOCUMENT_BYTES) return await this.#read(extent);
    throw unusable(`its manifest or configuration has over ${DOCUMENT_BYTES} bytes`);
  }

  #find(path: string): Extent {
    const extent = this.#index.get(posix.normalize(path));
    if (extent !== undefined) return extent;
    const name = JSON.stringify(path.slice(0, 100));
    throw unusable(`it lacks ${name}: save it again, with the members' platform`);
  }
}
