import { createReadStream } from "node:fs";
import {
  isDataDirectory,
  loadPatterns,
  type NewPatterns,
  PROJECT_DISK,
} from "../../exclusions/mod.ts";
import type { StaticPlan } from "../types.ts";
import type { ServedFile } from "./file_response.ts";
import { exclusionsOf, hasCredential } from "./private_files.ts";
import type { SiteFiles } from "./site_files.ts";

/**
 * Serves a static site straight from a developer's directory, when there is no release. As in a
 * release, no link is followed, and what a deploy would not upload is missing.
 */
export class ProjectFiles implements SiteFiles {
  readonly #root: string;
  readonly #plan: StaticPlan;
  readonly #newPatterns: NewPatterns;

  /** Throws without a `root`. */
  static async open(root: string | undefined, plan: StaticPlan): Promise<ProjectFiles> {
    if (root === undefined) throw new Error("a static site needs a release or a project");
    return new ProjectFiles(root, plan, await loadPatterns());
  }

  private constructor(root: string, plan: StaticPlan, newPatterns: NewPatterns) {
    this.#root = root;
    this.#plan = plan;
    this.#newPatterns = newPatterns;
  }

  find(path: string): ServedFile | undefined {
    let at = this.#root;
    let info: Deno.FileInfo | undefined;
    try {
      for (const name of path.split("/")) {
        at += `/${name}`;
        info = Deno.lstatSync(at);
        if (info.isSymlink) return undefined;
        if (info.isDirectory && isDataDirectory(PROJECT_DISK, at)) return undefined;
      }
      // The ignore files are read again, since they may have been edited.
      const isExcluded = exclusionsOf(this.#plan, this.#newPatterns, PROJECT_DISK, this.#root);
      if (!info?.isFile || isExcluded(path) || hasCredential(at, info.size)) return undefined;
    } catch {
      return undefined;
    }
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
