import { posix } from "node:path";
import { type Application, assetDirectories, overlaps, programsOf } from "../config/mod.ts";
import { maintenancePages, staticDirectories } from "./site_files.ts";

/**
 * Returns a predicate for the paths in a project's directory that a deploy may upload.
 *
 * With `image`, the code is in the container image, so only the files that `services.json` names
 * are uploaded. Otherwise every path passes, except the archive of a `runtime` image, whose layers
 * are sent separately.
 */
export function uploadFilter(
  application: Application,
  directory: string,
): (path: string) => boolean {
  const { image, runtime } = application;
  if (image !== undefined) {
    const named = namedPaths(application).map((path) => posix.join(path, "."));
    return (path) => named.some((each) => each === "." || overlaps(each, path));
  }
  if (typeof runtime !== "object" || runtime.archive === undefined) return () => true;
  const archive = posix.relative(directory, posix.resolve(directory, runtime.archive));
  return (path) => path !== archive;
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
