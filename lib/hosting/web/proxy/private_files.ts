/** The files that a static site hides, because a deploy would not upload them. */
import { decodeFile, isWithin, TEXT_FILE_BYTES } from "../../../base/core/mod.ts";
import { readWholeSync } from "../../../base/whole_files/mod.ts";
import {
  CredentialSearch,
  Exclusions,
  type NewPatterns,
  type ProjectDisk,
} from "../../exclusions/mod.ts";
import type { StaticPlan } from "../types.ts";

/** Returns whether the ignore files in `root` hide a file. They apply only to a site at `.`. */
export function exclusionsOf(
  { directory, needed = [] }: StaticPlan,
  newPatterns: NewPatterns,
  files: ProjectDisk,
  root: string,
): (path: string) => boolean {
  if (directory !== ".") return () => false;
  const own = `${root}/.musterignore`;
  const exclusions = new Exclusions(newPatterns, {
    files,
    directory: root,
    ignored: files.info(own) && decodeFile(files.readWhole(own, TEXT_FILE_BYTES)),
    hasInstall: false,
    needed: { paths: [], code: [], lines: [] },
  });
  return (path) =>
    !needed.some((each) => isWithin(path, each)) &&
    (exclusions.ruleFor(path, false) !== undefined || exclusions.isGitIgnored(path, false));
}

/** Whether a file holds a cluster's token or keys. Large files, like videos, are not searched. */
export function hasCredential(path: string, size: number): boolean {
  return size <= TEXT_FILE_BYTES &&
    new CredentialSearch().add(readWholeSync(path)).found !== undefined;
}
