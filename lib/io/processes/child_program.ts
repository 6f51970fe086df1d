import type { ChildProgram } from "../../core/mod.ts";
import { cannotRun, mayStart, notPermitted } from "./may_run.ts";
import { withoutSecrets } from "./environment.ts";
import { endGroup } from "./group_exit.ts";
import { groupSignals, mayRun } from "./process_group.ts";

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
  const guard = startGuard();
  let child: Deno.ChildProcess;
  try {
    child = new Deno.Command(program, {
      args,
      env: { ...withoutSecrets, ...environment },
      stdin: "inherit",
      stdout: "inherit",
      stderr: "inherit",
      detached: group !== undefined,
    }).spawn();
  } catch (error) {
    void guard?.dismiss();
    throw cannotRun(program, error);
  }
  const { pid } = child;
  guard?.watch(group === undefined ? pid : -pid);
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

/** Calls back when this process is about to end, other than by a signal. */
function mindOurEnd(callback: () => void): () => void {
  const events = ["unload", "error", "unhandledrejection"];
  for (const event of events) globalThis.addEventListener(event, callback);
  return () => {
    for (const event of events) globalThis.removeEventListener(event, callback);
  };
}

/**
 * The guard reads its target, then "done". End of input without "done" means that we died. SIGCONT
 * tests whether the target still exists.
 */
const SCRIPT = `trap '' HUP INT QUIT TERM USR1 USR2 ALRM
read -r target || exit 0
read -r _ && exit 0
kill -s TERM -- "$target"
i=0
while [ "$i" -lt 50 ] && kill -s CONT -- "$target"; do sleep 0.1 || sleep 1; i=$((i + 1)); done
kill -s KILL -- "$target"
`;

/** A process that ends a program if we die without cleanup, by SIGKILL or a crash. */
interface ProgramGuard {
  /** Sets the target: a process id, or a negated group id. */
  watch(target: number): void;
  /** Stops the guard, and resolves when it has exited. */
  dismiss(): Promise<void>;
}

/** Starts a guard. Returns `undefined` on Windows, or without permission to run `sh`. */
export function startGuard(): ProgramGuard | undefined {
  if (Deno.build.os === "windows" || !mayRun("sh")) return undefined;
  let shell: Deno.ChildProcess;
  try {
    // A new session, so that a signal to our group does not end the guard.
    shell = new Deno.Command("sh", {
      args: ["-c", SCRIPT],
      env: withoutSecrets,
      stdin: "piped",
      stdout: "null",
      stderr: "null",
      detached: true,
    }).spawn();
  } catch {
    return undefined;
  }
  const writer = shell.stdin.getWriter();
  const encoder = new TextEncoder();
  // If the guard has died, carry on without it.
  const tell = (line: string) => writer.write(encoder.encode(line)).catch(() => {});
  return {
    watch: (target) => void tell(`${target}\n`),
    async dismiss() {
      await tell("done\n");
      await writer.close().catch(() => {});
      await shell.status;
    },
  };
}
