/**
 * Copies the files that name Git's objects before restic reads those. `changes.ts` would find them
 * too, but a server with many repositories has pushes to other ones during every read.
 */
import { basename, dirname, join } from "node:path";
import { capture, isCopyable } from "./capture.ts";
import {
  copyFile,
  copyOf,
  type Entry,
  headerOf,
  ifExists,
  isUndecodable,
  keepAttributes,
  prepareCopy,
  removeCopy,
  statOf,
} from "./files.ts";

/** Git packs a reference before it deletes the loose one, so `packed-refs` follows `refs`. */
const REFERENCES = ["HEAD", "index", "logs", "worktrees", "reftable", "refs", "packed-refs"];
/** After a restore, no process would release them. */
const LOCKS = ["HEAD.lock", "index.lock", "packed-refs.lock"];
const OBJECT = /(?:^|\/)objects\/(?:pack\/\w+-\w+\.pack|[\da-f]{2}\/[\da-f]{38,})$/;

/** The paths to copy, if this is the `HEAD` of a repository. */
export function referencesBeside(path: string): string[] {
  if (basename(path) !== "HEAD") return [];
  const beside = (name: string) => join(dirname(path), name);
  const isGit = ["objects", "config", "refs"].every((name) => statOf(`data/${beside(name)}`)) &&
    /^(?:ref: refs\/|[\da-f]{40})/.test(headerOf(`data/${path}`, 40));
  return isGit ? [...REFERENCES, ...LOCKS].map(beside) : [];
}

/** Whether a repository whose references are among `copied` may be corrupt without this file. */
export function isGitObject(path: string, copied: ReadonlySet<string>): boolean {
  return OBJECT.test(path) && copied.has(join(path, "../../../packed-refs"));
}

/** Copies one of those paths, or its absence. Returns `false` if it must be left to restic. */
export function copyReferences(path: string, onUnsettled: (path: string) => void): boolean {
  const directories = new Map<string, Deno.FileInfo>();
  const copy = (entry: Entry): boolean => {
    const { path, info } = entry;
    if (info === undefined) return !isUndecodable(entry);
    if (isLock(entry)) return true;
    if (isCopyable(entry)) return ifExists(() => copyFile(path) ?? true) ?? false;
    if (!info.isDirectory) return false;
    Deno.mkdirSync(prepareCopy(path));
    directories.set(path, info);
    const { others, isSettled } = capture(path, (files) => files.filter((each) => !isLock(each)));
    if (!isSettled) onUnsettled(path);
    return others.every(copy);
  };
  // If the repository was renamed meanwhile, an empty copy would erase its references.
  const isWhole = copy({ path, info: statOf(`data/${path}`) }) &&
    statOf(`data/${dirname(path)}/HEAD`) !== undefined;
  if (!isWhole) removeCopy(path);
  else for (const [each, info] of directories) keepAttributes(info, copyOf(each));
  return isWhole;
}

function isLock({ path, info }: Entry): boolean {
  return path.endsWith(".lock") && info?.isFile === true;
}
