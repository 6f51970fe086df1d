/**
 * Detects files such as `.env` that a deploy excludes from its upload, but that a build has copied
 * into the container image. The finished image is inspected because hiding those files from the
 * builder would silently change multi-stage builds that only read them in an earlier stage.
 */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { posix } from "node:path";
import { text } from "node:stream/consumers";
import {
  CredentialSearch,
  ignoreRules,
  isDataDirectory,
  pathMatcher,
} from "../../../hosting/exclusions/mod.ts";
import type { ArchivedImage } from "../../../hosting/apps/images/mod.ts";
import { decompressed, readTar } from "../../../hosting/apps/images/unpack/mod.ts";
import { ClusterError, type FileSystem, firstNames } from "../../../base/core/mod.ts";
import { BLANK_ENV_BYTES, CONTEXT_PATHS, LEFT_OUT_NAMES } from "./limits.ts";

/** The directory of an application that has an image. */
export interface ImageProject {
  readonly files: FileSystem;
  /** The build's context, or for an archive the directory of `services.json`. */
  readonly directory: string;
  /** The directory of `services.json` and `.musterignore`, if that is another. */
  readonly appDirectory?: string;
  /** The text of its `.musterignore`. */
  readonly ignored: string;
  /** The text of its `.dockerignore`. */
  readonly dockerignore: string;
  /** An ignore file that some builders use instead of `.dockerignore`, if the project has one. */
  readonly otherIgnoreFile?: string | undefined;
  /** The text of its Dockerfile, unless the image came as an archive. */
  readonly dockerfile: string | undefined;
  readonly signal: AbortSignal;
}

/** A file or directory that a deploy leaves out of its upload. */
interface Exclusion {
  readonly path: string;
  readonly holdsSecrets: boolean;
}

/** A file that is excluded itself, or is inside an excluded directory. */
interface ExcludedFile {
  readonly path: string;
  readonly size: number;
  readonly exclusion: Exclusion;
}

const ENV_FILE = /^\.env|\.env$/;
const TEMPLATE = /(?:^|[._-])(?:example|sample|template|dist)(?:\.|$)/;
const IN_DEPENDENCY = /(?:^|\/)(?:vendor|site-packages)\/[^/]+\//;
/**
 * Matches an empty line, `NAME=`, or a comment without `=`: a commented-out value may be secret.
 */
const LINE_WITHOUT_VALUE = /^(?:#[^=]*|\w+=)?$/;
/**
 * Paths that are not scanned. `node_modules` is large and public. In `.git`, only `config` is
 * checked, because it may contain credentials.
 */
const SKIPPED = /(?:^|\/)(?:node_modules$|\.git\/(?!config$))/;

/**
 * Returns the warnings about an image's excluded files.
 *
 * @throws {ClusterError} if a Dockerfile has copied a file with secrets that no `COPY` or `ADD`
 *   names, as `COPY . .` does.
 */
export async function checkExcludedFiles(
  archive: ArchivedImage,
  project: ImageProject,
): Promise<string[]> {
  const { dockerfile } = project;
  const { excluded, isComplete } = await listExcluded(project);
  // A deploy does not usually read the layers of a prebuilt archive that the cluster already has.
  // Only the search for secrets justifies that cost.
  const wanted = excluded.filter(({ exclusion }) =>
    dockerfile !== undefined || exclusion.holdsSecrets
  );
  const found = wanted.length === 0 ? [] : await findInLayers(archive, wanted, project);
  const leaked: Exclusion[] = [];
  for (const each of found) {
    if (each.holdsSecrets && await isLeak(each.path, project)) leaked.push(each);
  }
  if (leaked.length > 0) {
    throw new ClusterError(
      "BAD_REQUEST",
      `the image ${describe(leaked, project)}, or to deploy an environment file, ` +
        "add !PATH to .musterignore",
    );
  }
  return [
    ...found.length > 0 ? [`The image ${describe(found, project)}`] : [],
    ...isComplete
      ? []
      : [`Only ${CONTEXT_PATHS} paths were checked for files like .env in the image`],
  ];
}

function describe(exclusions: readonly Exclusion[], project: ImageProject): string {
  const { otherIgnoreFile } = project;
  const names = firstNames(exclusions.map(({ path }) => path).sort(), LEFT_OUT_NAMES);
  const also = otherIgnoreFile ? ` and in ${otherIgnoreFile}` : "";
  return `contains ${names}, and goes to the members and ` +
    `into backups: list each in ${pathInApp(".dockerignore", project)}${also}`;
}

/** A path of the build's context, relative to `services.json`. */
function pathInApp(path: string, { directory, appDirectory = directory }: ImageProject): string {
  if (appDirectory === directory) return path;
  return posix.relative(appDirectory, `${directory}/${path}`) || ".";
}

/** Whether a path that is in the image has the user's own values, and got there by accident. */
async function isLeak(path: string, project: ImageProject): Promise<boolean> {
  const { dockerfile, dockerignore, otherIgnoreFile, ignored } = project;
  if (dockerfile === undefined || copiesByName(dockerfile, path)) return false;
  // Our error tells the user to add `!PATH`. Look for that exact line, because gitignore rules
  // disregard a negation below an ignored directory.
  const isAllowed = ignored.split(/\r?\n/).includes(`!${pathInApp(path, project)}`);
  if (isAllowed || IN_DEPENDENCY.test(path)) return false;
  // If the builder never saw the file, then a base image or a `RUN` has made an identical one.
  const isHidden = otherIgnoreFile === undefined && await isHiddenFromBuilder(dockerignore, path);
  return !isHidden && !await isBlank(path, project);
}

/**
 * Whether `.dockerignore` excludes a path. Unlike in a `.gitignore`, every pattern is anchored at
 * the root, and the last match always wins.
 */
async function isHiddenFromBuilder(dockerignore: string, path: string): Promise<boolean> {
  for (const line of dockerignore.split("\n").map((each) => each.trim()).reverse()) {
    if (line === "" || line.startsWith("#")) continue;
    const matches = await pathMatcher([posix.join("/", line.replace(/^!\s*/, ""), ".")]);
    if (matches(path, false)) return !line.startsWith("!");
  }
  return false;
}

/** Whether an environment file contains no values. */
async function isBlank(path: string, { files, directory }: ImageProject): Promise<boolean> {
  const info = files.info(`${directory}/${path}`);
  if (info?.kind !== "file" || info.size > BLANK_ENV_BYTES) return false;
  const contents = await text(files.read(`${directory}/${path}`, info.size));
  return contents.split("\n").every((line) => LINE_WITHOUT_VALUE.test(line.trim()));
}

/** Whether a small file is a token, or saved logins. */
function isCredentialFile(files: FileSystem, path: string): boolean {
  const info = files.info(path);
  if (info?.kind !== "file" || info.size > BLANK_ENV_BYTES) return false;
  const { found } = new CredentialSearch().add(files.readWhole(path, BLANK_ENV_BYTES));
  return found === "token" || found === "logins";
}

/** Whether a path is among the sources of a `COPY` or `ADD`. */
function copiesByName(dockerfile: string, path: string): boolean {
  return dockerfile.replace(/\\\s*\n/g, "").split("\n").some((line) => {
    const [instruction = "", ...words] = line.match(/[^\s",[\]]+/g) ?? [];
    return /^(?:COPY|ADD)$/i.test(instruction) &&
      words.slice(0, -1).some((source) => posix.join(".", source, ".") === path);
  });
}

/**
 * Lists the project's excluded files, visiting at most `CONTEXT_PATHS` paths. The walk is
 * breadth-first, because secrets are usually near the root.
 */
async function listExcluded(
  project: ImageProject,
): Promise<{ excluded: ExcludedFile[]; isComplete: boolean }> {
  const { files, directory, ignored, signal } = project;
  const ignoredBy = await ignoreRules(ignored, false);
  // `outer` is the exclusion of the directory that contains `path`, if that has one.
  const exclusionOf = (
    path: string,
    isDirectory: boolean,
    outer?: Exclusion,
  ): Exclusion | undefined => {
    if (outer?.holdsSecrets) return outer;
    // A node's data directory contains its keys.
    if (isDirectory && isDataDirectory(files, `${directory}/${path}`)) {
      return { path, holdsSecrets: true };
    }
    if (isCredentialFile(files, `${directory}/${path}`)) return { path, holdsSecrets: true };
    const name = posix.basename(path);
    const isEnvFile = !isDirectory && ENV_FILE.test(name);
    // A template such as `.env.example` never gets an exclusion of its own. Inside an excluded
    // directory, only an environment file does.
    if (isEnvFile && TEMPLATE.test(name)) return outer;
    if (!isEnvFile && outer !== undefined) return outer;
    return ignoredBy(pathInApp(path, project), isDirectory) && { path, holdsSecrets: isEnvFile };
  };
  const excluded: ExcludedFile[] = [];
  const pending: { path: string; outer?: Exclusion | undefined }[] = [{ path: "." }];
  let isComplete = true;
  for (const { path, outer } of pending) {
    signal.throwIfAborted();
    try {
      const info = files.info(`${directory}/${path}`);
      const exclusion = path === "."
        ? undefined
        : exclusionOf(path, info?.kind === "directory", outer);
      if (exclusion && info?.kind === "file" && info.size > 0) {
        excluded.push({ path, size: info.size, exclusion });
      }
      if (info?.kind !== "directory" || !isComplete) continue;
      for (const name of await files.list(`${directory}/${path}`)) {
        const child = posix.join(path, name);
        if (pending.length > CONTEXT_PATHS) isComplete = false;
        else if (!SKIPPED.test(child)) pending.push({ path: child, outer: exclusion });
      }
    } catch {
      // Skip an unreadable path, such as a local database's data: the builder cannot read it
      // either.
    }
  }
  return { excluded, isComplete };
}

/**
 * Returns the exclusions that have a file in the image with the same name, size and SHA-256. It
 * reads every layer, because a file that a later layer deletes is still stored.
 */
async function findInLayers(
  archive: ArchivedImage,
  excluded: readonly ExcludedFile[],
  { files, directory, signal }: ImageProject,
): Promise<Exclusion[]> {
  const keyOf = (path: string, size: number) => `${size} ${posix.basename(path)}`;
  const byKey = Map.groupBy(excluded, ({ path, size }) => keyOf(path, size));
  const found = new Set<Exclusion>();
  for (const [hash] of archive.image.layers) {
    const layer = decompressed(archive.read(hash) as AsyncIterable<Uint8Array>);
    for await (const entry of readTar(layer)) {
      signal.throwIfAborted();
      const stored = Buffer.from(entry.path, "latin1").toString();
      let digest: string | undefined;
      for (const { path, size, exclusion } of byKey.get(keyOf(stored, entry.size)) ?? []) {
        // The path must match from the excluded directory's name on. Otherwise a common file, such
        // as a license, would match an identical file elsewhere in the image.
        const tail = path.slice(exclusion.path.lastIndexOf("/") + 1);
        if (found.has(exclusion) || !`/${stored}`.endsWith(`/${tail}`)) continue;
        digest ??= await digestOf(entry.body);
        const local = await digestOf(files.read(`${directory}/${path}`, size)).catch(() => {});
        if (digest === local) found.add(exclusion);
      }
    }
  }
  return [...found];
}

async function digestOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of pieces) hash.update(piece);
  return hash.digest("hex");
}
