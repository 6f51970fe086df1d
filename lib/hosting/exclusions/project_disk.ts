import type { FileInfo } from "../../base/core/mod.ts";
import { readWholeSync } from "../../base/whole_files/mod.ts";

/** What is needed of a `FileSystem`. */
export interface ProjectDisk {
  /** `undefined` if nothing is there. */
  info(path: string): Pick<FileInfo, "kind"> | undefined;
  /** Throws if the file is larger than the limit. */
  readWhole(path: string, limitBytes: number): Uint8Array;
}

/** The real disk, for the proxy, which has no `FileSystem`. It never prompts for a permission. */
export const PROJECT_DISK: ProjectDisk = {
  info(path) {
    if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") return undefined;
    try {
      const { isFile, isDirectory } = Deno.lstatSync(path);
      return { kind: isFile ? "file" : isDirectory ? "directory" : "other" };
    } catch {
      return undefined;
    }
  },
  readWhole: readWholeSync,
};
