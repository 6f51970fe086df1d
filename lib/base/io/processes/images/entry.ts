/**
 * Builds the shell code that runs inside a container image's sandbox before the program does. It
 * adds the user's account, creates the working directory, and sets up the environment and terminal.
 */
import {
  type ImageRoot,
  type InnerOptions,
  type ProgramStart,
  shellQuoted,
  type TerminalWindow,
  utf8Bytes,
  writerOf,
} from "../../../core/mod.ts";
import { environmentOf } from "../environment.ts";
import { behindShell, innerScript, startScript } from "../sandbox_scripts.ts";
import { shellLine } from "../shell_words.ts";
import { execShellScript, fifoMount, type InnerScripts, STOP_EXEC_SHELL } from "./exec_shell.ts";
import { type HostTools, type ToolName, TOOLS } from "./host_tools.ts";
import { processOneScript } from "./process_one.ts";
import { checkInvocation, withSubstitution } from "./substitution.ts";
import { CLOSE_INNER_NAMESPACE, grantTerminal, shareStreams, startAs } from "./users.ts";

/** The advice after an exit with status 127. */
export const NOT_FOUND = "muster: this program runs in an image, and has only the commands of " +
  "that image. In a script, check the #! line for a missing interpreter or CRLF";
/** Docker's default. */
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const TERMINAL_TOOLS: readonly ToolName[] = ["script", "stty", "tty", "chmod", "rm"];
/**
 * For a terminal in a running sandbox: after a hang-up, its shell waits for the command, and exits
 * with 1. Otherwise process 1 would inherit the command, and PostgreSQL, for one, restarts its
 * server if a signal kills any child.
 */
const OUTLAST_HANGUP = "trap 'exit 1' HUP TERM";

/** The part of a launch that concerns the inside of the sandbox. */
export interface Entry {
  /**
   * The last arguments of bubblewrap (`bwrap`): the mounts of the host's tools, and the command.
   */
  readonly words: readonly string[];
  /**
   * The script that the sandbox's shell reads from its input. The program's environment variables
   * appear only here, so that they cannot affect the tools that build the sandbox.
   */
  readonly preamble: string;
  /** Set if it has an *exec shell*, which runs health checks and commands beside the program. */
  readonly inner?: InnerScripts;
}

/**
 * How a sandbox starts its program. With `window`, the program gets a terminal of that size.
 *
 * @param image the caller has applied the default of its `isProcessOne`.
 */
export function entryOf(
  start: ProgramStart & { readonly cwd: string },
  image: ImageRoot,
  tools: HostTools,
  window: TerminalWindow | undefined,
  scratch: string,
): Entry {
  const substituted = withSubstitution(start, image);
  const { env } = environmentOf(substituted, { PATH, ...image.env });
  const command = image.tools ? toolScript(start.command, image.tools, tools) : substituted.command;
  const hasUsers = start.isolation?.hasImageUsers === true;
  const umask = image.umask === undefined ? [] : [`umask ${shellQuoted(image.umask)}`];
  const scriptFor = (
    given: Pick<ProgramStart, "command" | "env">,
    { user = image.user, window: innerWindow }: InnerOptions = {},
  ) => {
    const variables = { ...env, ...given.env };
    const steps = hasUsers
      ? [
        innerWindow ? grantTerminal(user, tools) : shareStreams(tools),
        startAs(user, given.command, start.cwd, variables, tools),
      ]
      : [startScript(given.command, start.cwd, variables, tools.command("env"))];
    return `{ ${[...umask, ...steps].join("\n")}; }`;
  };
  const run = scriptFor({ command });
  const accounts = accountScripts(image, tools);
  // A sandbox is paused while its volumes are copied. script(1) stops itself
  // if its own child stops, so a shell stands between them.
  const pausable = writerOf(start) === undefined ? run : behindShell(run);
  const runProgram = window
    ? inTerminal(pausable, env["MUSTER_EXEC_ID"] ?? "", window, tools)
    : run;
  const cwd = shellQuoted(start.cwd);
  // As in Docker, the working directory is created if the image lacks it.
  const createCwd = image.cwd
    ? [`[ -e ${cwd} ] || ${shellLine(tools.command("mkdir"))} -p ${cwd}`]
    : [];
  const check = image.healthcheck && checkInvocation(image.healthcheck, start, image);
  const hasExecShell = !start.isProbe && (image.takesCommands === true || check !== undefined);
  const execShell = hasExecShell ? [execShellScript(tools)] : [];
  const preamble = `{ ${[...accounts, ...createCwd, ...execShell, runProgram].join("\n")}; }`;
  const names: ToolName[] = ["sh", "dd", "env", "mkdir", ...image.tools ?? []];
  if (hasExecShell) names.push("setsid", ...TERMINAL_TOOLS.filter((name) => tools.has(name)));
  if (window) names.push(...TERMINAL_TOOLS);
  if (hasUsers) names.push("setpriv", "chmod", "chgrp");
  // The shell first reads the preamble from stdin. `$1` is its size, with the final line break.
  const dd = shellLine(tools.command("dd"));
  const inner = [
    ...hasUsers ? [CLOSE_INNER_NAMESPACE] : [],
    image.isProcessOne ? processOneScript(dd) : innerScript(dd, NOT_FOUND),
    ...hasExecShell ? [STOP_EXEC_SHELL] : [],
  ].join("\n");
  const shell = [...tools.command("sh"), "-c", inner, "sh", String(utf8Bytes(preamble) + 1)];
  const commandScript = (given: ProgramStart, options: InnerOptions) => {
    const { window, isScript } = options;
    if (isScript) return `{ ${given.command[0]}; }`;
    const script = scriptFor(given, options);
    const mark = given.env?.["MUSTER_EXEC_ID"] ?? "";
    return window
      ? `{ ${inTerminal(behindShell(script, OUTLAST_HANGUP), mark, window, tools)}; }`
      : script;
  };
  return {
    words: [...tools.mounts(names), ...hasExecShell ? fifoMount(scratch) : [], ...shell],
    preamble,
    ...hasExecShell &&
      { inner: { check: check ? scriptFor(check) : undefined, command: commandScript } },
  };
}

/** Commands that put the image's user first in `/etc/passwd` and `/etc/group`. */
function accountScripts(image: ImageRoot, tools: HostTools): string[] {
  return (["passwd", "group"] as const).flatMap((file) => {
    const line = image.user[file];
    const isMounted = image.files?.some(({ to }) => to === `/etc/${file}`);
    if (line === undefined || isMounted) return [];
    const rest = `"$(${shellLine(tools.command("dd"))} if=/etc/${file} 2>/dev/null)"`;
    return `rest=${rest}; printf '%s\\n' ${shellQuoted(line)} "$rest" >/etc/${file}`;
  });
}

/** The command that runs a script in the host's shell, with each named tool as a function. */
function toolScript(
  [script, ...args]: readonly string[],
  names: readonly ToolName[],
  tools: HostTools,
): string[] {
  const functions = names.map((name) => `${name}() { ${shellLine(tools.command(name))} "$@"; }`);
  return [...tools.command("sh"), "-c", [...functions, script].join("\n"), "sh", ...args];
}

/**
 * Wraps `run` in a pseudo-terminal, as `PseudoTerminal.command` does outside images. script(1) gets
 * `mark` in its environment, because the guard (the shell that stops this command's processes)
 * finds them by that variable.
 */
function inTerminal(run: string, mark: string, window: TerminalWindow, tools: HostTools): string {
  const call = (name: ToolName) => shellLine(tools.command(name));
  // script(1) runs `$SHELL -c COMMAND`, and the host's shell can only be started through its
  // dynamic loader, so `$SHELL` is a generated wrapper. Its `#!` line takes only one argument, so
  // the loader gets its library path from `LD_LIBRARY_PATH` instead of an option.
  // The terminal's name goes to the original stderr, where the node reads it in order to resize.
  const path = `${TOOLS}/shell-$$`;
  const shell = `#!${tools.command("sh", []).join(" ")}
unset LD_LIBRARY_PATH SHELL
${call("rm")} -f "$0"
${call("stty")} iutf8 cols ${window.columns} rows ${window.rows}
${call("tty")} >&3
exec 3>&-
${run}`;
  return `(umask 077; printf '%s\\n' ${shellQuoted(shell)} >${path})
${call("chmod")} 700 ${path}
export LD_LIBRARY_PATH=${TOOLS} SHELL=${path} MUSTER_EXEC_ID=${shellQuoted(mark)}
exec ${call("script")} -qefc : /dev/null 3>&2`;
}
