/**
 * Builds a sandbox's root file system: an overlay of a container image's layers and a writable
 * layer (`upper`), plus mounts from the host. The scripts run in the process's scratch directory.
 */
import { posix } from "node:path";
import { type ImageRoot, type Isolation, isWithin, shellQuoted } from "../../../core/mod.ts";
import type { SandboxHost } from "../sandbox_host.ts";
import { HIDE, HOME, outermost, OWN_PROCESSES } from "../sandbox_mounts.ts";
import { CREATE } from "../sandbox_scripts.ts";
import { shellLine } from "../shell_words.ts";
import { TOOLS } from "./host_tools.ts";
import { type MountTree, mountTreeOf } from "./mount_tree.ts";
import { copyOwnersScript, USERS_OPTIONS } from "./users.ts";

/**
 * A prefix that runs a command as root of a user namespace, which bypasses permission checks on the
 * node user's files.
 */
const AS_OWNER = "unshare --user --map-root-user";

/**
 * A command that removes the paths that follow it, whatever their permissions.
 *
 * @param pool the command prefix that enters the user pool (the user namespace with the ids of
 *   images' users). It is needed for files that those users own.
 */
export function removeCommand(pool?: readonly string[]): string {
  return `${pool ? shellLine(pool) : AS_OWNER} rm -rf --`;
}

/** The directories that every sandbox mounts. */
const SYSTEM: readonly string[] = ["/proc", "/dev", "/sys", TOOLS];
const RESOLVER_FILES: readonly string[] = ["/etc/resolv.conf", "/etc/hosts"];
/**
 * Empties the image's preload list. The host's dynamic loader would read it too, and load the
 * image's libraries into the host tools that the node runs in the sandbox.
 */
const NO_PRELOAD = ": >upper/etc/ld.so.preload";

/** How to build a root. */
export interface Root {
  /** The script that creates the writable layer. */
  readonly prepare: string;
  /** What `prepare` reads from its input. */
  readonly input: string;
  /** The script that mounts the overlay. It must run in the sandbox's mount namespace. */
  readonly mount: string;
  /** The options of `bwrap`. */
  readonly options: readonly string[];
}

/**
 * The scripts and the options of bubblewrap (`bwrap`) that build a root.
 *
 * Every mount point is created in the empty writable layer, before the overlay is mounted. There it
 * hides any symbolic link that the image has on the same path, so `bwrap` follows none.
 */
export function rootOf(
  host: SandboxHost,
  isolation: Isolation,
  image: ImageRoot,
  scratch: string,
  secrets: Readonly<Record<string, string>> = {},
): Root {
  const { release, home, volumes, mounts = [], hasImageUsers = false } = isolation;
  // `image.cwd` is unset if the application has "runtime" instead of "image" in `services.json`.
  // The image then supplies only the system, and the code comes from the release.
  const isRuntime = image.cwd === undefined;
  const appMounts = [release, ...volumes].map((path) => ({ from: path, to: path }));
  // The prefix `CREATE` tells the shell that starts `bwrap` to create the directory first.
  const writable: typeof mounts = isRuntime
    ? [{ from: CREATE + home, to: HOME }, ...appMounts, ...mounts]
    : mounts;
  const targets = writable.map(({ to }) => to);
  // With "runtime", mounts must not overlap at all. An image's mounts may lie inside each other,
  // which `mountTreeOf` makes safe, so each is checked only against the system directories.
  if (isRuntime) checkTargets(targets);
  const { files = [], directories: owned = [] } = image;
  const ownedPaths = owned.map(({ path }) => path);
  const temporaryPaths = [...image.temporaryPaths ?? [], ...ownedPaths];
  for (const { to } of [...writable, ...files]) checkTargets([to]);
  const areNested = targets.some((one, at) =>
    targets.toSpliced(at, 1).some((other) => isWithin(one, other))
  );
  const tree = files.length > 0 || areNested
    ? mountTreeOf(writable, files, secrets, scratch, hasImageUsers)
    : flat(writable);
  // The host's paths that the program may read. `host.visible` maps each `--isolate-path` to its
  // real path, and both are mounted.
  const visible = isRuntime ? outermost([...RESOLVER_FILES, ...[...host.visible].flat()]) : [];
  const directories = [
    ...SYSTEM,
    "/etc",
    ...targets,
    ...visible.map(posix.dirname),
  ];
  const inUpper = directories.map((path) => `upper${posix.resolve("/", path)}`);
  const lower = image.layers.names.toReversed().join(":");
  // Mount options cannot quote a path and must fit in 4 kB, so the layers have relative names, and
  // the scratch directory is reached through descriptor 8. `volatile` skips every sync.
  const overlay = `userxattr,volatile,lowerdir=${lower},` +
    "upperdir=/proc/self/fd/8/upper,workdir=/proc/self/fd/8/work";
  const rootMount = ["--bind", `${scratch}/root`, "/"];
  const deviceMounts = ["--dev", "/dev", "--ro-bind-try", "/sys", "/sys"];
  const layersDirectory = shellQuoted(image.layers.directory);
  const mounted = [...RESOLVER_FILES, ...targets, ...visible, ...files.map(({ to }) => to)];
  const parents = [...new Set([...mounted, ...temporaryPaths].flatMap(parentsOf))];
  // `mkdir` gives its mode to no parent, so an outer directory comes first.
  const temporary = ["/tmp", ...temporaryPaths].sort().map((path) => `upper${path}`);
  const hostname = image.hostname && `echo ${shellQuoted(image.hostname)} >upper/etc/hostname`;
  const forUsers = [
    hostname ?? "",
    copyOwnersScript([...parents, ...ownedPaths], image.layers),
    ...owned.flatMap(accessScript),
  ];
  return {
    prepare: `mkdir -p -m 1777 ${shellLine(temporary)}
mkdir -p root work ${shellLine(inUpper)}
${image.tools ? NO_PRELOAD : ""}
for path in ${shellLine(visible)}; do
  if [ -d "$path" ]; then mkdir -p "upper$path"; else : >"upper$path"; fi
done
${tree.prepare}
${hasImageUsers ? forUsers.join("\n") : ""}`,
    input: tree.input,
    // The old mount(2) is forced, since the newer API limits the list of layers to 256 bytes.
    mount: `(exec 8<.; cd ${layersDirectory}; export LIBMOUNT_FORCE_MOUNT2=always
exec mount -n -t overlay -o ${shellLine([overlay, "overlay", `${scratch}/root`])})`,
    options: [
      ...rootMount,
      ...deviceMounts,
      ...hasImageUsers ? USERS_OPTIONS : [],
      // A PID namespace with its own `/proc`, so that the host's processes are invisible.
      ...OWN_PROCESSES,
      ...visible.flatMap((path) => visibleMount(host, path)),
      ...tree.options,
    ],
  };
}

/** Gives a directory of the writable layer, which has no links, its owner and mode. */
function accessScript(
  { path, uid, gid, mode }: Required<ImageRoot>["directories"][number],
): string[] {
  const target = shellQuoted(`upper${path}`);
  return [
    ...uid === undefined ? [] : [`chown +${uid} ${target}`],
    ...gid === undefined ? [] : [`chgrp +${gid} ${target}`],
    ...mode === undefined ? [] : [`chmod ${shellQuoted(mode)} ${target}`],
  ];
}

/** The directories above an absolute path, without the root. */
function parentsOf(path: string): string[] {
  const parent = posix.dirname(posix.resolve("/", path));
  return parent === "/" ? [] : [...parentsOf(parent), parent];
}

/** Mounts that do not contain each other, and so need no preparation. */
function flat(mounts: NonNullable<Isolation["mounts"]>): MountTree {
  const options = mounts.flatMap(({ from, to, isReadOnly }) => {
    return [isReadOnly ? "--ro-bind" : "--bind", from, to];
  });
  return { prepare: "", input: "", options };
}

/** Throws if these paths overlap each other or `SYSTEM`: a link could redirect the inner mount. */
function checkTargets(targets: readonly string[]): void {
  const taken = [...SYSTEM];
  for (const target of targets) {
    const other = taken.find((each) => isWithin(target, each) || isWithin(each, target));
    if (other !== undefined) throw new Error(`its mounts at ${target} and ${other} overlap`);
    taken.push(target);
  }
}

/**
 * The options that mount a path of the host, without the node's own files (`hidden`) in it. The
 * prefix `HIDE` tells the shell that starts `bwrap` to mount a tmpfs or `/dev/null` over a path.
 */
function visibleMount({ visible, hidden }: SandboxHost, path: string): string[] {
  const real = visible.get(path) ?? path;
  const covered = outermost([...hidden.values()]).filter((each) => isWithin(each, real));
  const option = isWithin(real, "/dev") ? "--dev-bind-try" : "--ro-bind-try";
  return [option, real, path, ...covered.map((each) => HIDE + path + each.slice(real.length))];
}
