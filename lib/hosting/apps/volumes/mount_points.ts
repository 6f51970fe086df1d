/**
 * A mount inside a volume leaves an empty file or directory there. These mount points are not data:
 * a volume that has nothing else is still new. They are recognized by their modes.
 */
import { type FileInfo, type FileTree, MOUNT_POINT_MODES } from "../../../base/core/mod.ts";
import { FINGERPRINT_ENTRIES } from "./limits.ts";

/** Whether a sandbox created this entry as a mount point. A directory may have contents by now. */
export function isMountPoint(info: FileInfo | undefined): boolean {
  if (info?.kind === "directory") return (info.mode & 0o1777) === MOUNT_POINT_MODES.directory;
  return info?.kind === "file" && info.size === 0 && info.mode === MOUNT_POINT_MODES.file;
}

/** Whether a directory is empty, except for mount points. */
export async function hasOnlyMountPoints(files: FileTree, root: string): Promise<boolean> {
  const directories = [root];
  let count = 0;
  // The loop also visits the directories that it appends.
  for (const directory of directories) {
    const names = await files.list(directory);
    count += names.length;
    if (count > FINGERPRINT_ENTRIES) return false;
    for (const name of names) {
      const info = files.info(`${directory}/${name}`);
      if (!isMountPoint(info)) return false;
      if (info?.kind === "directory") directories.push(`${directory}/${name}`);
    }
  }
  return true;
}
