import { firstNames } from "../../../base/core/mod.ts";
import { type Entry, gitIgnoredNote, type Packed } from "../../../hosting/apps/files/mod.ts";
import { LEFT_OUT_NAMES } from "./limits.ts";

/** Warns of git-ignored paths that this release is the first to lack, or the first to have. */
export function ignoreWarnings(
  { gitIgnored, despiteGit }: Packed,
  live: readonly Entry[],
): string[] {
  const paths = new Set(live.map(([path, kind]) => kind === "directory" ? `${path}/` : path));
  const dropped = gitIgnored.filter((path) => paths.has(path));
  const added = despiteGit.filter((path) => !paths.has(path));
  return [
    ...dropped.length === 0 ? [] : [`Unlike in the live release, ${gitIgnoredNote(dropped)}`],
    ...added.length === 0 ? [] : [
      `.musterignore replaces .gitignore, so this release adds ${
        firstNames(added, LEFT_OUT_NAMES)
      }; list there what is private`,
    ],
  ];
}
