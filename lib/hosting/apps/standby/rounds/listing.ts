/** Lists the standby's files with `find`. A path has a character per byte. */
import { type Ownership, run, type Sandbox } from "./shell.ts";

/** A file, directory, symbolic link or FIFO. */
export interface Entry {
  readonly path: string;
  /** `f` for a file, `d` for a directory, `l` for a symbolic link, `p` for a FIFO. */
  readonly type: string;
  /** Its size, with its holes. */
  readonly size: number;
  /** Its size on disk. */
  readonly bytes: number;
  /** A space and `UID:GID` with an image's users, and otherwise empty. */
  readonly owner: string;
  /** Whether it has further hard links. */
  readonly isLinked: boolean;
}

const RECORD = /^(.) (\d+) \d+( \d+:\d+)? [^,]+,[^,]+,(\d+),(\d+),(.+)$/s;

/**
 * A command that prints a record for each entry, as a holder of 0.8.0 expects it. A directory's
 * size and link count depend on the file system, so it prints constants for them.
 */
export function listCommand(directory: string | number, { hasImageUsers }: Ownership): string {
  const common = `%m${hasImageUsers ? " %U:%G" : ""} %T@,%D %i %C@`;
  return String.raw`cd ${directory} && find . -mindepth 1` +
    String.raw` -type d -printf 'd 0 ${common},1,0,%P\0' -o -printf '%y %s ${common},%n,%b,%P\0'`;
}

/** Parses one record of {@linkcode listCommand}. */
export function parseEntry(record: string): Entry {
  const match = RECORD.exec(record);
  if (match === null) throw new Error("cannot parse a listing: standbys need GNU find");
  const [, type = "", size, owner = "", links, blocks, path = ""] = match;
  const bytes = Number(blocks) * 512;
  return { path, type, size: Number(size), bytes, owner, isLinked: links !== "1" };
}

/** Passes on each entry below a directory. */
export function listTree(
  sandbox: Sandbox,
  directory: string,
  take: (entry: Entry) => unknown,
): Promise<void> {
  return run(sandbox, "list the standby's files", listCommand(directory, sandbox), {
    output: (records) => records.map(parseEntry).forEach(take),
  });
}
