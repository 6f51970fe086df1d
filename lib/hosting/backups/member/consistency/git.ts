/**
 * Keeps the Git repositories in a volume consistent in its backup. Their references are copied
 * before restic reads the objects, so no restored reference points to an object that the backup
 * lacks.
 *
 * `changes.ts` would notice a push and cause another read. That is not enough for a server with
 * many repositories, where some repository gets a push during every read.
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

/**
 * The files and directories that refer to objects, in the order of copying. Git writes a reference
 * to `packed-refs` before it deletes it from `refs`, so copying `refs` first cannot miss it.
 */
const REFERENCES = ["HEAD", "index", "logs", "worktrees", "reftable", "refs", "packed-refs"];
/** Git's lock files. A restore deletes them, since no process would ever release them. */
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

/** Whether a path is a loose object or a pack, in a repository whose references were `copied`. */
export function isGitObject(path: string, copied: ReadonlySet<string>): boolean {
  return OBJECT.test(path) && copied.has(join(path, "../../../packed-refs"));
}

/**
 * Copies a path from `referencesBeside`, recursively. A lock file or a missing path gets no copy,
 * which makes a restore delete it. Returns `false` if the path cannot be copied, so that a restore
 * keeps what restic read from the volume. `onUnsettled` gets each directory that never stopped
 * changing.
 */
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
    for (const other of others) {
      const isCopied = copy(other);
      if (!isCopied) return false;
    }
    return true;
  };
  const isCopied = copy({ path, info: statOf(`data/${path}`) });
  // If the repository was renamed meanwhile, an empty copy would erase its references.
  const isWhole = isCopied && statOf(`data/${dirname(path)}/HEAD`) !== undefined;
  if (!isWhole) removeCopy(path);
  else for (const [each, info] of directories) keepAttributes(info, copyOf(each));
  return isWhole;
}

function isLock({ path, info }: Entry): boolean {
  return path.endsWith(".lock") && info?.isFile === true;
}
