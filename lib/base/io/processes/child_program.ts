import { type ChildProgram, PROGRAM_GRACE_MS } from "../../core/mod.ts";
import { cannotRun, mayStart, notPermitted } from "./may_run.ts";
import { withoutSecrets } from "./environment.ts";
import { endGroup } from "./group_exit.ts";
import { Guard, ifShellRuns } from "./guard.ts";
import { groupSignals } from "./process_group.ts";
import { windowsScriptNote } from "./windows_scripts.ts";

/**
 * Signals that a terminal already sends to the child. Many programs treat a second one as "exit at
 * once", so they are not forwarded.
 */
const KEYS: ReadonlySet<string> = new Set(["SIGINT", "SIGQUIT"]);

/**
 * Starts a program that does not outlive this process, as far as permissions allow. It is killed on
 * exit or an uncaught error, and a guard process ends it if we are killed.
 *
 * @param environment variables added to our own.
 * @throws {ClusterError} `NOT_PERMITTED` without the permission.
 * @throws {CannotRun} if it cannot be started.
 */
export function startChildProgram(
  command: readonly string[],
  environment: Readonly<Record<string, string>>,
): ChildProgram {
  const [program = "", ...args] = command;
  if (!mayStart(program, { env: environment })) throw notPermitted(program);
  const isOnTerminal = Deno.stdin.isTerminal();
  // A new session would detach it from the terminal.
  const group = isOnTerminal ? undefined : groupSignals();
  let guard: Guard | undefined, child: Deno.ChildProcess;
  try {
    // A gate would need its input. Instead, a mark identifies it until the guard has its id.
    const mark = { MUSTER_GUARD_ID: crypto.randomUUID() };
    guard = ifShellRuns(() =>
      new Guard({ signal: "SIGTERM", stopTimeoutMs: PROGRAM_GRACE_MS, mark })
    );
    child = new Deno.Command(program, {
      args,
      env: { ...withoutSecrets, ...environment, ...guard && mark },
      stdin: "inherit",
      stdout: "inherit",
      stderr: "inherit",
      detached: group !== undefined,
    }).spawn();
  } catch (error) {
    void guard?.dismiss();
    warnOfWindowsScript(command, 1);
    throw cannotRun(program, error);
  }
  const { pid } = child;
  void guard?.watch(group === undefined ? pid : -pid);
  void guard?.forgetMark();
  let wasAsked = false;
  const send = (signal: Deno.Signal) => {
    wasAsked ||= signal === "SIGTERM";
    if (group !== undefined) return void group.send(pid, signal);
    try {
      child.kill(signal);
    } catch {
      // It has ended already.
    }
  };
  const stopMinding = mindOurEnd(() => send("SIGKILL"));
  const end = async () => {
    const { code } = await child.status;
    if (group !== undefined) await endGroup(group, pid, wasAsked);
    stopMinding();
    await guard?.dismiss();
    warnOfWindowsScript(command, code);
    return code;
  };
  const ended = end();
  return {
    onEnd: (callback) => void ended.then(callback),
    signal(signal) {
      if (!isOnTerminal || !KEYS.has(signal)) send(signal as Deno.Signal);
    },
  };
}

/** Writes to the standard error that the program shares with this process. */
function warnOfWindowsScript(command: readonly string[], code: number): void {
  const note = windowsScriptNote({ command }, code);
  if (note === undefined) return;
  try {
    Deno.stderr.writeSync(new TextEncoder().encode(`${note}\n`));
  } catch {
    // Its reader is gone.
  }
}

/** Calls back when this process is about to end, other than by a signal. */
function mindOurEnd(callback: () => void): () => void {
  const events = ["unload", "error", "unhandledrejection"];
  for (const event of events) globalThis.addEventListener(event, callback);
  return () => {
    for (const event of events) globalThis.removeEventListener(event, callback);
  };
}
