import { createHash } from "node:crypto";
import { posix } from "node:path";
import {
  type Clock,
  ClusterError,
  diskMessageOf,
  type FileInfo,
  type FileSystem,
  firstNames,
  isWithin,
} from "../../../base/core/mod.ts";
import {
  type Application,
  assetDirectories,
  outputsOf,
  overlaps,
  programsOf,
} from "../config/mod.ts";
import {
  type Credential,
  CredentialSearch,
  escapePattern,
  Exclusions,
  isDataDirectory,
  loadPatterns,
} from "../../exclusions/mod.ts";
import { NOTED_PATHS, ONE_READ_BYTES, PACK_TURN_MS } from "./limits.ts";
import {
  checkSize,
  encodeManifest,
  type Entry,
  hashOf,
  isHash,
  type Manifest,
} from "./manifest.ts";
import { FileTasks, pacer } from "./pacing.ts";
import { checkSiteFiles, indexNotes, staticDirectories } from "./site_files.ts";
import { verified, type Wanted } from "./transfer.ts";
import { checkMountedFiles } from "./mounted_files.ts";
import { neededFiles, uploadFilter } from "./named_files.ts";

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
  /** The text of its `.musterignore`; empty if it has none. */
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
  /** Likewise what `.gitignore` left out. */
  readonly gitIgnored: readonly string[];
  /** Likewise what git ignores, but is included because `.musterignore` replaces its rules. */
  readonly despiteGit: readonly string[];
  /** Saves the next call the reading of unchanged files; `undefined` if the given one does. */
  readonly cache: HashCache | undefined;
  /** An object's bytes. It throws before it ends if the file has changed since. */
  read(wanted: Wanted): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** A file that has changed since it was hashed. */
export class ChangedFile extends ClusterError {
  /** Names the file. */
  constructor(path: string) {
    const advice = "deploy again, or list it in .gitignore or .musterignore";
    super("BAD_REQUEST", `${path} changed during the deploy: ${advice}`);
  }
}

/** The master stores its settings. As a file, it would make every change restart every program. */
const APPLICATION_FILE = /^(?:[^/]+\.)?services\.json$/;

const CREDENTIALS: Readonly<Record<Exclude<Credential, "embedded">, string>> = {
  token: "a cluster's token",
  logins: "a file of saved logins",
  database: "a node's database",
};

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
  const omissions = { leftOut: [], gitIgnored: [], despiteGit: [] };
  return { ...manifest, ...omissions, entries, notes: [], cache: undefined, read };
}

/**
 * Lists and hashes an application's files.
 *
 * @throws {ClusterError} naming the file that cannot be read or deployed.
 */
export async function pack(options: PackOptions): Promise<Packed> {
  const { files, clock, directory, cache = {}, progress, signal } = options;
  const startedAt = clock.wallTime();
  const { found, notes, bytes, omissions } = await walk(options);
  const slots: (Entry | undefined)[] = [];
  const credentialNotes: string[] = [];
  const stamps: [string, HashCache[string]][] = [];
  const paths = new Map<string, string>();
  let [doneBytes, isCached] = [0, true];
  const contentsOf = async function* (path: string, size: number) {
    try {
      // A command has nothing else to do meanwhile, but large files are read side by side.
      yield* files.read(`${directory}/${path}`, size, { mayBlock: size <= ONE_READ_BYTES });
    } catch (error) {
      throw unreadable(path, error);
    }
  };
  const addFile = (at: number, path: string, info: FileInfo, hash: string) => {
    slots[at] = [path, "file", info.mode & 0o777, info.size, hash];
    paths.set(hash, path);
    if (isSettled(info, startedAt)) stamps.push([path, [stampOf(info), hash]]);
    progress?.(doneBytes += info.size, bytes);
  };
  await using tasks = new FileTasks(clock, PACK_TURN_MS);
  for (const [at, [path, info]] of found.entries()) {
    const known = Object.hasOwn(cache, path) ? cache[path] : undefined;
    if (info.kind === "link") slots[at] = [path, "link", files.readLink(`${directory}/${path}`)];
    // The node must be able to fill the directory, and to delete it.
    else if (info.kind !== "file") slots[at] = [path, "directory", info.mode & 0o777 | 0o700];
    else if (known?.[0] === stampOf(info) && isHash(known[1])) addFile(at, path, info, known[1]);
    else {
      isCached = false;
      await tasks.add(async () => {
        const digest = createHash("sha256");
        const search = new CredentialSearch();
        for await (const piece of contentsOf(path, info.size)) {
          signal?.throwIfAborted();
          digest.update(piece);
          search.add(piece);
        }
        const after = files.info(`${directory}/${path}`);
        if (after === undefined || stampOf(after) !== stampOf(info)) throw new ChangedFile(path);
        const credential = search.found;
        if (credential === undefined) addFile(at, path, info, digest.digest("hex"));
        else if (credential === "embedded") throw containsToken(path);
        else credentialNotes.push(`${path} is left out: it is ${CREDENTIALS[credential]}`);
      });
    }
  }
  await tasks.finish();
  const entries = slots.filter((entry) => entry !== undefined);
  const manifest = encodeManifest(entries);
  checkReferences(options, entries);
  checkMountedFiles(options, entries);
  checkSiteFiles(options.application, entries, outputsOf(options.application));
  return {
    ...manifest,
    entries,
    notes: [
      ...notes,
      ...credentialNotes.sort(),
      ...omissions.gitIgnored.length === 0 ? [] : [gitIgnoredNote(omissions.gitIgnored)],
      ...assetNotes(options.application, entries),
      ...indexNotes(options.application, entries, outputsOf(options.application)),
    ],
    ...omissions,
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

/** Says that `.gitignore` leaves these paths out, and how to bring one back. */
export function gitIgnoredNote(paths: readonly string[]): string {
  const example = paths.find((path) => /^[^._].*\/$/.test(path)) ?? paths[0] ?? "";
  return `.gitignore leaves out ${firstNames(paths, NOTED_PATHS)}; to send one, add a line like ` +
    `!/${escapePattern(example)} to .musterignore`;
}

function containsToken(path: string): ClusterError {
  const advice =
    'give the program "allow" or a secret instead, or list the file in .gitignore or .musterignore';
  return new ClusterError("BAD_REQUEST", `${path} contains a cluster's token: ${advice}`);
}

/** Assets are served from manifests, which lack what a hook creates on each member. */
function assetNotes(application: Application, entries: readonly Entry[]): string[] {
  return assetDirectories(application).filter((directory) =>
    !entries.some(([path, kind]) => path === directory && kind === "directory") &&
    !outputsOf(application).some((output) => overlaps(output, directory))
  ).map((path) => `"assets" has no effect for ${path}: upload it, or list it in build.outputs`);
}

/** Shallowest first, and at each depth the directories first. */
function byProminence(one: string, other: string): number {
  const rank = (path: string) =>
    path.slice(0, -1).split("/").length - (path.endsWith("/") ? .5 : 0);
  return rank(one) - rank(other);
}

/** A cached hash also says that the file has no credential, so the stamp names that search. */
function stampOf({ size, modifiedAt, changedAt, inode }: FileInfo): string {
  return `searched ${size} ${modifiedAt} ${changedAt} ${inode}`;
}

/** A file could change again within the same tick of the file system's clock, unnoticed. */
function isSettled({ changedAt }: FileInfo, now: number): boolean {
  return now - changedAt > (changedAt % 1_000 === 0 ? 2_000 : 50);
}

interface Listing {
  readonly found: readonly [string, FileInfo][];
  readonly notes: readonly string[];
  readonly bytes: number;
  readonly omissions: Pick<Packed, "leftOut" | "gitIgnored" | "despiteGit">;
}

/**
 * Knows what the directory listed last lacks. The rules look for three names in each directory, and
 * a lookup that fails takes several times as long as one that succeeds.
 */
class ListedDisk {
  readonly #files: FileSystem;
  #prefix: string | undefined;
  /** In lower case, since a file system may ignore case. */
  #names: ReadonlySet<string> = new Set();

  constructor(files: FileSystem) {
    this.#files = files;
  }

  async list(directory: string): Promise<string[]> {
    const names = await this.#files.list(directory, { mayBlock: true });
    this.#prefix = `${directory}/`;
    this.#names = new Set(names.map((name) => name.toLowerCase()));
    return names;
  }

  info(path: string): FileInfo | undefined {
    const at = path.lastIndexOf("/") + 1;
    const isAbsent = path.slice(0, at) === this.#prefix &&
      !this.#names.has(path.slice(at).toLowerCase());
    return isAbsent ? undefined : this.#files.info(path);
  }

  readWhole(path: string, limitBytes: number): Uint8Array {
    return this.#files.readWhole(path, limitBytes);
  }
}

/** Lists what is not left out, in the order of a manifest. */
async function walk(
  { files, clock, directory, application, ignored, signal }: PackOptions,
): Promise<Listing> {
  const listed = new ListedDisk(files);
  const needed = neededFiles({ files, directory, application });
  const exclusions = new Exclusions(await loadPatterns(), {
    files: listed,
    directory,
    ignored: ignored || (files.info(`${directory}/.musterignore`) && ""),
    hasInstall: application.install !== undefined,
    needed,
  });
  const isPublished = staticDirectories(application).includes(".");
  const outputs = outputsOf(application);
  const isUploaded = uploadFilter({ files, directory, application });
  const pace = pacer(clock, PACK_TURN_MS);
  const found: [string, FileInfo][] = [];
  const notes: string[] = [];
  const leftOut: string[] = [];
  const gitIgnored: string[] = [];
  const despiteGit: string[] = [];
  const volumes = new Map(
    Object.entries(application.volumes ?? {}).map((
      [name, { path }],
    ) => [posix.join(path, "."), name]),
  );
  let [count, directories, bytes] = [0, 0, 0];
  const visit = async (prefix: string, names: string[], isInIgnored: boolean) => {
    for (const name of names.sort()) {
      await pace();
      signal?.throwIfAborted();
      const path = prefix + name;
      // The proxy would apply it again, without knowing which files git tracks.
      if (!isUploaded(path) || (isPublished && name === ".gitignore")) continue;
      if (APPLICATION_FILE.test(path) && !needed.paths.includes(path)) continue;
      const info = files.info(`${directory}/${path}`);
      const isDirectory = info?.kind === "directory";
      const shown = isDirectory ? `${path}/` : path;
      const rules = exclusions.ruleFor(path, isDirectory);
      if (rules === "default") leftOut.push(shown);
      if (rules !== undefined) continue;
      const isIgnored = !isInIgnored && !volumes.has(path) &&
        exclusions.isGitIgnored(path, isDirectory);
      if (isIgnored && (exclusions.followsGit || isPublished)) {
        if (!outputs.some((output) => isWithin(path, output))) gitIgnored.push(shown);
        continue;
      }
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
      const inside = isDirectory ? await listed.list(`${directory}/${path}`) : [];
      if (isDirectory && isDataDirectory(listed, `${directory}/${path}`)) {
        notes.push(`${path} is left out: it is a node's data directory`);
        continue;
      }
      found.push([path, info]);
      if (isIgnored) despiteGit.push(shown);
      if (info.kind === "file") bytes += info.size;
      checkSize(info.kind === "directory" ? ++directories : ++count, bytes);
      if (info.kind === "directory") await visit(`${path}/`, inside, isInIgnored || isIgnored);
      else if (info.mode > 0o777) notes.push(`${path} loses its setuid, setgid or sticky bit`);
    }
  };
  if (isDataDirectory(files, directory)) {
    const advice = "move the application to a directory of its own";
    throw new ClusterError("BAD_REQUEST", `${directory} is a node's data directory: ${advice}`);
  }
  await listed.list(directory).then((names) => visit("", names, false)).catch((error) => {
    signal?.throwIfAborted();
    throw error instanceof ClusterError ? error : unreadable("the directory", error);
  });
  const omissions = { leftOut, gitIgnored, despiteGit };
  for (const paths of Object.values(omissions)) paths.sort(byProminence);
  return { found, notes, bytes, omissions };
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
