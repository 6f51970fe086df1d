import { posix } from "node:path";
import type { FileSystem } from "../../../base/core/mod.ts";
import { overlaps } from "../config/mod.ts";

/** What the node and every sandbox rely on. */
const SYSTEM_DIRECTORIES = ["/etc", "/usr", "/proc", "/sys"];

/**
 * Decides which `source` directories isolated programs may get. Bubblewrap follows that path at
 * every start, so it must have no link, and no program may be able to put one there.
 */
export class SourceGuard {
  readonly #files: FileSystem;
  readonly #data: string;
  /** The sources of each release directory, while that exists and so may have processes. */
  readonly #claims = new Map<string, Set<string>>();

  /** `data` is the real path of the data directory. */
  constructor(files: FileSystem, data: string) {
    this.#files = files;
    this.#data = data;
  }

  /**
   * Returns why a source is refused, if it is.
   *
   * @param release the directory whose programs can write the source otherwise.
   */
  claim(source: string, realPath: string, release?: string): string | undefined {
    const files = this.#files;
    if (realPath !== source.replace(/\/+$/, "")) {
      return `with --isolate, ${source} must be a real path, without links`;
    }
    // Each may be a link to another disk.
    const own = ["", "apps", "volumes", "logs"].map((name) => posix.join(this.#data, name))
      .map((path) => files.info(path)?.kind === "link" ? files.resolve(path, "read") : path);
    const taken = [...own, ...SYSTEM_DIRECTORIES].find((path) => overlaps(path, realPath));
    if (taken !== undefined) return `with --isolate, ${source} must not overlap ${taken}`;
    for (const directory of this.#claims.keys()) {
      if (files.info(directory) === undefined) this.#claims.delete(directory);
    }
    const other = this.#claims.values().flatMap((sources) => sources)
      .find((path) => path !== realPath && overlaps(path, realPath));
    if (other !== undefined) {
      return `with --isolate, ${source} must not overlap ${other}, the source of another volume`;
    }
    if (release !== undefined) {
      this.#claims.set(release, (this.#claims.get(release) ?? new Set<string>()).add(realPath));
    }
    return undefined;
  }
}
