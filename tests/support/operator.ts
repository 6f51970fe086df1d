import { assertEquals, assertMatch } from "@std/assert";
import { outputOf } from "./output_of.ts";
import { untilPasses } from "./polling.ts";
import { runCommand } from "./versioned_node.ts";
import type { VersionedCluster } from "./versioned_cluster.ts";

/** The `muster` command of one version, connected to one member. */
export class Operator {
  readonly site: VersionedCluster;
  readonly #main: string;
  readonly #access: readonly string[];

  constructor(site: VersionedCluster, main: string, member: string) {
    this.site = site;
    this.#main = main;
    this.#access = ["--clusterip", site.nodes.get(member)!.address, "--token", site.admin];
  }

  /** Runs a command that must succeed and print `expected`. Returns its standard output. */
  async ok(typed: string, expected = /^/, input = ""): Promise<string> {
    const { code, out, err } = await runCommand(this.#main, this.#words(typed), input);
    assertEquals(code, 0, `${typed}: ${out}\n${err}`);
    assertMatch(`${out}\n${err}`, expected, `${typed}: ${out}\n${err}`);
    return out;
  }

  /** Runs a command that reports on something, or is refused, and so may exit with an error. */
  async says(typed: string, expected: RegExp): Promise<void> {
    const { out, err } = await runCommand(this.#main, this.#words(typed));
    assertMatch(`${out}\n${err}`, expected, `${typed}: ${out}\n${err}`);
  }

  /** Repeats a command until it succeeds and prints `expected`. */
  until(typed: string, expected?: RegExp): Promise<string> {
    return untilPasses(() => this.ok(typed, expected));
  }

  /** Runs a command that needs a process of its own, with `args` after `--`. Returns its output. */
  async spawn(typed: string, ...args: string[]): Promise<string> {
    const muster = [Deno.execPath(), "run", "-qA", this.#main];
    return (await outputOf([...muster, ...this.#words(typed), "--", ...args], "/")).trim();
  }

  /** Runs a script with `muster exec`. `app` may be followed by flags. */
  exec(app: string, script: string): Promise<string> {
    return this.spawn(`exec ${app}`, "sh", "-c", script);
  }

  #words(typed: string): string[] {
    const [own = "", program] = typed.split(" -- ");
    const programWords = program === undefined ? [] : ["--", ...program.split(" ")];
    return [...own.split(" "), ...this.#access, ...programWords];
  }
}
