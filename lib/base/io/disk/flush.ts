/** Calls `syncfs(2)`, for which the runtime has no function, through `sync -f`. */
export async function flushFileSystem(directory: string): Promise<void> {
  const { success, stderr } = await new Deno.Command("sync", {
    args: ["-f", directory],
    clearEnv: true,
    env: { PATH: "/usr/bin:/bin" },
    stdin: "null",
    stdout: "null",
  }).output();
  if (success) return;
  const message = new TextDecoder().decode(stderr).trim() || "sync was interrupted";
  const isFull = /No space left|quota exceeded/i.test(message);
  throw Object.assign(new Error(message), { code: isFull ? "ENOSPC" : "EIO" });
}

/** Whether `flushFileSystem` works here. Only on Linux does `sync` wait for the disk. */
export async function canFlush(): Promise<boolean> {
  if (Deno.build.os !== "linux") return false;
  if (Deno.permissions.querySync({ name: "run" }).state !== "granted") return false;
  return await flushFileSystem("/dev/null").then(() => true, () => false);
}
