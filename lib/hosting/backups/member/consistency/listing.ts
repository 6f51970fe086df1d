/**
 * Listings of a volume's files, by which a backup finds what changed while restic read them. There
 * can be millions of files, so a listing is kept on disk as JSON lines, or in memory as hashes.
 */
import { chunksOf, type Entry, isUndecodable, versionOf } from "./files.ts";
import { COPY_BYTES } from "./limits.ts";

/** A file or directory as it was before restic read it. `version` comes from `versionOf`. */
export type Listed = [path: string, version: string, isDirectory: boolean];

/** Writes a file of `Listed` rows. */
export class ListingWriter implements Disposable {
  readonly #file: string;
  #pending = "";

  /** Rows are buffered, and appended to `file`. */
  constructor(file: string) {
    this.#file = file;
  }

  /** Adds a row. Skips names that are not UTF-8, and sockets, which restic does not store. */
  add(entry: Entry): void {
    if (isUndecodable(entry) || entry.info?.isSocket) return;
    const row: Listed = [entry.path, versionOf(entry.info), entry.info?.isDirectory ?? false];
    this.#pending += `${JSON.stringify(row)}\n`;
    if (this.#pending.length > COPY_BYTES) this.#flush();
  }

  /** Writes the rows that are still buffered. */
  [Symbol.dispose](): void {
    this.#flush();
  }

  #flush(): void {
    Deno.writeTextFileSync(this.#file, this.#pending, { append: true });
    this.#pending = "";
  }
}

/** Reads a file with a JSON value on each line. */
export function* rowsOf<Row>(path: string): Generator<Row> {
  using file = Deno.openSync(path);
  const decoder = new TextDecoder();
  let unfinished = "";
  for (const chunk of chunksOf(file, Infinity)) {
    const lines = (unfinished + decoder.decode(chunk, { stream: true })).split("\n");
    unfinished = lines.pop() as string;
    for (const line of lines) yield JSON.parse(line);
  }
}

/** A set that takes 8 bytes for each string: a sorted array of hashes, with binary search. */
export function compactSet(keys: IteratorObject<string>): { has(key: string): boolean } {
  const hashes = new Float64Array(keys.map(hashOf).toArray()).sort();
  return {
    has(key) {
      const hash = hashOf(key);
      let low = 0;
      for (let high = hashes.length; low < high;) {
        const middle = (low + high) >>> 1;
        if (Number(hashes[middle]) < hash) low = middle + 1;
        else high = middle;
      }
      return hashes[low] === hash;
    },
  };
}

/** A 53-bit hash, which fits a number exactly: FNV-1a, and a second multiplicative hash. */
function hashOf(key: string): number {
  let low = 0x811c9dc5;
  let high = key.length;
  for (let at = 0; at < key.length; at++) {
    low = Math.imul(low ^ key.charCodeAt(at), 0x01000193);
    high = Math.imul(high ^ (high >>> 15) ^ low, 0x9e3779b1);
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}
