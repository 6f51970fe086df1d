/**
 * Reads and copies the files of a container image. Images are untrusted, so a shell script does the
 * work in a sandbox whose root is the image, where symbolic links cannot lead to the host's files.
 */
import { posix } from "node:path";
import {
  firstWords,
  type ImageRoot,
  type Isolation,
  type Processes,
} from "../../../base/core/mod.ts";
import { ACCOUNT_FILE_BYTES, OUTPUT_LINE_CHARACTERS } from "../limits.ts";
import { runTool } from "../volumes/mod.ts";

/**
 * Prints two fields for each directory in its arguments: the real path, and a `d` if the
 * directory exists, followed by an `e` if it has entries. Then it prints `/etc/passwd` and
 * `/etc/group`. Each field ends with NUL.
 */
const INSPECT_SCRIPT = `for path do
  [ -d "$path" ] || [ ! -e "$path" ] || { echo "$path is a file, but a volume is a directory" >&2; exit 1; }
  realpath -mz -- "$path" || exit
  [ ! -d "$path" ] || printf d
  for entry in "$path"/* "$path"/.[!.]* "$path"/..?*; do
    if [ -e "$entry" ] || [ -L "$entry" ]; then printf e; break; fi
  done
  printf '\\0'
done
for file in /etc/passwd /etc/group; do
  [ ! -f $file ] || head -c ${ACCOUNT_FILE_BYTES} $file
  printf '\\0'
done`;
/** Where a release's directory that is copied is mounted in the sandbox. */
const SOURCE_MOUNT = "/.muster-source";
/** Where the host's directory that receives a copy is mounted in the sandbox. */
const TARGET_MOUNT = "/.muster-seed";
/** Copies the directory `$1` with the attributes `$2`, which the target directory gets as well. */
const COPY_SCRIPT = `[ ! -d "$1" ] || cp -RP --preserve="$2" -- "$1/." ${TARGET_MOUNT}`;
const ATTRIBUTES = "mode,timestamps,links";

/** An unpacked image, and the means to run a script in it. */
export interface ImageFiles {
  readonly processes: Processes;
  readonly layers: ImageRoot["layers"];
  /** Whether the layers have the image's own owners. */
  readonly hasImageUsers: boolean;
  readonly signal: AbortSignal;
}

/** What an image says about its accounts, and about some of its directories. */
export interface Inspection {
  /** The contents of `/etc/passwd`. */
  readonly passwd: string;
  /** The contents of `/etc/group`. */
  readonly group: string;
  /** Each directory's path after following symbolic links, like `/run` for `/var/run`. */
  readonly resolved: readonly string[];
  /** The directories that the image has. */
  readonly existing: readonly string[];
  /** Those of them that have entries. */
  readonly filled: readonly string[];
}

/** Reads the image's `/etc/passwd` and `/etc/group`, and examines some of its directories. */
export async function inspectImage(
  image: ImageFiles,
  directories: readonly string[],
): Promise<Inspection> {
  const parts = (await runScript(image, [INSPECT_SCRIPT, ...directories])).split("\0");
  const resolved = directories.map((given, at) => posix.resolve("/", parts[2 * at] ?? given));
  const existing = directories.filter((_, at) => parts[2 * at + 1]?.includes("d"));
  const filled = directories.filter((_, at) => parts[2 * at + 1]?.includes("e"));
  const [passwd = "", group = ""] = parts.slice(2 * directories.length);
  return { passwd, group, resolved, existing, filled };
}

/** Copies the contents of the image's directory `path`, if it exists, into `target` on the host. */
export async function copyFromImage(
  image: ImageFiles,
  path: string,
  target: string,
): Promise<void> {
  const attributes = image.hasImageUsers ? `${ATTRIBUTES},ownership` : ATTRIBUTES;
  await runScript(image, [COPY_SCRIPT, path, attributes], [{ from: target, to: TARGET_MOUNT }]);
}

/** Like `copyFromImage`, for the directory `source` of a release on the host. */
export async function copyFromRelease(
  image: ImageFiles,
  source: string,
  target: string,
): Promise<void> {
  await runScript(image, [COPY_SCRIPT, SOURCE_MOUNT, ATTRIBUTES], [
    { from: source, to: SOURCE_MOUNT, isReadOnly: true },
    { from: target, to: TARGET_MOUNT },
  ]);
}

/** The real paths of those of these paths that the image lacks. */
export async function missingFromImage(
  image: ImageFiles,
  paths: readonly string[],
): Promise<string[]> {
  if (paths.length === 0) return [];
  const script = 'for path do [ -e "$path" ] || realpath -mz -- "$path"; done';
  const parts = (await runScript(image, [script, ...paths])).split("\0").slice(0, -1);
  return parts.map((path) => posix.resolve("/", path));
}

/** Follows the image's symbolic links on paths, which need not exist. */
export async function resolveInImage(
  image: ImageFiles,
  paths: readonly string[],
): Promise<Map<string, string>> {
  if (paths.length === 0) return new Map();
  const parts = (await runScript(image, ['realpath -mz -- "$@"', ...paths])).split("\0");
  return new Map(paths.map((given, at) => [given, posix.resolve("/", parts[at] ?? given)]));
}

/** The start of one of the image's files, as text; empty if there is no such file. */
export function readStart(image: ImageFiles, path: string, bytes: number): Promise<string> {
  return runScript(image, ['[ ! -f "$1" ] || head -c "$2" -- "$1"', path, String(bytes)]);
}

async function runScript(
  { processes, layers, hasImageUsers, signal }: ImageFiles,
  command: readonly string[],
  mounts: Isolation["mounts"] = [],
): Promise<string> {
  // The shell and these tools come from the host, so the image need not have them.
  const tools = ["cp", "head", "realpath"] as const;
  // Root can read the files of all the image's users. Otherwise one user, of any id, owns them all.
  const id = hasImageUsers ? 0 : 1;
  const image = { layers, user: { uid: id, gid: id }, env: {}, cwd: "/", tools };
  // `release` and `home` are placeholders: the sandbox mounts neither if the image has a `cwd`.
  const isolation = {
    release: layers.directory,
    home: layers.directory,
    volumes: [],
    mounts,
    image,
    hasImageUsers,
  };
  const decoder = new TextDecoder();
  let stdout = "";
  let stderr = "";
  const code = await runTool(processes, { command, isolation, stopTimeoutMs: 0 }, signal, {
    output(bytes) {
      stdout = (stdout + decoder.decode(bytes, { stream: true })).slice(
        0,
        3 * ACCOUNT_FILE_BYTES,
      );
    },
    errors(bytes) {
      stderr = (stderr + new TextDecoder().decode(bytes)).slice(0, 2 * OUTPUT_LINE_CHARACTERS);
    },
  });
  if (code === 0) return stdout;
  const said = firstWords(stderr.trim(), OUTPUT_LINE_CHARACTERS);
  throw new Error(`in its image: ${said || `a tool exited with status ${code}`}`);
}
