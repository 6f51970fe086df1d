import { readWholeSync } from "../../../base/whole_files/mod.ts";
import { loadPatterns } from "../../exclusions/mod.ts";
import type { AssetEntry, StaticPlan } from "../types.ts";
import { fileHeaders, type ServedFile } from "./file_response.ts";
import { exclusionsOf, hasCredential } from "./private_files.ts";
import { readIndex, type StoredFiles } from "./stored_files.ts";

/** The media types of pages, and of what they show or run. */
const PAGE_PART = /^(?:text\/(?:html|css|javascript)|image|font|audio|video|application\/wasm)\b/;

/** Where a static site's files come from. */
export interface SiteFiles {
  /** The regular file at a normalized path. It is the same object only if nothing can change. */
  find(path: string): ServedFile | undefined;
}

/**
 * The files of a release. A path is only ever a key: files are opened by their hash.
 *
 * A release from an older command may have tokens, and what its `.gitignore` lists. Those are
 * hidden, except for the parts of pages: the site may depend on a built script.
 */
export class ReleaseFiles implements SiteFiles {
  readonly #directory: string;
  readonly #stored: StoredFiles;
  readonly #index: ReadonlyMap<string, AssetEntry>;
  readonly #found = new Map<string, ServedFile | undefined>();
  #isExcluded: (path: string) => boolean = () => false;

  /** Rejects if the index cannot be read. */
  static async open(
    directory: string,
    plan: StaticPlan,
    stored: StoredFiles,
  ): Promise<ReleaseFiles> {
    const index = readIndex(`${directory}/${plan.index}`);
    const files = new ReleaseFiles(directory, index, stored);
    if (index.keys().some((path) => `/${path}`.endsWith("/.gitignore"))) {
      const entryAt = (path: string) => index.get(path.slice("./".length));
      files.#isExcluded = exclusionsOf(plan, await loadPatterns(), {
        info: (path) => entryAt(path) && { kind: "file" },
        readWhole: (path, limit) =>
          readWholeSync(`${directory}/objects/${entryAt(path)?.[1]}`, limit),
      }, ".");
    }
    return files;
  }

  private constructor(
    directory: string,
    index: ReadonlyMap<string, AssetEntry>,
    stored: StoredFiles,
  ) {
    this.#directory = directory;
    this.#stored = stored;
    this.#index = index;
  }

  find(path: string): ServedFile | undefined {
    const entry = this.#index.get(path);
    if (entry === undefined || this.#found.has(path)) return this.#found.get(path);
    const file = this.#stored.fileOf(this.#directory, entry);
    try {
      this.#found.set(entry[0], this.#isPrivate(entry) ? undefined : file);
    } catch (error) {
      // It is answered like a corrupt file, and checked again the next time.
      return { ...file, read: () => failing(error) };
    }
    return this.#found.get(path);
  }

  #isPrivate([path, hash, size]: AssetEntry): boolean {
    return !PAGE_PART.test(fileHeaders(path)["content-type"] ?? "") &&
      (this.#isExcluded(path) || hasCredential(`${this.#directory}/objects/${hash}`, size));
  }
}

// deno-lint-ignore require-yield
async function* failing(error: unknown): AsyncGenerator<Uint8Array> {
  throw error;
}
