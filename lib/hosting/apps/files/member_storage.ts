import {
  ClusterError,
  diskMessageOf,
  type FileSystem,
  formatMebibytes,
  messageOf,
  type Timer,
} from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import { isAppName } from "../config/mod.ts";
import { AppDirectory, claimDirectory } from "./app_directory.ts";
import type { Disk } from "./file_writer.ts";
import { COLLECT_MS } from "./limits.ts";
import type { ObjectSource, ObjectStore } from "./object_store.ts";
import type { FetchOptions, ReleaseFiles, StoredRelease } from "./release_store.ts";
import { type MayReuse, SharedLayers } from "./shared_layers.ts";
import { PeerFault, withKeepalive } from "./transfer.ts";

type StorageNode = Pick<HostNode, "self" | "ports" | "events">;

/**
 * The `apps` directory of a member: creates it, tracks the operations that use it, and deletes the
 * files that no release needs.
 */
export class MemberStorage {
  readonly disk: Disk;
  /** The absolute path of the directory. */
  readonly root: string;
  readonly shared: SharedLayers;
  readonly #node: StorageNode;
  readonly #apps = new Map<string, AppDirectory>();
  readonly #stopping = new AbortController();
  readonly #running = new Set<Promise<unknown>>();
  #prepared: Promise<void> | undefined;
  #kept: Map<string, readonly StoredRelease[]> | undefined;
  /** The applications that have not been used since their collection, and what that has kept. */
  readonly #clean = new Map<string, string>();
  #collectTimer: Timer | undefined;

  constructor(node: StorageNode, files: FileSystem, data: string) {
    const { ports: { clock }, self } = node;
    const root = `${data}/apps`;
    let temporaries = 0;
    this.#node = node;
    this.root = root;
    const run = clock.wallTime().toString(36);
    this.disk = {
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
          `The disk of ${self.name} is too full: the release needs ` +
            `${formatMebibytes(bytes)} more, and ${formatMebibytes(room, Math.floor)} are free ` +
            `beside the reserve for the node's database`,
        );
      },
    };
    this.shared = new SharedLayers(
      this.disk,
      root,
      (app) => this.storeOf(app),
      this.#stopping.signal,
    );
  }

  /** Aborts when the member stops. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** An application's *objects*: its files, stored by hash. The name must be valid. */
  storeOf(app: string): ObjectStore {
    return this.#directoryOf(app).store;
  }

  /** Whether all of these files are stored. */
  holds(app: string, files: ReleaseFiles): Promise<boolean> {
    return this.use(app, (directory) => directory.holds(files));
  }

  /** Receives what is missing of `files`, and hard-links layers that other applications have. */
  receive(
    app: string,
    files: ReleaseFiles,
    open: () => ObjectSource,
    { mayReuse, progress }: { mayReuse?: MayReuse; progress?: FetchOptions["progress"] } = {},
  ): Promise<void> {
    const { clock } = this.disk;
    return this.transfer(app, files, async (store) => {
      const { layers } = await store.receiveIndex(files.id, open);
      if (mayReuse) {
        await withKeepalive(clock, open, () => this.shared.reuse(app, layers, mayReuse));
      }
      await store.complete(files, open, progress);
      await withKeepalive(clock, open, () => this.shared.deduplicate(app, layers));
    });
  }

  /**
   * Runs a transfer. Garbage collection later deletes what it stored, unless a release needs it.
   */
  async transfer(
    app: string,
    files: ReleaseFiles,
    transfer: (store: ObjectStore) => Promise<void>,
  ): Promise<void> {
    try {
      await this.use(app, (directory) => directory.receive(files.id, transfer));
    } catch (error) {
      // Keep partial data after a peer's failure, so that a retry resumes. Otherwise delete it.
      if (!(error instanceof PeerFault)) {
        await this.use(app, (directory) => directory.abandon(files.id)).catch(() => {});
        await this.#collect().catch(() => {});
      }
      throw error;
    } finally {
      this.#collectLater();
    }
  }

  /** Deletes the files that none of these releases needs. */
  async keepOnly(releases: readonly StoredRelease[]): Promise<void> {
    this.#kept = Map.groupBy(releases, ({ app }) => app);
    await this.#collect();
  }

  /** Keeps a release until the next `keepOnly`. The last one may be from before it existed. */
  keep(release: StoredRelease): void {
    const kept = this.#kept?.get(release.app) ?? [];
    const isKept = kept.some((each) =>
      each.release === release.release && each.files.id === release.files.id
    );
    if (!isKept) this.#kept?.set(release.app, [...kept, release]);
  }

  async #collect(): Promise<void> {
    // Until `keepOnly` has said which releases exist, any file may be needed.
    if (this.#kept === undefined) return;
    const failures: unknown[] = [];
    for (const app of (await this.disk.files.list(this.root)).filter(isAppName)) {
      const keptOf = () => this.#kept?.get(app) ?? [];
      const key = keptOf().map(({ release, files }) => release + files.id).join();
      if (this.#clean.get(app) === key) continue;
      const collected = this.use(app, (directory) => directory.collect(keptOf()));
      this.#clean.set(app, key);
      const isLeft = await collected.catch((error) => void failures.push(error));
      if (isLeft === false) continue;
      this.#clean.delete(app);
      this.#collectLater();
    }
    if (failures.length > 0) throw failures[0];
  }

  #collectLater(): void {
    if (this.#stopping.signal.aborted) return;
    this.#collectTimer ??= this.disk.clock.setTimer(COLLECT_MS, () => {
      this.#collectTimer = undefined;
      this.#collect().catch((error) => this.#warnOfLeftovers(error));
    });
  }

  #warnOfLeftovers(error: unknown): void {
    const message = `Cannot delete unused releases: ${messageOf(error)}`;
    this.#node.events.emit({ event: "warning", code: "STORE_FAILED", message });
  }

  /** Runs an operation on the directory of an application, after validating its name. */
  async use<T>(app: string, operation: (directory: AppDirectory) => Promise<T>): Promise<T> {
    if (!isAppName(app)) throw new ClusterError("BAD_REQUEST", "Invalid application name");
    const directory = this.#directoryOf(app);
    this.#clean.delete(app);
    return await this.run(`store the files of ${app}`, () => operation(directory));
  }

  #directoryOf(app: string): AppDirectory {
    const directory = this.#apps.get(app) ?? new AppDirectory(this.disk, `${this.root}/${app}`);
    this.#apps.set(app, directory);
    return directory;
  }

  /** Runs an operation that `stop` waits for. A disk error becomes "MEMBER cannot `what`: …". */
  async run<T>(what: string, operation: () => Promise<T>): Promise<T> {
    const { member } = this.disk;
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
    const { files } = this.disk;
    const temporaries = `${this.root}/.tmp`;
    await claimDirectory(files, this.root);
    if (files.info(temporaries) === undefined) await files.createDirectory(temporaries, 0o700);
    // These may be whole release directories, which take seconds to delete. The node's start waits
    // for this method, so they are deleted in the background.
    for (const name of await files.list(temporaries)) {
      const removed = this.disk.discard(`${temporaries}/${name}`)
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
