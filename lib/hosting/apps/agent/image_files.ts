/** Reads an image's files. Images are untrusted, so that happens in a sandbox with that root. */
import { posix } from "node:path";
import type { ImageRoot, Isolation, Processes } from "../../../base/core/mod.ts";
import { ACCOUNT_FILE_BYTES, OUTPUT_LINE_CHARACTERS } from "../limits.ts";
import { runTool } from "../volumes/mod.ts";

/**
 * Prints where each argument leads and whether it has entries, and then both account files. Each
 * field is ended by NUL.
 */
const INSPECT = `for path do
  [ -d "$path" ] || [ ! -e "$path" ] || { echo "$path is a file, but a volume is a directory" >&2; exit 1; }
  realpath -mz -- "$path" || exit
  for entry in "$path"/* "$path"/.[!.]* "$path"/..?*; do
    if [ -e "$entry" ] || [ -L "$entry" ]; then printf yes; break; fi
  done
  printf '\\0'
done
for file in /etc/passwd /etc/group; do
  [ ! -f $file ] || head -c ${ACCOUNT_FILE_BYTES} $file
  printf '\\0'
done`;
const SEED = "/.muster-seed";
const COPY = `[ ! -d "$1" ] || cp -RP --preserve=mode,timestamps,links -- "$1/." ${SEED}`;

/** An unpacked image. */
export interface ImageFiles {
  readonly processes: Processes;
  readonly layers: ImageRoot["layers"];
  readonly signal: AbortSignal;
}

/**
 * Returns its account files, these directories without links (as `/run` for `/var/run`), and those
 * of them that are empty or absent.
 */
export async function inspectImage(
  image: ImageFiles,
  directories: readonly string[],
): Promise<{ passwd: string; group: string; resolved: string[]; empty: string[] }> {
  const parts = (await runScript(image, [INSPECT, ...directories])).split("\0");
  const resolved = directories.map((given, at) => posix.resolve("/", parts[2 * at] ?? given));
  const empty = directories.filter((_, at) => parts[2 * at + 1] === "");
  const [passwd = "", group = ""] = parts.slice(2 * directories.length);
  return { passwd, group, resolved, empty };
}

/** Copies what it has in a directory, if anything, into one of the host. */
export async function copyFromImage(
  image: ImageFiles,
  path: string,
  target: string,
): Promise<void> {
  await runScript(image, [COPY, path], [{ from: target, to: SEED }]);
}

async function runScript(
  { processes, layers, signal }: ImageFiles,
  command: readonly string[],
  mounts: Isolation["mounts"] = [],
): Promise<string> {
  const tools = ["cp", "head", "realpath"] as const;
  const image = { layers, user: { uid: 1, gid: 1 }, env: {}, cwd: "/", tools };
  // With a `cwd`, neither `release` nor `home` is mounted.
  const isolation = {
    release: layers.directory,
    home: layers.directory,
    volumes: [],
    mounts,
    image,
  };
  const decoder = new TextDecoder();
  let printed = "";
  let said = "";
  const code = await runTool(processes, { command, isolation, stopTimeoutMs: 0 }, signal, {
    output(bytes) {
      printed = (printed + decoder.decode(bytes, { stream: true })).slice(
        0,
        3 * ACCOUNT_FILE_BYTES,
      );
    },
    errors(bytes) {
      said = (said + new TextDecoder().decode(bytes)).slice(0, OUTPUT_LINE_CHARACTERS);
    },
  });
  if (code === 0) return printed;
  throw new Error(
    `in its image: ${said.trim().toWellFormed() || `a tool exited with status ${code}`}`,
  );
}
