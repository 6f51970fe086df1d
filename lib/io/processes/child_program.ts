import type { ChildProgram } from "../../core/mod.ts";
import { cannotRun, mayStart, notPermitted } from "./may_run.ts";
import { withoutSecrets } from "./environment.ts";
import { endGroup } from "./group_exit.ts";
import { groupSignals, mayRun } from "./process_group.ts";

/**
 * What a terminal sends to all programs on it: passed on, it would come twice, which means "at
 * once" to many.
 */
const KEYS: ReadonlySet<string> = new Set(["SIGINT", "SIGQUIT"]);

/**
 * Starts a program. No way in which we end leaves it alive, as far as our permissions reach: it
 * ends with us when we exit or an error goes uncaught, and a guard ends it when we are killed.
 *
 * @param environment what it finds there beside our own.
 * @throws {ClusterError} `NOT_PERMITTED` when it may not be started.
 * @throws {CannotRun} when it cannot be.
 */
export function startChildProgram(
  command: readonly string[],
  environment: Readonly<Record<string, string>>,
): ChildProgram {
  const [program = "", ...args] = command;
  if (!mayStart(program, { env: environment })) throw notPermitted(program);
  const isOnTerminal = Deno.stdin.isTerminal();
  // A session of its own would take the terminal away from it.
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

/** Calls back when this process is about to end otherwise than by a signal. */
function mindOurEnd(callback: () => void): () => void {
  const events = ["unload", "error", "unhandledrejection"];
  for (const event of events) globalThis.addEventListener(event, callback);
  return () => {
    for (const event of events) globalThis.removeEventListener(event, callback);
  };
}

/**
 * Reads whom to watch, then "done" or the end of the input: the end alone means that we are gone.
 * It ends with its input, so nothing else has to end it; SIGCONT looks whether anybody is left.
 */
const SCRIPT = `trap '' HUP INT QUIT TERM USR1 USR2 ALRM
read -r target || exit 0
read -r _ && exit 0
kill -s TERM -- "$target"
i=0
while [ "$i" -lt 50 ] && kill -s CONT -- "$target"; do sleep 0.1 || sleep 1; i=$((i + 1)); done
kill -s KILL -- "$target"
`;

/**
 * A process that ends a program when we are killed in a way that nobody hears: SIGKILL, or a crash.
 */
interface ProgramGuard {
  /** Names the program: its process id, or that of its group with a minus. */
  watch(target: number): void;
  /** Nothing is to be ended any more; resolves when the guard is gone. */
  dismiss(): Promise<void>;
}

/**
 * Starts a guard where the permissions let us: `--allow-run` for any program, or with `sh` on its
 * list.
 *
 * @returns `undefined` where there is none.
 */
export function startGuard(): ProgramGuard | undefined {
  if (Deno.build.os === "windows" || !mayRun("sh")) return undefined;
  let shell: Deno.ChildProcess;
  try {
    // In a session of its own: what ends our whole group must not end the guard.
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
  // A guard that is gone does not count; the program is looked after as if there had never been
  // one.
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
