import type { Json } from "../../core/mod.ts";
import { folderFailure } from "./folder_files.ts";

/**
 * The format mark that a data directory gets when it is opened.
 *
 * Release 9ed6436e must refuse our directories: it knows nothing of security, the etcd backend or
 * later commands, and would serve a secured cluster's keys to anyone. Release be12f763 must still
 * open them, for a rollback. Both write 1 and refuse other numbers, but only be12f763 reads `null`
 * as 1.
 */
export const BASE_FORMAT = null;

/** The highest format that this version reads. */
const LATEST_FORMAT = 1;

/**
 * Checks a data directory's format mark, which a new directory lacks.
 *
 * @throws {ClusterError} `STORE_FAILED` when a later version wrote it.
 */
export function checkFormat(folder: string, format: Json | undefined): void {
  if ((format ?? LATEST_FORMAT) === LATEST_FORMAT) return;
  throw folderFailure(
    folder,
    `its format is ${format}, and this version reads ${LATEST_FORMAT}: use the version that made it`,
  );
}
