/**
 * Makes a point-in-time copy of files that a program keeps changing, for a volume's backup. It
 * copies the files of one directory again and again, until a whole pass finds no change.
 */
import { Buffer } from "node:buffer";
import {
  chunksOf,
  copyFile,
  copyOf,
  entriesIn,
  type Entry,
  ifExists,
  isUndecodable,
  removeCopy,
} from "./files.ts";
import { CAPTURE_MS, CAPTURE_ROUNDS } from "./limits.ts";

/** The result of copying a directory's files. */
export interface Capture {
  /** The files that were copied. */
  readonly copied: string[];
  /** The directory's entries that were not chosen for copying. */
  readonly others: Entry[];
  /** Whether the copies are all from one moment. False if the directory never stopped changing. */
  readonly isSettled: boolean;
}

/** Whether an entry is a regular file with one name. Restoring a copy would break a hard link. */
export function isCopyable({ info }: Entry): boolean {
  return info !== undefined && info.isFile && Number(info.nlink) <= 1;
}

/** Copies the files that `choose` picks, until a further listing finds all copies current. */
export function capture(directory: string, choose: (files: Entry[]) => Entry[]): Capture {
  const giveUpAt = performance.now() + CAPTURE_MS;
  const copied = new Set<string>();
  for (let round = 1;; round++) {
    const entries = entriesIn(directory);
    const chosen = new Set(choose(entries.filter(isCopyable)).map(({ path }) => path));
    const outdated = [...chosen.union(copied)]
      .filter((path) => !chosen.has(path) || !copied.has(path) || !isCurrent(path));
    for (const path of outdated) {
      const wasCopied = copied.delete(path);
      if (wasCopied) removeCopy(path);
      if (!chosen.has(path)) continue;
      ifExists(() => {
        copyFile(path);
        copied.add(path);
      });
    }
    // An entry without `info` vanished during the listing, which is a change too.
    const isSettled = outdated.length === 0 &&
      entries.every((entry) => entry.info || isUndecodable(entry));
    if (isSettled || (round >= CAPTURE_ROUNDS && performance.now() > giveUpAt)) {
      const others = entries.filter(({ path }) => !chosen.has(path));
      return { copied: [...copied], others, isSettled };
    }
  }
}

/**
 * Whether a file still begins with the contents of its copy. Timestamps are too coarse to show
 * every write. Appended data is ignored, or a directory with a growing log would never settle.
 */
function isCurrent(path: string): boolean {
  using original = ifExists(() => Deno.openSync(`data/${path}`));
  if (original === undefined) return false;
  using copy = Deno.openSync(copyOf(path));
  const { size } = copy.statSync();
  if (size === 0) return original.statSync().size === 0;
  const chunks = chunksOf(original, size);
  return chunksOf(copy, size)
    .every((chunk) => Buffer.compare(chunk, chunks.next().value ?? new Uint8Array()) === 0);
}
