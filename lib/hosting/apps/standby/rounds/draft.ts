/**
 * The *draft*: the directory tree in which the standby receives a first *round* (a copy of the
 * volumes, sent by their holder), or one that may destroy data. The last complete round stays
 * untouched until the draft is committed. A first round's draft outlasts a failure.
 */
import { formatMebibytes } from "../../../../base/core/mod.ts";
import type { RoundDependencies } from "./round.ts";
import { localCopy } from "./rsync.ts";
import { run, type Sandbox } from "./shell.ts";

/** The file that describes the complete round. */
export const RECORD = "round.json";

/** The standby's disk has no room for a draft. */
export class DiskFull extends Error {
  constructor(bytes = 0) {
    const need = bytes > 0 ? ` for ${formatMebibytes(bytes)} of changed files` : "";
    super(`the standby's disk is too full${need}: free some space there`);
  }
}

/**
 * Deletes all in the sandbox's directory but `RECORD` and the trees `kept`. `FileSystem.remove`
 * would not do: it may change the modes of files, which other trees and promoted volumes share.
 */
export async function sweep(sandbox: Sandbox, kept: readonly number[]): Promise<void> {
  const skip = `case $name in ${[RECORD, ...kept].join("|")}) continue; esac`;
  const unlock = `find "$name" -type d ! -perm -700 -exec chmod u+rwx {} ';'`;
  // A draft that is half deleted must not be resumed, or its missing files would be sent again.
  const rename = `mv -T "$name" deleted && name=deleted`;
  const remove = `rm -rf "$name" || { ${unlock}; rm -rf "$name"; }`;
  const loop = `for name in *; do ${skip}; ${rename}; ${remove}; done`;
  await run(sandbox, "delete old files on the standby", `${loop}; :`);
}

/**
 * Creates a draft, unless it exists. It starts as hard links to the complete round, the tree before
 * it, so its files are only ever replaced or deleted.
 */
export async function prepareDraft(sandbox: Sandbox, tree: number): Promise<void> {
  await sweep(sandbox, [tree - 1, tree]);
  // uutils' `cp -al` would lose the times of directories, and set the modes of the shared files.
  const copy = `${localCopy(sandbox)} --recursive --link-dest=../${tree - 1} ${tree - 1}/ linking`;
  const link = `{ [ ! -d ${tree - 1} ] || ${copy}; }`;
  const create = `${link} && mkdir -p linking && mv -T linking ${tree}`;
  // On a read-only disk, this fails before the holder pauses its programs.
  const resume = `if [ -d ${tree} ]; then touch ${tree}; else ${create}; fi`;
  await run(sandbox, "begin a round on the standby", resume);
}

/** Throws unless that many bytes and new entries fit on the standby's disk. */
export function checkRoom(
  { files, directory }: RoundDependencies,
  bytes: number,
  entries = 0,
): void {
  const hasInodes = (files.inodeRoom?.(directory) ?? Infinity) >= entries;
  if (!hasInodes || bytes > (files.room(directory) ?? Infinity)) throw new DiskFull(bytes);
}

/** Whether a tool's or the system's error is that of a full disk. */
export function isOutOfSpace(errors: string): boolean {
  return /No space left on device|quota exceeded/i.test(errors);
}
