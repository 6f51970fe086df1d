import { statfsSync } from "node:fs";
import type { DiskSpace } from "../core/mod.ts";

/** The space on a directory's disk, if it can be measured. */
export function diskSpace(folder: string): DiskSpace | undefined {
  // Without the permission Deno would prompt on a terminal, and the node would hang.
  const { state } = Deno.permissions.querySync({ name: "sys", kind: "statfs" });
  if (state !== "granted") return undefined;
  try {
    const { bavail, blocks, bsize, files: inodes, ffree: freeInodes } = statfsSync(folder);
    return { bytes: blocks * bsize, freeBytes: bavail * bsize, inodes, freeInodes };
  } catch {
    return undefined;
  }
}
