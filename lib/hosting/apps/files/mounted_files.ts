/** The files of a project that `mounts` and a volume's `seed` bring into an `image`. */
import { posix } from "node:path";
import { ClusterError, type FileSystem, isWithin } from "../../../base/core/mod.ts";
import {
  type Application,
  imagePrograms,
  mountsOf,
  overlaps,
  volumeMountsOf,
} from "../config/mod.ts";
import { SOURCE_LINKS } from "./limits.ts";
import type { Entry } from "./manifest.ts";

/** An application with its directory on this machine. */
export interface LocalProject {
  readonly files: FileSystem;
  readonly directory: string;
  readonly application: Application;
}

/** A path of the project that is mounted, or that seeds a volume. */
interface Source {
  /** The field that names it. */
  readonly place: string;
  readonly path: string;
  /** The relative paths inside it that a volume or another mount covers. */
  readonly covered: readonly string[];
  readonly needsDirectory: boolean;
}

/**
 * Returns a predicate for the paths that a program can see, and the directories and links that lead
 * to them. What a volume or another mount hides stays out: it may be a local database, or the file
 * of a secret.
 */
export function mountedFilter(project: LocalProject): (path: string) => boolean {
  const routes = sourcesOf(project.application).flatMap(({ path, covered }) =>
    followLinks(project, path).map((top) => (
      { top, hidden: covered.map((each) => posix.join(top, each)) }
    ))
  );
  return (path) =>
    routes.some(({ top, hidden }) =>
      (top === "." || overlaps(top, path)) && !hidden.some((each) => isWithin(path, each))
    );
}

/** The sources of all mounts and seeds. */
export function mountedPaths(application: Application): string[] {
  return sourcesOf(application).map(({ path }) => path);
}

/** Rejects a source that the release lacks, or that is a file where a directory is needed. */
export function checkMountedFiles(project: LocalProject, entries: readonly Entry[]): void {
  for (const source of sourcesOf(project.application)) {
    const fault = sourceFault(project, source, entries);
    if (fault === undefined) continue;
    throw new ClusterError("BAD_REQUEST", `${source.place} names ${source.path}, which ${fault}`);
  }
}

function sourceFault(
  project: LocalProject,
  { path, needsDirectory }: Source,
  entries: readonly Entry[],
): string | undefined {
  const route = followLinks(project, path);
  const real = route.at(-1) ?? path;
  if (real === ".") return undefined;
  if (route.length > SOURCE_LINKS) return "leads through too many links";
  const info = project.files.info(`${project.directory}/${real}`);
  if (info === undefined) return "does not exist";
  if (needsDirectory && info.kind !== "directory") return "must be a directory";
  const absent = route.find((step) =>
    !entries.some(([each, kind]) => kind === "link" ? isWithin(step, each) : step === each)
  );
  if (absent === undefined) return undefined;
  const asSecret = info.kind === "file"
    ? 'store it with muster secret set and mount {"secret": NAME}, or '
    : "";
  return `is left out of the release: ${asSecret}add !${absent} to .musterignore`;
}

function sourcesOf(application: Application): Source[] {
  const volumes = Object.entries(application.volumes ?? {});
  const sources: Source[] = [];
  const secretPaths: string[] = [];
  for (const program of imagePrograms(application)) {
    const mounts = mountsOf(application, program);
    const volumePaths = volumeMountsOf(application, program).map(({ path }) => path);
    const place = `programs.${program}.mounts`;
    for (const { target, source: path } of mounts) {
      const covered = inside(target, [...volumePaths, ...mounts.map((each) => each.target)]);
      if (typeof path !== "string") secretPaths.push(target);
      else sources.push({ place, path, covered, needsDirectory: covered.length > 0 });
    }
  }
  for (const [name, { path, seed }] of volumes) {
    if (seed === undefined) continue;
    const place = `volumes.${name}.seed`;
    const covered = inside(posix.join(path, "."), secretPaths);
    sources.push({ place, path: posix.join(seed, "."), covered, needsDirectory: true });
  }
  return sources;
}

/** Those of `paths` that are below `top`, relative to it. */
function inside(top: string, paths: readonly string[]): string[] {
  return paths.filter((path) => path.startsWith(`${top}/`))
    .map((path) => path.slice(top.length + 1));
}

/** A path, and then what it becomes as each link on it is followed. */
export function followLinks(project: LocalProject, path: string): string[] {
  const route: string[] = [];
  let next: string | undefined = path;
  while (next !== undefined && route.length <= SOURCE_LINKS) {
    route.push(next);
    next = followFirstLink(project, next);
  }
  return route;
}

/** A link that leaves the project is not followed: the manifest refuses it. */
function followFirstLink({ files, directory }: LocalProject, path: string): string | undefined {
  const names = path.split("/");
  for (const at of names.keys()) {
    const link = [directory, ...names.slice(0, at + 1)].join("/");
    if (files.info(link)?.kind !== "link") continue;
    const target = files.readLink(link);
    const followed = posix.join(...names.with(at, target), ".");
    return posix.isAbsolute(target) || isWithin(followed, "..") ? undefined : followed;
  }
  return undefined;
}
