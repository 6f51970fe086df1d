import type { Json, NodeId } from "../../../base/core/mod.ts";
import type { Application } from "../config/mod.ts";

/** The files of a release, as its row records them. */
export interface ReleaseFiles {
  /** The SHA-256 of their manifest, in hex. */
  readonly id: string;
  /** The number of files and links. */
  readonly count: number;
  /** Their total size. */
  readonly bytes: number;
}

/** A release, as the store knows it. */
export interface StoredRelease {
  /** The application's name. */
  readonly app: string;
  /** The release's number, which names its directory. */
  readonly release: number;
  /** Its files. Releases may have the same. */
  readonly files: ReleaseFiles;
}

/** Options for {@linkcode ReleaseStore.fetch}. */
export interface FetchOptions {
  /** The members to ask, best first. Each is tried until one has supplied everything. */
  readonly sources: readonly NodeId[];
  /** Cancels the transfer. What has arrived is kept. */
  readonly signal?: AbortSignal | undefined;
  /** Told how many of the missing bytes have arrived. */
  readonly progress?: ((bytes: number, totalBytes: number) => void) | undefined;
}

/**
 * A member's copy of the files of releases. Every method may be repeated, also after a crash, and
 * rejects with a `ClusterError` whose message is meant for the person who deploys.
 */
export interface ReleaseStore {
  /** Whether all the files are here, verified and durable. */
  holds(app: string, files: ReleaseFiles): Promise<boolean>;
  /**
   * Fetches what is missing from other members, so that `holds` is true. The error is `retryable`
   * if no source could supply the files, and not if they cannot be stored here.
   */
  fetch(app: string, files: ReleaseFiles, options: FetchOptions): Promise<void>;
  /**
   * Returns the absolute path of the release's directory, which it creates if there is none. An
   * existing one is left as it is, with whatever `install` has added, unless `isFresh` is set.
   *
   * If a stored file turns out to be corrupt, it is deleted, `holds` becomes false and the error is
   * `retryable`: fetch, then try again.
   */
  materialize(release: StoredRelease, options?: { readonly isFresh?: boolean }): Promise<string>;
  /** The path of the home directory of an application's isolated programs. It may not exist. */
  homeOf(app: string): string;
  /** Stores a release's files together with the `outputs` in its directory, as other files. */
  addOutputs(release: StoredRelease, outputs: readonly string[]): Promise<ReleaseFiles>;
  /** Lets the proxy serve what these releases of an application have in `directories`. */
  indexAssets(
    app: string,
    releases: readonly StoredRelease[],
    directories: readonly string[],
  ): Promise<void>;
  /** Lets the proxy serve a release's static sites. It rejects if they lack a file. */
  indexSites(release: StoredRelease, application: Application): Promise<void>;
  /** These maintenance pages of a release in base64, as they were deployed. */
  readPages(release: StoredRelease, paths: readonly string[]): Promise<Record<string, string>>;
  /**
   * Deletes the directories and files of all other releases, of all applications. Files that were
   * uploaded or fetched recently stay, since their release may be about to be committed.
   */
  keepOnly(releases: readonly StoredRelease[]): Promise<void>;
  /** What was saved last, if anything. */
  load(): Promise<Json | undefined>;
  /** Saves what the member needs to start its releases again: atomically, durably and in order. */
  save(state: Json): Promise<void>;
}
