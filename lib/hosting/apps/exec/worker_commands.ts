/** `muster exec --worker`: chooses the worker that a command runs in, and the command's user. */
import {
  ClusterError,
  type CommandOutput,
  type ImageUser,
  messageOf,
  onAbort,
  type RunningCommand,
} from "../../../base/core/mod.ts";
import type { Invocation, RunningWorker } from "../../workers/mod.ts";
import { resolveUser } from "../agent/mod.ts";
import { type Application, isSupervised, programsOf } from "../config/mod.ts";
import { ACCOUNT_FILE_BYTES } from "../limits.ts";
import type { ExecRequest } from "../protocol/mod.ts";

type StartInWorker = NonNullable<RunningWorker["startCommand"]>;

/** Prints `/etc/passwd` and `/etc/group`, each ended by NUL. */
const PRINT_ACCOUNTS = `for file in /etc/passwd /etc/group; do
  [ ! -f $file ] || while IFS= read -r row || [ -n "$row" ]; do printf '%s\\n' "$row"; done <$file
  printf '\\0'
done`;

/** The program that `--worker` means without `--program`: the only one that has workers. */
export function onlyProgramOf(application: Application): string {
  const names = programsOf(application).filter(isSupervised)
    .flatMap(({ plan }) => plan.static ? [] : plan.name);
  if (names.length === 1) return String(names[0]);
  const reason = names.length === 0
    ? "has no workers: leave out --worker"
    : `has several programs: choose ${names.join(" or ")} with --program`;
  throw new ClusterError("BAD_REQUEST", `${application.name} ${reason}`);
}

/**
 * The worker with that number, or else the first that is ready, or else the first that runs.
 *
 * @param place names the program and the member, for errors.
 */
export function chooseWorker(
  workers: readonly RunningWorker[],
  { number, user }: NonNullable<ExecRequest["worker"]>,
  place: string,
): RunningWorker & { startCommand: StartInWorker } {
  const candidates = workers.filter(({ worker }) => worker === (number ?? worker));
  const chosen = candidates.find(({ state }) => state === "ready") ?? candidates[0];
  if (chosen === undefined) {
    const reason = `No worker${number === undefined ? "" : ` ${number}`} of ${place} is running`;
    throw new ClusterError("UNAVAILABLE", `${reason}: see muster ps`, { retryable: false });
  }
  const { startCommand } = chosen;
  if (startCommand === undefined) {
    throw new ClusterError(
      "NOT_SUPPORTED",
      `--worker needs an "image" or a "runtime", and ${place} has neither. Without --worker, ` +
        "a command with --program has the same release, volumes, variables and network",
    );
  }
  if (user !== undefined && !chosen.hasImageUsers) {
    const reason = `--user needs "users": "image": ${place} has one user, who owns every file`;
    throw new ClusterError("NOT_SUPPORTED", reason);
  }
  return { ...chosen, startCommand };
}

/** Starts a command in a worker, as the user that the request names, if any. */
export async function startInWorker(
  start: StartInWorker,
  { worker, window }: ExecRequest,
  invocation: Invocation,
  output: CommandOutput,
  signal: AbortSignal,
): Promise<RunningCommand> {
  if (worker?.user === undefined) return await start(invocation, output, { window });
  const { user, home } = await findUser(start, worker.user, signal);
  const env = { ...invocation.env, HOME: home };
  return await start({ ...invocation, env }, output, { window, user });
}

/** Looks in the worker's own files, since an entrypoint may have added a user or changed its id. */
async function findUser(
  start: StartInWorker,
  wanted: string,
  signal: AbortSignal,
): Promise<{ user: ImageUser; home: string }> {
  const decoder = new TextDecoder();
  let text = "";
  const collect = (stream: "out" | "err", bytes: Uint8Array) => {
    if (stream === "out") text += decoder.decode(bytes, { stream: true });
    return text.length > 2 * ACCOUNT_FILE_BYTES ? Promise.reject() : Promise.resolve();
  };
  const script = { command: [PRINT_ACCOUNTS], stopTimeoutMs: 0 };
  const reader = await start(script, { bytes: collect }, { isScript: true });
  const stopListening = onAbort(signal, () => reader.stop());
  if (signal.aborted) reader.stop();
  const { code } = await reader.ended.finally(stopListening);
  signal.throwIfAborted();
  if (code !== 0) throw new ClusterError("UNAVAILABLE", "Cannot read the worker's /etc/passwd");
  const [passwd = "", group = ""] = text.split("\0");
  try {
    return resolveUser({ user: "", passwd, group }, wanted);
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", `Invalid --user: ${messageOf(cause)}`, { cause });
  }
}
