import { CannotRun, ClusterError, messageOf, type ProgramStart } from "../../core/mod.ts";
import { environmentOf, pathFrom } from "./environment.ts";
import { scriptFault } from "./script_header.ts";
import { groupSignals, mayRun } from "./process_group.ts";

/** An argument size that every OS rejects, after it has found and opened the program. */
const IMPOSSIBLE_ARGUMENT_BYTES = 4_194_304;

/**
 * Checks that a program can be started, without prompting for permission.
 *
 * @param leadsGroup whether it will lead a process group. One that shares our terminal does not.
 * @returns a warning if signals will not reach its children.
 * @throws {ClusterError} `NOT_PERMITTED`, naming the missing permission.
 * @throws {CannotRun} if the program is missing or not executable.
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

/** Whether a program is permitted by its name, or by a path at which it may be found. */
export function mayStart(
  program: string,
  { cwd = ".", env }: Omit<ProgramStart, "command">,
): boolean {
  if (mayRun(program)) return true;
  const directories = program.includes("/") ? [cwd] : env?.["PATH"]?.split(":") ?? [];
  return directories.some((directory) => mayRun(pathFrom(directory, program)));
}

/** The error for a missing `--allow-run` permission. */
export function notPermitted(program: string): ClusterError {
  return new ClusterError(
    "NOT_PERMITTED",
    `Cannot run ${program}: give the permission --allow-run=${program}, as in ` +
      `deno run --allow-net --allow-run=${program} main.ts`,
  );
}

/** Explains why a program could not be spawned. */
export function cannotRun(program: string, error: unknown, cwd?: string): CannotRun {
  if (error instanceof CannotRun) return error;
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
    ? `there is no such program${
      cwd === undefined || isDirectory(cwd) ? "" : `, or no directory ${cwd}`
    }${hint}`
    : error instanceof Deno.errors.PermissionDenied
    ? "it is not executable"
    : messageOf(error);
  return new CannotRun(program, why, isMissing ? 127 : 126, error);
}

/** `false` also if we may not look. */
function isDirectory(path: string): boolean {
  if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") return false;
  try {
    return Deno.statSync(path).isDirectory;
  } catch {
    return false;
  }
}

function tryToRun(program: string, options: ReturnType<typeof environmentOf>): void {
  try {
    locate(program, options);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotCapable)) throw cannotRun(program, error, options.cwd);
  }
}

/**
 * Makes the OS look up a program without starting it, by passing an oversized argument. This needs
 * only the permission to run it.
 *
 * @returns the file that would run.
 * @throws an error for {@linkcode cannotRun}.
 */
export function locate(program: string, options: ReturnType<typeof environmentOf>): string {
  try {
    const args = ["x".repeat(IMPOSSIBLE_ARGUMENT_BYTES)];
    // Inherit the streams: a failure to open new ones would be blamed on the program.
    const stdio = { stdin: "inherit", stdout: "inherit", stderr: "inherit" } as const;
    new Deno.Command(program, { args, ...stdio, ...options }).spawn().kill("SIGKILL");
    return program;
  } catch (error) {
    const { NotCapable, NotFound, NotADirectory, PermissionDenied } = Deno.errors;
    const kinds = [NotCapable, NotFound, NotADirectory, PermissionDenied];
    if (kinds.some((kind) => error instanceof kind)) throw error;
    // The system rejects the argument before it reads a `#!` line.
    const file = spawnedFile(error);
    const fault = file === undefined ? undefined : scriptFault(file);
    if (fault !== undefined) throw new CannotRun(program, fault, 126, error);
    return file ?? program;
  }
}

/** The file that the runtime resolved a program to, which only its error message reveals. */
function spawnedFile(error: unknown): string | undefined {
  return /^Failed to spawn '(.+)': .*\(os error \d+\)$/.exec(messageOf(error))?.[1];
}
