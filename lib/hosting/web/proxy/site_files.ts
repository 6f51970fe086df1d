import type { AssetEntry } from "../types.ts";
import type { ServedFile } from "./file_response.ts";
import { readIndex, type StoredFiles } from "./stored_files.ts";

/** Where a static site's files come from. */
export interface SiteFiles {
  /** The regular file at a normalized path. It is the same object only if nothing can change. */
  find(path: string): ServedFile | undefined;
}

/** The files of a release. A path is only ever a key: files are opened by their hash. */
export class ReleaseFiles implements SiteFiles {
  readonly #directory: string;
  readonly #stored: StoredFiles;
  readonly #index: ReadonlyMap<string, AssetEntry>;
  readonly #found = new Map<string, ServedFile>();

  /** Throws if the index cannot be read. */
  constructor(directory: string, index: string, stored: StoredFiles) {
    this.#directory = directory;
    this.#stored = stored;
    this.#index = readIndex(`${directory}/${index}`);
  }

  find(path: string): ServedFile | undefined {
    let file = this.#found.get(path);
    const entry = file === undefined && this.#index.get(path);
    if (entry) this.#found.set(entry[0], file = this.#stored.fileOf(this.#directory, entry));
    return file;
  }
}
