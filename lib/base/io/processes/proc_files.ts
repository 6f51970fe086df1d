/** Parses what `grep` has found in the files of `/proc` and `/sys`. */

/** The lines of files, by path. */
export type KernelFiles = ReadonlyMap<string, readonly string[]>;

/**
 * Parses the `PATH:LINE` output of `grep`. A cgroup's name may contain colons, but no file's line
 * has a slash, so the path ends at the first colon after the last slash.
 */
export function parseKernelFiles(text: string): KernelFiles {
  const files = new Map<string, string[]>();
  for (const [, path = "", line = ""] of text.matchAll(/^(.*\/[^:\n]*):(.*)$/gm)) {
    files.set(path, [...files.get(path) ?? [], line]);
  }
  return files;
}

/** The numbers of a file's first line that starts with `key`. */
export function numbersIn(files: KernelFiles, path: string, key: string = ""): number[] {
  const line = files.get(path)?.find((each) => each.startsWith(key));
  return line?.match(/\d+/g)?.map(Number) ?? [];
}

/** A value that the kernel prints in KiB, in bytes. */
export function bytesIn(files: KernelFiles, path: string, key: string): number | undefined {
  const [kibibytes] = numbersIn(files, path, key);
  return kibibytes === undefined ? undefined : kibibytes * 1_024;
}
