import { createReadStream } from "node:fs";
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

/** The files of a developer's directory, as they are now. As in a release, no link is followed. */
export class ProjectFiles implements SiteFiles {
  readonly #root: string;

  constructor(root: string | undefined) {
    if (root === undefined) throw new Error("a static site needs a release or a project");
    this.#root = root;
  }

  find(path: string): ServedFile | undefined {
    let at = this.#root;
    let info: Deno.FileInfo | undefined;
    try {
      for (const name of path.split("/")) {
        at += `/${name}`;
        info = Deno.lstatSync(at);
        if (info.isSymlink) return undefined;
      }
    } catch {
      return undefined;
    }
    if (!info?.isFile) return undefined;
    const { size, ino, mtime } = info;
    return {
      path,
      size,
      etag: `"${ino}-${size}-${mtime?.getTime()}"`,
      async *read(start: number, end: number): AsyncGenerator<Uint8Array> {
        const stream = createReadStream(at, { start, end: end - 1 });
        yield* stream;
        if (stream.bytesRead < end - start) throw new Error("it has changed");
      },
    };
  }
}
