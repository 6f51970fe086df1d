import { posix } from "node:path";
import type { AssetEntry, AssetStore } from "../types.ts";
import type { ServedFile } from "./file_response.ts";
import { readIndex, type StoredFiles } from "./stored_files.ts";

/** Web servers hide such files, and `..` is among them. */
const HIDDEN = /(^|\/)\./;

/** A file of another release. */
export interface Asset extends ServedFile {
  /** The URL path of a file that the worker has under the same prefix, if possible of that type. */
  sibling(): string | undefined;
}

/**
 * The static files of an application's other releases. A request's path is only ever a key in the
 * index that the node writes from their manifests: files are opened by their hash.
 */
export class Assets {
  readonly #store: AssetStore;
  /** Longest prefix first. */
  readonly #directories: readonly (readonly [prefix: string, directory: string])[];
  #index = new Map<string, AssetEntry>();
  /** Identifies the file that the index was read from. */
  #stamp = "";
  readonly #files: StoredFiles;
  /** The siblings in the current index, by prefix and extension. */
  readonly #siblings = new Map<string, string | undefined>();

  constructor(
    store: AssetStore,
    directories: Readonly<Record<string, string>>,
    files: StoredFiles,
  ) {
    this.#files = files;
    this.#store = store;
    this.#directories = Object.entries(directories).sort(([a], [b]) => b.length - a.length);
  }

  /** The file that replaces a worker's 404, if another release has it. */
  find(method: string | undefined, target: string): Asset | undefined {
    if (method !== "GET" && method !== "HEAD") return undefined;
    const [prefix, directory = ""] = this.#directories.find(([each]) => target.startsWith(each)) ??
      [];
    if (prefix === undefined) return undefined;
    try {
      const name = decodeURIComponent(target.slice(prefix.length).split("?")[0] as string);
      if (HIDDEN.test(name)) return undefined;
      const top = `${posix.join(directory, ".")}/`;
      const entry = this.#currentIndex().get(top + name);
      // A worker that has the file means its 404.
      if (entry === undefined || entry[3].includes(this.#store.release)) return undefined;
      const { isFile, size } = Deno.lstatSync(this.#pathOf(entry[1]));
      if (!isFile || size !== entry[2]) return undefined;
      return {
        ...this.#files.fileOf(this.#store.directory, entry),
        sibling: () => this.#sibling(prefix, top, posix.extname(name)),
      };
    } catch {
      // The path is malformed, nothing has been deployed, or the release has just been deleted.
      return undefined;
    }
  }

  #sibling(prefix: string, top: string, extension: string): string | undefined {
    const key = `${prefix} ${extension}`;
    if (!this.#siblings.has(key)) {
      const names = [...this.#index.values()]
        .filter(([path, , , releases]) =>
          path.startsWith(top) && releases.includes(this.#store.release)
        )
        .map(([path]) => path.slice(top.length)).filter((name) => !HIDDEN.test(name));
      const name = names.find((each) => each.endsWith(extension)) ?? names[0];
      this.#siblings.set(key, name && prefix + name.split("/").map(encodeURIComponent).join("/"));
    }
    return this.#siblings.get(key);
  }

  #currentIndex(): ReadonlyMap<string, AssetEntry> {
    const path = `${this.#store.directory}/assets`;
    const { ino, size, mtime } = Deno.statSync(path);
    const stamp = `${ino} ${size} ${mtime?.getTime()}`;
    if (stamp === this.#stamp) return this.#index;
    this.#index = readIndex(path);
    this.#stamp = stamp;
    this.#siblings.clear();
    return this.#index;
  }

  #pathOf(hash: string): string {
    return `${this.#store.directory}/objects/${hash}`;
  }
}
