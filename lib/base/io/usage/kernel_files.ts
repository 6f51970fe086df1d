/** Reads and parses the files of `/proc` and of the node's cgroups that report CPU and memory. */
import { mayRun, outputOf } from "../processes/mod.ts";

/** The lines of files, by path. */
export type KernelFiles = ReadonlyMap<string, readonly string[]>;

/**
 * Prints the relevant lines as `PATH:LINE`. It is a shell script because Deno reads `/proc` and
 * `/sys` only with `--allow-all`. It walks from the node's cgroup up to the root, since any
 * ancestor may set a limit, and a container may see its own cgroup as the root.
 */
const SCRIPT = `while IFS=: read -r _ controllers path; do
  case ",$controllers," in
    ,,) top= names="memory.max memory.current memory.stat cpu.max cpu.stat" ;;
    *,memory,*) top=/memory names="memory.limit_in_bytes memory.usage_in_bytes memory.stat" ;;
    *,cpu,*) top=/cpu names="cpu.cfs_quota_us cpu.cfs_period_us cpuacct.usage" ;;
    *) continue ;;
  esac
  path=\${path%/}/
  while [ "$path" != "\${path%/*}" ]; do
    path=\${path%/*}
    for name in $names; do set -- "$@" "/sys/fs/cgroup$top$path/$name"; done
  done
done </proc/self/cgroup
grep -sE '^([0-9]|cpu|btime|Mem|RssAnon|usage_usec|(total_)?(in)?active_file|slab_reclaimable)' \\
  /proc/stat /proc/meminfo "$@" || true`;

/**
 * Reads the CPU and memory lines of `/proc/stat`, `/proc/meminfo`, the node's cgroup files and the
 * paths in `others`. Unreadable files are omitted.
 */
export async function readKernelFiles(others: readonly string[]): Promise<KernelFiles> {
  if (Deno.build.os !== "linux" || !mayRun("sh")) return new Map();
  return parseKernelFiles(await outputOf("sh", ["-c", SCRIPT, "sh", ...others]).catch(() => ""));
}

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
