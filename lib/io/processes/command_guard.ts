import type { Millis } from "../../core/mod.ts";
import { withoutSecrets } from "./environment.ts";

/** Marks a command's descendants, including those that leave its process group. */
const MARK = "MUSTER_EXEC_ID";

/**
 * The start of both scripts, whose first argument is the mark. Without `/proc` nothing is found by
 * its mark. A zombie has no environment, so it is not waited for.
 */
const PRELUDE = `trap '' HUP INT QUIT TERM
mark=$1 PATH="$PATH:/bin:/usr/bin"
marked() { grep -lsF "$mark" /proc/[0-9]*/environ | cut -d/ -f3; }
signal_group() { [ -n "$group" ] && kill -s "$1" -- "-$group"; }
kill_all() {
  signal_group KILL
  for _ in 1 2 3 4 5 6 7 8; do left=$(marked); [ -n "$left" ] || break; kill -s KILL $left; done
}`;

/**
 * Reads the command's process id, and ends the command when its input ends. The further arguments
 * are the first signal for the group, and the tenths of a second until SIGKILL. No process gets the
 * first signal twice, which means "at once" to many. A first SIGKILL goes only to marked
 * processes, if any, and so spares a sandbox's process 1, whose death would kill all the others.
 */
const STOPPER = `${PRELUDE}
signal=$2 tenths=$3
read -r group && read -r _
[ "$signal" = KILL ] || signal_group TERM
signal_group CONT
left=$(marked)
[ "$signal" != KILL ] || [ -n "$left" ] || signal_group KILL
for pid in $left; do
  read -r stat < "/proc/$pid/stat" && set -- \${stat##*) } || continue
  if [ "$3" != "$group" ]; then kill -s TERM "$pid" && kill -s CONT "$pid"
  elif [ "$signal" = KILL ]; then kill -s KILL "$pid"
  fi
done
while [ "$tenths" -gt 0 ] && { [ -n "$left" ] || kill -s 0 "$group"; }; do
  sleep 0.1; tenths=$((tenths - 1)); left=$(marked)
done
kill_all`;

/**
 * Kills the command when its seconds have passed, as they do if we are frozen, or when the input
 * ends. The second argument gives the first seconds, and each line new ones and the process id.
 * POSIX has no `read -t`, so a subshell is the timer. Cancelled early, it leaves its `sleep`.
 */
const WATCHDOG = `${PRELUDE}
seconds=$2 group=
while :; do
  (sleep "$seconds" & trap 'kill -s KILL $!; wait; exit' USR1; wait; trap '' USR1; kill_all) &
  read -r seconds leader || break
  group=$leader
  kill -s USR1 $!; wait
done
kill_all
kill -s USR1 $!; wait
kill -s KILL -- "-$$"`;

/**
 * Processes that end a command with all its descendants. Only we hold their input, so they also do
 * that if we crash.
 */
export class CommandGuard {
  /** The variable that the command must get. */
  readonly env: Readonly<Record<string, string>>;
  readonly #stopper: Shell;
  readonly #watchdog: Shell | undefined;
  #pid: number | undefined;

  /** With `leftMs`, the command is killed after that time unless `renew` is called. */
  constructor(signal: "TERM" | "KILL", stopTimeoutMs: Millis, leftMs?: Millis) {
    const id = crypto.randomUUID();
    const mark = `${MARK}=${id}`;
    this.env = { [MARK]: id };
    this.#stopper = new Shell(STOPPER, mark, signal, Math.ceil(stopTimeoutMs / 100));
    try {
      if (leftMs !== undefined) this.#watchdog = new Shell(WATCHDOG, mark, inSeconds(leftMs));
    } catch (error) {
      void this.end();
      throw error;
    }
  }

  /** Names the leader of the command's process group. */
  watch(pid: number): void {
    this.#pid = pid;
    this.#stopper.tell(`${pid}`);
  }

  /** Sets the time until the command is killed. */
  renew(leftMs: Millis): void {
    this.#watchdog?.tell(`${inSeconds(leftMs)} ${this.#pid}`);
    if (leftMs === 0) void this.#watchdog?.end();
  }

  /** Resolves when nothing of the command is left. It may be called again. */
  async end(): Promise<void> {
    await this.#stopper.end();
    await this.#watchdog?.end();
  }
}

function inSeconds(ms: Millis): number {
  return Math.ceil(ms / 1_000);
}

/** A script in a session of its own, which no signal to our group reaches. */
class Shell {
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #status: Promise<unknown>;

  constructor(script: string, ...args: (string | number)[]) {
    const shell = new Deno.Command("sh", {
      args: ["-c", script, "sh", ...args.map(String)],
      env: withoutSecrets,
      stdin: "piped",
      stdout: "null",
      stderr: "null",
      detached: true,
    }).spawn();
    this.#input = shell.stdin.getWriter();
    this.#status = shell.status;
  }

  tell(line: string): void {
    this.#input.write(new TextEncoder().encode(`${line}\n`)).catch(() => {});
  }

  async end(): Promise<void> {
    await this.#input.close().catch(() => {});
    await this.#status;
  }
}
