/**
 * Runs the two ends of rsync in sandboxes, and connects them through the channel of a round (one
 * transfer of the volumes to their standby).
 */
import type { Channel } from "./channel.ts";
import { ROUND_STALL_MS } from "./limits.ts";
import {
  encodeRecords,
  type Outcome,
  type Ownership,
  type Sandbox,
  type Shell,
  sizeOf,
  startScript,
} from "./shell.ts";

/**
 * Replaces each file with a new one, whatever its size and time, and sends only the blocks that
 * differ. It never writes in place, because the file may be a hard link to one in the standby's
 * last complete round.
 */
export function replaceFlags({ hasImageUsers }: Ownership): string[] {
  return [
    "--ignore-times",
    "--links",
    "--hard-links",
    "--specials",
    "--perms",
    "--times",
    "--modify-window=-1",
    ...hasImageUsers ? ["--owner", "--group", "--numeric-ids"] : [],
  ];
}

/**
 * Leaves the files with equal contents alone, and sets no attributes. A file that differs gets the
 * current time as its mtime, so the next listing of the standby's files shows that it has changed.
 */
export const COMPARE: readonly string[] = ["--checksum", "--sparse"];
/** The exit status when files vanished before rsync could open them, and nothing else failed. */
export const VANISHED = 24;

/**
 * Reads $2 bytes of paths, and sends them from the directory $1. In place of ssh, a script prints
 * the server's arguments on one line, and then relays our standard input and output.
 */
const CLIENT = `cd "$1" && head -c "$2" >/tmp/paths || exit
shift 2
echo 'shift 2; echo "$*" >&4; exec 5<&0; cat <&5 >&4 & exec cat <&3' >/tmp/relay
exec rsync --rsh='sh /tmp/relay' --blocking-io --timeout=${ROUND_STALL_MS / 1_000} \\
  --from0 --files-from=/tmp/paths "$@" . standby:. 3<&0 4>&1 >/dev/null`;
const SERVER = "set -f; read -r arguments && exec rsync $arguments";

/** Whether rsync's first error is from one of its two processes on the standby. */
export function isReceiverError(errors: string): boolean {
  return /^\s*rsync: \[(receiver|generator)\]/.test(errors);
}

/** Throws unless rsync is installed. */
export async function checkRsync(shell: Shell, side: "holder" | "standby"): Promise<void> {
  const { status } = await shell.attempt("command -v rsync");
  if (status === 0) return;
  throw new Error(
    `rsync is not installed on the ${side}: run muster machine upgrade, or apt install rsync there`,
  );
}

/** Sends paths below the directory `from`. Returns the outcomes of this end and the other. */
export function runClient(
  sandbox: Sandbox,
  channel: Channel,
  { from, paths, flags }: { from: string; paths: Iterable<string>; flags: readonly string[] },
): Promise<[Outcome, Outcome]> {
  const input = encodeRecords(paths);
  return relay(sandbox, channel, [CLIENT, from, String(sizeOf(input)), ...flags], input);
}

/** Receives files into the sandbox's directory. Returns the outcomes of both ends. */
export function runServer(sandbox: Sandbox, channel: Channel): Promise<[Outcome, Outcome]> {
  return relay(sandbox, channel, [SERVER], []);
}

async function relay(
  sandbox: Sandbox,
  channel: Channel,
  command: readonly [string, ...string[]],
  input: readonly Uint8Array[],
): Promise<[Outcome, Outcome]> {
  await using script = await startScript(sandbox, command, (bytes) => channel.sendData([bytes]));
  for (const bytes of input) await script.write(bytes);
  const report = async () => {
    const outcome = await script.ended;
    await channel.send(outcome);
    return outcome;
  };
  return await Promise.all([report(), channel.receive<Outcome>(script.write).finally(script.end)]);
}
