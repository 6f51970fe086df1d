import { ClusterError } from "../../core/mod.ts";

/** The database file in a data directory; SQLite keeps its write-ahead log beside it. */
export const DATABASE_FILE = "muster.db";
/** See `FolderRecord`. */
export const RECORD_FILE = "muster.record";
/** See `Ballast`. */
export const RESERVE_FOLDER = "muster.reserve";
/** The file in it that holds the space. */
export const BALLAST_FILE = `${RESERVE_FOLDER}/ballast`;
/** The prefix of the subdirectory in which a restore builds the database. */
export const UNFINISHED = ".unfinished-";

/** A file's size; `undefined` if it does not exist. */
export function sizeOf(path: string): number | undefined {
  try {
    return Deno.statSync(path).size;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** The error for an unusable data directory. */
export function folderFailure(folder: string, what: string, cause?: unknown): ClusterError {
  return new ClusterError("STORE_FAILED", `Cannot use the data directory ${folder}: ${what}`, {
    ...(cause === undefined ? {} : { cause }),
    details: { folder },
  });
}

/** The error for a data directory whose contents this version will never accept. */
export function folderRefusal(folder: string, what: string, cause?: unknown): ClusterError {
  return new ClusterError("STORE_FAILED", folderFailure(folder, what).message, {
    ...(cause === undefined ? {} : { cause }),
    details: { folder, permanent: true },
  });
}

/** Another process uses the data directory, and may release it soon. */
export class FolderInUse extends ClusterError {}

/** The error for a data directory in use. */
export function inUse(folder: string, cause?: unknown): FolderInUse {
  const why = "another process is using it; two nodes cannot share a directory";
  const { message } = folderFailure(folder, why);
  return new FolderInUse("STORE_FAILED", message, { cause, details: { folder } });
}

/** The error for a data directory that has lost data, with recovery advice. */
export function folderDamage(folder: string, what: string, cause?: unknown): ClusterError {
  return folderRefusal(
    folder,
    `${what}, and a node cannot run safely after losing data. Nothing in the directory was ` +
      "changed: put back what is missing and start again; or start with an empty directory to " +
      "join as a new member; or restore a backup (muster restore)",
    cause,
  );
}
