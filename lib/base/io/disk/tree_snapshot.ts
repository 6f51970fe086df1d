/** Lists a directory tree with `find` in a sandbox, for files that the node's user may not read. */
import { posix } from "node:path";
import type { FileInfo, FileTree } from "../../core/mod.ts";
import { TREE_SNAPSHOT_BYTES } from "./limits.ts";

/** The record that stands for a failure of `find`, whose exit code is lost in the pipeline. */
const FAILED = "failed";
/** Prints one level after the other, so that `head` ends the walk of a large tree early. */
const LEVELS = `for depth in $(seq 0 "$1"); do
  find . -ignore_readdir_race -mindepth $depth -maxdepth $depth \\
    -printf '%y %m %U %s %i %T@ %C@ %P\\0' || { printf '${FAILED}\\0'; exit; }
  [ -n "$(find . -mindepth $depth -printf x -quit)" ] || exit
done | head -z -n "$1" | head -c ${TREE_SNAPSHOT_BYTES}`;
const KINDS: Readonly<Record<string, FileInfo["kind"]>> = { f: "file", d: "directory", l: "link" };

/** The command that prints the working directory and its shallowest entries, `limit` in all. */
export function snapshotCommand(limit: number): string[] {
  return ["sh", "-c", LEVELS, "sh", String(limit)];
}

/** Reads what `snapshotCommand` has printed in `top`. Owners are the ids in its sandbox. */
export function parseSnapshot(top: string, printed: string): FileTree {
  const records = printed.split("\0").slice(0, -1);
  if (records.length === 0 || records.includes(FAILED)) {
    throw new Error(`some files in ${top} cannot be read`);
  }
  const infos = new Map(records.map((record): [string, FileInfo] => {
    const [kind = "", mode = "", owner, size, inode, modified, changed, ...words] = record.split(
      " ",
    );
    const path = words.join(" ");
    return [path === "" ? top : `${top}/${path}`, {
      kind: KINDS[kind] ?? "other",
      mode: parseInt(mode, 8),
      owner: Number(owner),
      size: Number(size),
      inode: Number(inode),
      modifiedAt: 1_000 * Number(modified),
      changedAt: 1_000 * Number(changed),
    }];
  }));
  const byParent = Map.groupBy(infos.keys(), (path) => posix.dirname(path));
  return {
    info: (path) => infos.get(path),
    list: (directory) =>
      Promise.resolve((byParent.get(directory) ?? []).map((path) => posix.basename(path))),
  };
}
