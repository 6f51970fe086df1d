/**
 * Saves a volume's files on the standby before they are replaced by a *round* (a new copy of the
 * volumes) that may destroy data: one that empties the volume, or that follows a crash of its
 * sender.
 */
import { EMPTIED_PERCENT } from "./limits.ts";
import { type Entry, listTree } from "./listing.ts";
import { EMPTIED_FILES, volumeOf } from "./program/mod.ts";
import { localCopy } from "./rsync.ts";
import { attempt, failure, type Sandbox } from "./shell.ts";

/** The directory of the store in which the copies are made. */
export const KEPT = "kept";

const NO_FILES = { files: 0, bytes: 0 };

/** The files with contents in each volume of a tree. */
export class FileCounts {
  readonly #counts = new Map<string, typeof NO_FILES>();

  /** Takes one entry of the tree's listing. */
  add(entry: Entry): void {
    if (entry.type !== "f" || entry.size === 0) return;
    const volume = volumeOf(entry.path);
    const { files, bytes } = this.#counts.get(volume) ?? NO_FILES;
    this.#counts.set(volume, { files: files + 1, bytes: bytes + entry.size });
  }

  /** Whether a volume has any file with contents. */
  has(volume: string): boolean {
    return this.#counts.has(volume);
  }

  /** Whether a volume has lost all of those files in the `next` tree, or most of many. */
  isEmptiedIn(next: FileCounts, volume: string): boolean {
    const before = this.#counts.get(volume) ?? NO_FILES;
    const left = next.#counts.get(volume) ?? NO_FILES;
    const lost = before.files - left.files;
    if (left.files === 0) return lost > 0;
    const hasShrunk = before.bytes - left.bytes >= before.bytes * EMPTIED_PERCENT / 100;
    return hasShrunk && lost > left.files && lost >= EMPTIED_FILES;
  }
}

/** Counts the files of a tree. */
export async function countFiles(sandbox: Sandbox, tree: number): Promise<FileCounts> {
  const counts = new FileCounts();
  await listTree(sandbox, String(tree), (entry) => counts.add(entry));
  return counts;
}

/**
 * Makes `KEPT/NAME` a durable copy of a volume in `tree`. Files with hard links in the incoming
 * round may be written after a failover, so those are copied, and only the others are linked.
 *
 * @returns the reason if no copy was made. It does not throw, since rounds must continue, and it
 * makes no copy that would take the disk space that they need.
 */
export async function copyToKept(
  sandbox: Sandbox,
  tree: number,
  name: string,
  roomBytes: number,
): Promise<string | undefined> {
  const from = `${tree}/${name}`;
  const to = `${KEPT}/${name}`;
  let bytes = 0;
  await listTree(sandbox, from, (entry) => bytes += entry.isLinked ? entry.bytes : 0);
  if (2 * bytes > roomBytes) return "they would take over half of its free space";
  const link = `find . ! -type d -links 1 -print0 >"$tmp/.linked" && ${localCopy(sandbox)}` +
    ` --files-from="$tmp/.linked" --from0 --link-dest="$PWD" . "$OLDPWD/${to}"`;
  // tar adds files to these directories, and then restores their modes. It would leave an inherited
  // setgid bit on a new directory with the mode 700.
  const open = "! -perm -700 -exec chmod u+rwx {} ';'";
  const unlock = `find ${to} -type d '(' ${open} , -perm -2000 -exec chmod g-s {} + ')'`;
  const choose = `find . '(' -type d -o -links +1 ')' -print0 >"$tmp/.copied"`;
  const owners = sandbox.hasImageUsers ? " --numeric-owner --same-owner" : "";
  const copy = `{ tar -C ${from} -cSf - -b 128 --format=pax --no-recursion${owners} --null` +
    ` -T "$tmp/.copied" || : >"$tmp/.failed"; } | tar -C ${to} -xpf - -b 128${owners}` +
    ` --delay-directory-restore --warning=none && [ ! -e "$tmp/.failed" ]`;
  const outcome = await attempt(
    sandbox,
    `tmp=$PWD/${KEPT}; rm -f "$tmp/.failed"; mkdir -p ${to} && (cd ${from} && ${choose} && ${link}) && ${unlock}` +
      ` && ${copy} && sync -f .`,
  );
  if (outcome.status === 0) return undefined;
  await attempt(sandbox, `${unlock}; rm -rf ${to}`);
  return failure("copy them", outcome).message;
}
