/** `muster exec --worker`: chooses the worker that a command runs in, and the command's user. */
import {
  ClusterError,
  type CommandOutput,
  messageOf,
  onAbort,
  type RunningCommand,
  type TerminalWindow,
} from "../../../base/core/mod.ts";
import type { Invocation, RunningWorker } from "../../workers/mod.ts";
import { type Application, isSupervised, programsOf } from "../config/mod.ts";
import { ACCOUNT_FILE_BYTES } from "../limits.ts";
import type { ExecRequest } from "../protocol/mod.ts";
import type { WorkerSource } from "./source.ts";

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

/** The worker that a command runs in. */
export class ChosenWorker {
  /** Its number within its program. */
  readonly number: number;
  readonly #source: WorkerSource;
  readonly #start: NonNullable<RunningWorker["startCommand"]>;
  readonly #user: string | undefined;

  /**
   * Takes the worker with the wanted number, or else the first that is ready, or else the first
   * that runs. Throws if there is none, or it cannot run the command.
   *
   * @param program its `APP/NAME`.
   */
  constructor(
    source: WorkerSource,
    program: string,
    { number, user }: NonNullable<ExecRequest["worker"]>,
    member: string,
  ) {
    const candidates = source.of(program).filter(({ worker }) => worker === (number ?? worker));
    const chosen = candidates.find(({ state }) => state === "ready") ?? candidates[0];
    if (chosen === undefined) {
      const which = number === undefined ? "worker" : `worker ${number}`;
      const reason = `No ${which} of ${program} on ${member} is running: see muster ps`;
      throw new ClusterError("UNAVAILABLE", reason, { retryable: false });
    }
    if (chosen.startCommand === undefined) {
      throw new ClusterError(
        "NOT_SUPPORTED",
        `--worker needs an "image" or a "runtime", and ${program} has neither. Without --worker, ` +
          "a command with --program has the same release, volumes, variables and network",
      );
    }
    if (user !== undefined && !chosen.hasImageUsers) {
      const reason = `--user needs "users": "image": ${program} has one user, who owns every file`;
      throw new ClusterError("NOT_SUPPORTED", reason);
    }
    this.number = chosen.worker;
    this.#source = source;
    this.#start = chosen.startCommand;
    this.#user = user;
  }

  /** Starts the command, as the wanted user if there is one. */
  async start(
    invocation: Invocation,
    output: CommandOutput,
    window: TerminalWindow | undefined,
    signal: AbortSignal,
  ): Promise<RunningCommand> {
    if (this.#user === undefined) return await this.#start(invocation, output, { window });
    const { user, home } = this.#resolve(await this.#readAccounts(signal), this.#user);
    const env = { ...invocation.env, HOME: home };
    return await this.#start({ ...invocation, env }, output, { window, user });
  }

  #resolve(accounts: string, wanted: string): ReturnType<WorkerSource["resolveUser"]> {
    const [passwd = "", group = ""] = accounts.split("\0");
    try {
      return this.#source.resolveUser({ passwd, group }, wanted);
    } catch (cause) {
      throw new ClusterError("BAD_REQUEST", `Invalid --user: ${messageOf(cause)}`, { cause });
    }
  }

  /** Reads the worker's own files, since an entrypoint may have added a user or changed its id. */
  async #readAccounts(signal: AbortSignal): Promise<string> {
    const decoder = new TextDecoder();
    let text = "";
    const collect = (stream: "out" | "err", bytes: Uint8Array) => {
      if (stream === "out") text += decoder.decode(bytes, { stream: true });
      return text.length > 2 * ACCOUNT_FILE_BYTES ? Promise.reject() : Promise.resolve();
    };
    const script = { command: [PRINT_ACCOUNTS], stopTimeoutMs: 0 };
    const reader = await this.#start(script, { bytes: collect }, { isScript: true });
    const stopListening = onAbort(signal, () => reader.stop());
    if (signal.aborted) reader.stop();
    const { code } = await reader.ended.finally(stopListening);
    signal.throwIfAborted();
    if (code === 0) return text;
    throw new ClusterError("UNAVAILABLE", "Cannot read the worker's /etc/passwd");
  }
}
