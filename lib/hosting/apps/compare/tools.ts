/** The tools that touch the files. Deno itself cannot name a file that is not UTF-8. */
import { Buffer } from "node:buffer";
import { ClusterError } from "../../../base/core/mod.ts";
import { runTool, type ToolSetting, type ToolStreams } from "../volumes/mod.ts";
import { ROUND_ERROR_CHARACTERS } from "../limits.ts";
import { type Entry, SIGNS } from "./differences.ts";

const LIST = `find . -regextype posix-extended -regex "$0" -printf 'sign 0 0 %p\\0' &&
find . -mindepth 1 -printf '%y %s %T@ %p\\0' | sort -z -t / -k 2`;

/** The commands that read a copy. The programs delete files while the live one is listed. */
export const READERS = {
  "list": ["bash", "-o", "pipefail", "-c", LIST, SIGNS],
  "list-live": ["bash", "-c", LIST.replace("&&", ";"), SIGNS],
  "pack": ["tar", "-cSf-", "--format=pax", "--numeric-owner", "--no-recursion", "--null", "-T-"],
} as const;

/**
 * Renames all that the directory $0 has and `data` lacks into `data`, and fails if a file is left.
 * The kernel refuses each rename that would replace something. The working directory is checked
 * after `cd`, so no symbolic link is followed, even one that a program makes meanwhile. The exit
 * status of `mv -n` differs between versions.
 */
export const PUBLISH = `shopt -s dotglob nullglob
home=$(pwd -P)
merge() (
  cd -P "$home/data$1" && [ "$PWD" = "$home/data$1" ] || exit
  find "$home/$0$1" -mindepth 1 -maxdepth 1 -exec mv -n -t . {} +
  for path in "$home/$0$1"/*; do
    if [ -d "$path" ] && [ ! -L "$path" ]; then merge "$1/\${path##*/}"; fi
  done
)
merge ""
[ -z "$(find "$0" ! -type d -print -quit)" ]`;

/** Lets one user's tools read and rename its files whatever their modes, if the host allows that. */
const IGNORING_MODES = `own="unshare --map-current-user --keep-caps"
$own true 2>/dev/null || own=
exec $own "$@"`;

/** Parses a listing. */
export async function* entriesIn(chunks: AsyncIterable<unknown>): AsyncGenerator<Entry, void> {
  let rest = "";
  for await (const chunk of chunks) {
    const records = (rest + Buffer.from(chunk as string, "base64").toString("latin1")).split("\0");
    rest = records.pop() as string;
    for (const record of records) {
      const [kind = "", bytes, time = ""] = record.split(" ", 3);
      yield { kind, bytes: Number(bytes), time, path: record.slice(record.indexOf("./")) };
    }
  }
}

/** Runs a tool, under the lease of `fence` if that is given. It throws `failure` with the cause. */
export async function run(
  { processes, isIsolated, hasImageUsers, directory: cwd, signal }: ToolSetting,
  words: readonly string[],
  failure: string,
  { fence, ...streams }: ToolStreams & { readonly fence?: string | undefined } = {},
): Promise<void> {
  if (hasImageUsers) await processes.enableImages?.("users");
  const env = { PATH: "/usr/bin:/bin", LC_ALL: "C", TAR_OPTIONS: "" };
  const sandbox = { release: cwd, home: cwd, volumes: [], hidesRoot: true, hasImageUsers };
  const isolation = isIsolated ? { ...sandbox, ...fence && { fence } } : undefined;
  const command = isIsolated && !hasImageUsers
    ? ["sh", "-c", IGNORING_MODES, "sh", ...words]
    : words;
  let said = "";
  const code = await runTool(processes, { command, cwd, env, isolation }, signal, {
    ...streams,
    errors: (bytes) => said = (said + Buffer.from(bytes)).slice(0, ROUND_ERROR_CHARACTERS),
  });
  if (code !== 0) {
    throw new ClusterError("FAILED", said ? `${failure}: ${said.split("\n")[0]}` : failure);
  }
}
