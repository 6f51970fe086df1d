import { assertEquals } from "@std/assert";
import { until } from "./shell.ts";

const SAMPLE_MS = 10;
/** A new process is read this many times, because it may not have called `exec` yet. */
const SAMPLES = 5;

/** Samples the command lines of the lab's new processes, so it can miss a brief one. */
export class CommandLineWatch implements Disposable {
  /** The command lines that have matched the pattern. */
  readonly matches = new Set<string>();
  readonly #pattern: RegExp;
  readonly #lastPids: number[] = [];
  readonly #timer = setInterval(() => this.#sample(), SAMPLE_MS);

  private constructor(pattern: RegExp) {
    this.#pattern = pattern;
  }

  /** Starts it, and checks that it sees a process with the argument `example`. */
  static async start(pattern: RegExp, example: string): Promise<CommandLineWatch> {
    const watch = new CommandLineWatch(pattern);
    const args = ["-c", "read line", example];
    const shell = new Deno.Command("sh", { args, stdin: "piped" }).spawn();
    await until(() => assertEquals(watch.matches.size, 1));
    await shell.stdin.close();
    await shell.status;
    watch.matches.clear();
    return watch;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    const last = Number(Deno.readTextFileSync("/proc/loadavg").split(" ").at(-1));
    this.#lastPids.push(last);
    const first = this.#lastPids.length > SAMPLES ? this.#lastPids.shift() as number : 0;
    for (let pid = first + 1; pid <= last; pid++) {
      try {
        const line = Deno.readTextFileSync(`/proc/${pid}/cmdline`);
        if (this.#pattern.test(line)) this.matches.add(line);
      } catch {
        // It has exited.
      }
    }
  }
}
