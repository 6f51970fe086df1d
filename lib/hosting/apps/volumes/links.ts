import { posix } from "node:path";
import type { EntryOperations } from "../../../base/core/mod.ts";

/**
 * Makes `path` in a release a symbolic link to `target`. It follows no link on the way.
 *
 * @param isFresh whether no program has run in the release, so that only the hooks can have left
 * something at `path`. Later, that may be a user's data, and is kept.
 * @returns what is in the way, if anything.
 */
export async function linkVolume(
  files: EntryOperations,
  release: string,
  path: string,
  target: string,
  isFresh: boolean,
): Promise<string | undefined> {
  const parts = path.split("/");
  for (let depth = 1; depth < parts.length; depth++) {
    const parent = parts.slice(0, depth).join("/");
    const kind = files.info(`${release}/${parent}`)?.kind;
    if (kind === undefined) await files.createDirectory(`${release}/${parent}`, 0o755);
    else if (kind !== "directory") return `${parent} is a ${kind}, not a directory`;
  }
  const link = `${release}/${path}`;
  const kind = files.info(link)?.kind;
  if (kind === "link" && files.readLink(link) === target) return undefined;
  if (kind !== undefined && kind !== "link" && !isFresh) {
    return `a ${kind} has replaced its link: save its files from ${link}, then remove it`;
  }
  if (kind !== undefined) await files.remove(link);
  await files.createLink(link, target);
  await files.syncDirectory(posix.dirname(link));
  return undefined;
}
