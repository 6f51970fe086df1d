import { posix } from "node:path";
import { type Application, assetDirectories, overlaps, programsOf } from "../config/mod.ts";
import { maintenancePages, staticDirectories } from "./site_files.ts";

/**
 * Returns whether a path may be among a release's files. With `image`, only what `services.json`
 * names is. The archive of a `runtime` is not, since it travels as layers.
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
