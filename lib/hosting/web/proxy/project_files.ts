import { createReadStream } from "node:fs";
import { decodeFile, isWithin, TEXT_FILE_BYTES } from "../../../base/core/mod.ts";
import { readWholeSync } from "../../../base/whole_files/mod.ts";
import {
  CredentialSearch,
  Exclusions,
  isDataDirectory,
  loadPatterns,
  type NewPatterns,
  PROJECT_DISK,
} from "../../exclusions/mod.ts";
import type { StaticPlan } from "../types.ts";
import type { ServedFile } from "./file_response.ts";
import type { SiteFiles } from "./site_files.ts";

/**
 * The files of a developer's directory, as they are now. As in a release, no link is followed, and
 * what a deploy would not upload is missing.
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
      if (!info?.isFile || this.#isExcluded(path) || hasCredential(at, info.size)) return undefined;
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

  /** Reads the ignore files again, since they may have been edited. */
  #isExcluded(path: string): boolean {
    const { directory, needed = [] } = this.#plan;
    if (directory !== "." || needed.some((each) => isWithin(path, each))) return false;
    const ignoreFile = `${this.#root}/.musterignore`;
    const exclusions = new Exclusions(this.#newPatterns, {
      files: PROJECT_DISK,
      directory: this.#root,
      ignored: PROJECT_DISK.info(ignoreFile) && decodeFile(readWholeSync(ignoreFile)),
      hasInstall: false,
      needed: { paths: [], code: [], lines: [] },
    });
    return exclusions.ruleFor(path, false) !== undefined ||
      (exclusions.followsGit && exclusions.isGitIgnored(path, false));
  }
}

/** A large file, such as a video, is not searched at each request. */
function hasCredential(path: string, size: number): boolean {
  return size <= TEXT_FILE_BYTES &&
    new CredentialSearch().add(readWholeSync(path)).found !== undefined;
}
