import { assert, assertMatch } from "@std/assert";
import { ADMIN_ID, REPOSITORY } from "./images.ts";
import type { Machine } from "./machine.ts";
import { attempt, type Outcome, sh, succeeded } from "./shell.ts";

/** The home directory, from the top of the image. */
const HOME = "home/admin";
/** Beside other proofs, building the package and installing PostgreSQL take several minutes. */
const COMMAND_SECONDS = 900;

/** A user's computer, with Node.js, `ssh` and a clone of this repository. */
export class Laptop {
  readonly machine: Machine;
  /** Every command that was typed, with its outcome. */
  readonly history: (Outcome & { readonly typed: string })[] = [];

  constructor(machine: Machine) {
    this.machine = machine;
  }

  /** Copies the working tree and the SSH key, and sets the user to log in as. */
  async setUp(keyFile: string, user: string): Promise<void> {
    await sh(
      `cd ${this.machine.root}/${HOME}; mkdir .ssh bin muster
      git -C "$1" ls-files -zco --exclude-standard |
        tar -C "$1" -c --null --ignore-failed-read -T - | tar -x -C muster
      cp ${keyFile} .ssh/id_ed25519; echo 'User ${user}' > .ssh/config; touch .ssh/known_hosts
      chown -hR ${ADMIN_ID}:${ADMIN_ID} .ssh bin muster`,
      REPOSITORY,
    );
  }

  /** Lets it resolve a server's name, and trust its host key. */
  learn({ name, address, root }: Machine): void {
    const key = Deno.readTextFileSync(`${root}/etc/ssh/ssh_host_ed25519_key.pub`);
    const append = (path: string, text: string): void =>
      Deno.writeTextFileSync(this.machine.root + path, text, { append: true });
    append("/etc/hosts", `${address} ${name}\n`);
    append(`/${HOME}/.ssh/known_hosts`, `${name} ${key}`);
  }

  /** Puts the Deno that `npx` fetched on the path, which saves a second for each command. */
  async skipNpx(): Promise<void> {
    await this.run("ln -s ~/.npm/_npx/*/node_modules/@deno/linux-*-glibc/deno ~/bin/deno");
  }

  /** The words that run a command as its user, in the clone, without a terminal. */
  get console(): string[] {
    return [
      ...this.machine.console,
      ...["setsid", "-w", "setpriv", "--reuid=admin", "--regid=admin", "--clear-groups"],
      ...["env", "-C", `/${HOME}/muster`, `HOME=/${HOME}`, "USER=admin", "DENO_NO_UPDATE_CHECK=1"],
      `PATH=/${HOME}/bin:/${HOME}/muster/scripts/bin:/usr/local/bin:/usr/bin`,
    ];
  }

  /** Types a command, which may fail. */
  async attempt(typed: string): Promise<Outcome> {
    const limit = ["timeout", String(COMMAND_SECONDS)];
    const startedAt = performance.now();
    const outcome = await attempt([...this.console, ...limit, "sh", "-ec", typed]);
    this.history.push({ typed, ...outcome });
    if (Deno.args.includes("--verbose")) {
      const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1);
      console.log(`$ ${typed}  # exit code ${outcome.code}, ${seconds} s\n${outcome.text}`);
    }
    return outcome;
  }

  /** Types a command, and returns its output. */
  async run(typed: string): Promise<string> {
    return succeeded(typed, await this.attempt(typed));
  }

  /** Types a command that must fail with a message that matches every pattern. */
  async refused(typed: string, ...patterns: RegExp[]): Promise<string> {
    const { code, text } = await this.attempt(typed);
    assert(code !== 0, `Expected a failure of ${typed}\n${text}`);
    assert(!/^\s+at .*:\d+:\d+/m.test(text), `A stack trace from ${typed}\n${text}`);
    for (const pattern of patterns) assertMatch(text, pattern);
    return text;
  }

  /** Runs a backup. A busy machine has elections, and each ends the one in progress. */
  async backUp(retries = 4): Promise<void> {
    const outcome = await this.attempt("muster backups run");
    if (retries > 0 && outcome.text.includes("master changed")) await this.backUp(retries - 1);
    else succeeded("muster backups run", outcome);
  }
}
