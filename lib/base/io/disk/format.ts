import { IMAGE_USERS_FORMAT, isInteger, type Json } from "../../core/mod.ts";
import { folderRefusal } from "./folder_files.ts";

/**
 * Checks a data directory's format mark, which a new directory lacks. `null` means 1.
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
