/**
 * Runs health checks, and the commands of `muster exec --worker`, inside a worker's sandbox.
 *
 * Nothing enters the sandbox from outside: `nsenter` would run the image's files with capabilities
 * and without the seccomp filter. Instead a shell, the *exec shell*, starts beside the program.
 * What it starts has the worker's rights, and belongs to the worker's fence and pauses.
 *
 * For each run, a client on the host (`exec_client.sh`) creates FIFOs, and sends the exec shell
 * (`exec_shell.sh`) a line with its process id, the size of its script, and the kind of run:
 *
 *     client ── requests ─► exec shell ─┬─ dd ─────────┐ (a pipe)
 *            ── in ───────► dd          └─ supervisor ─┴─ the command
 *            ◄─ out, err ── the command
 *            ◄─ status ──── supervisor
 *            ── alive ────► supervisor
 *
 * The client's input starts with the script that starts the command, so no argument has a secret.
 * The client has the command's streams and exit status, and killing it kills the command. A worker
 * can use the FIFOs, and so forge its own health, but cannot replace them.
 */
import {
  type InnerOptions,
  type ProgramStart,
  shellQuoted,
  utf8Bytes,
  withoutComments,
} from "../../../core/mod.ts";
import type { InnerLaunches, Launch } from "../launch.ts";
import { readScript } from "../sandbox_scripts.ts";
import { shellLine } from "../shell_words.ts";
import clientScript from "./exec_client.sh" with { type: "text" };
import shellScript from "./exec_shell.sh" with { type: "text" };
import { hostShell, type HostTools, SYSTEM_PATH, type ToolName, TOOLS } from "./host_tools.ts";
import { terminalsOf } from "./terminals.ts";

const FIFOS = `${TOOLS}/checks`;
const SCRIPT_FILE = `${TOOLS}/muster-exec`;
const CLIENT = withoutComments(clientScript);
const EXEC_SHELL = withoutComments(shellScript);

/** Creates the FIFOs' directory in the scratch directory. In memory, it outlasts a full disk. */
export const CREATE_FIFOS = `mkdir checks
mount -n -t tmpfs -o mode=700,size=4k muster checks
mkfifo checks/requests`;

/** Ends the exec shell after its program. Otherwise it would keep the sandbox alive. */
export const STOP_EXEC_SHELL = `echo stop 2>/dev/null 1<>${FIFOS}/requests`;

/** Does the same from the host. It must not wait, since the worker may have filled the FIFO. */
const DISMISS = 'echo stop | dd of="$1/requests" oflag=nonblock conv=nocreat';

/** The options of `bwrap` that show the FIFOs in the sandbox. They follow the tools' mounts. */
export function fifoMount(scratch: string): string[] {
  return ["--ro-bind", `${scratch}/checks`, FIFOS];
}

/** What a worker's exec shell can run. A script that is cut short must be a syntax error. */
export interface InnerScripts {
  /** Its `healthcheck`. */
  readonly check: string | undefined;
  /** A command with the program's directory and variables. */
  command(start: ProgramStart, options: InnerOptions): string;
}

/** How to start the clients of the sandbox whose first shell is `leader`. */
export function innerLaunches(
  { check, command }: InnerScripts,
  { leader, scratch, pool }: { leader: number; scratch: string; pool: Launch["pool"] },
): InnerLaunches {
  // The directory is mounted only in that shell's mount namespace.
  const fifos = `/proc/${leader}/root${scratch}/checks`;
  const client = (kind: "check" | "command" | "terminal", script: string): Launch => ({
    command: [
      ...["/bin/sh", "-c", 'eval "$MUSTER_CLIENT"', `muster-${kind}`],
      ...[fifos, String(utf8Bytes(script) + 1), kind],
    ],
    options: { clearEnv: true, env: { MUSTER_CLIENT: CLIENT, PATH: SYSTEM_PATH }, cwd: "/" },
    preamble: script,
    pool,
    terminals: () => terminalsOf(leader, scratch),
  });
  return {
    check: check === undefined ? undefined : client("check", `{ exec 2>&1; ${check}; }`),
    command: (start, options) =>
      client(options.window ? "terminal" : "command", command(start, options)),
    dismiss: () => hostShell(DISMISS, [fifos]),
  };
}

/**
 * Shell code that starts the exec shell. That is orphaned, so that only a program that is process 1
 * has it as a child. Its own session hides it from signals to the program's group.
 */
export function execShellScript(tools: HostTools): string {
  // No word of a tool's command line has a space, so the script can split it again.
  const line = (name: ToolName) => tools.command(name).join(" ");
  const variables = {
    directory: FIFOS,
    dd: line("dd"),
    env: line("env"),
    setsid: line("setsid"),
    sh: line("sh"),
    // An empty script would succeed, and so pass a check that has not run.
    read_and_run: `${readScript(line("dd"))}; eval "\${script:-exit 126}"`,
  };
  const assignments = Object.entries(variables).map(([name, text]) =>
    `${name}=${shellQuoted(text)}`
  );
  // Descriptor 7 reads `requests` from now on, and 8 keeps that open from waiting for a writer.
  return `printf '%s\\n' ${shellLine([...assignments, EXEC_SHELL])} >${SCRIPT_FILE}
(${line("setsid")} ${line("sh")} ${SCRIPT_FILE} &) >/dev/null 2>&1 \\
  8<>${FIFOS}/requests 7<${FIFOS}/requests 8>&-`;
}
