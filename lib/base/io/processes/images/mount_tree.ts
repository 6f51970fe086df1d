/**
 * Assembles a sandbox's volumes, mounted files and secrets, which may lie inside each other.
 *
 * bubblewrap (`bwrap`) can follow symbolic links while the host's root is still visible, and a
 * running program can plant one in its volume at any moment. So `bwrap` gets only the outermost
 * mounts, each already complete. A script builds them in the scratch directory (the sandbox's
 * temporary directory on the host), innermost first.
 */
import { posix } from "node:path";
import {
  type ImageFile,
  type Isolation,
  isWithin,
  MOUNT_POINT_MODES,
  shellQuoted,
  utf8Bytes,
} from "../../../core/mod.ts";
import { shellLine } from "../shell_words.ts";

/** A directory of the host, such as a volume. */
type Directory = NonNullable<Isolation["mounts"]>[number];

interface MountNode {
  readonly to: string;
  /** Its source on the host, or relative to the scratch directory. */
  readonly from: string;
  readonly isWritable: boolean;
  /** Whether it is a volume, whose files change while it is mounted, even if it is read-only. */
  readonly isVolume?: true;
  /** Where it is assembled, relative to the scratch directory. */
  readonly stage: string;
  readonly children: MountNode[];
}

/** How to mount everything. */
export interface MountTree {
  /** Reads `input` from stdin, and runs it. It must run before the overlay is mounted. */
  readonly prepare: string;
  /**
   * The script that builds the mounts. It is sent through stdin, so its secrets appear in no
   * argument or variable, and it cannot touch a volume before the node lets the process start.
   */
  readonly input: string;
  /** The options of `bwrap`. */
  readonly options: readonly string[];
}

const DIRECTORY_MODE = MOUNT_POINT_MODES.directory.toString(8);
const FILE_MODE = MOUNT_POINT_MODES.file.toString(8);

/**
 * The script's functions, and the tmpfs for its stages and secrets.
 *
 * - `point SOURCE PATH` creates a mount point of the source's kind.
 * - `volume_point SOURCE PATH` does that in a volume, unless a suitable one is there.
 * - `set_flags FLAGS STAGE` keeps the mount's other flags, which a user namespace cannot clear.
 * - `attach STAGE` mounts on descriptor 8.
 */
const PRELUDE = `export LIBMOUNT_FORCE_MOUNT2=always
fail() { printf 'muster: cannot mount %s: %s\\n' "$1" "$2" >&2; exit 1; }
point() {
  if [ -d "$1" ]; then mkdir -p "$2"; return; fi
  [ -d "\${2%/*}" ] || mkdir -p "\${2%/*}"
  : >"$2"
}
volume_directory() {
  [ -d "$1" ] || { volume_directory "\${1%/*}" && mkdir -p -m ${DIRECTORY_MODE} "$1"; }
}
volume_point() {
  if [ -d "$1" ]; then volume_directory "$2"
  elif [ -e "$2" ]; then [ -f "$2" ]
  else volume_directory "\${2%/*}" && true >>"$2" && chmod ${FILE_MODE} "$2"
  fi
}
set_flags() { mount -n -o "remount,bind,nosuid,nodev,$1" "$PWD/$2"; }
attach() { mount -n --no-canonicalize --rbind "$PWD/$1" /proc/self/fd/8; }
mkdir mounts
mount -n -t tmpfs -o mode=700 tmpfs "$PWD/mounts"`;

const BLOCKED = "its volume has a link or another kind of file on that path, or cannot be written";

/**
 * Plans the mounts of one sandbox.
 *
 * @param secrets the values of the secrets that `files` names.
 * @param hasUsers whether the sandbox has its image's separate users, not one who owns all files.
 */
export function mountTreeOf(
  directories: readonly Directory[],
  files: readonly ImageFile[],
  secrets: Readonly<Record<string, string>>,
  scratch: string,
  hasUsers: boolean,
): MountTree {
  const outermost = nested([
    ...directories.map(({ from, to, isReadOnly }) => {
      return { from, to, isWritable: !isReadOnly, isVolume: true as const };
    }),
    ...files.map((file, at) => {
      return { from: "from" in file ? file.from : secretPath(at), to: file.to, isWritable: false };
    }),
  ]);
  const lines = [
    PRELUDE,
    ...files.map((file, at) => sourceScript(file, at, secrets, hasUsers)),
    ...outermost.filter(({ children }) => children.length > 0).flatMap(stageScript),
    ...outermost.map(({ from, to }) => shellLine(["point", from, `upper${to}`])),
  ];
  // With the braces, a script that is cut short is a syntax error.
  const input = `{ ${lines.join("\n")}\n}\n`;
  const read = `dd bs=${utf8Bytes(input)} count=1 iflag=fullblock status=none`;
  const options = outermost.flatMap(({ from, to, isWritable, stage, children }) => {
    if (children.length > 0) return ["--bind", `${scratch}/${stage}`, to];
    return [isWritable ? "--bind" : "--ro-bind", posix.resolve(scratch, from), to];
  });
  return { prepare: `(script=$(${read}); eval "\${script:-false}")`, input, options };
}

/** Puts each mount under the innermost one that contains it, and returns the outermost. */
function nested(mounts: readonly Omit<MountNode, "stage" | "children">[]): MountNode[] {
  const nodes = mounts.toSorted((one, other) => one.to.length - other.to.length)
    .map((mount, at): MountNode => ({ ...mount, stage: `mounts/${at}`, children: [] }));
  const outermost: MountNode[] = [];
  for (const [at, node] of nodes.entries()) {
    const parent = nodes.slice(0, at).findLast(({ to }) => isWithin(node.to, to));
    if (parent?.to === node.to) throw new Error(`two of its mounts lead to ${node.to}`);
    (parent?.children ?? outermost).push(node);
  }
  return outermost;
}

function secretPath(at: number): string {
  return `mounts/secret-${at}`;
}

/** Writes a secret's file, or checks that a release's file exists. */
function sourceScript(
  file: ImageFile,
  at: number,
  secrets: Readonly<Record<string, string>>,
  hasUsers: boolean,
): string {
  if ("from" in file) {
    return `[ -e ${shellQuoted(file.from)} ] || ${failure(file, "the release lacks its source")}`;
  }
  const value = secrets[file.secret];
  if (typeof value !== "string") throw new Error(`it lacks the secret ${file.secret}`);
  const path = secretPath(at);
  // `printf` is built into the shell. SSH and databases refuse a key that others can read, and a
  // sandbox with only one user needs no wider mode.
  const write = `umask 377; printf %s ${shellQuoted(value)} >${path}; umask 022`;
  if (!hasUsers) return write;
  const { uid = 0, gid = 0, mode = 0o444 } = file;
  const owner = uid > 0 || gid > 0 ? `chown +${uid}:+${gid} ${path}; ` : "";
  return `${write}; ${owner}chmod ${mode.toString(8)} ${path}`;
}

/** Mounts a node at its stage, with everything inside it. */
function stageScript(node: MountNode): string[] {
  const { from, stage, isWritable, children } = node;
  const create = shellLine(["point", from, stage]);
  const bind = `mount -n --bind ${shellLine([from, stage])}`;
  const protect = isWritable ? [] : [`set_flags ro ${stage}`];
  if (children.length === 0) return [create, bind, ...protect];
  const own = node.isVolume ? [bind, ...inVolumeScript(node), ...protect] : inReadOnlyScript(node);
  return [...children.flatMap(stageScript), create, ...own];
}

/** Mounts the children of a volume, while the kernel follows none of the volume's links. */
function inVolumeScript(node: MountNode): string[] {
  const { stage, children } = node;
  const isProtected = `findmnt -no VFS-OPTIONS -M ${stage} | grep -q nosymfollow`;
  return [
    `set_flags nosymfollow ${stage}`,
    // An older mount(8) ignores the flag without an error.
    `${isProtected} || ${failure(node, "a mount inside a volume needs util-linux 2.38")}`,
    ...children.map((child) => {
      const create = shellLine(["volume_point", child.stage, stage + pathIn(node, child)]);
      return `${create} 2>/dev/null || ${failure(child, BLOCKED)}`;
    }),
    attachScript(node),
    `set_flags symfollow ${stage}`,
  ];
}

/**
 * Mounts a release's directory and its children. A layer above the directory supplies the mount
 * points, and hides any link on their paths. An overlay without an upper directory is read-only.
 */
function inReadOnlyScript(node: MountNode): string[] {
  const { from, stage, children } = node;
  const points = `${stage}-points`;
  const options = `ro,nosuid,nodev,userxattr,lowerdir=${points}:/proc/self/fd/8`;
  return [
    `[ -d ${stage} ] || ${failure(node, "it is a file, so nothing can be mounted inside it")}`,
    ...children.map((child) => shellLine(["point", child.stage, points + pathIn(node, child)])),
    `mount -n -t overlay -o ${options} overlay ${stage} 8<${shellQuoted(from)}`,
    attachScript(node),
  ];
}

/**
 * Mounts a node's children on their mount points. The nested groups open all of those before the
 * first mount. Otherwise a program could rename its directories meanwhile, so that a later path
 * leads into an earlier mount, where links are followed.
 */
function attachScript(node: MountNode): string {
  return node.children.reduce((inner, child) => {
    const point = shellQuoted(node.stage + pathIn(node, child));
    const otherwise = failure(child, "its mount point cannot be used");
    return `{ ${inner}\nattach ${child.stage}; } 8<${point} || ${otherwise}`;
  }, ":");
}

/** A child's path inside its parent, with a leading slash. */
function pathIn(parent: MountNode, child: MountNode): string {
  return child.to.slice(parent.to.length);
}

function failure({ to }: { readonly to: string }, why: string): string {
  return shellLine(["fail", to, why]);
}
