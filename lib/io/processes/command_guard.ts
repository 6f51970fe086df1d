import type { Millis } from "../../core/mod.ts";
import { withoutSecrets } from "./environment.ts";

/** Marks a command's descendants, including those that leave its process group. */
const MARK = "MUSTER_EXEC_ID";

/**
 * Reads the command's process id, and ends the command when its input ends. The arguments are the
 * mark, the first signal for the group, and the tenths of a second until SIGKILL.
 *
 * No process gets the first signal twice, which means "at once" to many. Without `/proc` nothing is
 * found by its mark. A zombie has no environment, so it is not waited for.
 */
const SCRIPT = `trap '' HUP INT QUIT TERM
mark=$1 signal=$2 tenths=$3
marked() { grep -lsF "$mark" /proc/[0-9]*/environ | cut -d/ -f3; }
read -r group || exit 0
read -r _
kill -s "$signal" -- "-$group"
kill -s CONT -- "-$group"
left=$(marked)
for pid in $left; do
  read -r stat < "/proc/$pid/stat" && set -- \${stat##*) } && [ "$3" != "$group" ] &&
    kill -s TERM "$pid" && kill -s CONT "$pid"
done
while [ "$tenths" -gt 0 ] && { [ -n "$left" ] || kill -s 0 "$group"; }; do
  sleep 0.1; tenths=$((tenths - 1)); left=$(marked)
done
kill -s KILL -- "-$group"
for _ in 1 2 3 4 5 6 7 8; do [ -n "$left" ] || break; kill -s KILL $left; left=$(marked); done`;

/**
 * A process that ends a command with all its descendants. Only we hold its input, so it also does
 * that if we crash.
 */
export class CommandGuard {
  /** The variable that the command must get. */
  readonly env: Readonly<Record<string, string>>;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #status: Promise<unknown>;

  constructor(signal: "TERM" | "HUP", stopTimeoutMs: Millis) {
    const id = crypto.randomUUID();
    const shell = new Deno.Command("sh", {
      args: ["-c", SCRIPT, "sh", `${MARK}=${id}`, signal, String(Math.ceil(stopTimeoutMs / 100))],
      env: withoutSecrets,
      stdin: "piped",
      stdout: "null",
      stderr: "null",
      detached: true,
    }).spawn();
    this.env = { [MARK]: id };
    this.#input = shell.stdin.getWriter();
    this.#status = shell.status;
  }

  /** Names the leader of the command's process group. */
  watch(pid: number): void {
    this.#input.write(new TextEncoder().encode(`${pid}\n`)).catch(() => {});
  }

  /** Resolves when nothing of the command is left. It may be called again. */
  async end(): Promise<void> {
    await this.#input.close().catch(() => {});
    await this.#status;
  }
}
