import { Buffer } from "node:buffer";
import {
  ClusterError,
  diskMessageOf,
  type FileSystem,
  isJsonObject,
  type Json,
  messageOf,
  type NodeId,
  type Processes,
  Semaphore,
  type Timer,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { MemberCalls, ServedCall } from "../../../base/rpc/mod.ts";
import { ChunkWriter, openStream, type Stream } from "../../../base/streams/mod.ts";
import { AppDirectory, claimDirectory } from "./app_directory.ts";
import { type Application, isAppName } from "../config/mod.ts";
import type { Disk } from "./file_writer.ts";
import { COLLECT_MS, SAVED_STATE_BYTES, TRANSFER_SILENCE_MS, UPLOADS } from "./limits.ts";
import { encodeManifest, isReleaseFiles, type Layer, layerName, withLayers } from "./manifest.ts";
import { type ObjectSource, type ObjectStore, replaceFile } from "./object_store.ts";
import { stableOutputs, withOutputs } from "./outputs.ts";
import {
  type FetchOptions,
  FILES_SERVICE,
  type ReleaseFiles,
  type ReleaseStore,
  type StoredRelease,
} from "./release_store.ts";
import { type MayReuse, SharedLayers } from "./shared_layers.ts";
import { readPages } from "./site_files.ts";
import { concatenated, PeerFault, Transfer, verified, withKeepalive } from "./transfer.ts";

/** What {@linkcode MemberFiles} needs from its node. */
export interface FilesDependencies {
  /** The node, which must have a data directory. */
  readonly node: Pick<HostNode, "id" | "self" | "ports" | "store" | "events" | "options">;
  /** Set on a node with `--isolate`: starts the tools that work where programs can write. */
  readonly sandbox?: Processes | undefined;
  /** Calls other members. */
  readonly members: MemberCalls;
  /** Whether a member may have an application's files. */
  mayRead(member: NodeId, app: string): boolean | Promise<boolean>;
  /** Whether the client that makes a call may deploy an application. */
  mayDeploy(call: ServedCall, app: string): boolean;
  /** Whether a connected member is believed about the files that it has. */
  isTrusted(member: NodeId): boolean;
  /** A member's name, for error messages. Default: its id. */
  nameOf?(member: NodeId): string;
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
  /** The file operations for small records, which may use the node's disk reserve. */
  readonly system: FileSystem;
  /** The absolute path of the data directory. */
  readonly data: string;
  readonly #dependencies: FilesDependencies;
  readonly #disk: Disk;
  readonly #root: string;
  readonly #shared: SharedLayers;
  readonly #apps = new Map<string, AppDirectory>();
  readonly #stopping = new AbortController();
  readonly #running = new Set<Promise<unknown>>();
  readonly #saves = new Semaphore(1);
  #prepared: Promise<void> | undefined;
  #kept: readonly StoredRelease[] | undefined;
  #collectTimer: Timer | undefined;
  #uploads = 0;

  /** Keeps everything under `apps` in the data directory. */
  constructor(dependencies: FilesDependencies, files: FileSystem, data: string) {
    const { ports: { clock }, self } = dependencies.node;
    const root = `${data}/apps`;
    let temporaries = 0;
    this.system = files.withReserve?.(data) ?? files;
    this.data = data;
    this.#dependencies = dependencies;
    this.#root = root;
    const run = clock.wallTime().toString(36);
    this.#disk = {
      files,
      clock,
      get member() {
        return self.name;
      },
      temporary: () => `${root}/.tmp/${run}-${temporaries++}`,
      discard: (path) => files.remove(path).catch((error) => this.#warnOfLeftovers(error)),
      checkRoom: (bytes) => {
        const room = files.room(data) ?? Infinity;
        if (bytes <= room) return;
        throw new ClusterError(
          "NO_SPACE",
          `The disk of ${self.name} is too full: the release needs ${megabytes(bytes)} more, and ` +
            `${megabytes(room)} are free beside the reserve for the node's database`,
        );
      },
    };
    const storeOf = (app: string) => this.#directoryOf(app).store;
    this.#shared = new SharedLayers(this.#disk, root, storeOf, this.#stopping.signal);
  }

  /** See {@linkcode ReleaseStore.holds}. */
  holds(app: string, files: ReleaseFiles): Promise<boolean> {
    return this.#use(app, (directory) => directory.holds(files));
  }

  /** See {@linkcode ReleaseStore.fetch}. */
  async fetch(app: string, files: ReleaseFiles, options: FetchOptions): Promise<void> {
    const { node, members, nameOf = String } = this.#dependencies;
    const signal = AbortSignal.any([this.#stopping.signal, options.signal ?? []].flat());
    if (await this.holds(app, files)) return;
    const faults: string[] = [];
    for (const source of options.sources.filter((each) => each !== node.id)) {
      let stream: Stream | undefined;
      let transfer: Transfer | undefined;
      const open = () => {
        const request = { service: `${FILES_SERVICE}-read`, body: { op: "read", app } };
        stream ??= openStream({ signal }, (all) => members.call(source, { ...request, ...all }));
        const channel = { send: stream.send, incoming: stream };
        return transfer ??= new Transfer(channel, this.#disk.clock, nameOf(source));
      };
      let isConfirmed: Promise<boolean> | undefined;
      const mayReuse = () => isConfirmed ??= this.#confirmHeld(source, app, files, signal);
      try {
        await this.#receive(app, files, open, { mayReuse, progress: options.progress });
        stream?.end();
        return;
      } catch (error) {
        stream?.cancel();
        if (!(error instanceof PeerFault) || signal.aborted) throw error;
        faults.push(`${nameOf(source)}: ${error.message}`);
      }
    }
    const reason = faults.slice(0, 3).join("; ") || "no other member has them";
    const { corruption } = (this.#apps.get(app) as AppDirectory).store;
    const message = `${node.self.name} cannot get the files: ${reason}`;
    throw new ClusterError("UNREACHABLE", corruption ? `${message}. ${corruption}` : message);
  }

  /**
   * Asks a member whether it has all of these files, and so would send their layers. The manifest
   * alone proves nothing, because an unfinished upload can leave one that names any layer.
   */
  async #confirmHeld(
    source: NodeId,
    app: string,
    files: ReleaseFiles,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { members, isTrusted } = this.#dependencies;
    const body = { op: "read", app, holds: { ...files } };
    await using stream = openStream(
      { signal, timeoutMs: TRANSFER_SILENCE_MS },
      (options) => members.call(source, { service: `${FILES_SERVICE}-read`, body, ...options }),
    );
    // Version 0.6.0 ignores `holds`, and returns `null` once the input ends.
    stream.end();
    return await stream.result.catch(() => false) === true && isTrusted(source);
  }

  /** See {@linkcode ReleaseStore.materialize}. */
  materialize(release: StoredRelease, options?: { readonly isFresh?: boolean }): Promise<string> {
    return this.#use(release.app, (each) => each.materialize(release, options?.isFresh === true));
  }

  /** See {@linkcode ReleaseStore.homeOf}. */
  homeOf(app: string): string {
    return `${this.#root}/${app}/home`;
  }

  /** See {@linkcode ReleaseStore.addOutputs}. */
  async addOutputs(release: StoredRelease, outputs: readonly string[]): Promise<ReleaseFiles> {
    const directory = await this.materialize(release);
    await using stable = await this.#use(
      release.app,
      () => stableOutputs(this.#disk, directory, outputs),
    );
    const { files, source } = await this.#use(
      release.app,
      ({ store }) => withOutputs(this.#disk, store, release.files, stable.directory, outputs),
    );
    await this.#receive(release.app, files, () => source);
    return files;
  }

  /** The disk, once its directory for temporary files exists. */
  disk(): Promise<Disk> {
    return this.#run("prepare its disk", () => Promise.resolve(this.#disk));
  }

  /** The layers among a release's files. */
  layersOf(app: string, files: ReleaseFiles): Promise<readonly Layer[]> {
    return this.#use(app, async ({ store }) => (await store.indexOf(files.id)).layers);
  }

  /** The layers that this application's store lacks, even if another application has them. */
  missingLayers(app: string, layers: readonly Layer[]): Promise<Layer[]> {
    return this.#use(app, ({ store }) => Promise.resolve(store.missingLayers(layers)));
  }

  /** Verifies a stored layer's hash, and returns its path. */
  async verifyLayer(app: string, layer: Layer, signal: AbortSignal): Promise<string> {
    await this.#use(app, async ({ store }) => {
      for await (const _ of store.read(layer, layerName(layer))) signal.throwIfAborted();
    });
    return `${this.#root}/${app}/objects/${layer[0]}`;
  }

  /** Stores those layers of an upcoming release that `siblings` have, without copying them. */
  reuseLayers(app: string, layers: readonly Layer[], siblings: readonly string[]): Promise<void> {
    const { files, objects } = withLayers(encodeManifest([]), layers);
    const index = objects.get(files.id) as Uint8Array;
    return this.#transfer(app, files, async (store) => {
      // Garbage collection keeps only the layers that a stored index lists.
      await replaceFile(this.#disk, store.pathOf([files.id, index.length]), [index]);
      await this.#shared.reuse(app, layers, (owner) => siblings.includes(owner));
    });
  }

  /** Stores layers for an upcoming release. `directory` has the missing ones, named by hash. */
  importLayers(app: string, layers: readonly Layer[], directory: string): Promise<void> {
    const { files, objects } = withLayers(encodeManifest([]), layers);
    const source = this.#sourceIn(directory, "the download", objects);
    return this.#receive(app, files, () => source);
  }

  /**
   * Reads all of these files against their hashes, and returns the directory with `objects`.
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
    await this.#use(app, async ({ store }) => {
      for await (const entry of store.entries(files.id)) {
        if (entry[1] !== "file") continue;
        for await (const _ of store.read([entry[4], entry[3]], entry[0])) signal.throwIfAborted();
      }
    });
    return `${this.#root}/${app}`;
  }

  /** Stores files from a copy of a member's `objects` directory. */
  import(app: string, files: ReleaseFiles, objects: string): Promise<void> {
    return this.#receive(app, files, () => this.#sourceIn(objects, "the backup"));
  }

  #sourceIn(
    directory: string,
    origin: string,
    inMemory?: ReadonlyMap<string, Uint8Array>,
  ): ObjectSource {
    const { files } = this.#disk;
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
    return this.#use(app, (directory) => directory.indexAssets(releases, directories));
  }

  /** See {@linkcode ReleaseStore.indexSites}. */
  indexSites(release: StoredRelease, application: Application): Promise<void> {
    return this.#use(release.app, (directory) => directory.indexSites(release, application));
  }

  /** See {@linkcode ReleaseStore.readPages}. */
  readPages(release: StoredRelease, paths: readonly string[]): Promise<Record<string, string>> {
    return this.#use(release.app, ({ store }) => readPages(store, release, paths));
  }

  /** See {@linkcode ReleaseStore.keepOnly}. */
  async keepOnly(releases: readonly StoredRelease[]): Promise<void> {
    this.#kept = releases;
    await this.#collect();
  }

  /** See {@linkcode ReleaseStore.load}. */
  load(): Promise<Json | undefined> {
    const path = `${this.#root}/state.json`;
    return this.#run(`read ${path}`, async () => {
      if (this.#disk.files.info(path) === undefined) return undefined;
      const bytes = await concatenated(this.#disk.files.read(path, SAVED_STATE_BYTES));
      return JSON.parse(new TextDecoder().decode(bytes));
    });
  }

  /** See {@linkcode ReleaseStore.save}. */
  save(state: Json): Promise<void> {
    const path = `${this.#root}/state.json`;
    const bytes = Buffer.from(JSON.stringify(state));
    return this.#saves.run(() =>
      this.#run(`write ${path}`, async () => {
        await replaceFile({ ...this.#disk, files: this.system }, path, [bytes]);
        await this.#disk.files.syncDirectory(this.#root);
      })
    );
  }

  /** Serves `muster.files`. The caller has checked that a client may deploy the application. */
  async serve(body: Json, call: ServedCall): Promise<Json> {
    const request: Record<string, unknown> = isJsonObject(body) ? body : {};
    const { op, app, files, holds, siblings } = request;
    const { pipe } = call;
    if (pipe === undefined || !isAppName(app)) {
      throw new ClusterError("BAD_REQUEST", `${FILES_SERVICE} is a stream, and needs an "app"`);
    }
    const writer = new ChunkWriter(pipe, pipe.output);
    const channel = { send: (chunk: unknown) => writer.write(chunk), incoming: call.incoming };
    const transfer = new Transfer(channel, this.#disk.clock, "the sender");
    if (op === "read") {
      await this.#checkReader(app, call);
      if (isReleaseFiles(holds)) return await this.holds(app, holds);
      await this.#use(app, ({ store }) => transfer.supply((wanted) => store.read(wanted)));
    } else if (!isReleaseFiles(files) || (op !== "upload" && op !== "list")) {
      throw new ClusterError("BAD_REQUEST", 'Expected the "op" upload or list, with "files"');
    } else if (op === "upload") {
      // A client that may deploy an application can read its layers anyway. It still has to name
      // the siblings, or an admin's deploy of a stranger's image could take any private layer.
      const mayReuse = (owner: string) =>
        Array.isArray(siblings) && siblings.includes(owner) &&
        this.#dependencies.mayDeploy(call, owner);
      await this.#upload(app, files, transfer, mayReuse);
    } else {
      await this.#use(app, async ({ store }) => {
        for (const page of await store.pagesOf(files.id)) {
          await writer.write(await store.entriesOf(page));
        }
      });
    }
    return null;
  }

  async #checkReader(app: string, { from, principal }: ServedCall): Promise<void> {
    // A client's call has a principal, also when a member passes it on.
    const isMember = from !== undefined && principal === undefined;
    if (isMember && await this.#dependencies.mayRead(from, app)) return;
    const advice = "an admin can allow a member with muster deploy --approve NODE";
    throw new ClusterError("FORBIDDEN", `The caller may not have the files of ${app}: ${advice}`);
  }

  async #upload(
    app: string,
    files: ReleaseFiles,
    transfer: Transfer,
    mayReuse: MayReuse,
  ): Promise<void> {
    if (this.#uploads >= UPLOADS) {
      throw new ClusterError("OVERLOADED", `${this.#disk.member} is receiving ${UPLOADS} uploads`);
    }
    this.#uploads++;
    try {
      await this.#receive(app, files, () => transfer, { mayReuse });
      await this.#use(app, (directory) => directory.takeOverLayers(files.id));
    } finally {
      this.#uploads--;
    }
  }

  /** Receives what is missing of some files, and shares their layers with other applications. */
  #receive(
    app: string,
    files: ReleaseFiles,
    open: () => ObjectSource,
    { mayReuse, progress }: { mayReuse?: MayReuse; progress?: FetchOptions["progress"] } = {},
  ): Promise<void> {
    const { clock } = this.#disk;
    return this.#transfer(app, files, async (store) => {
      const { layers } = await store.receiveIndex(files.id, open);
      if (mayReuse) {
        await withKeepalive(clock, open, () => this.#shared.reuse(app, layers, mayReuse));
      }
      await store.complete(files, open, progress);
      await withKeepalive(clock, open, () => this.#shared.deduplicate(app, layers));
    });
  }

  /** Runs a transfer, and has what it stores deleted unless a release comes to need it. */
  async #transfer(
    app: string,
    files: ReleaseFiles,
    transfer: (store: ObjectStore) => Promise<void>,
  ): Promise<void> {
    try {
      await this.#use(app, (directory) => directory.receive(files.id, transfer));
    } catch (error) {
      // After a broken connection, what has arrived is of use. Otherwise the space is.
      if (!(error instanceof PeerFault)) {
        await this.#use(app, (directory) => directory.abandon(files.id)).catch(() => {});
        await this.#collect().catch(() => {});
      }
      throw error;
    } finally {
      this.#collectLater();
    }
  }

  async #collect(): Promise<void> {
    // Until the node knows the releases, everything may be needed.
    if (this.#kept === undefined) return;
    const failures: unknown[] = [];
    for (const app of (await this.#disk.files.list(this.#root)).filter(isAppName)) {
      const isLeft = await this.#use(
        app,
        (directory) => directory.collect(this.#kept?.filter((each) => each.app === app) ?? []),
      ).catch((error) => void failures.push(error));
      if (isLeft !== false) this.#collectLater();
    }
    if (failures.length > 0) throw failures[0];
  }

  #collectLater(): void {
    if (this.#stopping.signal.aborted) return;
    this.#collectTimer ??= this.#disk.clock.setTimer(COLLECT_MS, () => {
      this.#collectTimer = undefined;
      this.#collect().catch((error) => this.#warnOfLeftovers(error));
    });
  }

  #warnOfLeftovers(error: unknown): void {
    const message = `Cannot delete unused releases: ${messageOf(error)}`;
    this.#dependencies.node.events.emit({ event: "warning", code: "STORE_FAILED", message });
  }

  async #use<T>(app: string, operation: (directory: AppDirectory) => Promise<T>): Promise<T> {
    if (!isAppName(app)) throw new ClusterError("BAD_REQUEST", "Invalid application name");
    const directory = this.#directoryOf(app);
    return await this.#run(`store the files of ${app}`, () => operation(directory));
  }

  #directoryOf(app: string): AppDirectory {
    const directory = this.#apps.get(app) ?? new AppDirectory(this.#disk, `${this.#root}/${app}`);
    this.#apps.set(app, directory);
    return directory;
  }

  /** Runs an operation that `stop` waits for. `what` explains an error of the disk. */
  async #run<T>(what: string, operation: () => Promise<T>): Promise<T> {
    const { member } = this.#disk;
    if (this.#stopping.signal.aborted) {
      throw new ClusterError("SHUTTING_DOWN", `${member} is stopping`);
    }
    this.#prepared ??= this.#prepare().catch((error) => {
      this.#prepared = undefined;
      throw error;
    });
    const running = this.#prepared.then(operation);
    this.#running.add(running);
    try {
      return await running;
    } catch (cause) {
      if (cause instanceof ClusterError) throw cause;
      if (this.#stopping.signal.aborted) {
        throw new ClusterError("SHUTTING_DOWN", `${member} is stopping`);
      }
      const isFull = ["ENOSPC", "EDQUOT"].includes((cause as { code?: string }).code ?? "");
      const reason = `${member} cannot ${what}: ${diskMessageOf(cause)}`;
      throw new ClusterError(isFull ? "NO_SPACE" : "STORE_FAILED", reason, { cause });
    } finally {
      this.#running.delete(running);
    }
  }

  /** Creates the directories, and starts to delete what an earlier run has left unfinished. */
  async #prepare(): Promise<void> {
    const { files } = this.#disk;
    const temporaries = `${this.#root}/.tmp`;
    await claimDirectory(files, this.#root);
    if (files.info(temporaries) === undefined) await files.createDirectory(temporaries, 0o700);
    // A spare copy takes seconds to delete, and the node's start waits for this method.
    for (const name of await files.list(temporaries)) {
      const removed = this.#disk.discard(`${temporaries}/${name}`)
        .finally(() => this.#running.delete(removed));
      this.#running.add(removed);
    }
  }

  /** Cancels fetches and timers, and waits for the disk. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#collectTimer?.cancel();
    await Promise.all([...this.#apps.values()].map((directory) => directory.stop()));
    await Promise.allSettled(this.#running);
  }
}

function megabytes(bytes: number): string {
  return `${Math.max(0, bytes / 1_048_576).toFixed(1)} MiB`;
}
