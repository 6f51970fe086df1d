/** Decides where a process's volumes and `mounts` appear, given the symbolic links of its image. */
import { posix } from "node:path";
import { type ImageFile, isWithin } from "../../../base/core/mod.ts";
import { type Application, imagePrograms, mountsOf } from "../config/mod.ts";
import { pathOf } from "../volumes/mod.ts";

/** For the path of each volume and mount, where the image's links lead. */
export type RealPaths = ReadonlyMap<string, string>;

/** The paths at which any program of an application has a mount. */
export function mountTargetsOf(application: Application): string[] {
  const mounts = imagePrograms(application).flatMap((name) => mountsOf(application, name));
  return [...new Set(mounts.map(({ target }) => target))];
}

/**
 * The paths of a process's volumes, in the order of `volumes`, and its mounted files.
 *
 * @param directory the release's directory on the host. Its manifest has no link that leaves it,
 * and no process of an `image` can write there.
 */
export function layoutOf(
  application: Application,
  program: string | undefined,
  realPaths: RealPaths,
  directory: string,
): { volumePaths: string[]; files: ImageFile[] } {
  const mounts = mountsOf(application, program);
  const volumes = Object.values(application.volumes ?? {});
  // These paths hide the image's files, so the image's links below them do not count.
  const replaced = [
    ...mounts.map(({ target }) => target),
    ...volumes.filter(({ seed }) => seed !== undefined).map(pathOf),
  ].sort((one, other) => one.length - other.length);
  const realPathOf = (path: string): string => {
    const top = replaced.find((each) => isWithin(path, each)) ?? path;
    return posix.join(realPaths.get(top) ?? top, path.slice(top.length));
  };
  const files = mounts.map(({ target, source }) => {
    const to = realPathOf(target);
    return typeof source === "string"
      ? { to, from: posix.join(directory, source) }
      : { to, ...source };
  });
  return { volumePaths: volumes.map(pathOf).map(realPathOf), files };
}
