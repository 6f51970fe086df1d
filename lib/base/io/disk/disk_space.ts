import { diskMessageOf } from "../../core/mod.ts";
import { diskSpace } from "../measure_disk.ts";
import { BALLAST_FILE, sizeOf } from "./folder_files.ts";
import { HEADROOM_BYTES, HEADROOM_INODES } from "./limits.ts";

export { diskSpace };

/** The free bytes of a directory's disk beyond the node's headroom, if they can be measured. */
export function diskRoom(folder: string): number | undefined {
  const space = diskSpace(folder);
  if (space === undefined) return undefined;
  if (space.bytes === 0) return Infinity;
  const room = space.freeBytes - Math.min(HEADROOM_BYTES, space.bytes / 2);
  try {
    return room + (sizeOf(`${folder}/${BALLAST_FILE}`) ?? 0);
  } catch {
    return room;
  }
}

/** The free inodes beyond the headroom. A disk without a limit, such as Btrfs, reports none. */
export function inodeRoom(folder: string): number | undefined {
  const { inodes = 0, freeInodes = 0 } = diskSpace(folder) ?? {};
  return inodes === 0 ? undefined : freeInodes - Math.min(HEADROOM_INODES, inodes / 2);
}

/** Whether an error is, or reports, a lack of blocks or inodes. */
export function isDiskFull(error: unknown): boolean {
  const message = diskMessageOf(error);
  return ["ENOSPC", "EDQUOT"].some((code) => message.endsWith(diskMessageOf({ code })));
}
