/** The file system of an image's sandbox. Its scripts run in the process's scratch directory. */
import { posix } from "node:path";
import { type ImageRoot, type Isolation, isWithin } from "../../../core/mod.ts";
import type { SandboxHost } from "../sandbox_host.ts";
import { HIDE, HOME, outermost, OWN_PROCESSES } from "../sandbox_mounts.ts";
import { CREATE } from "../sandbox_scripts.ts";
import { shellLine, shellQuoted } from "../shell_words.ts";
import { TOOLS } from "./host_tools.ts";

/** Runs a command that ignores the modes of files, which a user namespace lets their owner do. */
export const AS_OWNER = "unshare --user --map-root-user";
/** Removes its arguments. */
export const REMOVE = `${AS_OWNER} rm -rf --`;

/** The directories that every sandbox mounts. */
const SYSTEM: readonly string[] = ["/proc", "/dev", "/sys", TOOLS];
const RESOLVER_FILES: readonly string[] = ["/etc/resolv.conf", "/etc/hosts"];
/** The host's loader reads this file too, and would run the image's code in the node's scripts. */
const NO_PRELOAD = ": >upper/etc/ld.so.preload";

/** How to build a root. */
export interface Root {
  /** Creates the writable layer. */
  readonly prepare: string;
  /** Mounts the overlay, in a mount namespace. */
  readonly mount: string;
  /** The options of `bwrap`. */
  readonly options: readonly string[];
}

/**
 * Every mount point is created in the empty writable layer, before the overlay is mounted. There it
 * hides any link that the image has on its path, so `bwrap` follows none.
 */
export function rootOf(
  host: SandboxHost,
  isolation: Isolation,
  image: ImageRoot,
  scratch: string,
): Root {
  const { release, home, volumes, mounts = [] } = isolation;
  const isRuntime = image.cwd === undefined;
  const own = [release, ...volumes].map((path) => ({ from: path, to: path }));
  const writable: typeof mounts = isRuntime
    ? [{ from: CREATE + home, to: HOME }, ...own, ...mounts]
    : mounts;
  const targets = writable.map(({ to }) => to);
  checkTargets(targets);
  const visible = isRuntime ? outermost([...RESOLVER_FILES, ...[...host.visible].flat()]) : [];
  const directories = [
    ...SYSTEM,
    "/etc",
    ...targets,
    ...visible.map(posix.dirname),
  ];
  const inUpper = directories.map((path) => `upper${posix.resolve("/", path)}`);
  const lower = image.layers.names.toReversed().join(":");
  // Mount options cannot quote a path, and must fit in 4 kB. `volatile` skips every sync.
  const overlay = `userxattr,volatile,lowerdir=${lower},` +
    "upperdir=/proc/self/fd/8/upper,workdir=/proc/self/fd/8/work";
  return {
    prepare: `mkdir -p -m 1777 upper/tmp
mkdir -p root work ${shellLine(inUpper)}
${image.tools ? NO_PRELOAD : ""}
for path in ${shellLine(visible)}; do
  if [ -d "$path" ]; then mkdir -p "upper$path"; else : >"upper$path"; fi
done`,
    // The newer system calls for mounting take only 256 bytes of layers.
    mount: `(exec 8<.; cd ${
      shellQuoted(image.layers.directory)
    }; export LIBMOUNT_FORCE_MOUNT2=always
exec mount -n -t overlay -o ${shellLine([overlay, "overlay", `${scratch}/root`])})`,
    options: [
      ...["--bind", `${scratch}/root`, "/", "--dev", "/dev", "--ro-bind-try", "/sys", "/sys"],
      ...OWN_PROCESSES,
      ...visible.flatMap((path) => visibleMount(host, path)),
      ...writable.flatMap((
        { from, to, isReadOnly },
      ) => [isReadOnly ? "--ro-bind" : "--bind", from, to]),
    ],
  };
}

/** A mount point inside another mount would be reached through links that a program has made. */
function checkTargets(targets: readonly string[]): void {
  const taken = [...SYSTEM];
  for (const target of targets) {
    const other = taken.find((each) => isWithin(target, each) || isWithin(each, target));
    if (other !== undefined) throw new Error(`its mounts at ${target} and ${other} overlap`);
    taken.push(target);
  }
}

/** Mounts a path of the host, without the node's own files in it. */
function visibleMount({ visible, hidden }: SandboxHost, path: string): string[] {
  const real = visible.get(path) ?? path;
  const covered = outermost([...hidden.values()]).filter((each) => isWithin(each, real));
  const option = isWithin(real, "/dev") ? "--dev-bind-try" : "--ro-bind-try";
  return [option, real, path, ...covered.map((each) => HIDE + path + each.slice(real.length))];
}
