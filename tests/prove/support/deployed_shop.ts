import { assert } from "@std/assert";
import { installedCommand, installedMain } from "../../../scripts/package/installed.ts";
import type { NetworkLab } from "./network_lab.ts";
import { SecuredVoters, VOTER_NAMES } from "./secured_voters.ts";

/** Three secured voters for the application `shop`, and an admin's command, all as installed. */
export class DeployedShop implements AsyncDisposable {
  /** Holds the members' data directories, and is deleted with them. */
  readonly directory = Deno.makeTempDirSync({ prefix: "muster-shop-" });
  readonly voters: SecuredVoters;
  readonly #main: string;

  private constructor(main: string, flags: readonly string[], lab?: NetworkLab) {
    this.#main = main;
    this.voters = new SecuredVoters(this.directory, ["--deploys", ...flags], lab, main);
  }

  /** Starts nothing before `deploy`. Every node gets `flags`. */
  static async prepare(lab?: NetworkLab, flags: readonly string[] = []): Promise<DeployedShop> {
    return new DeployedShop(await installedMain(), flags, lab);
  }

  /** Creates the cluster, and deploys these programs with one secret. */
  async deploy(programs: object): Promise<void> {
    await this.voters.startAll();
    const source = `${this.directory}/shop`;
    const file = { name: "shop", secrets: "*", programs };
    Deno.mkdirSync(source);
    Deno.writeTextFileSync(`${source}/services.json`, JSON.stringify(file));
    Deno.writeTextFileSync(`${source}.env`, "KEY=hunter2222");
    await this.muster("secret", "import", "shop", `${source}.env`);
    await this.muster("deploy", source);
  }

  /** A command that reaches the cluster through one member. */
  command(words: readonly string[], options: Deno.CommandOptions = {}, through = 0): Deno.Command {
    const [program = "", ...args] = [...installedCommand(this.#main), ...words];
    const env = {
      MUSTER_CLUSTERIP: this.voters.addresses[through] as string,
      MUSTER_TOKEN: Deno.readTextFileSync(`${this.directory}/n0/admin.token`).trim(),
    };
    return new Deno.Command(program, { args, env, stdin: "null", ...options });
  }

  /** Runs a command that must succeed, and returns its output. */
  async muster(...words: string[]): Promise<string> {
    const { success, stdout, stderr } = await this.command(words).output();
    assert(success, `${words.join(" ")}: ${new TextDecoder().decode(stderr)}`);
    return new TextDecoder().decode(stdout);
  }

  /** Suspends a member's node, but not its programs. Returns how to resume it. */
  freeze(index: number): () => void {
    const node = this.voters.nodes.find(({ name }) => name === VOTER_NAMES[index]);
    node?.signal("SIGSTOP");
    return () => node?.signal("SIGCONT");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.voters[Symbol.asyncDispose]();
    await Deno.remove(this.directory, { recursive: true });
  }
}
