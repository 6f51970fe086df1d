/** Decides where a process's volumes and `mounts` appear, given the symbolic links of its image. */
import { posix } from "node:path";
import { type ImageFile, isWithin } from "../../../base/core/mod.ts";
import { type Application, mountsOf, type VolumeMount, volumeMountsOf } from "../config/mod.ts";

/** For the path of each volume and mount, where the image's links lead. */
export type RealPaths = ReadonlyMap<string, string>;

/** The paths at which any of these programs has a mount. */
export function mountTargetsOf(application: Application, programs: readonly string[]): string[] {
  const mounts = programs.flatMap((name) => mountsOf(application, name));
  return [...new Set(mounts.map(({ target }) => target))];
}

/**
 * A process's volumes and mounted files, at their real paths.
 *
 * @param directory the release's directory on the host. Its manifest has no link that leaves it,
 * and no process of an `image` can write there.
 */
export function layoutOf(
  application: Application,
  program: string | undefined,
  realPaths: RealPaths,
  directory: string,
): { volumes: VolumeMount[]; files: ImageFile[] } {
  const mounts = mountsOf(application, program);
  const volumes = volumeMountsOf(application, program);
  // These paths hide the image's files, so the image's links below them do not count.
  const replaced = [
    ...mounts.map(({ target }) => target),
    ...volumes.filter(({ name }) => application.volumes?.[name]?.seed).map(({ path }) => path),
  ].sort((one, other) => one.length - other.length);
  const realPathOf = (path: string): string => {
    const top = replaced.find((each) => isWithin(path, each)) ?? path;
    return posix.join(realPaths.get(top) ?? top, path.slice(top.length));
  };
  const files = mounts.map(({ target, source }) => {
    const to = realPathOf(target);
    if (typeof source === "string") return { to, from: posix.join(directory, source) };
    const { mode, ...secret } = source;
    return { to, ...secret, ...mode !== undefined && { mode: parseInt(mode, 8) } };
  });
  return { volumes: volumes.map((each) => ({ ...each, path: realPathOf(each.path) })), files };
}
