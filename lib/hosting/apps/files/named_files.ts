import { posix } from "node:path";
import {
  type Application,
  assetDirectories,
  imagesOf,
  overlaps,
  programsOf,
} from "../config/mod.ts";
import { type LocalProject, mountedFilter } from "./mounted_files.ts";
import { maintenancePages, staticDirectories } from "./site_files.ts";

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
  const named = namedPaths(application).map((path) => posix.join(path, "."));
  const isNamed = (path: string) => named.some((each) => each === "." || overlaps(each, path));
  const isMounted = mountedFilter(project);
  return (path) => !archives.includes(path) && (isNamed(path) || isMounted(path));
}

function archivePathsOf({ application, directory }: LocalProject): string[] {
  return imagesOf(application)
    .flatMap(({ source }) => typeof source === "string" ? [] : source.archive ?? [])
    .map((archive) => posix.relative(directory, posix.resolve(directory, archive)));
}

/** The env files, TLS files, static sites, maintenance pages and assets in `services.json`. */
function namedPaths(application: Application): string[] {
  const files = programsOf(application).flatMap(({ plan: { cwd = ".", envFile, http } }) => {
    const tls = typeof http?.tls === "object" && "key" in http.tls
      ? [http.tls.cert, http.tls.key]
      : [];
    return [envFile ?? [], tls].flat().filter((path) => !posix.isAbsolute(path))
      .map((path) => posix.join(cwd, path));
  });
  return [
    ...files,
    ...staticDirectories(application),
    ...maintenancePages(application),
    ...assetDirectories(application),
  ];
}
