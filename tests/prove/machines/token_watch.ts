import { assertEquals } from "@std/assert";
import { CommandLineWatch } from "./command_line_watch.ts";
import type { Lab } from "./lab.ts";

const TOKEN = "muster-1-[0-9a-f]{64}-[a-z0-9]+-[0-9a-f]{40}";

/**
 * Looks for tokens where others could read them. It samples the command lines of the lab's new
 * processes, so it can miss a brief one; the journals have every command that went through sudo.
 */
export class TokenWatch {
  readonly #pattern = new RegExp(TOKEN);
  readonly #commandLines: CommandLineWatch;

  private constructor(commandLines: CommandLineWatch) {
    this.#commandLines = commandLines;
  }

  /** Starts it, and checks that it sees a made-up token. */
  static async start(): Promise<TokenWatch> {
    const example = `muster-1-${"0".repeat(64)}-a0-${"0".repeat(40)}`;
    return new TokenWatch(await CommandLineWatch.start(new RegExp(TOKEN), example));
  }

  /** Checks command lines, output, journals, and the files that any user of a server can read. */
  async assertNoneShown({ laptops, servers }: Lab): Promise<void> {
    const texts = [...this.#commandLines.matches];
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
}
