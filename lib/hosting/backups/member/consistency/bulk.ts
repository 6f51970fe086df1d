/**
 * Tells `stage.ts` which entries of a volume are still as restic has stored them in the *bulk*, the
 * snapshot that it read while the programs ran. The snapshot's own listing decides, since restic
 * misses the files of a directory that is renamed while it reads.
 */
import { isUndecodable, linesOf, readJson, settledTest } from "./files.ts";
import type { Before } from "./survey.ts";

/** The snapshot in which restic has read one volume. */
export class Bulk {
  /** The fingerprint of each entry, by its path in the volume. */
  readonly entries = new Map<string, string>();
  /** Whether any write to an entry since that read began is sure to show in its times. */
  readonly isSettled: (info: Deno.FileInfo) => boolean;
  readonly #directories: ReadonlyMap<string, number>;
  #undecodable: ReadonlySet<string> | undefined;

  /** `work` has `before.json`, and the output of `restic ls --json`. */
  constructor(work: string) {
    const before = readJson<Before>(`${work}/before.json`);
    this.isSettled = settledTest(before);
    this.#directories = new Map(before.directories);
    using listing = Deno.openSync(`${work}/listing`);
    for (const line of linesOf(listing)) {
      const { path, size = 0, mtime, ctime } = line.startsWith("{") ? JSON.parse(line) : {};
      if (path === undefined) continue;
      const fingerprint = fingerprintOf(size, Date.parse(mtime), Date.parse(ctime));
      this.entries.set(path.slice("/data/".length) || ".", fingerprint);
    }
  }

  /** Whether a directory had this path before the read. Renaming it changes none of its files. */
  isInPlace(path: string, { ino }: Deno.FileInfo): boolean {
    return this.#directories.get(path) === ino;
  }

  /** Whether it has an entry with this size and these times. */
  hasVersion(path: string, { isFile, size, mtime, ctime }: Deno.FileInfo): boolean {
    const fingerprint = fingerprintOf(isFile ? size : 0, Number(mtime), Number(ctime));
    return this.entries.get(path) === fingerprint;
  }

  /** Whether it has a path that is not UTF-8. */
  hasUndecodable(path: string): boolean {
    this.#undecodable ??= new Set(this.entries.keys().filter(isUndecodable).map(comparable));
    return this.#undecodable.has(comparable(path));
  }
}

/** A path without the difference in how restic and Deno replace bytes that are not UTF-8. */
export function comparable(path: string): string {
  return path.replace(/\ufffd+/g, "\ufffd");
}

/** Old versions of restic list no inodes, and Deno has the ctime only in seconds. */
function fingerprintOf(size: number, modifiedAt: number, changedAt: number): string {
  return [size, modifiedAt, Math.floor(changedAt / 1_000)].join();
}
