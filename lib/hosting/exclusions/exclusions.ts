import { posix } from "node:path";
import { isWithin } from "../../base/core/mod.ts";
import { GitIgnores } from "./git_ignores.ts";
import { type IgnoreRules, linesOf, type NewPatterns, type Patterns, rulesOf } from "./patterns.ts";
import type { ProjectDisk } from "./project_disk.ts";

/** What an application needs even if git ignores it. Paths are normalized and relative. */
export interface NeededFiles {
  /** Files, and directories with all that is in them. */
  readonly paths: readonly string[];
  /** Scripts and working directories. Each also needs the ignored directory that it is in. */
  readonly code: readonly string[];
  /** Patterns. */
  readonly lines: readonly string[];
}

/** A project on this machine. */
export interface ExclusionOptions {
  /** This machine's files. */
  readonly files: ProjectDisk;
  /** An absolute path. */
  readonly directory: string;
  /** The text of its `.musterignore`, if it has one. */
  readonly ignored: string | undefined;
  /** Whether a hook installs its dependencies. */
  readonly hasInstall: boolean;
  /** The exceptions from `.gitignore`. */
  readonly needed: NeededFiles;
}

/** Applies the defaults, `.musterignore` and `.gitignore` to a project's relative paths. */
export class Exclusions {
  /** Whether `.musterignore` or a default leaves a path out. */
  readonly ruleFor: IgnoreRules;
  /**
   * Whether `.gitignore` applies. A `.musterignore` replaces it, unless it has only `!` lines:
   * bringing back one file must not let all others out.
   */
  readonly followsGit: boolean;
  readonly #git: GitIgnores;
  readonly #needed: readonly string[];
  readonly #exceptions: Patterns;
  /** The paths up to the first wildcard of the `!` lines. */
  readonly #exceptionPrefixes: readonly string[];

  /** Reads git's files as they are needed, and once. */
  constructor(newPatterns: NewPatterns, options: ExclusionOptions) {
    const { files, directory, ignored, hasInstall, needed } = options;
    const lines = linesOf(ignored ?? "");
    const exceptions = lines.filter((line) => line.startsWith("!")).map((line) => line.slice(1));
    this.ruleFor = rulesOf(newPatterns, lines, hasInstall);
    this.followsGit = ignored === undefined ||
      (lines.length > 0 && lines.length === exceptions.length);
    this.#git = new GitIgnores(files, newPatterns, directory);
    this.#exceptions = newPatterns([...needed.lines, ...exceptions]);
    this.#exceptionPrefixes = exceptions.map((line) => line.replace(/^\/|[*?[].*|\s+$/g, ""));
    // A virtual environment works only where it was made.
    const isPortable = (top: string) => files.info(`${directory}/${top}/pyvenv.cfg`) === undefined;
    const code = needed.code.flatMap((path) => {
      const top = directoriesTo(path).find((each) =>
        files.info(`${directory}/${each}`)?.kind === "directory" && this.#git.hasAllIn(each)
      );
      if (top !== undefined) return isPortable(top) ? top : [];
      return files.info(`${directory}/${path}`)?.kind === "directory" ? [] : path;
    });
    this.#needed = [...needed.paths, ...code];
  }

  /** Whether git ignores a path that neither the application nor a `!` line asks for. */
  isGitIgnored(path: string, isDirectory: boolean): boolean {
    return this.#git.has(path, isDirectory) &&
      !this.#needed.some((each) => isWithin(path, each) || isWithin(each, path)) &&
      !this.#exceptionPrefixes.some((each) => each.startsWith(`${path}/`)) &&
      !this.#exceptions.match(path, isDirectory);
  }
}

/** `a`, `a/b` and `a/b/c` for `a/b/c`. */
function directoriesTo(path: string): string[] {
  const parent = posix.dirname(path);
  return parent === "." || parent === path ? [path] : [...directoriesTo(parent), path];
}
