/** The shell tools of `muster volume compare`. Deno itself cannot name a file that is not UTF-8. */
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
 * Moves into `data` whatever the directory $0 has and `data` lacks. Files are linked and then
 * deleted, since the kernel never lets a link replace anything, while uutils' `mv -n` can. The
 * working directory is checked after `cd`, so no symbolic link is followed, even one that a program
 * makes meanwhile. The script fails if a name was taken or a file is left, and prints that name.
 */
export const PUBLISH = `shopt -s dotglob nullglob
home=$(pwd -P)
merge() (
  staged=$home/$0$1 status=0
  cd -P "$home/data$1" && [ "$PWD" = "$home/data$1" ] || exit 0
  find "$staged" -maxdepth 1 ! -type d -exec ln -P -t . {} + || status=1
  find "$staged" -maxdepth 1 ! -type d -delete
  find "$staged" -mindepth 1 -maxdepth 1 -type d -exec mv -n -t . {} +
  for path in "$staged"/*; do merge "$1/\${path##*/}" || status=1; done
  exit $status
)
merge "" && ! find "$0" ! -type d -printf '%P\\n' -quit | grep -a '' >&2`;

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
