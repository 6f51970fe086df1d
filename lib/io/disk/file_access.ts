import { statfsSync } from "node:fs";
import { checkFilePermission, standardStreamAt, useFile } from "../read_file.ts";

/**
 * Bytes of the disk that blobs and releases leave free, or half of a smaller disk: room for the log
 * between two snapshots, for the next snapshot's index, and for puts that were accepted already.
 */
const RESERVE_BYTES = 268_435_456;

/**
 * Opens a file for reading. It is closed when the loop over its bytes ends.
 *
 * @returns its bytes, whether it is a regular file, and its size.
 * @throws {ClusterError} `NOT_PERMITTED`, as `readFile`.
 */
export async function streamFile(
  path: string,
): Promise<{ bytes: AsyncIterable<Uint8Array>; isFile: boolean; size: number }> {
  if (standardStreamAt(path) === "stdin") {
    return { bytes: Deno.stdin.readable, isFile: false, size: 0 };
  }
  checkFilePermission("read", path);
  return await useFile(path, async () => {
    const { isFile, isDirectory, size } = await Deno.stat(path);
    if (isDirectory) throw new Error("it is a directory");
    return { bytes: (await Deno.open(path)).readable, isFile, size };
  });
}

/** Makes a directory's creations, renames and deletions durable. */
export function syncFolder(folder: string): void {
  // Windows cannot open directories as files, and does not need this.
  if (Deno.build.os === "windows") return;
  const file = Deno.openSync(folder);
  try {
    file.syncSync();
  } finally {
    file.close();
  }
}

/** The free bytes of a directory's disk beyond the reserve, if they can be measured. */
export function diskRoom(folder: string): number | undefined {
  // Without the permission Deno would prompt on a terminal, and the node would hang.
  const { state } = Deno.permissions.querySync({ name: "sys", kind: "statfs" });
  if (state !== "granted") return undefined;
  try {
    const { bavail, blocks, bsize } = statfsSync(folder);
    // Some virtual file systems report no size at all.
    if (blocks === 0) return Infinity;
    return bavail * bsize - Math.min(RESERVE_BYTES, blocks * bsize / 2);
  } catch {
    return undefined;
  }
}
