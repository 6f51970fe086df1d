import { HIDE } from "./sandbox_mounts.ts";
import { aliased, isShellName } from "./shell_words.ts";
import { shellQuoted } from "../../core/mod.ts";

/** Precedes a directory that {@linkcode OUTER} creates, so that the node waits for no disk. */
export const CREATE = "create:";

/** Caught rather than ignored, since a program would inherit that they are ignored. */
const SURVIVE = "trap : HUP INT QUIT TERM USR1 USR2";

const NOT_FOUND = "muster: if this host lacks a command, install it, as with " +
  "muster machine upgrade --install PACKAGE. This program is isolated: if the command is outside " +
  "/usr and its release, start the node with --isolate-path DIR. " +
  "In a script, check the #! line for a missing interpreter or CRLF";

/**
 * Runs its arguments, and then ends as {@linkcode innerScript} reports that the program has.
 *
 * `bwrap` cannot do that: a signal to the group ends it at once, and it turns a program's signal
 * into an exit code. A program can forge the report, and so choose its own status.
 */
export const OUTER = `for word do
  shift
  case $word in ${CREATE}*)
    word=\${word#${CREATE}}
    [ -d "$word" ] || (umask 077; command -p mkdir -p -- "$word") || exit
  esac
  path=\${word#${HIDE}}
  if [ "$path" = "$word" ]; then set -- "$@" "$word"
  elif [ -d "$path" ]; then set -- "$@" --tmpfs "$path"
  elif [ -e "$path" ]; then set -- "$@" --ro-bind /dev/null "$path"
  fi
done
exec 4>&1 5>&2 2>/dev/null
${SURVIVE}
report=$(exec "$@" 3>&1 >&4 2>&5 4>&- 5>&-)
status=$?
case $report in *=[0-9] | *=[0-9][0-9] | *=[12][0-9][0-9]) status=\${report##*=} ;; esac
case $report in =130 | =141) ;; =*) exit "$status" ;; esac
if [ "$status" -gt 128 ]; then
  ulimit -c 0
  exec /bin/sh -c "kill -$((status - 128)) $$; exit $status"
fi
exit "$status"`;

/**
 * Reads a {@linkcode startScript} of $1 bytes from its input, runs it, and reports `=STATUS` on
 * descriptor 3. The shell's own note, like "Killed", precedes that after any signal but SIGINT and
 * SIGPIPE, and so tells a signal from an exit code above 128. Bash prints no notes in POSIX mode,
 * and never for a signal that it traps, so there those statuses count as signals.
 */
export function innerScript(dd = "command -p dd", notFound = NOT_FOUND): string {
  return `${readScript(dd)}
exec 4>&2 2>&3
[ -z "$BASH_VERSION" ] || set +o posix
${SURVIVE}
(exec 2>&4 3>&- 4>&-; eval "$script")
status=$?
[ $status != 127 ] || echo '${notFound}' >&4
case \${BASH_VERSION:+$status} in 129 | 131 | 138 | 140 | 143) echo signal >&3 ;; esac
echo "=$status" >&3`;
}

/** Reads $1 bytes of the input into the variable `script`, and leaves the rest to the program. */
export function readScript(dd: string): string {
  return `script=$(${dd} bs="$1" count=1 iflag=fullblock status=none) || exit`;
}

/**
 * The shell commands that start a program inside its sandbox. They travel through a pipe, so that
 * no variable reaches a process outside, or any arguments. Cut short, they are a syntax error.
 *
 * @param envTool runs `env`, which sets the variables that a shell cannot.
 * @param wrapper a tool of the host that runs the command.
 */
export function startScript(
  command: readonly string[],
  cwd: string,
  env: Readonly<Record<string, string>>,
  envTool: readonly string[] = ["/usr/bin/env"],
  wrapper: readonly string[] = [],
): string {
  const runsTool = wrapper.length > 0 || !Object.keys(env).every(isShellName);
  // The host's tools must not load an image's libraries.
  const needsAlias = (name: string) => !isShellName(name) || (runsTool && name.startsWith("LD_"));
  const { env: exported, aliases, restore } = aliased(env, needsAlias);
  const variables = Object.entries(exported).map(([name, text]) => `${name}=${shellQuoted(text)}`);
  const rename = aliases.size > 0 ? [...envTool, "-S", restore] : [];
  // Status 127 would add the advice about a missing command.
  const script = `{ cd -- ${shellQuoted(cwd)} || exit 126; unset OLDPWD
export ${variables.join(" ")}
exec ${[...wrapper, ...rename, ...command].map(shellQuoted).join(" ")}; }`;
  if (script.includes("\0")) throw new TypeError("an argument or variable contains NUL");
  return script;
}

/**
 * Runs commands in a child of a terminal's first shell, which only waits and is never paused. If
 * the direct child of script(1) stops, script(1) stops itself too, and can miss that child's exit.
 * SIGHUP ends the shell, and so reaches the terminal's foreground processes.
 *
 * @param traps further commands for that shell.
 */
export function behindShell(commands: string, traps = ":"): string {
  return `trap : INT QUIT TERM USR1 USR2; ${traps}; exec 3>&2 2>/dev/null
(exec 2>&3 3>&-; ${commands})
exit`;
}
