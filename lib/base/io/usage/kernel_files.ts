/** Reads the files of `/proc` and of the node's cgroups that report CPU and memory. */
import { type KernelFiles, mayRun, outputOf, parseKernelFiles } from "../processes/mod.ts";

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
grep -sE -e '^([0-9]+( |$)|cpu|btime|Mem|(Rss|Pss_)(Anon|Shmem)|usage_usec)' \\
  -e '^((total_)?(in)?active_file|slab_reclaimable)' /proc/stat /proc/meminfo "$@" || true`;

/**
 * Reads the CPU and memory lines of `/proc/stat`, `/proc/meminfo`, the node's cgroup files and the
 * paths in `others`. Unreadable files are omitted.
 */
export async function readKernelFiles(others: readonly string[]): Promise<KernelFiles> {
  if (Deno.build.os !== "linux" || !mayRun("sh")) return new Map();
  return parseKernelFiles(await outputOf("sh", ["-c", SCRIPT, "sh", ...others]).catch(() => ""));
}
