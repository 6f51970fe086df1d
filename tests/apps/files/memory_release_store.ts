import type {
  FetchOptions,
  ReleaseFiles,
  ReleaseStore,
  StoredRelease,
} from "../../../lib/apps/files/mod.ts";
import { ClusterError, type Json, type NodeId } from "../../../lib/core/mod.ts";

/** A release store without files. Keep the object across a simulated restart, like a disk. */
export class MemoryReleaseStore implements ReleaseStore {
  /** `APP/ID` of the files that it holds. */
  readonly held = new Set<string>();
  /** The release directories that exist. */
  readonly directories = new Set<string>();
  /** Set to make `fetch` and `materialize` fail, as with a full disk. */
  fault: ClusterError | undefined;
  /** Files that no `keepOnly` has named yet, which the real store keeps for a while. */
  readonly #recent = new Set<string>();
  #state: Json | undefined;
  readonly #reach: (member: NodeId) => MemoryReleaseStore | undefined;

  /** `reach` returns another member's store, if that member is up and reachable. */
  constructor(reach: (member: NodeId) => MemoryReleaseStore | undefined = () => undefined) {
    this.#reach = reach;
  }

  load(): Promise<Json | undefined> {
    return Promise.resolve(structuredClone(this.#state));
  }

  save(state: Json): Promise<void> {
    this.#state = structuredClone(state);
    return Promise.resolve();
  }

  /** Stands for an upload by the CLI. */
  upload(app: string, { id }: ReleaseFiles): void {
    this.held.add(`${app}/${id}`);
    this.#recent.add(`${app}/${id}`);
  }

  holds(app: string, { id }: ReleaseFiles): Promise<boolean> {
    return Promise.resolve(this.held.has(`${app}/${id}`));
  }

  async fetch(app: string, files: ReleaseFiles, options: FetchOptions): Promise<void> {
    if (await this.holds(app, files)) return;
    if (this.fault !== undefined) throw this.fault;
    if (!options.sources.some((member) => this.#reach(member)?.held.has(`${app}/${files.id}`))) {
      throw new ClusterError("UNREACHABLE", `No member could supply the files of ${app}`);
    }
    this.upload(app, files);
    options.progress?.(files.bytes, files.bytes);
  }

  async materialize({ app, release, files }: StoredRelease): Promise<string> {
    const directory = `/apps/${app}/releases/${release}`;
    if (this.directories.has(directory)) return directory;
    if (this.fault !== undefined) throw this.fault;
    if (!await this.holds(app, files)) {
      throw new ClusterError("NOT_READY", `The files of ${app} are not here`);
    }
    this.directories.add(directory);
    return directory;
  }

  keepOnly(releases: readonly StoredRelease[]): Promise<void> {
    const files = releases.map(({ app, files }) => `${app}/${files.id}`);
    const directories = releases.map(({ app, release }) => `/apps/${app}/releases/${release}`);
    for (const each of files) this.#recent.delete(each);
    for (const each of this.held) {
      if (!files.includes(each) && !this.#recent.has(each)) this.held.delete(each);
    }
    for (const each of this.directories) {
      if (!directories.includes(each)) this.directories.delete(each);
    }
    return Promise.resolve();
  }
}
