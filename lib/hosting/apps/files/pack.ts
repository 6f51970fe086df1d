import { createHash } from "node:crypto";
import { posix } from "node:path";
import {
  type Clock,
  ClusterError,
  diskMessageOf,
  type FileInfo,
  type FileSystem,
} from "../../../base/core/mod.ts";
import {
  type Application,
  assetDirectories,
  outputsOf,
  overlaps,
  programsOf,
} from "../config/mod.ts";
import { PACK_TURN_MS } from "./limits.ts";
import {
  checkSize,
  encodeManifest,
  type Entry,
  hashOf,
  isHash,
  type Manifest,
} from "./manifest.ts";
import { FileTasks, pacer } from "./pacing.ts";
import { checkSiteFiles, indexNotes } from "./site_files.ts";
import { verified, type Wanted } from "./transfer.ts";
import { checkMountedFiles } from "./mounted_files.ts";
import { uploadFilter } from "./named_files.ts";

/** For each path, the file's size, times and inode, and its hash when it had those. */
export type HashCache = Record<string, readonly [stamp: string, hash: string]>;

/** Options for {@linkcode pack}. */
export interface PackOptions {
  /** This machine's files. */
  readonly files: FileSystem;
  /** Its clock. */
  readonly clock: Clock;
  /** The application's directory, as an absolute path. */
  readonly directory: string;
  /** Its application file. */
  readonly application: Application;
  /** The text of its `.musterignore`. */
  readonly ignored: string;
  /** The `cache` of an earlier call. */
  readonly cache?: HashCache | undefined;
  /** Told how many of the bytes have been hashed. */
  readonly progress?: (bytes: number, totalBytes: number) => void;
  /** Stops the listing and hashing, with its reason. */
  readonly signal?: AbortSignal;
}

/** A directory that is ready to be uploaded. */
export interface Packed extends Manifest {
  /** Its entries. */
  readonly entries: readonly Entry[];
  /** What was left out or changed although no rule says so. */
  readonly notes: readonly string[];
  /** What the default rules left out, shallowest first. Directories end in a slash. */
  readonly leftOut: readonly string[];
  /** Saves the next call the reading of unchanged files; `undefined` if the given one does. */
  readonly cache: HashCache | undefined;
  /** An object's bytes. It throws before it ends if the file has changed since. */
  read(wanted: Wanted): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** A file that has changed since it was hashed. */
export class ChangedFile extends ClusterError {
  /** Names the file. */
  constructor(path: string) {
    const advice = "deploy again, or list it in .musterignore";
    super("BAD_REQUEST", `${path} changed during the deploy: ${advice}`);
  }
}

/**
 * Returns which rules leave a path out, if any. A `!` rule overrides a default only if it names it:
 * otherwise `!src/**` would upload `src/.env`.
 */
export async function ignoreRules(
  text: string,
  hasInstall: boolean,
): Promise<(path: string, isDirectory: boolean) => "listed" | "default" | undefined> {
  const lines = text.replace(/^\ufeff/, "").split(/\r\n?|\n/);
  const overrides = lines.filter((line) => /^!.*(\.git|\.env|node_modules)[^/]*\/?\s*$/.test(line));
  const always = ["*.env", "!*.env/", ".git", ".env*"];
  const defaults = [...always, ...hasInstall ? ["node_modules"] : [], ...overrides];
  const [listed, implied] = [await pathMatcher(lines), await pathMatcher(defaults)];
  const hasRules = text.trim() !== "";
  return (path, isDirectory) => {
    if (hasRules && listed(path, isDirectory)) return "listed";
    // Matching is slow, and most paths have none of these names.
    return /\.git|\.env|node_modules/.test(path) && implied(path, isDirectory)
      ? "default"
      : undefined;
  };
}

/** Returns whether a relative path matches these lines of a `.gitignore`. */
export async function pathMatcher(
  lines: readonly string[],
): Promise<(path: string, isDirectory: boolean) => boolean> {
  const { default: ignore } = await import("npm:ignore@7.0.16");
  // macOS may store an accent as a character of its own.
  const rules = ignore({ ignoreCase: false, allowRelativePaths: true })
    .add(lines.map((line) => line.normalize()));
  return (path, isDirectory) => rules.ignores(path.normalize() + (isDirectory ? "/" : ""));
}

/** Packs files that exist only in memory, by name. */
export function packTexts(texts: Readonly<Record<string, string>>): Packed {
  const contents = new Map<string, Uint8Array>();
  const directories = new Set(Object.keys(texts).flatMap((name) => name.match(/^.+(?=\/)/) ?? []));
  const entries = [...directories, ...Object.keys(texts)].sort().map((name): Entry => {
    if (directories.has(name)) return [name, "directory", 0o755];
    const bytes = new TextEncoder().encode(texts[name]);
    contents.set(hashOf(bytes), bytes);
    return [name, "file", 0o644, bytes.length, hashOf(bytes)];
  });
  const manifest = encodeManifest(entries);
  const read = ([hash]: Wanted): Uint8Array[] => {
    const bytes = manifest.objects.get(hash) ?? contents.get(hash);
    if (bytes === undefined) throw new ClusterError("BAD_REQUEST", `There is no object ${hash}`);
    return [bytes];
  };
  return { ...manifest, entries, notes: [], leftOut: [], cache: undefined, read };
}

/**
 * Lists and hashes an application's files.
 *
 * @throws {ClusterError} naming the file that cannot be read or deployed.
 */
export async function pack(options: PackOptions): Promise<Packed> {
  const { files, clock, directory, cache = {}, progress, signal } = options;
  const startedAt = clock.wallTime();
  const { found, notes, leftOut, bytes } = await walk(options);
  const entries: Entry[] = [];
  const stamps: [string, HashCache[string]][] = [];
  const paths = new Map<string, string>();
  let [doneBytes, isCached] = [0, true];
  const contentsOf = async function* (path: string, size: number) {
    try {
      yield* files.read(`${directory}/${path}`, size);
    } catch (error) {
      throw unreadable(path, error);
    }
  };
  const addFile = (at: number, path: string, info: FileInfo, hash: string) => {
    entries[at] = [path, "file", info.mode & 0o777, info.size, hash];
    paths.set(hash, path);
    if (isSettled(info, startedAt)) stamps.push([path, [stampOf(info), hash]]);
    progress?.(doneBytes += info.size, bytes);
  };
  await using tasks = new FileTasks(clock, PACK_TURN_MS);
  for (const [at, [path, info]] of found.entries()) {
    const known = Object.hasOwn(cache, path) ? cache[path] : undefined;
    if (info.kind === "link") entries[at] = [path, "link", files.readLink(`${directory}/${path}`)];
    // The node must be able to fill the directory, and to delete it.
    else if (info.kind !== "file") entries[at] = [path, "directory", info.mode & 0o777 | 0o700];
    else if (known?.[0] === stampOf(info) && isHash(known[1])) addFile(at, path, info, known[1]);
    else {
      isCached = false;
      await tasks.add(async () => {
        const digest = createHash("sha256");
        for await (const piece of contentsOf(path, info.size)) {
          signal?.throwIfAborted();
          digest.update(piece);
        }
        const after = files.info(`${directory}/${path}`);
        if (after === undefined || stampOf(after) !== stampOf(info)) throw new ChangedFile(path);
        addFile(at, path, info, digest.digest("hex"));
      });
    }
  }
  await tasks.finish();
  const manifest = encodeManifest(entries);
  checkReferences(options, entries);
  checkMountedFiles(options, entries);
  checkSiteFiles(options.application, entries, outputsOf(options.application));
  return {
    ...manifest,
    entries,
    notes: [
      ...notes,
      ...assetNotes(options.application, entries),
      ...indexNotes(options.application, entries, outputsOf(options.application)),
    ],
    leftOut: leftOut.sort((one, other) => depthOf(one) - depthOf(other)),
    cache: isCached ? undefined : Object.fromEntries(stamps),
    read(wanted) {
      const [object, path] = [manifest.objects.get(wanted[0]), paths.get(wanted[0])];
      if (object !== undefined) return [object];
      if (path === undefined) {
        throw new ClusterError("BAD_MESSAGE", "The member asked for a file of another release");
      }
      return verified(contentsOf(path, wanted[1]), wanted, () => new ChangedFile(path));
    },
  };
}

/** Assets are served from manifests, which lack what a hook creates on each member. */
function assetNotes(application: Application, entries: readonly Entry[]): string[] {
  return assetDirectories(application).filter((directory) =>
    !entries.some(([path, kind]) => path === directory && kind === "directory") &&
    !outputsOf(application).some((output) => overlaps(output, directory))
  ).map((path) => `"assets" has no effect for ${path}: upload it, or list it in build.outputs`);
}

function depthOf(path: string): number {
  return path.slice(0, -1).split("/").length;
}

function stampOf({ size, modifiedAt, changedAt, inode }: FileInfo): string {
  return `${size} ${modifiedAt} ${changedAt} ${inode}`;
}

/** A file could change again within the same tick of the file system's clock, unnoticed. */
function isSettled({ changedAt }: FileInfo, now: number): boolean {
  return now - changedAt > (changedAt % 1_000 === 0 ? 2_000 : 50);
}

/** Lists what is not left out, in the order of a manifest. */
async function walk(
  { files, clock, directory, application, ignored, signal }: PackOptions,
): Promise<{ found: [string, FileInfo][]; notes: string[]; leftOut: string[]; bytes: number }> {
  const ignoredBy = await ignoreRules(ignored, application.install !== undefined);
  const isUploaded = uploadFilter({ files, directory, application });
  const pace = pacer(clock, PACK_TURN_MS);
  const found: [string, FileInfo][] = [];
  const notes: string[] = [];
  const leftOut: string[] = [];
  const volumes = new Map(
    Object.entries(application.volumes ?? {}).map((
      [name, { path }],
    ) => [posix.join(path, "."), name]),
  );
  let [count, directories, bytes] = [0, 0, 0];
  const visit = async (prefix: string) => {
    for (const name of (await files.list(`${directory}/${prefix}`)).sort()) {
      await pace();
      signal?.throwIfAborted();
      const path = prefix + name;
      if (!isUploaded(path)) continue;
      const info = files.info(`${directory}/${path}`);
      const rules = ignoredBy(path, info?.kind === "directory");
      if (rules === "default") leftOut.push(info?.kind === "directory" ? `${path}/` : path);
      if (rules !== undefined) continue;
      if (info === undefined) {
        if (!name.includes("\ufffd")) throw new ChangedFile(path);
        throw new ClusterError("BAD_REQUEST", `The name of ${path} is not valid UTF-8`);
      }
      if (volumes.has(path)) {
        if (info.kind !== "directory" || (await files.list(`${directory}/${path}`)).length > 0) {
          const how = info.kind === "file" ? ", as a directory" : "";
          notes.push(`${path} is left out: the volume ${volumes.get(path)} takes its place${how}`);
        }
        continue;
      }
      if (info.kind === "other") {
        notes.push(`${path} is left out: it is a socket, pipe or device`);
        continue;
      }
      if (info.kind === "directory" && isDataDirectory(files, `${directory}/${path}`)) {
        notes.push(`${path} is left out: it is a node's data directory`);
        continue;
      }
      found.push([path, info]);
      if (info.kind === "file") bytes += info.size;
      checkSize(info.kind === "directory" ? ++directories : ++count, bytes);
      if (info.kind === "directory") await visit(`${path}/`);
      else if (info.mode > 0o777) notes.push(`${path} loses its setuid, setgid or sticky bit`);
    }
  };
  if (isDataDirectory(files, directory)) {
    const advice = "move the application to a directory of its own";
    throw new ClusterError("BAD_REQUEST", `${directory} is a node's data directory: ${advice}`);
  }
  await visit("").catch((error) => {
    signal?.throwIfAborted();
    throw error instanceof ClusterError ? error : unreadable("the directory", error);
  });
  return { found, notes, leftOut, bytes };
}

/** Whether a directory is a node's, which holds its keys and copies of earlier releases. */
export function isDataDirectory(files: FileSystem, path: string): boolean {
  return files.info(`${path}/muster.record`) !== undefined;
}

function unreadable(path: string, cause: unknown): ClusterError {
  const { code } = cause as { code?: unknown };
  if (code === "ENOENT" || code === "ENOTDIR") return new ChangedFile(path);
  return new ClusterError("NOT_PERMITTED", `Cannot read ${path}: ${diskMessageOf(cause)}`, {
    cause,
  });
}

/** Rejects an `envFile` that exists here, but would not on the members. */
function checkReferences(
  { files, directory, application }: PackOptions,
  entries: readonly Entry[],
): void {
  for (const { plan: { name, cwd = ".", envFile } } of programsOf(application)) {
    if (envFile === undefined || posix.isAbsolute(envFile) || posix.isAbsolute(cwd)) continue;
    const path = posix.join(cwd, envFile);
    const isSent = entries.some(([each, kind]) =>
      each === path || (kind === "link" && path.startsWith(`${each}/`))
    );
    if (isSent) continue;
    const isHere = files.info(`${directory}/${path}`) !== undefined;
    // Otherwise the hook may create it.
    if (!isHere && (application.install ?? application.build) !== undefined) continue;
    const reason = isHere
      ? `which is left out of the release: store its values with muster secret import ` +
        `${application.name} ${path} and name them in "secrets", or add !${path} to .musterignore`
      : "which does not exist";
    throw new ClusterError("BAD_REQUEST", `programs.${name}.envFile is "${envFile}", ${reason}`);
  }
}
