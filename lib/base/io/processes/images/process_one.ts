/**
 * Runs an image's program as process 1, as init systems such as s6 require:
 *
 *     sh (OUTER) ── unshare ── sh (pid 1) ── bwrap ── the program (pid 1)
 *
 * The program leads its own session, as in Docker, so no signal to the sandbox's process group
 * reaches it. That is why there are two PID namespaces. The first process of the outer one stays in
 * the group: when it is killed, the kernel kills all the others, and it exits only after them.
 */
import { shellQuoted, STOP_SIGNALS } from "../../../core/mod.ts";
import { readScript } from "../sandbox_scripts.ts";

/** The options of `bwrap`. */
export const PROCESS_ONE_OPTIONS: readonly string[] = ["--as-pid-1", "--new-session"];

/**
 * The statuses of `bwrap` for the only signals that can end a process 1: SIGILL, SIGTRAP, SIGBUS,
 * SIGFPE, SIGKILL, SIGSEGV and SIGSYS. As in Docker, an exit with such a code looks the same.
 */
const FATAL_STATUSES = [4, 5, 7, 8, 9, 11, 31].map((signal) => 128 + signal);

/**
 * The words that precede `bwrap`. Like `innerScript`, the shell reports `=STATUS` to `OUTER` on
 * descriptor 3, after the line `signal` if a signal has ended the program. Otherwise it writes
 * `==STATUS`, since `OUTER` takes `=130` and `=141` for SIGINT and SIGPIPE. The program inherits
 * neither that descriptor nor the keeper's FIFO.
 *
 * The `unshare` of util-linux 2.36 and 2.37 leaves SIGINT and SIGTERM ignored, and no shell can
 * trap them after that. `env --default-signal` undoes that; BusyBox lacks it.
 */
export function outerNamespace(notFound: string): string[] {
  const script = `reset="env --default-signal=INT,TERM"
! $reset true 2>/dev/null || set -- $reset "$@"
(exec "$@" 3>&- 6>&-)
status=$?
[ $status != 127 ] || echo ${shellQuoted(notFound)} >&2
case $status in ${FATAL_STATUSES.join(" | ")}) echo signal ;; *) printf = ;; esac >&3
echo "=$status" >&3`;
  return ["unshare", "--pid", "--fork", "--mount-proc", "/bin/sh", "-c", script, "muster-init"];
}

/** Replaces `innerScript`. Without the trap, a stop signal before the start would be lost. */
export function processOneScript(dd: string): string {
  return `trap 'exit 143' ${STOP_SIGNALS.map((name) => name.slice("SIG".length)).join(" ")}
${readScript(dd)}
eval "$script"`;
}
