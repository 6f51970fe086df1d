import { Buffer } from "node:buffer";
import {
  ClusterError,
  type FileSystem,
  type Json,
  type Processes,
  Semaphore,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import type { Application } from "../config/mod.ts";
import type { Disk } from "./file_writer.ts";
import {
  type FilesRequest,
  FilesService,
  type ReadRequest,
  type ServiceDependencies,
} from "./files_service.ts";
import { SAVED_STATE_BYTES } from "./limits.ts";
import { encodeManifest, type Layer, layerName, withLayers } from "./manifest.ts";
import { MemberStorage } from "./member_storage.ts";
import { type ObjectSource, replaceFile } from "./object_store.ts";
import { stableOutputs, withOutputs } from "./outputs.ts";
import type { FetchOptions, ReleaseFiles, ReleaseStore, StoredRelease } from "./release_store.ts";
import { readPages } from "./site_files.ts";
import { concatenated, verified } from "./transfer.ts";

/** What {@linkcode MemberFiles} needs from its node. */
export interface FilesDependencies extends ServiceDependencies {
  /** The node, which must have a data directory. */
  readonly node: Pick<HostNode, "id" | "self" | "ports" | "store" | "events" | "options">;
  /** Set on a node with `--isolate`: starts the tools that work where programs can write. */
  readonly sandbox?: Processes | undefined;
}

/**
 * Opens the files in a node's data directory.
 *
 * @throws {ClusterError} `NOT_SUPPORTED` without a data directory, or `STORE_FAILED`.
 */
export async function openReleaseFiles(dependencies: FilesDependencies): Promise<MemberFiles> {
  const { ports: { loadFileSystem }, store: { directory }, self } = dependencies.node;
  if (loadFileSystem === undefined || directory === undefined) {
    throw new ClusterError("NOT_SUPPORTED", `${self.name} cannot store releases without --data`);
  }
  const files = await new Promise<FileSystem>((loaded) => loadFileSystem(loaded));
  const data = files.resolve(directory, "write");
  if (files.room(data) === undefined) {
    const message = "Cannot measure free disk space, so a release could fill the disk and stop " +
      "this node: start with --allow-sys=statfs";
    dependencies.node.events.emit({ event: "warning", code: "NOT_PERMITTED", message });
  }
  const isolated = dependencies.sandbox && files.forIsolation?.(dependencies.sandbox);
  return new MemberFiles(dependencies, isolated ?? files, data);
}

/** A member's release store, and the service through which files arrive and leave. */
export class MemberFiles implements ReleaseStore {
  /** File operations for small records. They may use the space that the node keeps in reserve. */
  readonly system: FileSystem;
  /** The absolute path of the data directory. */
  readonly data: string;
  readonly #storage: MemberStorage;
  readonly #service: FilesService;
  readonly #saves = new Semaphore(1);

  /** Keeps everything under `apps` in the data directory. */
  constructor(dependencies: FilesDependencies, files: FileSystem, data: string) {
    this.system = files.withReserve?.(data) ?? files;
    this.data = data;
    this.#storage = new MemberStorage(dependencies.node, files, data);
    this.#service = new FilesService(dependencies, this.#storage);
  }

  /** See {@linkcode ReleaseStore.holds}. */
  holds(app: string, files: ReleaseFiles): Promise<boolean> {
    return this.#storage.holds(app, files);
  }

  /** See {@linkcode ReleaseStore.fetch}. */
  fetch(app: string, files: ReleaseFiles, options: FetchOptions): Promise<void> {
    return this.#service.fetch(app, files, options);
  }

  /** Fetches files that no release names yet. They are kept as if they had just been uploaded. */
  async keepUpload(app: string, files: ReleaseFiles, options: FetchOptions): Promise<null> {
    await this.fetch(app, files, options);
    await this.#storage.transfer(app, files, () => Promise.resolve());
    return null;
  }

  /** See {@linkcode ReleaseStore.materialize}. */
  materialize(release: StoredRelease, options?: { readonly isFresh?: boolean }): Promise<string> {
    this.#storage.keep(release);
    return this.#storage.use(
      release.app,
      (each) => each.materialize(release, options?.isFresh === true),
    );
  }

  /** See {@linkcode ReleaseStore.homeOf}. */
  homeOf(app: string): string {
    return `${this.#storage.root}/${app}/home`;
  }

  /** See {@linkcode ReleaseStore.addOutputs}. */
  async addOutputs(release: StoredRelease, outputs: readonly string[]): Promise<ReleaseFiles> {
    const directory = await this.materialize(release);
    await using stable = await this.#storage.use(
      release.app,
      () => stableOutputs(this.#storage.disk, directory, outputs),
    );
    const { files, source } = await this.#storage.use(
      release.app,
      ({ store }) =>
        withOutputs(this.#storage.disk, store, release.files, stable.directory, outputs),
    );
    await this.#storage.receive(release.app, files, () => source);
    return files;
  }

  /** Returns the handle for disk operations, once the directory for temporary files exists. */
  disk(): Promise<Disk> {
    return this.#storage.run("prepare its disk", () => Promise.resolve(this.#storage.disk));
  }

  /** The container image layers that belong to a release's files. */
  layersOf(app: string, files: ReleaseFiles): Promise<readonly Layer[]> {
    return this.#storage.use(app, async ({ store }) => (await store.indexOf(files.id)).layers);
  }

  /** The layers that any of these applications has here. */
  async storedLayers(apps: readonly string[]): Promise<Layer[]> {
    const lists = apps.map((app) => this.#storage.use(app, ({ store }) => store.layers()));
    return (await Promise.all(lists)).flat();
  }

  /** The layers that this application's store lacks, even if another application has them. */
  missingLayers(app: string, layers: readonly Layer[]): Promise<Layer[]> {
    return this.#storage.use(app, ({ store }) => Promise.resolve(store.missingLayers(layers)));
  }

  /** Verifies a stored layer's hash, and returns its path. */
  async verifyLayer(app: string, layer: Layer, signal: AbortSignal): Promise<string> {
    await this.#storage.use(app, async ({ store }) => {
      for await (const _ of store.read(layer, layerName(layer))) signal.throwIfAborted();
    });
    return `${this.#storage.root}/${app}/objects/${layer[0]}`;
  }

  /**
   * Saves a download by hard-linking those `layers` that any application in `siblings` has here.
   */
  reuseLayers(app: string, layers: readonly Layer[], siblings: readonly string[]): Promise<void> {
    const { files, objects } = withLayers(encodeManifest([]), layers);
    const index = objects.get(files.id) as Uint8Array;
    return this.#storage.transfer(app, files, async (store) => {
      // The index, a file that lists these layers, keeps garbage collection from deleting them.
      await replaceFile(this.#storage.disk, store.pathOf([files.id, index.length]), [index]);
      await this.#storage.shared.reuse(app, layers, (owner) => siblings.includes(owner));
    });
  }

  /** Stores layers for an upcoming release. `directory` has the missing ones, named by hash. */
  importLayers(app: string, layers: readonly Layer[], directory: string): Promise<void> {
    const { files, objects } = withLayers(encodeManifest([]), layers);
    const source = this.#sourceIn(directory, "the download", objects);
    return this.#storage.receive(app, files, () => source);
  }

  /**
   * Checks all of these files against their hashes, and returns the parent directory of `objects`.
   *
   * @param verifiedLayers the hashes of layers to skip. Each layer that passes is added to the set.
   */
  async verify(
    app: string,
    files: ReleaseFiles,
    signal: AbortSignal,
    verifiedLayers: Set<string> = new Set(),
  ): Promise<string> {
    for (const layer of await this.layersOf(app, files)) {
      if (!verifiedLayers.has(layer[0])) await this.verifyLayer(app, layer, signal);
      verifiedLayers.add(layer[0]);
    }
    await this.#storage.use(app, async ({ store }) => {
      for await (const entry of store.entries(files.id)) {
        if (entry[1] !== "file") continue;
        for await (const _ of store.read([entry[4], entry[3]], entry[0])) signal.throwIfAborted();
      }
    });
    return `${this.#storage.root}/${app}`;
  }

  /** Stores files from a copy of a member's `objects` directory. */
  import(app: string, files: ReleaseFiles, objects: string): Promise<void> {
    return this.#storage.receive(app, files, () => this.#sourceIn(objects, "the backup"));
  }

  #sourceIn(
    directory: string,
    origin: string,
    inMemory?: ReadonlyMap<string, Uint8Array>,
  ): ObjectSource {
    const { files } = this.#storage.disk;
    return {
      ask: () => Promise.resolve(),
      async *next(wanted, name) {
        const [hash, limit] = wanted;
        const object = inMemory?.get(hash);
        const corrupt = () => new ClusterError("STORE_FAILED", `${name} is corrupt in ${origin}`);
        if (object !== undefined) yield object;
        else yield* verified(files.read(`${directory}/${hash}`, limit), wanted, corrupt);
      },
    };
  }

  /** See {@linkcode ReleaseStore.indexAssets}. */
  indexAssets(
    app: string,
    releases: readonly StoredRelease[],
    directories: readonly string[],
  ): Promise<void> {
    return this.#storage.use(app, (directory) => directory.indexAssets(releases, directories));
  }

  /** See {@linkcode ReleaseStore.indexSites}. */
  indexSites(release: StoredRelease, application: Application): Promise<void> {
    this.#storage.keep(release);
    return this.#storage.use(
      release.app,
      (directory) => directory.indexSites(release, application),
    );
  }

  /** See {@linkcode ReleaseStore.readPages}. */
  readPages(release: StoredRelease, paths: readonly string[]): Promise<Record<string, string>> {
    return this.#storage.use(release.app, ({ store }) => readPages(store, release, paths));
  }

  /** See {@linkcode ReleaseStore.keepOnly}. */
  keepOnly(releases: readonly StoredRelease[]): Promise<void> {
    return this.#storage.keepOnly(releases);
  }

  /** See {@linkcode ReleaseStore.load}. */
  load(): Promise<Json | undefined> {
    const path = `${this.#storage.root}/state.json`;
    return this.#storage.run(`read ${path}`, async () => {
      if (this.#storage.disk.files.info(path) === undefined) return undefined;
      const bytes = await concatenated(this.#storage.disk.files.read(path, SAVED_STATE_BYTES));
      return JSON.parse(new TextDecoder().decode(bytes));
    });
  }

  /** See {@linkcode ReleaseStore.save}. */
  save(state: Json): Promise<void> {
    const path = `${this.#storage.root}/state.json`;
    const bytes = Buffer.from(JSON.stringify(state));
    return this.#saves.run(() =>
      this.#storage.run(`write ${path}`, async () => {
        await replaceFile({ ...this.#storage.disk, files: this.system }, path, [bytes]);
        await this.#storage.disk.files.syncDirectory(this.#storage.root);
      })
    );
  }

  /** Serves `muster.files`. The caller has checked that a client may deploy the application. */
  serve(request: FilesRequest, call: ServedCall): Promise<null> {
    return this.#service.serve(request, call);
  }

  /** @internal Serves `muster.files-read`. */
  serveRead(request: ReadRequest, call: ServedCall): Promise<boolean | null> {
    return this.#service.read(request, call);
  }

  /** Cancels fetches and timers, and waits for the disk. */
  stop(): Promise<void> {
    return this.#storage.stop();
  }
}
