import { basename, dirname, isAbsolute } from "node:path";
import {
  ClusterError,
  decodeFile,
  diskMessageOf,
  type FileInfo,
  TEXT_FILE_BYTES,
} from "../../base/core/mod.ts";
import { trackedPaths } from "./git_index.ts";
import { GIT_INDEX_BYTES } from "./limits.ts";
import { escapePattern, linesOf, type NewPatterns, type Patterns } from "./patterns.ts";
import type { ProjectDisk } from "./project_disk.ts";

/** The rules that apply in one directory. */
interface Scope {
  /** The directory's path in its repository: empty, or with a final slash. */
  readonly prefix: string;
  /** The lines of all ignore files from the top down, rewritten to start at the top. */
  readonly patterns: Patterns;
  readonly isEmpty: boolean;
  readonly isTracked: (path: string) => boolean;
}

/** A name that only a wildcard matches. */
const ANY_NAME = "\u0001";

/** The top of the repository that a directory is in, if any may be seen. */
export function repositoryOf(disk: ProjectDisk, directory: string): string | undefined {
  if (kindAt(disk, `${directory}/.git`) !== undefined) return directory;
  const parent = dirname(directory);
  return parent === directory ? undefined : repositoryOf(disk, parent);
}

/**
 * Answers as `git check-ignore` does, without git and without the user's global ignore file. Paths
 * are relative to a directory, which need not be in a repository.
 */
export class GitIgnores {
  readonly #disk: ProjectDisk;
  readonly #newPatterns: NewPatterns;
  readonly #directory: string;
  readonly #scopes = new Map<string, Scope>();

  constructor(disk: ProjectDisk, newPatterns: NewPatterns, directory: string) {
    this.#disk = disk;
    this.#newPatterns = newPatterns;
    this.#directory = directory;
  }

  /** Whether git ignores a path. It ignores none that it tracks, nor a directory with one. */
  has(path: string, isDirectory: boolean): boolean {
    const slash = path.lastIndexOf("/");
    const { prefix, patterns, isEmpty, isTracked } = this.#scopeOf(
      path.slice(0, Math.max(0, slash)),
    );
    const full = prefix + path.slice(slash + 1);
    return !isEmpty && patterns.match(full, isDirectory) && !isTracked(full);
  }

  /** Whether git ignores any new file in a directory, as after `dist/` or `dist/*`. */
  hasAllIn(directory: string): boolean {
    return this.has(`${directory}/${ANY_NAME}`, false);
  }

  #scopeOf(path: string): Scope {
    let scope = this.#scopes.get(path);
    if (scope !== undefined) return scope;
    const parent = path.slice(0, Math.max(0, path.lastIndexOf("/")));
    scope = path === ""
      ? this.#rootScope()
      : this.#enter(this.#scopeOf(parent), `${this.#directory}/${path}`);
    this.#scopes.set(path, scope);
    return scope;
  }

  #rootScope(): Scope {
    const directory = this.#directory;
    const top = repositoryOf(this.#disk, directory) ?? directory;
    const scopeAt = (path: string): Scope =>
      path === top ? this.#topScope(path) : this.#enter(scopeAt(dirname(path)), path);
    if (top === directory) return scopeAt(directory);
    const outer = scopeAt(dirname(directory));
    const path = outer.prefix + basename(directory);
    // A directory that the repository ignores, such as a build's, is a project of its own.
    const isApart = outer.patterns.match(`${path}/${ANY_NAME}`, false) && !outer.isTracked(path);
    return isApart ? this.#topScope(directory) : this.#enter(outer, directory);
  }

  #enter(outer: Scope, directory: string): Scope {
    if (kindAt(this.#disk, `${directory}/.git`) !== undefined) return this.#topScope(directory);
    const prefix = `${outer.prefix}${basename(directory)}/`;
    const lines = linesOf(this.#text(`${directory}/.gitignore`));
    if (lines.length === 0) return { ...outer, prefix };
    const patterns = outer.patterns.with(lines.flatMap((line) => fromTop(line, prefix)));
    return { ...outer, prefix, patterns, isEmpty: false };
  }

  #topScope(top: string): Scope {
    // In a worktree or submodule, `.git` is a file that names the real directory.
    const git = pathFrom(top, /^gitdir: (.+)/.exec(this.#text(`${top}/.git`))?.[1] ?? ".git");
    const common = pathFrom(git, this.#text(`${git}/commondir`).trim() || ".");
    const config = this.#text(`${common}/config`);
    const lines = [`${common}/info/exclude`, `${top}/.gitignore`]
      .flatMap((path) => linesOf(this.#text(path)));
    const hashBytes = /^\s*objectformat\s*=\s*sha256/im.test(config) ? 32 : 20;
    let tracked: Set<string> | undefined;
    return {
      prefix: "",
      patterns: this.#newPatterns(lines, /^\s*ignorecase\s*=\s*true/im.test(config)),
      isEmpty: lines.length === 0,
      isTracked: (path) => {
        tracked ??= trackedPaths(this.#bytes(`${git}/index`, GIT_INDEX_BYTES), hashBytes);
        return tracked.has(path.normalize());
      },
    };
  }

  #text(path: string): string {
    const bytes = this.#bytes(path, TEXT_FILE_BYTES);
    try {
      return decodeFile(bytes);
    } catch {
      // Git takes any bytes, such as a comment in Latin-1.
      return new TextDecoder().decode(bytes);
    }
  }

  /** Empty unless it is a regular file: git does not follow a link either. */
  #bytes(path: string, limitBytes: number): Uint8Array {
    if (kindAt(this.#disk, path) !== "file") return new Uint8Array();
    try {
      return this.#disk.readWhole(path, limitBytes);
    } catch (cause) {
      const reason = `Cannot read ${path}: ${diskMessageOf(cause)}`;
      throw new ClusterError("NOT_PERMITTED", reason, { cause });
    }
  }
}

/** A line of the `.gitignore` in the directory `prefix`, as the top one would say it. */
function fromTop(line: string, prefix: string): string[] {
  const sign = line.startsWith("!") ? "!" : "";
  const pattern = line.slice(sign.length);
  const name = pattern.replace(/\/? *$/, "");
  if (name === "") return [];
  const rest = name.includes("/") ? pattern.replace(/^\//, "") : `**/${pattern}`;
  return [`${sign}/${escapePattern(prefix)}${rest}`];
}

function pathFrom(directory: string, path: string): string {
  return isAbsolute(path) ? path : `${directory}/${path}`;
}

/** `undefined` also for a path outside of what Deno's permissions allow. */
function kindAt(disk: ProjectDisk, path: string): FileInfo["kind"] | undefined {
  try {
    return disk.info(path)?.kind;
  } catch {
    return undefined;
  }
}
