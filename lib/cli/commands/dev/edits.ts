import { createHash } from "node:crypto";
import { posix } from "node:path";
import { pathMatcher } from "../../../hosting/apps/files/mod.ts";
import {
  type Clock,
  ClusterError,
  type FileSystem,
  type Millis,
  type Timer,
} from "../../../base/core/mod.ts";
import { COMPARED_BYTES, LONGEST_SETTLE_MS, MUTED_WARNINGS, SETTLE_MS } from "./limits.ts";
import { type Change, isCode, LoopGuard } from "./loop_guard.ts";
import { type IsIgnored, SourceTree } from "./source_tree.ts";
import { exceptWatched } from "./watched_paths.ts";

/** What is not source in most projects. `.gitignore` and `.musterignore` can add and override. */
const NOT_SOURCE = [
  ...[".*", "node_modules", "__pycache__", "venv", "*.egg-info"],
  ...["/dist/", "/build/", "/target/", "/coverage/", "/tmp/", "*.pyc", "*.o", "*.tsbuildinfo"],
  ...["*.log", "*.pid", "nohup.out", "*.db", "*.db-*", "*.sqlite*", "*.rdb"],
  ...["*~", "*.swp", "*.tmp", "*.tmp.*", "\\#*#"],
];
const IGNORE_FILES = [".gitignore", ".musterignore"];

/** What `Edits` needs. */
export interface EditsHost {
  readonly files: FileSystem;
  readonly clock: Clock;
  /** An absolute path. */
  readonly directory: string;
  readFile(path: string): Promise<string>;
  /** A burst of changes has ended: `take` says whether any counts. */
  settled(): void;
  warn(message: string): void;
}

/** Files that have changed. */
export interface Edited {
  /** These call for a build. */
  readonly sources: readonly string[];
  /** What a build or another tool wrote. It counts only for the programs that `watch` it. */
  readonly outputs: readonly string[];
}

/** The changes that call for a reload: not those of ignored files, nor the programs' own. */
export class Edits {
  readonly guard: LoopGuard;
  readonly #host: EditsHost;
  readonly #tree: SourceTree;
  /** Files that always count, unless a hook has written them. */
  #trusted: ReadonlySet<string> = new Set();
  /** The programs' `watch` patterns, and the `envFile`s. */
  #patterns: readonly string[] = [];
  /** The volumes' paths, each with a final slash. */
  #data: readonly string[] = [];
  /** The build's `outputs`, which are not source. */
  #outputs: readonly string[] = [];
  #isWatched: IsIgnored = () => false;
  /** What would be left out without the patterns. */
  #isIgnored: IsIgnored = () => false;
  #settling: { readonly since: Millis; readonly timer: Timer } | undefined;
  #isClosed = false;

  constructor(host: EditsHost) {
    const { files, clock, directory, warn } = this.#host = host;
    const touched = (path: string) => this.#touched(path);
    this.#tree = new SourceTree(files, clock, directory, { touched, warn });
    let warnings = 0;
    this.guard = new LoopGuard((path) => {
      const advice = 'list it in .gitignore, or if you edit it, in its program\'s "watch"';
      if (warnings++ < MUTED_WARNINGS) {
        warn(`Ignoring ${path}, which a program seems to write: ${advice}`);
      }
    });
  }

  /** Starts watching, or changes which files always count, and which directories never do. */
  async watch(
    envFiles: readonly string[],
    watched: readonly string[],
    volumes: readonly string[],
    outputs: readonly string[] = [],
  ): Promise<void> {
    const isFirst = this.#trusted.size === 0;
    // A pattern with "!" is for one program, and must not hide a file from another.
    const patterns = [...envFiles.map((path) => `/${path}`), ...watched]
      .filter((pattern) => !pattern.startsWith("!"));
    const data = volumes.map((path) => posix.join(path, "/"));
    const isSame = JSON.stringify([patterns, data, outputs]) ===
      JSON.stringify([this.#patterns, this.#data, this.#outputs]);
    if (!isFirst && isSame) return;
    this.#data = data;
    this.#outputs = outputs;
    this.#patterns = patterns;
    const paths = patterns.map((pattern) => pattern.replace(/^\//, ""));
    this.#trusted = new Set(["services.json", ".env", ...paths]);
    await this.#readIgnoreFiles();
    if (isFirst) this.guard.begin(this.#tree.paths);
  }

  /** The files that were edited since the last call. `isAfterHook`: a hook ran meanwhile. */
  async take(isAfterHook: boolean): Promise<Edited> {
    // Events for the last of a hook's writes may not have arrived yet.
    const all = await this.#tree.take(isAfterHook);
    if (all.some((path) => IGNORE_FILES.includes(path))) await this.#readIgnoreFiles();
    const [trusted, others]: [string[], Change[]] = [[], []];
    for (const path of all.filter((path) => !IGNORE_FILES.includes(path))) {
      if (path === "services.json" || (this.#trusted.has(path) && !isAfterHook)) trusted.push(path);
      else others.push({ path, hash: isCode(path) ? await this.#hashOf(path) : undefined });
    }
    const isOutput = (path: string) => this.#isIgnored(path, false);
    const judged = isAfterHook ? others.filter(({ path }) => !isOutput(path)) : others;
    const edited = [...trusted, ...this.guard.filter(judged, this.#host.clock.now(), isAfterHook)];
    const sources = new Set(edited.filter((path) => !isOutput(path)));
    // Outputs start no build, so those of a hook cannot cause a loop.
    const isBuilt = (path: string) => this.#isWatched(path, false) && !this.guard.isMuted(path);
    const outputs = (isAfterHook ? all.filter(isBuilt) : edited)
      .filter((path) => !sources.has(path));
    return { sources: [...sources], outputs };
  }

  close(): void {
    this.#isClosed = true;
    this.#settling?.timer.cancel();
    this.#tree.close();
  }

  #touched(path: string): void {
    if (this.#isClosed || (this.guard.isMuted(path) && !this.#trusted.has(path))) return;
    const { clock, settled } = this.#host;
    const since = this.#settling?.since ?? clock.now();
    if (clock.now() - since >= LONGEST_SETTLE_MS) return;
    this.#settling?.timer.cancel();
    const timer = clock.setTimer(SETTLE_MS, () => {
      this.#settling = undefined;
      settled();
    });
    this.#settling = { since, timer };
  }

  async #hashOf(path: string): Promise<string | undefined> {
    const { files, directory } = this.#host;
    const hash = createHash("sha256");
    try {
      for await (const piece of files.read(`${directory}/${path}`, COMPARED_BYTES)) {
        hash.update(piece);
      }
      return hash.digest("hex");
    } catch {
      return undefined;
    }
  }

  async #readIgnoreFiles(): Promise<void> {
    const { directory, readFile, warn } = this.#host;
    const lines = [...NOT_SOURCE, ...this.#outputs.map((path) => `/${path}`)];
    for (const name of IGNORE_FILES) {
      const text = await readFile(`${directory}/${name}`).catch((error) => {
        const { code, message } = ClusterError.from(error);
        if (code === "BAD_REQUEST") warn(`${message}, so its rules do not apply`);
        return "";
      });
      lines.push(...text.split(/\r\n?|\n/));
    }
    const matches = await pathMatcher(lines);
    const kept = new Set([...this.#trusted, ...IGNORE_FILES]);
    const isKept = (path: string, isDirectory: boolean) =>
      !isDirectory && kept.has(path) && !(path.includes("/") && matches(posix.dirname(path), true));
    this.#isIgnored = (path, isDirectory) =>
      !isKept(path, isDirectory) && matches(path, isDirectory);
    this.#isWatched = await pathMatcher(this.#patterns);
    const isJunk = await pathMatcher(NOT_SOURCE);
    const isLeftOut = await exceptWatched(this.#patterns, this.#isIgnored, isJunk);
    const data = this.#data;
    await this.#tree.ignore((path, isDirectory) =>
      data.some((volume) => `${path}/`.startsWith(volume)) || isLeftOut(path, isDirectory)
    );
  }
}
