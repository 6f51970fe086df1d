/**
 * Runs the two ends of rsync in sandboxes, and connects them through a channel. It finds what
 * differs where the holder's feed of changes cannot tell: after a restart, and as a check.
 */
import type { Channel } from "./channel.ts";
import { ROUND_STALL_MS } from "./limits.ts";
import { failure, type Outcome, type Ownership, type Sandbox, startScript } from "./shell.ts";

/** The exit status when files vanished before rsync could open them, and nothing else failed. */
export const VANISHED = 24;

/**
 * Runs rsync in the directory $1. In place of ssh, a script prints the server's arguments on one
 * line, and then relays our standard input and output. rsync's own output joins its errors.
 */
export const CLIENT = `cd "$1" && shift || exit
relay='shift; shift; echo "$*" >&4; exec 5<&0; cat <&5 >&4 & exec cat <&3'
exec rsync --rsh="sh -c '$relay' sh" --blocking-io --timeout=${ROUND_STALL_MS / 1_000} "$@" \\
  3<&0 4>&1 >&2`;
const SERVER = "set -f; read -r arguments && exec rsync $arguments";
/** A line about a path that differs: a mark of ours, 11 letters that say how, and the path. */
const DIFFERENCE = /^=.{11} (.*?)\/?$/s;

/** Covers all that a round keeps besides contents. Owners are the same in every user pool. */
export function attributeFlags({ hasImageUsers }: Ownership): string[] {
  const owners = hasImageUsers ? ["--owner", "--group", "--numeric-ids"] : [];
  const types = ["--links", "--hard-links", "--specials"];
  return [...types, "--perms", "--times", "--modify-window=-1", ...owners];
}

/** The start of a command that copies between two directories of one sandbox. */
export function localCopy(ownership: Ownership): string {
  return `rsync ${attributeFlags(ownership).join(" ")}`;
}

/** One volume to compare with its copy. */
export interface Comparison {
  readonly name: string;
  /** Where the sandbox has it. */
  readonly from: string;
  /** Whether to read all files. Otherwise those with equal sizes and times count as equal. */
  readonly readsContents: boolean;
  /** Takes the next few paths that differ. */
  take(paths: string[]): void;
}

/** Compares a volume in a dry run. The other end of the channel must call `runServer`. */
export async function compare(
  sandbox: Sandbox,
  channel: Channel,
  { name, from, readsContents, take }: Comparison,
): Promise<void> {
  let unfinished = "";
  const sift = (text: string): string => {
    const lines = (unfinished + text).split("\n");
    unfinished = lines.pop() as string;
    const paths = lines.flatMap((line) => DIFFERENCE.exec(line)?.[1] ?? []).map(unescapePath);
    if (paths.length > 0) take(paths.map((path) => path === "." ? name : `${name}/${path}`));
    return lines.filter((line) => line.startsWith("rsync")).map((line) => `${line}\n`).join("");
  };
  const flags = ["--dry-run", "--recursive", "--delete", "--ignore-errors", "--out-format==%i %n"];
  flags.push(...attributeFlags(sandbox), ...readsContents ? ["--checksum"] : []);
  const outcomes = await relay(sandbox, channel, [CLIENT, from, ...flags, ".", `standby:${name}`], {
    sift,
  });
  const failed = outcomes.find(({ status }) => status !== 0 && status !== VANISHED);
  if (failed) throw failure("compare the files", failed);
}

/** Runs the standby's end in the sandbox's directory. Returns the outcomes of both ends. */
export function runServer(sandbox: Sandbox, channel: Channel): Promise<[Outcome, Outcome]> {
  return relay(sandbox, channel, [SERVER]);
}

/** Runs one end, after giving it some `input`. Returns its outcome and that of the other end. */
export async function relay(
  sandbox: Sandbox,
  channel: Channel,
  command: readonly [string, ...string[]],
  { input, sift }: { input?: Uint8Array; sift?: (text: string) => string } = {},
): Promise<[Outcome, Outcome]> {
  const output = (bytes: Uint8Array) => channel.sendData(bytes);
  await using script = await startScript(sandbox, command, output, sift);
  if (input) await script.write(input);
  const report = async () => {
    const outcome = await script.ended;
    await channel.send(outcome);
    return outcome;
  };
  return await Promise.all([report(), channel.receive<Outcome>(script.write).finally(script.end)]);
}

/** rsync prints a byte that is not printable ASCII as `\#` and three octal digits. */
function unescapePath(path: string): string {
  return path.replace(/\\#([0-7]{3})/g, (_, octal) => String.fromCharCode(parseInt(octal, 8)));
}
