import type { Millis } from "../../../core/mod.ts";
import { SYSTEM_PATH } from "../images/mod.ts";

/** Ends each reply. No line that is read from `/proc` contains it. */
const END = "\0";
const PRINT_END = "printf '\\0'";
const RESUMED = "resumed";

/**
 * Three jobs in one process group:
 *
 * - `serve` runs each line that we send. It pipes a process's id to `resume` before stopping it.
 * - `resume` sends SIGCONT once `serve` has ended, for whatever reason, so no SIGSTOP can follow.
 * - The timer ends `serve` after $1 seconds, or as soon as its `sleep` is killed.
 *
 * The first two replies are empty, and tell us that `resume` and the timer have started.
 */
const SCRIPT = `exec 4>&1 5<&0
stop() { for id do echo "$id" >&3 && kill -s STOP "$id"; done; }
serve() { while read -r line; do eval "$line"; ${PRINT_END}; done; }
resume() {
  trap '' TERM
  ${PRINT_END}
  while read -r id; do stopped="$id $stopped"; done
  kill -s CONT $stopped
  kill -s TERM 0
  printf ${RESUMED}
}
serve <&5 3>&1 >&4 | resume &
sleep "$1" | { read -r _; kill -s TERM 0; } &
trap '' TERM
${PRINT_END}
wait`;

/**
 * A group of shells with a time limit, which stops processes and resumes them when it ends. It also
 * reads `/proc`, which Deno opens only with `--allow-all`.
 *
 * If the shells are killed, we resume the processes. If we are also dead or frozen, they are killed
 * when this member's lease on their volumes ends.
 */
export class PauseShell {
  /** Resolves when the shells are gone and the processes run again. */
  readonly ended: Promise<void>;
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #replies: PromiseWithResolvers<string>[] = [];
  readonly #armed: Promise<unknown>;
  readonly #stopped = new Set<number>();
  readonly #timeout: Error;
  #isOver = false;

  /** The shells end after `limitMs`. Requests that are then unanswered throw `failure`. */
  constructor(limitMs: Millis, failure: string) {
    this.#timeout = new Error(failure);
    this.#child = new Deno.Command("/bin/sh", {
      args: ["-c", 'eval "$MUSTER_PAUSE"', "muster-pause", (limitMs / 1_000).toFixed(3)],
      clearEnv: true,
      env: { PATH: SYSTEM_PATH, MUSTER_PAUSE: SCRIPT },
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
      detached: true,
    }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#armed = Promise.allSettled([this.#nextReply(), this.#nextReply()]);
    this.ended = this.#follow();
  }

  /** Runs commands, which must still be valid when joined into one line. Returns their output. */
  async run(commands: string): Promise<string> {
    await this.#armed;
    if (this.#isOver) throw this.#timeout;
    const line = `${commands.replaceAll("\n", " ")}\n`;
    this.#input.write(new TextEncoder().encode(line)).catch(() => {});
    return await this.#nextReply();
  }

  /** Sends SIGSTOP to these processes. They are resumed in the reverse order. */
  async stop(ids: readonly number[]): Promise<void> {
    for (const id of ids) this.#stopped.add(id);
    await this.run(`stop ${ids.join(" ")}`);
  }

  /** Resumes the processes and ends the shells before the time limit. It is safe to repeat. */
  end(): Promise<void> {
    if (!this.#isOver) signal(-this.#child.pid, "SIGTERM");
    this.#isOver = true;
    return this.ended;
  }

  #nextReply(): Promise<string> {
    const reply = Promise.withResolvers<string>();
    this.#replies.push(reply);
    return reply.promise;
  }

  async #follow(): Promise<void> {
    const decoder = new TextDecoder();
    let rest = "";
    for await (const bytes of this.#child.stdout) {
      const replies = (rest + decoder.decode(bytes)).split(END);
      rest = replies.pop() ?? "";
      for (const text of replies) this.#replies.shift()?.resolve(text);
    }
    this.#isOver = true;
    if (!rest.endsWith(RESUMED)) {
      for (const id of [...this.#stopped].reverse()) signal(id, "SIGCONT");
    }
    for (const reply of this.#replies.splice(0)) reply.reject(this.#timeout);
    await Promise.allSettled([this.#input.close(), this.#child.status]);
  }
}

function signal(target: number, name: Deno.Signal): void {
  try {
    Deno.kill(target, name);
  } catch {
    // It has ended already.
  }
}
