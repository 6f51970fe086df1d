import { IMAGE_USERS_FORMAT, isInteger, type Json } from "../../core/mod.ts";
import { folderRefusal } from "./folder_files.ts";

/**
 * The format mark that a data directory has until it holds something that needs format 2.
 *
 * Release 9ed6436e must refuse our directories: it knows nothing of security, the etcd backend or
 * later commands, and would serve a secured cluster's keys to anyone. Release be12f763 must still
 * open them, for a rollback. Both write 1 and refuse other numbers, but only be12f763 reads `null`
 * as 1.
 */
export const BASE_FORMAT = null;

/**
 * Checks a data directory's format mark, which a new directory lacks.
 *
 * @throws {ClusterError} `STORE_FAILED` when a later version wrote it.
 */
export function checkFormat(folder: string, format: Json | undefined): void {
  if (isInteger(format ?? 1, 1, IMAGE_USERS_FORMAT)) return;
  throw folderRefusal(
    folder,
    `its format is ${format}, and this version reads ${IMAGE_USERS_FORMAT}: use the version ` +
      "that made it",
  );
}
