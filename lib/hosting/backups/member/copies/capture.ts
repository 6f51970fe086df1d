/** Copies the changing files of a directory as they were at one moment. */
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

/** A directory at one moment. */
export interface Capture {
  /** The files that were copied. */
  readonly copied: string[];
  /** Its other entries. */
  readonly others: Entry[];
  /** If not, it never stopped changing, and the copies are from different moments. */
  readonly isSettled: boolean;
}

/** Whether a copy can stand in for an entry. It would break a hard link. */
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
      if (copied.delete(path)) removeCopy(path);
      if (!chosen.has(path)) continue;
      ifExists(() => {
        copyFile(path);
        copied.add(path);
      });
    }
    const isSettled = outdated.length === 0 &&
      entries.every((entry) => entry.info || isUndecodable(entry));
    if (isSettled || (round >= CAPTURE_ROUNDS && performance.now() > giveUpAt)) {
      const others = entries.filter(({ path }) => !chosen.has(path));
      return { copied: [...copied], others, isSettled };
    }
  }
}

/** Compares contents, as times are too coarse. A log may have grown, or it would never settle. */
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
