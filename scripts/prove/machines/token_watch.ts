import { assertEquals } from "@std/assert";
import type { Lab } from "./lab.ts";
import { until } from "./shell.ts";

const TOKEN = "muster-1-[0-9a-f]{64}-[a-z0-9]+-[0-9a-f]{40}";
const SAMPLE_MS = 10;
/** A new process is read this many times, because it may not have called `exec` yet. */
const SAMPLES = 5;

/**
 * Looks for tokens where others could read them. It samples the command lines of the lab's new
 * processes, so it can miss a brief one; the journals have every command that went through sudo.
 */
export class TokenWatch {
  readonly #pattern = new RegExp(TOKEN);
  readonly #commandLines = new Set<string>();
  readonly #lastPids: number[] = [];

  private constructor() {
    setInterval(() => this.#sample(), SAMPLE_MS);
  }

  /** Starts it, and checks that it sees a made-up token. */
  static async start(): Promise<TokenWatch> {
    const watch = new TokenWatch();
    const args = ["-c", "read line", `muster-1-${"0".repeat(64)}-a0-${"0".repeat(40)}`];
    const shell = new Deno.Command("sh", { args, stdin: "piped" }).spawn();
    await until(() => assertEquals(watch.#commandLines.size, 1));
    await shell.stdin.close();
    await shell.status;
    watch.#commandLines.clear();
    return watch;
  }

  /** Checks command lines, output, journals, and the files that any user of a server can read. */
  async assertNoneShown({ laptops, servers }: Lab): Promise<void> {
    const texts = [...this.#commandLines];
    for (const { history } of laptops) texts.push(...history.map(({ text }) => text));
    for (const server of servers) {
      texts.push(await server.run("journalctl -q --all -o export"));
      const search = `grep -rsIE '${TOKEN}' /etc /run /tmp /var/tmp /var/log /var/*/muster /home`;
      texts.push(await server.run(`runuser -u guest -- ${search} || true`));
      // If the format of tokens changed, all of this would find nothing.
      await server.run(`f=/var/lib/muster/admin.token; [ ! -s $f ] || grep -qE '${TOKEN}' $f`);
    }
    const lines = texts.flatMap((text) => text.split("\n"));
    assertEquals(lines.filter((line) => this.#pattern.test(line)), []);
  }

  #sample(): void {
    const last = Number(Deno.readTextFileSync("/proc/loadavg").split(" ").at(-1));
    this.#lastPids.push(last);
    const first = this.#lastPids.length > SAMPLES ? this.#lastPids.shift() as number : 0;
    for (let pid = first + 1; pid <= last; pid++) {
      try {
        const line = Deno.readTextFileSync(`/proc/${pid}/cmdline`);
        if (this.#pattern.test(line)) this.#commandLines.add(line);
      } catch {
        // It has exited.
      }
    }
  }
}
