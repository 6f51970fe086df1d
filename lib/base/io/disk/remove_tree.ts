/**
 * A script that removes its arguments. Some tools, such as Go's module cache, make read-only
 * directories.
 */
export const REMOVE =
  'rm -rf -- "$@" 2>/dev/null || { chmod -R u+rwX -- "$@" 2>/dev/null; rm -rf -- "$@"; }';

/** Removes anything but a directory with contents. Returns whether nothing is there now. */
export async function removeEntry(path: string): Promise<boolean> {
  try {
    await Deno.remove(path);
  } catch (error) {
    const { code } = error as { code?: unknown };
    if (code === "ENOTEMPTY" || code === "EEXIST") return false;
    if (code !== "ENOENT" && code !== "ENOTDIR") throw error;
  }
  return true;
}

/** See `FileSystem.remove`. In a very deep tree, the runtime's own recursion aborts the process. */
export async function removeTree(path: string): Promise<void> {
  if (await removeEntry(path)) return;
  const hasShell = Deno.build.os !== "windows" &&
    Deno.permissions.querySync({ name: "run", command: "sh" }).state === "granted";
  const args = ["-c", REMOVE, "sh", path];
  const shell = new Deno.Command("sh", { args, stdout: "null", stderr: "null" });
  const hasRun = hasShell && await Promise.try(() => shell.output()).then(() => true, () => false);
  if (!hasRun) return await Deno.remove(path, { recursive: true });
  if (!await removeEntry(path)) throw new Error(`some files in ${path} cannot be deleted`);
}
