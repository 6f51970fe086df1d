/**
 * Finds the files that a live pass may have copied wrongly, although their ctime has not changed.
 *
 * A *live pass* sends files with rsync while the programs run. If a program renames a directory
 * meanwhile, rsync reads other files than those that were listed.
 */
import { type Entry, inodeOf, isSameVersion, type Listing, typeOf, visit } from "./listing.ts";
import type { Scan } from "./live_volumes.ts";
import { parentOf } from "./plan.ts";

/**
 * Returns the paths whose copies must be checked again, given the scans around a live pass.
 *
 * @param doubted the directories that have already looked renamed in this transfer. This function
 * adds to it. A chmod looks like a rename, so each directory counts only once: otherwise a program
 * that keeps calling chmod would keep the transfer from ending.
 */
export async function findDoubts(
  before: Scan,
  after: Listing,
  doubted: Set<string>,
): Promise<Set<string>> {
  // rsync opens files by path. While a directory was away, it found other files there, or none.
  const displaced = new Set<string>();
  // A listing has each directory before its contents.
  await visit(before.entries.values(), (entry) => {
    if (typeOf(entry) !== "d") return;
    const isRenamed = !doubted.has(entry.path) && seemsRenamed(entry, before.entries, after);
    if (isRenamed) doubted.add(entry.path);
    if (isRenamed || displaced.has(parentOf(entry.path))) displaced.add(entry.path);
  });

  const doubts = new Set<string>();
  await visit(before.changed, ({ path }) => {
    if (displaced.has(parentOf(path))) doubts.add(path);
    // `find` reads a directory's ctime before its names. If a file that was never sent vanishes
    // between the two, nothing else shows that the copy is incomplete.
    if (!after.has(path)) doubts.add(parentOf(path));
  });
  return doubts;
}

/** A rename changes a directory's parent, and its own ctime but not its mtime. */
function seemsRenamed(old: Entry, before: Listing, after: Listing): boolean {
  const now = after.get(old.path);
  if (now === undefined || inodeOf(now) !== inodeOf(old)) return true;
  const parent = before.get(parentOf(old.path));
  if (parent === undefined || isUnchanged(parent, after) || isUnchanged(old, after)) return false;
  const ctime = now.version.split(" ").at(-1);
  const mtime = now.attributes.split(" ").at(-1);
  return ctime !== mtime;
}

function isUnchanged(old: Entry, after: Listing): boolean {
  return isSameVersion(after.get(old.path), old);
}
