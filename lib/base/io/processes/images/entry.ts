/** What runs inside an image's sandbox, up to the program. */
import {
  type ImageRoot,
  type ProgramStart,
  type TerminalWindow,
  utf8Bytes,
} from "../../../core/mod.ts";
import { environmentOf } from "../environment.ts";
import { innerScript, startScript } from "../sandbox_scripts.ts";
import { shellLine, shellQuoted } from "../shell_words.ts";
import { type HostTools, type ToolName, TOOLS } from "./host_tools.ts";

const NOT_FOUND = "muster: this program runs in an image, and has only the commands of that " +
  "image. In a script, check the #! line for a missing interpreter or CRLF";
/** Docker's default. */
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** `script` runs `$SHELL -c COMMAND`, and so needs the host's shell as one executable file. */
const TERMINAL_SHELL = `${TOOLS}/shell`;

/** The inner end of a launch. */
export interface Entry {
  /** The last arguments of `bwrap`: the mounts of the tools, and the command. */
  readonly words: readonly string[];
  /** See `Launch.preamble`. Only this has the variables, which no tool must be started with. */
  readonly preamble: string;
}

/** How a sandbox starts its program. */
export function entryOf(
  start: ProgramStart & { readonly cwd: string },
  image: ImageRoot,
  tools: HostTools,
  window: TerminalWindow | undefined,
): Entry {
  const { env } = environmentOf(start, { PATH, ...image.env });
  const command = image.tools ? toolScript(start.command, image.tools, tools) : start.command;
  const run = startScript(command, start.cwd, env, tools.command("env"));
  const accounts = (["passwd", "group"] as const).flatMap((file) => {
    const line = image.user[file];
    if (line === undefined) return [];
    const rest = `"$(${shellLine(tools.command("dd"))} if=/etc/${file} 2>/dev/null)"`;
    return `rest=${rest}; printf '%s\\n' ${shellQuoted(line)} "$rest" >/etc/${file}`;
  });
  const last = window ? inTerminal(run, env["MUSTER_EXEC_ID"] ?? "", window, tools) : run;
  const cwd = shellQuoted(start.cwd);
  // As in Docker, the layers need not have the working directory.
  const create = image.cwd
    ? [`[ -e ${cwd} ] || ${shellLine(tools.command("mkdir"))} -p ${cwd}`]
    : [];
  const preamble = `{ ${[...accounts, ...create, last].join("\n")}; }`;
  const names: ToolName[] = ["sh", "dd", "env", "mkdir", ...image.tools ?? []];
  if (window) names.push("script", "stty", "tty", "chmod");
  const inner = innerScript(shellLine(tools.command("dd")), NOT_FOUND);
  const shell = [...tools.command("sh"), "-c", inner, "sh", String(utf8Bytes(preamble) + 1)];
  return { words: [...tools.mounts(names), ...shell], preamble };
}

function toolScript(
  [script, ...args]: readonly string[],
  names: readonly ToolName[],
  tools: HostTools,
): string[] {
  const functions = names.map((name) => `${name}() { ${shellLine(tools.command(name))} "$@"; }`);
  return [...tools.command("sh"), "-c", [...functions, script].join("\n"), "sh", ...args];
}

/** Does what `PseudoTerminal.command` does on a host. The guard finds `script` by `mark`. */
function inTerminal(run: string, mark: string, window: TerminalWindow, tools: HostTools): string {
  const call = (name: ToolName) => shellLine(tools.command(name));
  // A `#!` line has room for one argument, so the loader gets its option as a variable.
  const shell = `#!${tools.command("sh", []).join(" ")}
unset LD_LIBRARY_PATH SHELL
${call("stty")} iutf8 cols ${window.columns} rows ${window.rows}
${call("tty")} >&3
exec 3>&-
${run}`;
  return `printf '%s\\n' ${shellQuoted(shell)} >${TERMINAL_SHELL}
${call("chmod")} 700 ${TERMINAL_SHELL}
export LD_LIBRARY_PATH=${TOOLS} SHELL=${TERMINAL_SHELL} MUSTER_EXEC_ID=${shellQuoted(mark)}
exec ${call("script")} -qefc : /dev/null 3>&2`;
}
