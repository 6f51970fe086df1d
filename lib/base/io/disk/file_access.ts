import { checkFilePermission, standardStreamAt, useFile } from "../read_file.ts";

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
