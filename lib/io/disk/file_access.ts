import { statfsSync } from "node:fs";
import { ClusterError, diskMessageOf } from "../../core/mod.ts";

/**
 * Bytes of the disk that blobs and releases leave free, or half of a smaller disk: room for the log
 * between two snapshots, for the next snapshot's index, and for puts that were accepted already.
 */
const RESERVE_BYTES = 268_435_456;

/**
 * Reads a text file.
 *
 * @throws {ClusterError} `NOT_PERMITTED` with the missing permission or the failure; `BAD_REQUEST`
 * if it is not UTF-8.
 */
export async function readFile(path: string): Promise<string> {
  checkFilePermission("read", path);
  const bytes = await useFile(path, () => Deno.readFile(path));
  try {
    // Keep a byte order mark.
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (error) {
    throw new ClusterError("BAD_REQUEST", `${path} is not valid UTF-8`, { cause: error });
  }
}

/**
 * Opens a file for reading. It is closed when the loop over its bytes ends.
 *
 * @returns its bytes, whether it is a regular file, and its size.
 * @throws {ClusterError} `NOT_PERMITTED`, as `readFile`.
 */
export async function streamFile(
  path: string,
): Promise<{ bytes: AsyncIterable<Uint8Array>; isFile: boolean; size: number }> {
  checkFilePermission("read", path);
  return await useFile(path, async () => {
    const { isFile, isDirectory, size } = await Deno.stat(path);
    if (isDirectory) throw new Error("it is a directory");
    return { bytes: (await Deno.open(path)).readable, isFile, size };
  });
}

/** Whether a file may be read or written. It never prompts. */
export function mayUse(name: "read" | "write", path: string): boolean {
  return Deno.permissions.querySync({ name, path }).state === "granted";
}

/** Throws `NOT_PERMITTED` without the permission, or `BAD_REQUEST` for an empty path. */
export function checkFilePermission(name: "read" | "write", path: string): void {
  if (path === "") {
    throw new ClusterError("BAD_REQUEST", "The file path is empty");
  }
  if (mayUse(name, path)) return;
  throw new ClusterError(
    "NOT_PERMITTED",
    `Cannot ${name} ${path}: start with --allow-${name}=${path}`,
  );
}

/** Runs a file operation, and wraps a failure in an error that names the file. */
export async function useFile<T>(path: string, use: () => Promise<T>): Promise<T> {
  try {
    return await use();
  } catch (error) {
    const why = error instanceof Deno.errors.NotFound
      ? "there is no such file or directory"
      : diskMessageOf(error);
    throw new ClusterError("NOT_PERMITTED", `Cannot use the file ${path}: ${why}`, {
      cause: error,
    });
  }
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
