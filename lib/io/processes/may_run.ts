import { CannotRun, ClusterError, messageOf, type ProgramStart } from "../../core/mod.ts";
import { environmentOf, pathFrom } from "./environment.ts";
import { scriptFault } from "./script_header.ts";
import { groupSignals, mayRun } from "./process_group.ts";

/**
 * Bytes of an argument that no system takes: the program is looked up, opened, and never started.
 */
const IMPOSSIBLE_ARGUMENT_BYTES = 4_194_304;

/**
 * Makes sure that a program may and can be started; it never asks for the permission.
 *
 * @param leadsGroup whether it will lead a process group of its own: one that is given our own
 * input and output does not on a terminal.
 * @param cwd where it will run; by default where we do.
 * @param env its own variables.
 * @returns what a person should know: that signals do not reach what the program starts.
 * @throws {ClusterError} `NOT_PERMITTED`, naming exactly the permission that is missing.
 * @throws {CannotRun} when there is no such program, or it is not a program.
 */
export function checkMayRun(
  program: string,
  leadsGroup: boolean = !Deno.stdin.isTerminal(),
  cwd?: string,
  env: ProgramStart["env"] = {},
): string | undefined {
  const options = environmentOf({ env, ...cwd === undefined ? {} : { cwd } });
  const isPermitted = mayStart(program, options);
  // On a terminal an attempt without the permission would make Deno ask for it.
  const mayTry = isPermitted || !(Deno.stdin.isTerminal() && Deno.stderr.isTerminal());
  if (mayTry && Deno.build.os !== "windows") tryToRun(program, options);
  if (!isPermitted) throw notPermitted(program);
  if (!leadsGroup || Deno.build.os === "windows") return undefined;
  return groupSignals() === undefined
    ? `signals reach only ${program}, not its children: that needs --allow-run=${program},kill`
    : undefined;
}

/** Whether a program is permitted by its name, or by a path where it will be looked for. */
export function mayStart(
  program: string,
  { cwd = ".", env }: Omit<ProgramStart, "command">,
): boolean {
  if (mayRun(program)) return true;
  const directories = program.includes("/") ? [cwd] : env?.["PATH"]?.split(":") ?? [];
  return directories.some((directory) => mayRun(pathFrom(directory, program)));
}

/** That a program may not be started, and what would permit it. */
export function notPermitted(program: string): ClusterError {
  return new ClusterError(
    "NOT_PERMITTED",
    `Cannot run ${program}: give the permission --allow-run=${program}, as in ` +
      `deno run --allow-net --allow-run=${program} main.ts`,
  );
}

/** That a program cannot be started, from what the system said. */
export function cannotRun(program: string, error: unknown, cwd?: string): CannotRun {
  const isMissing = error instanceof Deno.errors.NotFound;
  // The system also says "not found" of a script whose interpreter is missing.
  const file = isMissing ? spawnedFile(error) : undefined;
  const fault = file === undefined ? undefined : scriptFault(file);
  if (fault !== undefined) return new CannotRun(program, fault, 126, error);
  const mayBeScript = file !== undefined &&
    Deno.permissions.querySync({ name: "read", path: file }).state !== "granted";
  const hint = program.includes(" ")
    ? "; pass its arguments separately from its name, or run it with sh -c"
    : mayBeScript
    ? "; if it exists, check its #! line for a missing interpreter or CRLF"
    : "";
  const why = isMissing
    ? `there is no such program${cwd === undefined ? "" : `, or no directory ${cwd}`}${hint}`
    : error instanceof Deno.errors.PermissionDenied
    ? "it is not executable"
    : messageOf(error);
  return new CannotRun(program, why, isMissing ? 127 : 126, error);
}

/**
 * Makes the system look a program up, without starting it: the argument is longer than any system
 * takes. No permission but the one to run it is needed for that.
 */
function tryToRun(program: string, options: ReturnType<typeof environmentOf>): void {
  try {
    const args = ["x".repeat(IMPOSSIBLE_ARGUMENT_BYTES)];
    // What it would be given is not opened: what is wrong there would be taken for the program's.
    const stdio = { stdin: "inherit", stdout: "inherit", stderr: "inherit" } as const;
    new Deno.Command(program, { args, ...stdio, ...options }).spawn().kill("SIGKILL");
  } catch (error) {
    const isWrong = error instanceof Deno.errors.NotFound ||
      error instanceof Deno.errors.PermissionDenied;
    if (isWrong) throw cannotRun(program, error, options.cwd);
    // The system rejects the argument before it reads a `#!` line.
    const file = spawnedFile(error);
    const fault = file === undefined ? undefined : scriptFault(file);
    if (fault !== undefined) throw new CannotRun(program, fault, 126, error);
  }
}

/** The file that the runtime resolved a program to; only its error message tells. */
function spawnedFile(error: unknown): string | undefined {
  return /^Failed to spawn '(.+)': .*\(os error \d+\)$/.exec(messageOf(error))?.[1];
}
