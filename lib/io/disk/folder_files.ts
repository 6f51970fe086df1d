import { ClusterError } from "../../core/mod.ts";

/** The database of a folder; SQLite keeps its write-ahead log beside it. */
export const DATABASE_FILE = "muster.db";
/** The file beside the database that says what the folder is known to hold. */
export const RECORD_FILE = "muster.record";
/** How the folder is called, within a data folder, in which that is made. */
export const UNFINISHED = ".unfinished-";

/** A data folder that cannot be used, with why. */
export function folderFailure(folder: string, what: string, cause?: unknown): ClusterError {
  return new ClusterError("STORE_FAILED", `Cannot use the data directory ${folder}: ${what}`, {
    ...(cause === undefined ? {} : { cause }),
    details: { folder },
  });
}

/** Says that another process uses a data folder: it may let go of it soon. */
export class FolderInUse extends ClusterError {}

/** A data folder that another process uses. */
export function inUse(folder: string, cause?: unknown): FolderInUse {
  const why = "another process is using it; two nodes cannot share a directory";
  const { message } = folderFailure(folder, why);
  return new FolderInUse("STORE_FAILED", message, { cause, details: { folder } });
}

/** A data folder that lacks something which it held once, with what to do. */
export function folderDamage(folder: string, what: string, cause?: unknown): ClusterError {
  return folderFailure(
    folder,
    `${what}, and a node cannot run safely after losing data. Nothing in the directory was ` +
      "changed: put back what is missing and start again; or start with an empty directory to " +
      "join as a new member; or restore a backup (muster restore)",
    cause,
  );
}
