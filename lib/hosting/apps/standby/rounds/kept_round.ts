/** Copies a volume of the standby's complete round before a round that may do harm replaces it. */
import { EMPTIED_FILES } from "./limits.ts";
import { type Entry, lengthOf, LIST, parseEntry, typeOf } from "./listing.ts";
import { copyCommand, encodeRecords, type Shell } from "./shell.ts";

/** The directory of the store in which the copy is made. */
export const KEPT = "kept";

/** The number of files with contents in each volume of a tree. */
export class FileCounts {
  readonly #counts = new Map<string, number>();

  /** Takes one entry of the tree's listing. */
  add(entry: Entry): void {
    if (typeOf(entry) !== "f" || lengthOf(entry) === 0) return;
    const volume = entry.path.slice(0, entry.path.indexOf("/"));
    this.#counts.set(volume, (this.#counts.get(volume) ?? 0) + 1);
  }

  /** Whether a volume has lost all of those files in the `next` tree, or most of many. */
  isEmptiedIn(next: FileCounts, volume: string): boolean {
    const before = this.#counts.get(volume) ?? 0;
    const left = next.#counts.get(volume) ?? 0;
    const lost = before - left;
    return lost > left && (left === 0 || lost >= EMPTIED_FILES);
  }
}

/** Counts the files of a tree. */
export async function countFiles(shell: Shell, tree: number): Promise<FileCounts> {
  const counts = new FileCounts();
  await list(shell, String(tree), (entry) => counts.add(entry));
  return counts;
}

/**
 * Makes `KEPT` a durable copy of the directory `from`. Programs may later write to the files that
 * `from` shares with the draft, so those are copied, and only the others are linked.
 *
 * @returns `false` if that would take more than half of `roomBytes`: rounds need the rest.
 */
export async function copyToKept(shell: Shell, from: string, roomBytes: number): Promise<boolean> {
  const copied = ["."];
  let bytes = 0;
  await list(shell, from, (entry) => {
    if (entry.isLinked || typeOf(entry) === "d") copied.push(`./${entry.path}`);
    if (entry.isLinked) bytes += entry.bytes;
  });
  if (2 * bytes > roomBytes) return false;
  await shell.run(
    "keep the round before on the standby",
    `cp -alT ${from} ${KEPT} && ${copyCommand(from, KEPT)} && sync -f .`,
    { input: encodeRecords(copied) },
  );
  return true;
}

function list(shell: Shell, directory: string, take: (entry: Entry) => void): Promise<void> {
  return shell.run("list the standby's files", `cd ${directory} && ${LIST}`, {
    output: (records) => records.map(parseEntry).forEach(take),
  });
}
