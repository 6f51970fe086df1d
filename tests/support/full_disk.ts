import { assertEquals } from "@std/assert";
import { inFolder } from "./in_folder.ts";

/** Bytes of the disk: it is full once a file has them all. */
const DISK_BYTES = 256 * 1024;

/** Runs a check on a disk of its own, in memory, on which nothing is free. */
export function onFullDisk(check: (folder: string) => Promise<void>): Promise<void> {
  return onSmallDisk(DISK_BYTES, (folder) => {
    Deno.writeFileSync(`${folder}/filling`, new Uint8Array(DISK_BYTES));
    return check(folder);
  });
}

/** Runs a check on an empty disk of that size. */
export async function onSmallDisk(
  bytes: number,
  check: (folder: string) => Promise<void>,
): Promise<void> {
  await inFolder(async (folder) => {
    assertEquals(await mount(folder, bytes), true);
    try {
      await check(folder);
    } finally {
      await succeeds("umount", "--lazy", folder);
    }
  });
}

/** What a test's name says when there is no such disk here; else nothing. */
export const NO_FULL_DISK = await mayMount() ? "" : " (ignored: only root may mount a disk)";

async function mayMount(): Promise<boolean> {
  if (Deno.build.os !== "linux" || Deno.uid() !== 0) return false;
  let isMounted = false;
  await inFolder(async (folder) => {
    isMounted = await mount(folder);
    if (isMounted) await succeeds("umount", "--lazy", folder);
  });
  return isMounted;
}

function mount(folder: string, bytes = DISK_BYTES): Promise<boolean> {
  return succeeds("mount", "-t", "tmpfs", "-o", `size=${bytes}`, "tmpfs", folder);
}

async function succeeds(command: string, ...args: string[]): Promise<boolean> {
  try {
    return (await new Deno.Command(command, { args, stderr: "null" }).output()).success;
  } catch {
    return false;
  }
}
