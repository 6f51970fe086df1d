/**
 * Runs health checks, and the commands of `muster exec --worker`, inside a worker's sandbox.
 *
 * Nothing enters the sandbox from outside: `nsenter` would run the image's files with capabilities
 * and without the seccomp filter. Instead a shell, the *exec shell*, starts beside the program.
 * What it starts has the worker's rights, and belongs to the worker's fence and pauses.
 *
 * For each run, a client on the host creates FIFOs, and names them in a request:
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
import { type InnerOptions, type ProgramStart, shellQuoted, utf8Bytes } from "../../../core/mod.ts";
import type { InnerLaunches, Launch } from "../launch.ts";
import { readScript } from "../sandbox_scripts.ts";
import { shellLine } from "../shell_words.ts";
import { hostShell, type HostTools, SYSTEM_PATH, TOOLS } from "./host_tools.ts";
import { terminalsOf } from "./terminals.ts";

const FIFOS = `${TOOLS}/checks`;
const SCRIPT_FILE = `${TOOLS}/muster-exec`;
/** Attempts, 100 ms apart, to find the exec shell. Even a busy host sets up a sandbox sooner. */
const FIND_ATTEMPTS = 50;

/** Creates the FIFOs' directory in the scratch directory. In memory, it outlasts a full disk. */
export const CREATE_FIFOS = `mkdir checks
mount -n -t tmpfs -o mode=700,size=4k muster checks
mkfifo checks/requests`;

/** Ends the exec shell after its program. Otherwise it would keep the sandbox alive. */
export const STOP_EXEC_SHELL = `echo stop 2>/dev/null 1<>${FIFOS}/requests`;

/** Does the same from the host. It must not wait, since the worker may have filled the FIFO. */
const DISMISS = 'echo stop | dd of="$1/requests" oflag=nonblock conv=nocreat';

const ENTER_DIRECTORY = `PATH=${SYSTEM_PATH}
until [ -p "$1/requests" ]; do sleep 0.1; done
cd "$1" || exit`;

/** Fails unless the exec shell has `requests` open. A check has its timeout instead. */
const FIND_SHELL = `attempts=0
until dd if=/dev/null of=requests oflag=nonblock conv=nocreat 2>/dev/null; do
  attempts=$((attempts + 1))
  if [ $attempts = ${FIND_ATTEMPTS} ]; then
    echo 'muster: the shell muster-exec does not run in this worker. If the program has killed it, reload the program' >&2
    exit 126
  fi
  sleep 0.1
done`;

/**
 * Sends the request `$2` under the client's process id, after removing the FIFOs of clients that
 * have ended. `status` opens only once the exec shell has opened all others. Their mode lets any
 * user reopen `/dev/stdout`, while their directory is closed to all but root.
 */
const REQUEST = `stale=
for fifo in *.in; do
  [ ! -p "$fifo" ] || kill -0 "\${fifo%.in}" 2>/dev/null || stale="$stale \${fifo%.in}.*"
done
rm -f -- $stale $$.*
mkfifo -m 666 $$.in $$.out $$.err $$.status $$.alive || exit 126
exec 3<>$$.alive 4<>requests 5<>$$.in 9<&0
echo $$ "$2" >&4
exec 4<$$.status 6<$$.out 7<$$.err`;

/** Copies the streams until there is a status. `dd` reads that, since `read` has no limit. */
const COPY = `cat <&9 >&5 2>/dev/null & input=$!
exec 5>&-
cat <&6 & out=$!
cat <&7 >&2 & err=$!
exec 6<&- 7<&-
status=$(dd bs=4 count=1 <&4 2>/dev/null)
kill -KILL $input 2>/dev/null`;

/** Waits for the output. There is no status if the worker has ended, and killed the command. */
const FINISH = `wait $out $err 2>/dev/null
case $status in [0-9] | [0-9][0-9] | [12][0-9][0-9]) exit $status ;; esac
echo 'muster: the worker has ended' >&2
exit 137`;

const CLIENTS = {
  // SIGTERM goes to the command itself, which then has time to end.
  command: [ENTER_DIRECTORY, FIND_SHELL, REQUEST, "trap '' TERM", COPY, FINISH],
  // SIGTERM ends this client, and so hangs up the terminal.
  terminal: [ENTER_DIRECTORY, FIND_SHELL, REQUEST, COPY, FINISH],
  // A daemon that a check leaves behind may hold its output, which only a failure needs.
  check: [
    ENTER_DIRECTORY,
    REQUEST,
    COPY,
    '[ "$status" != 0 ] || kill $out $err 2>/dev/null',
    FINISH,
  ],
} as const;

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
  const client = (kind: keyof typeof CLIENTS, script: string): Launch => ({
    command: [
      ...["/bin/sh", "-c", 'eval "$MUSTER_CLIENT"', `muster-${kind}`],
      ...[fifos, `${utf8Bytes(script) + 1} ${kind}`],
    ],
    options: { clearEnv: true, env: { MUSTER_CLIENT: CLIENTS[kind].join("\n") }, cwd: "/" },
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
 *
 * It reaps every process of a run, because PostgreSQL as process 1 takes a killed orphan for a
 * crash. Each run holds `requests` open, so its end means that `wait` will not block. The
 * shell then opens it in both directions: to wait for a writer would miss one that has just left.
 */
export function execShellScript(tools: HostTools): string {
  const call = (name: "setsid" | "sh" | "dd" | "env") => shellLine(tools.command(name));
  // An empty script would succeed, and so pass a check that has not run.
  const start = `${readScript(call("dd"))}; eval "\${script:-exit 126}"`;
  // A FIFO is first opened in both directions, so that no open waits for a client that has died.
  const open = (redirection: string, name: string) =>
    `8<>"$id.${name}" ${redirection}"$id.${name}"`;
  const fifos = [open("3<", "alive"), open("5<", "in"), open("6>", "out"), open("7>", "err")];
  // A shell's background jobs ignore SIGINT and SIGQUIT. Only GNU's `env` can undo that, and checks
  // must work without it. Input passes through `dd`, since opening `/dev/stdin` would block on a
  // FIFO without a writer. `exec` opens the FIFOs: after any other redirection, bash keeps a copy
  // of each descriptor that it has replaced, and the input would never end.
  const script = `supervise() {
  exec 5<&0 </dev/null
  [ "$kind" = check ] || set -- ${call("env")} --default-signal
  ${call("setsid")} "$@" ${call("sh")} -c ${shellQuoted(start)} sh "$size" \\
    <&5 >&6 2>&7 3<&- 4>&- 5<&- 6>&- 7>&- 9>&- &
  command=$!
  exec 5<&- 6>&- 7>&-
  { read -r _ <&3; kill -KILL "$command" "-$command"; } 4>&- &
  wait "$command"
  echo $? >&4
  kill -KILL $! "-$command"
  wait
}
trap 'exit 0' TERM
cd ${FIFOS}
exec <&7
while read -r id size kind || { wait; read -r id size kind <>requests; }; do
  [ "$id" != stop ] || exit 0
  jobs
  if command exec 9<>requests ${fifos.join(" ")} 8>&- 4<>"$id.status"; then
    ${call("dd")} bs=65536 <&5 3<&- 4>&- 6>&- 7>&- | supervise &
  fi
  exec 3<&- 4>&- 5<&- 6>&- 7<&0 8>&- 9>&-
done`;
  // Descriptor 7 keeps requests that come early, and shows clients that the shell runs.
  return `printf '%s\\n' ${shellQuoted(script)} >${SCRIPT_FILE}
(${call("setsid")} ${call("sh")} ${SCRIPT_FILE} &) >/dev/null 2>&1 \\
  8<>${FIFOS}/requests 7<${FIFOS}/requests 8>&-`;
}
