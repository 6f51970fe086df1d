import type { Millis, StopSignal } from "../../core/mod.ts";
import { withoutSecrets } from "./environment.ts";
import { mayRun } from "./process_group.ts";
import { WRAPPERS } from "./sandbox_processes.ts";
import { shellLine } from "./shell_words.ts";

/**
 * The start of both scripts, whose first argument is the mark, if any. Without `/proc` nothing is
 * found by its mark. A zombie has no environment, so it is not waited for. BusyBox's `kill` fails
 * on `--`. `ask` sends a stop signal: to a process 1 that has started, or else to the target.
 */
const PRELUDE = `trap '' HUP INT QUIT TERM
mark=$1 target= PATH="$PATH:/bin:/usr/bin"
marked() { [ -z "$mark" ] || in_pool grep -lsF "$mark" /proc/[0-9]*/environ | cut -d/ -f3; }
send() { [ -n "$target" ] && kill "-$1" "$target"; }
find_process_one() {
  [ -n "$wrappers" ] && pid=\${target#-} || return
  for _ in $wrappers; do
    child=; read -r child _ <"/proc/$pid/task/$pid/children"
    [ -n "$child" ] && pid=$child || return
  done
}
ask() { if find_process_one; then kill -s "$1" "$pid"; else send "$1"; fi; }
kill_all() {
  send KILL
  for _ in 1 2 3 4 5 6 7 8; do left=$(marked); [ -n "$left" ] || break; kill -s KILL $left; done
}`;

/**
 * Runs each line that it reads, and stops the target when its input ends. The further
 * arguments are the first signal, and the tenths of a second before and after it. No process gets
 * that signal twice, which means "at once" to many. A first SIGKILL goes only to marked processes,
 * if any, and so spares a sandbox's process 1, whose death would kill all the others.
 */
const STOPPER = `${PRELUDE}
signal=$2 before=$3 after=$4 graceful=$2 niced=
[ "$signal" != KILL ] || graceful=TERM
trap '' USR1 USR2 ALRM
runs() { if [ -z "$mark" ]; then send 0; else [ -n "$left" ] || kill -s 0 "\${target#-}"; fi; }
linger() {
  tenths=$1
  while [ "$tenths" -gt 0 ] && runs; do
    sleep 0.1 || sleep 1; tenths=$((tenths - 1)); left=$(marked)
  done
}
while read -r line; do eval "$line"; done
[ "$after" -gt 0 ] || { kill_all; exit; }
linger "$before"
[ "$signal" = KILL ] || ask "$signal"
send CONT
! find_process_one || kill -s CONT "$pid"
left=$(marked)
[ "$signal" != KILL ] || [ -n "$left" ] || send KILL
for pid in $left; do
  read -r stat < "/proc/$pid/stat" && set -- \${stat##*) } || continue
  if [ "-$3" != "$target" ]; then kill -s "$graceful" "$pid" && kill -s CONT "$pid"
  elif [ "$signal" = KILL ]; then kill -s KILL "$pid"
  fi
done
linger "$after"
kill_all`;

/**
 * Kills the target when its seconds have passed, as they do if we are frozen, or when the input
 * ends. The second argument gives the first seconds, and each line new ones and the target.
 * POSIX has no `read -t`, so a subshell is the timer. Cancelled early, it leaves its `sleep`.
 *
 * The further arguments are a stop signal, and the seconds of notice. The target gets the signal
 * that long before its time has passed, and has that long after the stopper's if the input ends.
 * No renewal takes the signal back, since a program may be half stopped and yet never exit.
 */
const WATCHDOG = `${PRELUDE}
seconds=$2 signal=$3 notice=$4
nap() { sleep "$1" & trap 'kill -s KILL $!; wait; exit' USR1; wait; }
expire() {
  if [ "$notice" -gt 0 ] && [ "$seconds" -gt "$notice" ]; then
    nap $((seconds - notice)); trap '' USR1; ask "$signal"; sleep "$notice"
  else nap "$seconds"; trap '' USR1
  fi
  kill_all
}
while :; do
  expire &
  read -r seconds named || break
  target=$named
  kill -s USR1 $!; wait
done
tenths=$((notice * 10))
while [ "$tenths" -gt 0 ] && send 0 && sleep 0.1; do tenths=$((tenths - 1)); done
kill_all
kill -s USR1 $!; wait
kill -s KILL -- "-$$"`;

/** How a guard stops its program. */
export interface StopPolicy {
  /** The time that it gets to exit by itself, before the first signal. Default: none. */
  readonly delayMs?: Millis;
  /** The first signal. */
  readonly signal: StopSignal | "SIGKILL";
  /** The time from that signal to SIGKILL. With 0, SIGKILL is all that it gets. */
  readonly stopTimeoutMs: Millis;
  /** One unique variable of the program, which finds descendants outside its process group. */
  readonly mark?: Readonly<Record<string, string>>;
  /** It is killed when this runs out without a `renew`, and at once if we die. */
  readonly lease?: { readonly leftMs: Millis } | undefined;
  /** With a lease: how long before that kill it gets the first signal. Default: it gets none. */
  readonly noticeMs?: Millis;
  /**
   * Whether the target is a sandbox whose program is process 1. Only that gets the first signal.
   * All others end with it, so `mark` is not searched for.
   */
  readonly isProcessOne?: boolean | undefined;
  /** The words that enter the pool of user ids, where alone its users' variables can be read. */
  readonly pool?: readonly string[] | undefined;
}

/**
 * A shell that stops one program when its input ends, and a second one for a lease. Only we hold
 * that input, so it ends however we die.
 */
export class Guard {
  #lease: StopPolicy["lease"];
  readonly #stopper: Shell;
  #watchdog: Shell | undefined;
  readonly #startWatchdog: (policy: StopPolicy) => Shell | undefined;
  readonly #isProcessOne: boolean;
  #target: number | undefined;

  /** Throws if `sh` cannot be started. */
  constructor(policy: StopPolicy) {
    const { delayMs = 0, signal, stopTimeoutMs, mark = {}, lease } = policy;
    const { isProcessOne = false, pool = [] } = policy;
    this.#lease = lease;
    this.#isProcessOne = isProcessOne;
    const marked = isProcessOne ? "" : Object.entries(mark).flat().join("=");
    // `wrappers` has a word for each generation above a process 1.
    const settings = `wrappers='${isProcessOne ? "x ".repeat(WRAPPERS) : ""}'
in_pool() { ${shellLine(pool)} "$@"; }\n`;
    const tenths = [delayMs, stopTimeoutMs].map((ms) => Math.ceil(ms / 100));
    const name = signal.slice("SIG".length);
    this.#stopper = new Shell(settings + STOPPER, marked, name, ...tenths);
    this.#startWatchdog = ({ lease, noticeMs = 0 }) =>
      lease &&
      new Shell(settings + WATCHDOG, marked, inSeconds(lease.leftMs), name, inSeconds(noticeMs));
    try {
      this.#watchdog = this.#startWatchdog(policy);
    } catch (error) {
      void this.stop();
      throw error;
    }
  }

  /** The process id of the shell that stops the program. */
  get pid(): number {
    return this.#stopper.process.pid;
  }

  /** Names a process id, or a negated group id. Resolves when our death can no longer lose it. */
  async watch(target: number): Promise<void> {
    this.#target = target;
    await Promise.all([this.#stopper.tell(`target=${target}`), this.renew()]);
  }

  /** Leaves descendants outside the target alone from now on. */
  forgetMark(): Promise<void> {
    return this.#stopper.tell("mark=");
  }

  /** Makes SIGKILL the only signal. */
  forgoGrace(): Promise<void> {
    return this.#stopper.tell("after=0");
  }

  /** Undoes `forgoGrace`. */
  restoreGrace(): Promise<void> {
    return this.#stopper.tell("after=$4");
  }

  /**
   * Sets the nice value of a process's session, unless that has succeeded. It never blocks. For a
   * process 1, it is the session that the program leads once its sandbox is ready.
   */
  setAutogroup(pid: number, nice: number): Promise<void> {
    const leadsSession = `find_process_one && grep -q "^NSsid:.$pid[^0-9]" /proc/$pid/status`;
    const set = this.#isProcessOne
      ? `${leadsSession} && echo ${nice} | in_pool tee /proc/$pid/autogroup`
      : `echo ${nice} >/proc/${pid}/autogroup`;
    return this.#stopper.tell(`[ "$niced" ] || { ${set} && niced=1; }`);
  }

  /**
   * Replaces the lease and the notice of a program without a `mark`. Throws like the constructor.
   */
  setLease(policy: StopPolicy): Promise<void> {
    const former = this.#watchdog;
    this.#watchdog = this.#startWatchdog(policy);
    this.#lease = policy.lease;
    // A line without a target leaves the former watchdog nothing to kill.
    return this.renew().then(() => former?.tell("1")).then(() => former?.end());
  }

  /** Reads the lease again. */
  async renew(): Promise<void> {
    const leftMs = this.#lease?.leftMs ?? 0;
    const told = this.#watchdog?.tell(`${inSeconds(leftMs)} ${this.#target}`);
    if (leftMs === 0) void this.#watchdog?.end();
    await told;
  }

  /** Stops the program, and resolves when nothing of it is left. It may be called again. */
  async stop(): Promise<void> {
    await this.#stopper.end();
    await this.#watchdog?.end();
  }

  /** Ends the guard of a program that is gone, whose id may soon be another's. */
  dismiss(): Promise<void> {
    void this.#stopper.tell("exit");
    return this.stop();
  }
}

/** Returns `undefined` on Windows, without `sh`, or without the permission to run it. */
export function ifShellRuns<T>(create: () => T): T | undefined {
  if (Deno.build.os === "windows" || !mayRun(shellName())) return undefined;
  try {
    return create();
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** How to name the shell. Our `PATH` may lack it, but `--allow-run=sh` may not cover `/bin/sh`. */
export function shellName(): string {
  return Deno.build.os !== "windows" && mayRun("/bin/sh") ? "/bin/sh" : "sh";
}

function inSeconds(ms: Millis): number {
  return Math.ceil(ms / 1_000);
}

/** A script in a session of its own, which no signal to our group reaches. */
class Shell {
  readonly process: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;

  constructor(script: string, ...args: (string | number)[]) {
    // In the arguments, the script would fill the output of `ps`.
    this.process = new Deno.Command(shellName(), {
      args: ["-c", 'eval "$MUSTER_GUARD"', "guard", ...args.map(String)],
      env: { ...withoutSecrets, MUSTER_GUARD: script },
      stdin: "piped",
      stdout: "null",
      stderr: "null",
      detached: true,
    }).spawn();
    this.#input = this.process.stdin.getWriter();
  }

  tell(line: string): Promise<void> {
    return this.#input.write(new TextEncoder().encode(`${line}\n`)).catch(() => {});
  }

  async end(): Promise<void> {
    await this.#input.close().catch(() => {});
    await this.process.status;
  }
}
