/** Lists files with `find`. A path starts with a volume's name, and has a character per byte. */
import { Buffer } from "node:buffer";
import { setImmediate } from "node:timers/promises";
import { formatMebibytes } from "../../../../base/core/mod.ts";
import {
  ENTRIES_PER_TURN,
  ROUND_FILES,
  ROUND_NAME_BYTES,
  SHOWN_PATH_CHARACTERS,
} from "./limits.ts";
import { type Ownership, textOf } from "./shell.ts";

/** A file, directory, symbolic link or FIFO. */
export interface Entry {
  readonly path: string;
  /** What a copy has in common with its original: type, size, mode, any `UID:GID`, and mtime. */
  readonly attributes: string;
  /** Device, inode and ctime. */
  readonly version: string;
  /** The ctime, in Unix milliseconds. */
  readonly changedAt: number;
  /** Its size on disk, without holes. */
  readonly bytes: number;
  /** Whether it has further hard links. */
  readonly isLinked: boolean;
  /**
   * In a volume: whether any later write is certain to change `version`. In the standby's copy:
   * whether it is known to have the contents of that version.
   */
  readonly isSettled: boolean;
}

/** Entries by path. */
export type Listing = Map<string, Entry>;

const RECORD = /^([^,]+),(\d+ \d+ ([^,]+)),(\d+),(\d+),(.+)$/s;

/**
 * A command that prints a record for each entry. A directory's size and link count depend on the
 * file system, so it prints constants for them. Owners are as the image sees them, in its user
 * namespace, and so are the same on every host.
 */
export function listCommand(directory: string | number, { hasImageUsers }: Ownership): string {
  const common = `%m${hasImageUsers ? " %U:%G" : ""} %T@,%D %i %C@`;
  return String.raw`cd ${directory} && find . -mindepth 1` +
    String.raw` -type d -printf 'd 0 ${common},1,0,%P\0' -o -printf '%y %s ${common},%n,%b,%P\0'`;
}

/**
 * Returns a parser for the records of one listing. To save memory, it returns the entries of
 * `known` that still apply.
 *
 * @param slack multiplies the limits on a listing.
 */
export function entryParser(known: Listing, slack = 1): (record: string) => Entry {
  let count = 0;
  let nameBytes = 0;
  return (record) => {
    const entry = parseEntry(record);
    count++;
    nameBytes += entry.path.length;
    if (count > ROUND_FILES * slack || nameBytes > ROUND_NAME_BYTES * slack) {
      const paths = formatMebibytes(ROUND_NAME_BYTES);
      throw new Error(
        `the volumes have over ${ROUND_FILES} files or ${paths} of paths: ` +
          'delete some, or remove "standby"',
      );
    }
    const old = known.get(entry.path);
    if (old && isCurrent(old, entry)) return old;
    // The record is copied, or its substrings would keep the whole chunk of output in memory.
    return parseEntry(Buffer.from(record, "latin1").toString("latin1"));
  };
}

/** Parses one record of {@linkcode listCommand}. */
export function parseEntry(record: string): Entry {
  const match = RECORD.exec(record);
  if (match === null) throw new Error("cannot parse a listing: standbys need GNU find");
  const [, attributes = "", version = "", ctime, links, blocks, path = ""] = match;
  const changedAt = Number(ctime) * 1_000;
  const bytes = Number(blocks) * 512;
  return { path, attributes, version, changedAt, bytes, isLinked: links !== "1", isSettled: true };
}

/** `f` for a file, `d` for a directory, `l` for a symbolic link, `p` for a FIFO. */
export function typeOf(entry: Entry): string {
  return entry.attributes.charAt(0);
}

/** A file's size, with its holes. */
export function lengthOf(entry: Entry): number {
  return parseInt(entry.attributes.slice(2));
}

/** A key that is the same for all hard links to a file. */
export function inodeOf({ version }: Entry): string {
  return version.slice(0, version.lastIndexOf(" "));
}

/** Whether no change shows between two entries. Only settled ones then have the same contents. */
export function isSameVersion(one: Entry | undefined, other: Entry): boolean {
  return one?.version === other.version && one.attributes === other.attributes;
}

/** Whether a copy is known to have the contents of an entry of the volumes. */
export function isCurrent(copy: Entry | undefined, entry: Entry): boolean {
  return copy?.isSettled === true && entry.isSettled && isSameVersion(copy, entry);
}

/** Returns a function that names an entry's group of hard links by the first of their paths. */
export async function linkGroups(listing: Listing): Promise<(entry: Entry) => string> {
  const first = new Map<string, string>();
  await visit(listing.values(), (entry) => {
    if (!entry.isLinked) return;
    const other = first.get(inodeOf(entry));
    if (other === undefined || entry.path < other) first.set(inodeOf(entry), entry.path);
  });
  return (entry) => first.get(inodeOf(entry)) ?? entry.path;
}

/**
 * Adds an entry's type, size, any owner, and path to a checksum that ignores order: a sum of FNV-1a
 * hashes.
 */
export function addToDigest(digest: number, entry: Entry): number {
  const [owner = ""] = / \d+:\d+/.exec(entry.attributes) ?? [];
  const key = `${typeOf(entry)}${lengthOf(entry)}${owner} ${entry.path}`;
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return digest + (hash >>> 0);
}

/** A loop that lets the event loop run now and then. */
export async function visit<Item>(
  items: Iterable<Item>,
  act: (item: Item) => unknown,
): Promise<void> {
  let count = 0;
  for (const item of items) {
    act(item);
    if (++count % ENTRIES_PER_TURN === 0) await setImmediate();
  }
}

/** A path for a message, in quotes. */
export function quotePath(path: string): string {
  const rest = path.length > SHOWN_PATH_CHARACTERS ? "…" : "";
  return JSON.stringify(textOf(path.slice(0, SHOWN_PATH_CHARACTERS)) + rest);
}
