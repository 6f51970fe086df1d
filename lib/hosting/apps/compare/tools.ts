/** The tools that touch the files. Deno itself cannot name a file that is not UTF-8. */
import { Buffer } from "node:buffer";
import { ClusterError, messageOf } from "../../../base/core/mod.ts";
import { runInDirectory, type ToolSetting, type ToolStreams } from "../volumes/mod.ts";
import { type Entry, SIGNS } from "./differences.ts";

const LIST = `find . -regextype posix-extended -regex "$0" -printf 'sign 0 0 %p\\0' &&
find . -mindepth 1 -printf '%y %s %T@ %p\\0' | sort -z -t / -k 2`;

/** The commands that read a copy. `list-live` ignores errors, since programs delete files. */
export const READERS = {
  "list": ["bash", "-o", "pipefail", "-c", LIST, SIGNS],
  "list-live": ["bash", "-c", LIST.replace("&&", ";"), SIGNS],
  "pack": ["tar", "-cSf-", "--format=pax", "--numeric-owner", "--no-recursion", "--null", "-T-"],
} as const;

/**
 * Renames into `data` whatever the directory $0 has and `data` lacks. The kernel refuses a rename
 * that would replace something. The working directory is checked after `cd`, so no symbolic link is
 * followed, even one that a program makes meanwhile. The exit status of `mv -n` differs between
 * versions, so the script fails if it finds a file left, and prints its name.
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
! find "$0" ! -type d -printf '%P\\n' -quit | grep -a '' >&2`;

/**
 * Lets one user's tools read and rename its files whatever their modes, if the host allows that.
 */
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

/** Runs a tool. If that fails, it throws `failure` with the cause. */
export async function run(
  setting: ToolSetting,
  words: readonly string[],
  failure: string,
  streams: ToolStreams = {},
): Promise<void> {
  const isOneUser = setting.isIsolated && !setting.hasImageUsers;
  const prefix = isOneUser ? ["sh", "-c", IGNORING_MODES, "sh"] : [];
  const command = [...prefix, "env", "LC_ALL=C", ...words];
  await runInDirectory(setting, command, { input: [], ...streams }).catch((cause) => {
    if (cause instanceof ClusterError) throw cause;
    throw new ClusterError("FAILED", `${failure}: ${messageOf(cause)}`, { cause });
  });
}
