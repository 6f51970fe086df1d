/** Finds out whether the host has installed an update that takes effect only after a restart. */
import { type KernelFiles, mayRun, numbersIn, outputOf, TICK_MS } from "../processes/mod.ts";

/** The file that says when the init process started. */
export const INIT_STAT_FILE = "/proc/1/stat";

/**
 * Matches the code of a system library or program that has been replaced since it was mapped. It
 * does not match PostgreSQL's binary under `/usr/lib`, whose update the database reports itself.
 */
const REPLACED_CODE = String
  .raw` r.x. .* (/usr)?/(lib(64)?/.*\.so[.0-9]*|s?bin/[^/]*) \(deleted\)$`;

/** Whether one of these processes runs code that an update has replaced, if that can be read. */
export async function needsRestart(pids: readonly number[]): Promise<boolean | undefined> {
  if (Deno.build.os !== "linux" || !mayRun("sh")) return undefined;
  const maps = pids.map((pid) => `/proc/${pid}/maps`);
  const script = 'grep -lsE "$0" "$@" || true';
  return await outputOf("sh", ["-c", script, REPLACED_CODE, ...maps])
    .then((found) => found !== "", () => undefined);
}

/**
 * When the host booted, in Unix milliseconds. A container shares a kernel that booted earlier, so
 * this is the start of the init process, unless that is hidden.
 */
export function bootTime(files: KernelFiles): number | undefined {
  const [kernelSeconds] = numbersIn(files, "/proc/stat", "btime");
  if (kernelSeconds === undefined) return undefined;
  // `starttime` is the 20th field after the process's name in proc_pid_stat(5).
  const fields = files.get(INIT_STAT_FILE)?.[0]?.split(") ").at(-1)?.split(" ");
  return kernelSeconds * 1_000 + (Number(fields?.[19]) || 0) * TICK_MS;
}

/**
 * Whether the system under `root` needs a reboot, or `undefined` if that cannot be read. Ubuntu
 * leaves a marker file. Debian does not, so a kernel that was installed since the boot counts too.
 */
export async function needsReboot(
  root: string,
  bootedAt: number | undefined,
): Promise<boolean | undefined> {
  const marker = `${root}run/reboot-required`;
  const kernels = `${root}boot`;
  if (!mayRead(marker) || !mayRead(kernels)) return undefined;
  if (await Deno.lstat(marker).then(() => true, () => false)) return true;
  if (bootedAt === undefined) return undefined;
  try {
    return await hasKernelSince(kernels, bootedAt);
  } catch (error) {
    return error instanceof Deno.errors.NotFound ? false : undefined;
  }
}

async function hasKernelSince(directory: string, since: number): Promise<boolean> {
  for await (const { name, isFile } of Deno.readDir(directory)) {
    if (!isFile || !/^vmlinu[xz]/.test(name)) continue;
    // An update may keep the kernel's name, and dpkg sets its mtime to the time of the build.
    const installedAt = (await Deno.lstat(`${directory}/${name}`)).ctime?.getTime() ?? 0;
    // A time in the future comes from a wrong clock, and no reboot would clear it.
    if (installedAt > since && installedAt <= Date.now()) return true;
  }
  return false;
}

function mayRead(path: string): boolean {
  return Deno.permissions.querySync({ name: "read", path }).state === "granted";
}
