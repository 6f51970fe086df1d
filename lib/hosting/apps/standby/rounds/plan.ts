/** Decides what to delete and what to send, so that a copy matches a listing of the volumes. */
import { type Entry, inodeOf, isCurrent, type Listing, typeOf, visit } from "./listing.ts";

/** How the volumes differ from a copy. */
export interface Changes {
  /** The entries that the copy is not known to have, with all their hard links. */
  readonly changed: readonly Entry[];
  /** The paths that only the copy has, or that have another type there. */
  readonly removed: readonly string[];
}

/** One update of a copy. */
export interface Plan {
  /** The paths to delete first. */
  readonly removed: readonly string[];
  /** The entries to send, each after its parent. */
  readonly sent: Listing;
  /** The disk space that those take. */
  readonly bytes: number;
}

/** Compares a listing of the volumes with that of a copy. */
export async function findChanges(volumes: Listing, copy: Listing): Promise<Changes> {
  const changed: Entry[] = [];
  const changedInodes = new Set<string>();
  const otherLinks: Entry[] = [];
  await visit(volumes.values(), (entry) => {
    if (isCurrent(copy.get(entry.path), entry)) {
      if (entry.isLinked) otherLinks.push(entry);
    } else {
      changed.push(entry);
      if (entry.isLinked) changedInodes.add(inodeOf(entry));
    }
  });
  // rsync links only the names that it sends together.
  await visit(otherLinks, (entry) => {
    if (changedInodes.has(inodeOf(entry))) changed.push(entry);
  });

  const removed: string[] = [];
  await visit(copy.values(), (old) => {
    const entry = volumes.get(old.path);
    if (entry === undefined || typeOf(entry) !== typeOf(old)) removed.push(old.path);
  });
  return { changed, removed };
}

/** Plans an update. It includes the directories above each change, to restore their mtimes. */
export async function planUpdate(volumes: Listing, changes: Changes): Promise<Plan> {
  const removed = [...changes.removed];
  const sent: Listing = new Map();
  let bytes = 0;
  const inodes = new Set<string>();
  const add = (entry: Entry | undefined) => {
    if (entry === undefined || sent.has(entry.path)) return;
    add(volumes.get(parentOf(entry.path)));
    sent.set(entry.path, entry);
    if (!inodes.has(inodeOf(entry))) bytes += entry.bytes;
    if (entry.isLinked) inodes.add(inodeOf(entry));
  };
  await visit(changes.removed, (path) => {
    const parent = volumes.get(parentOf(path));
    if (parent && typeOf(parent) === "d") add(parent);
  });
  await visit(changes.changed, (entry) => {
    add(entry);
    // Symbolic links and FIFOs are deleted first. rsync would set their attributes in place, on an
    // inode that the standby's last complete copy shares.
    if ("lp".includes(typeOf(entry))) removed.push(entry.path);
  });
  return { removed, sent, bytes };
}

/** The path of an entry's directory; empty for a volume itself. */
export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}
