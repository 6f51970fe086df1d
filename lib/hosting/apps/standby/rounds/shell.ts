/**
 * Runs tools in a sandbox. Paths and output are *byte strings*, with one character for each byte,
 * because a file's name need not be UTF-8.
 */
import { Buffer } from "node:buffer";
import {
  type Isolation,
  onAbort,
  type ProcessPriority,
  type RunningCommand,
} from "../../../../base/core/mod.ts";
import { ROUND_STALL_MS, TOOL_ERROR_BYTES } from "./limits.ts";
import type { RoundDependencies } from "./round.ts";

/**
 * Whether tools run as root in a user namespace over the user pool (the host's range of subordinate
 * user IDs). They then also list and copy owners and groups.
 */
export type Ownership = Pick<Isolation, "hasImageUsers">;

/** A sandbox, which can write only `directory`. */
export interface Sandbox extends RoundDependencies, Ownership {
  readonly mounts?: Isolation["mounts"];
  readonly priority?: ProcessPriority;
  readonly env?: Readonly<Record<string, string>>;
  /** Stops its tools. */
  readonly signal: AbortSignal;
}

/** How a tool ended, and the start of its standard error. */
export type Outcome = { readonly status: number; readonly errors: string };

/** A running script. Disposing of it stops it, and waits until it is gone. */
export interface Script extends Pick<RunningCommand, "end">, AsyncDisposable {
  readonly ended: Promise<Outcome>;
  /** Writes to its input. If it has exited, the bytes are dropped, and `ended` tells why. */
  write(bytes: Uint8Array): Promise<void>;
}

/**
 * Runs its arguments in a further user namespace, where the host allows one. Its capabilities let
 * tools read files with mode 000 and write in read-only directories, if the node's user owns them.
 * Tools with the user pool skip this: as root they can do that already, and would lose the other
 * ids.
 */
const IGNORING_MODES = `own="unshare --map-current-user --keep-caps"
$own true 2>/dev/null || own=
exec $own "$@"`;

/**
 * Starts a shell script, which is followed by its arguments.
 *
 * @param sift takes its standard error, and returns what of that belongs to the outcome.
 */
export async function startScript(
  sandbox: Sandbox,
  [script, ...args]: readonly [string, ...string[]],
  output: (bytes: Uint8Array) => Promise<void> | void,
  sift: (text: string) => string = (text) => text,
): Promise<Script> {
  const { processes, directory, env, hasImageUsers, signal } = sandbox;
  const { mounts = [], priority = "program", isIsolated = true } = sandbox;
  signal.throwIfAborted();
  if (hasImageUsers) await processes.enableImages?.("users");
  let errors = "";
  const wrapper = hasImageUsers ? [] : ["sh", "-c", IGNORING_MODES, "sh"];
  const isolation = { release: directory, home: directory, volumes: [], mounts, hidesRoot: true };
  const process = await processes.startCommand({
    command: [...wrapper, "sh", "-c", script, "sh", ...args],
    cwd: directory,
    env: { ...env, PATH: "/usr/local/bin:/usr/bin:/bin", LC_ALL: "C" },
    priority,
    isolation: isIsolated ? { ...isolation, hasImageUsers, isOffline: true } : undefined,
  }, {
    async bytes(stream, bytes) {
      if (stream === "out") return await output(bytes);
      errors = (errors + sift(new TextDecoder().decode(bytes))).slice(0, TOOL_ERROR_BYTES);
    },
  });
  const stop = () => {
    process.end();
    process.stop();
  };
  const stopListening = onAbort(signal, stop);
  if (signal.aborted) stop();
  return {
    ended: process.ended.then(({ code }) => ({ status: code, errors })),
    write: (bytes) => process.write(bytes).catch(() => {}),
    end: () => process.end(),
    async [Symbol.asyncDispose]() {
      stopListening();
      stop();
      await process.ended;
    },
  };
}

/** The input and output of a command. */
interface CommandStreams {
  readonly input?: Uint8Array;
  /** Takes the next few of the NUL-terminated records that it prints. */
  readonly output?: (records: string[]) => Promise<void> | void;
}

/** Runs a shell command to its end. */
export async function attempt(
  sandbox: Sandbox,
  command: string,
  { input, output }: CommandStreams = {},
): Promise<Outcome> {
  const { promise, resolve, reject } = Promise.withResolvers<Outcome>();
  const split = recordSplitter();
  const take = (bytes: Uint8Array) => Promise.try(() => output?.(split(bytes))).catch(reject);
  await using script = await startScript(sandbox, [command], take);
  const hang = () => reject(new Error("a tool hangs: check the disk"));
  const stall = sandbox.ports.clock.setTimer(ROUND_STALL_MS, hang);
  script.ended.then(resolve, reject);
  if (input) void script.write(input).then(script.end);
  const outcome = await promise.finally(() => stall.cancel());
  sandbox.signal.throwIfAborted();
  return outcome;
}

/** Like `attempt`, but throws "cannot PURPOSE" unless the command succeeds. */
export async function run(
  sandbox: Sandbox,
  purpose: string,
  command: string,
  streams?: CommandStreams,
): Promise<void> {
  const outcome = await attempt(sandbox, command, streams);
  if (outcome.status !== 0) throw failure(purpose, outcome);
}

/** The error for a tool that has failed. */
export function failure(purpose: string, { status, errors }: Outcome): Error {
  const reason = errors.trim().split("\n")[0] || `exit status ${status}`;
  return withRemedy(`cannot ${purpose}: ${reason}`);
}

/** An error with the remedy for a file that tools cannot read, if that is its cause. */
export function withRemedy(message: string): Error {
  const isDenied = message.includes("Permission denied");
  return new Error(
    message + (isDenied ? ": make the node's user its owner, and give it access" : ""),
  );
}

/** Returns a function that splits a stream into NUL-terminated records, and skips empty ones. */
export function recordSplitter(): (bytes: Uint8Array) => string[] {
  let unfinished = "";
  return (bytes) => {
    const records = (unfinished + Buffer.from(bytes).toString("latin1")).split("\0");
    unfinished = records.pop() as string;
    return records.filter((record) => record !== "");
  };
}

/** The reverse of {@linkcode recordSplitter}. */
export function encodeRecords(records: Iterable<string>): Uint8Array {
  return Buffer.from([...records, ""].join("\0"), "latin1");
}
