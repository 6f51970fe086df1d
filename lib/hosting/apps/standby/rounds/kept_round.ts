/** Copies a volume of the standby's complete round before a round that may do harm replaces it. */
import { EMPTIED_BYTES_SHARE, EMPTIED_FILES } from "./limits.ts";
import { type Entry, lengthOf, LIST, parseEntry, typeOf } from "./listing.ts";
import { copyCommand, encodeRecords, type Shell } from "./shell.ts";

/** The directory of the store in which the copy is made. */
export const KEPT = "kept";

const NO_FILES = { files: 0, bytes: 0 };

/** The files with contents in each volume of a tree. */
export class FileCounts {
  readonly #counts = new Map<string, typeof NO_FILES>();

  /** Takes one entry of the tree's listing. */
  add(entry: Entry): void {
    if (typeOf(entry) !== "f" || lengthOf(entry) === 0) return;
    const volume = entry.path.slice(0, entry.path.indexOf("/"));
    const { files, bytes } = this.#counts.get(volume) ?? NO_FILES;
    this.#counts.set(volume, { files: files + 1, bytes: bytes + lengthOf(entry) });
  }

  /** Whether a volume has lost all of those files in the `next` tree, or most of many. */
  isEmptiedIn(next: FileCounts, volume: string): boolean {
    const before = this.#counts.get(volume) ?? NO_FILES;
    const left = next.#counts.get(volume) ?? NO_FILES;
    const lost = before.files - left.files;
    if (left.files === 0) return lost > 0;
    const hasShrunk = before.bytes - left.bytes >= EMPTIED_BYTES_SHARE * before.bytes;
    return hasShrunk && lost > left.files && lost >= EMPTIED_FILES;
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
  const link = `find . ! -type d -links 1 -exec cp -Pl --parents -t "$OLDPWD/${KEPT}" {} +`;
  await shell.run(
    "keep the round before on the standby",
    `mkdir ${KEPT} && (cd ${from} && ${link}) && ${copyCommand(from, KEPT)} && sync -f .`,
    { input: encodeRecords(copied) },
  );
  return true;
}

function list(shell: Shell, directory: string, take: (entry: Entry) => void): Promise<void> {
  return shell.run("list the standby's files", `cd ${directory} && ${LIST}`, {
    output: (records) => records.map(parseEntry).forEach(take),
  });
}
