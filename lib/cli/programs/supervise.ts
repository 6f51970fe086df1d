import { onAbort, PROGRAM_GRACE_MS, splitAssignments, type Timer } from "../../base/core/mod.ts";
import type { ChildPrograms, CommandContext } from "../context.ts";
import { sanitize } from "../terminal/mod.ts";
import type { ShutdownSignal } from "./shutdown_signal.ts";

/** The help text shared by commands that run a child program. */
export const PROGRAM_DETAILS =
  "Signals are forwarded to CMD and its children; a signal before CMD starts cancels it. When " +
  "run from source, this needs --allow-run=CMD, or --allow-run=CMD,kill to reach the " +
  "children. When CMD exits, its children get SIGTERM, then SIGKILL after 5 s. On a terminal, " +
  "CMD stays in muster's process group, so it can read input and gets the terminal's signals. " +
  "If muster itself gets SIGKILL, a watchdog stops CMD, given --allow-run or " +
  "--allow-run=CMD,sh; otherwise CMD keeps running.\n" +
  "The exit code is 127 if CMD is not found, 126 if it is not executable, and 128 + N if " +
  "signal N killed it.";

/** What a command needs to run a program. */
export type SupervisingContext = CommandContext & ChildPrograms;

/**
 * Checks that a program can be run, before the command waits for anything. Unless `isQuiet`, it
 * warns if signals will not reach the program's children.
 *
 * @throws `NOT_PERMITTED` naming the permission, or `CannotRun`.
 */
export async function checkProgram(
  context: CommandContext,
  words: readonly string[],
  isQuiet: boolean,
): Promise<SupervisingContext> {
  const programs = await context.childPrograms();
  const { command: [program = ""], env } = splitAssignments(words);
  const limits = programs.checkMayRun(program, undefined, undefined, env);
  if (limits !== undefined && !isQuiet) context.output.err(`muster: ${sanitize(limits)}`);
  return { ...context, ...programs };
}

/**
 * Runs a program, forwarding signals to it, and returns its exit code.
 *
 * @param heard the active signal listener, which must not have fired yet.
 * @param over on abort, the program gets SIGTERM, then SIGKILL after 5 s.
 */
export async function supervise(
  context: SupervisingContext,
  words: readonly string[],
  environment: Readonly<Record<string, string>>,
  heard: Pick<ShutdownSignal, "passTo">,
  over: AbortSignal,
): Promise<number> {
  const { command, env } = splitAssignments(words);
  const program = context.startProgram(command, { ...environment, ...env });
  const stopPassing = heard.passTo(program);
  let killing: Timer | undefined;
  const end = () => {
    program.signal("SIGTERM");
    killing = context.ports().clock.setTimer(PROGRAM_GRACE_MS, () => program.signal("SIGKILL"));
  };
  const stopListening = onAbort(over, end);
  if (over.aborted) end();
  try {
    return await new Promise((resolve) => program.onEnd(resolve));
  } finally {
    stopPassing();
    stopListening();
    killing?.cancel();
  }
}
