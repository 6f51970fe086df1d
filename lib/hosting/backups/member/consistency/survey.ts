/**
 * Walks a volume before its backup, to measure it and to find what restic cannot simply read:
 * SQLite databases, Git repositories, sparse files, and the files of a running database server.
 */
import { basename, dirname } from "node:path";
import {
  type Entry,
  ifExists,
  inodeOf,
  isUndecodable,
  isWithin,
  statOf,
  usedBytes,
  walk,
} from "./files.ts";
import { referencesBeside } from "./git.ts";
import { isDatabase } from "./sqlite.ts";

/** The files by which the directory of a running server is recognized. */
const SERVERS = [
  { server: "PostgreSQL", file: "postmaster.pid", beside: "PG_VERSION" },
  { server: "MySQL or MariaDB", file: "ibtmp1", beside: "ibdata1" },
];

/** What one walk has found. */
export interface Survey {
  /** The total size of the files, without holes. A file with several hard links counts once. */
  bytes: number;
  /** The SQLite databases. */
  readonly databases: Map<string, Deno.FileInfo>;
  /** The paths in Git repositories that refer to objects, like `refs`. None is inside another. */
  readonly references: Set<string>;
  /** The files with holes. */
  readonly sparse: string[];
  /** A path or link that is not UTF-8. */
  undecodable?: string;
  /** Set if a database server is running in the volume: a message that says which, and where. */
  server?: string;
}

/** Walks the volume. `onEntry` gets every entry, which saves the caller a second walk. */
export function survey(onEntry: (entry: Entry) => void): Survey {
  const found: Survey = { bytes: 0, databases: new Map(), references: new Set(), sparse: [] };
  const countedInodes = new Set<string>();
  for (const entry of walk()) {
    onEntry(entry);
    const { path, info } = entry;
    if (isUndecodable(entry) || hasUndecodableTarget(entry)) found.undecodable ??= path;
    if (!info?.isFile) continue;
    for (const { server, file, beside } of SERVERS) {
      if (basename(path) !== file || !statOf(`data/${dirname(path)}/${beside}`)) continue;
      found.server = `${server} is running in ${path.slice(0, -file.length) || "it"}`;
    }
    if (!isWithin(path, found.references)) {
      for (const each of referencesBeside(path)) found.references.add(each);
      if (isDatabase(`data/${path}`, info)) found.databases.set(path, info);
    }
    if (countedInodes.has(inodeOf(info))) continue;
    if (Number(info.nlink) > 1) countedInodes.add(inodeOf(info));
    found.bytes += usedBytes(info);
    if (usedBytes(info) < info.size) found.sparse.push(path);
  }
  return found;
}

/** Whether an entry is a symbolic link whose target is not UTF-8, which restic 0.14 corrupts. */
function hasUndecodableTarget({ path, info }: Entry): boolean {
  if (!info?.isSymlink) return false;
  try {
    return ifExists(() => Deno.readLinkSync(`data/${path}`))?.includes("\ufffd") ?? false;
  } catch (error) {
    return error instanceof Deno.errors.InvalidData;
  }
}
