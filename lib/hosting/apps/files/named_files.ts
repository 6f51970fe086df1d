import { posix } from "node:path";
import { isJsonObject, isWithin, TEXT_FILE_BYTES, tryParseObject } from "../../../base/core/mod.ts";
import type { NeededFiles } from "../../exclusions/mod.ts";
import {
  type Application,
  assetDirectories,
  hookOf,
  HOOKS,
  imagesOf,
  overlaps,
  programsOf,
} from "../config/mod.ts";
import { followLinks, type LocalProject, mountedFilter, mountedPaths } from "./mounted_files.ts";
import { maintenancePages, staticDirectories } from "./site_files.ts";

/** What programs load their libraries from. */
const DEPENDENCIES = ["node_modules/", "vendor/"];
/** A file that loads others from around it. */
const SCRIPT = /\.(?:[cm]?[jt]s|py|rb|php|jar|dll|sh)$|(?:^|\/)bin\/[^/]+$/;
const PACKAGE_MANAGER = /^(?:npm|pnpm|yarn|bun|node)$/;

/**
 * Returns a predicate for the paths in a project's directory that a deploy may upload.
 *
 * With `image`, the code is in the container image, so only the files that `services.json` names
 * are uploaded. Otherwise every path passes. An image's archive never does, since its layers are
 * sent separately.
 */
export function uploadFilter(project: LocalProject): (path: string) => boolean {
  const { application } = project;
  const archives = archivePathsOf(project);
  if (application.image === undefined) return (path) => !archives.includes(path);
  const named = namedPaths(application);
  const isNamed = (path: string) => named.some((each) => each === "." || overlaps(each, path));
  const isMounted = mountedFilter(project);
  return (path) => !archives.includes(path) && (isNamed(path) || isMounted(path));
}

/** What an application names, and so needs even if git ignores it. Naming `.` names nothing. */
export function neededFiles(project: LocalProject): NeededFiles {
  const { application } = project;
  const running = programsOf(application).map(({ plan }) => plan).filter((plan) => !plan.static);
  // An image's commands name its own files. A site at `.` would publish what a hook names.
  const hasWords = application.image === undefined && !staticDirectories(application).includes(".");
  const words = hasWords ? pathsInCommands(project) : [];
  const inProject = (paths: readonly string[]) =>
    paths.map((path) => posix.join(path, "."))
      .filter((path) => path !== "." && !isOutside(path))
      .flatMap((path) => followLinks(project, path));
  const scripts = words.filter((path) => SCRIPT.test(path));
  return {
    paths: inProject([
      ...namedPaths(application),
      ...mountedPaths(application),
      ...words.filter((path) => !SCRIPT.test(path)),
    ]),
    code: inProject([...scripts, ...running.map(({ cwd = "." }) => cwd)]),
    lines: application.install === undefined && running.length > 0 ? DEPENDENCIES : [],
  };
}

/** The words of commands, and the values of variables, that are paths in the project. */
function pathsInCommands(project: LocalProject): string[] {
  const { application } = project;
  const ofPrograms = programsOf(application).flatMap(
    ({ plan: { cwd = ".", command, check, env } }) => {
      const words = wordsOf(project, cwd, [...command, ...check ?? []]);
      // `node dist` and `serve dist` name a directory, but `NODE_ENV=test` does not.
      return [
        ...existing(project, cwd, words, ["file", "link", "directory"]),
        ...existing(project, cwd, Object.values(env), ["file"]),
      ];
    },
  );
  // Nor does `npm run build`.
  const hooks = HOOKS.flatMap((hook) => wordsOf(project, ".", hookOf(application, hook) ?? []));
  return [...ofPrograms, ...existing(project, ".", hooks, ["file", "link"])];
}

/** The words of a command, and of what it runs through `package.json`, as `npm start` does. */
function wordsOf(project: LocalProject, cwd: string, command: readonly string[]): string[] {
  const split = (text: unknown) => String(text).match(/[^\s"'`;&|<>()=]+/g) ?? [];
  const words = command.flatMap(split);
  const [manifest] = existing(project, cwd, ["package.json"], ["file"]);
  if (manifest === undefined || !words.some((word) => PACKAGE_MANAGER.test(word))) return words;
  const path = `${project.directory}/${manifest}`;
  if ((project.files.info(path)?.size ?? 0) > TEXT_FILE_BYTES) return words;
  const text = new TextDecoder().decode(project.files.readWhole(path, TEXT_FILE_BYTES));
  const { main = "", scripts } = tryParseObject(text) ?? {};
  const called = Object.entries(isJsonObject(scripts) ? scripts : {})
    .filter(([name]) => words.includes(name)).flatMap(([, script]) => split(script));
  const all = [...words, ...called];
  return all.includes(".") ? [...all, ...split(main)] : all;
}

/** Those words that name an entry of one of these kinds, as paths in the project. */
function existing(
  { files, directory }: LocalProject,
  cwd: string,
  words: readonly string[],
  kinds: readonly string[],
): string[] {
  const kindAt = (path: string) => {
    try {
      return files.info(`${directory}/${path}`)?.kind ?? "";
    } catch {
      // Too long for a path, for example.
      return "";
    }
  };
  return words.filter((word) => !posix.isAbsolute(word))
    // Node.js adds the extension itself.
    .flatMap((word) => [word, `${word}.js`]).map((word) => posix.join(cwd, word, "."))
    .filter((path) => path !== posix.join(cwd, ".") && !isOutside(path))
    .filter((path) => kinds.includes(kindAt(path)));
}

function isOutside(path: string): boolean {
  return posix.isAbsolute(path) || isWithin(path, "..");
}

function archivePathsOf({ application, directory }: LocalProject): string[] {
  return imagesOf(application)
    .flatMap(({ source }) => typeof source === "string" ? [] : source.archive ?? [])
    .map((archive) => posix.relative(directory, posix.resolve(directory, archive)));
}

/** The env files, TLS files, static sites, maintenance pages and assets in `services.json`. */
export function namedPaths(application: Application): string[] {
  const files = programsOf(application).flatMap(({ plan: { cwd = ".", envFile, http } }) => {
    const tls = typeof http?.tls === "object" && "key" in http.tls
      ? [http.tls.cert, http.tls.key]
      : [];
    return [envFile ?? [], tls].flat().filter((path) => !posix.isAbsolute(path))
      .map((path) => posix.join(cwd, path));
  });
  const pages = programsOf(application).flatMap(({ plan: { static: site } }) =>
    [site?.fallback ?? [], site?.notFound ?? []].flat().map((page) => `${site?.directory}/${page}`)
  );
  return [
    ...files,
    ...pages,
    ...staticDirectories(application),
    ...maintenancePages(application),
    ...assetDirectories(application),
  ].map((path) => posix.join(path, "."));
}
