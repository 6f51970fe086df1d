import { onAbort, PROGRAM_GRACE_MS, type Timer } from "../../core/mod.ts";
import type { ChildPrograms, CommandContext } from "../context.ts";
import { sanitize } from "../terminal/mod.ts";
import type { ShutdownSignal } from "./shutdown_signal.ts";

/** What the help of the commands that run a program says of it. */
export const PROGRAM_DETAILS =
  "Every signal is passed on to CMD and to what it started; after one that comes before CMD runs, CMD is " +
  "not started. From the source tree this needs --allow-run=CMD; with that alone signals reach CMD, but not " +
  "what it started: that takes --allow-run=CMD,kill, or --allow-run. What CMD started ends with it (SIGTERM, " +
  "after 5 s SIGKILL). On a terminal CMD stays in muster's process group, so that it can read input, " +
  "and the terminal's own signals reach all. SIGKILL of muster cannot be passed on: with --allow-run, or " +
  "--allow-run=CMD,sh, a guard then ends CMD; without, CMD lives on.\n" +
  "The exit code is 127 when there is no CMD, 126 when it cannot be executed, and 128 + N when signal N " +
  "ended it.";

/** What a command needs to run a program. */
export type SupervisingContext = CommandContext & ChildPrograms;

/**
 * Makes sure that a program may and can be run, before anything is waited for, and says once what
 * signals will not reach.
 *
 * @param isQuiet whether only errors are printed: a program reads them.
 * @returns what to run it in.
 * @throws {ClusterError} `NOT_PERMITTED` naming the permission, or that it cannot be run.
 */
export async function checkProgram(
  context: CommandContext,
  program: string,
  isQuiet: boolean,
): Promise<SupervisingContext> {
  const programs = await context.childPrograms();
  const limits = programs.checkMayRun(program);
  if (limits !== undefined && !isQuiet) context.output.err(`muster: ${sanitize(limits)}`);
  return { ...context, ...programs };
}

/**
 * Runs a program to its end, and passes on every signal that we are sent.
 *
 * @param heard what has listened for signals so far, and has heard none.
 * @param over when aborted, the program is asked to end (SIGTERM), and killed when it has not in 5
 * s.
 * @returns its exit code.
 */
export async function supervise(
  context: SupervisingContext,
  command: readonly string[],
  environment: Readonly<Record<string, string>>,
  heard: Pick<ShutdownSignal, "passTo">,
  over: AbortSignal,
): Promise<number> {
  const program = context.startProgram(command, environment);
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
