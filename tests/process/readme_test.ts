import { assert, assertEquals } from "@std/assert";
import { isThere } from "../clients/conformance.ts";
import { inFolder } from "../support/in_folder.ts";
import { killProcess } from "../support/kill_process.ts";
import { Namespace } from "../support/namespace.ts";

const TREE = new URL("../../", import.meta.url).pathname;
/** What a new user takes `muster` for: the README says it, with the permissions. */
const [, MUSTER] = /`muster` stands for\s`npx -y deno@[\d.]+ (run [^`]+) main\.ts`/
  .exec(Deno.readTextFileSync(`${TREE}README.md`)) ?? [];
/** Milliseconds for anything to become as the page says: a machine may be busy. */
const PATIENCE_MS = 30_000;
/** Milliseconds between two tries of a command that does not say so yet. */
const AGAIN_MS = 200;

/** A fenced block: its language, and what else stands behind the fence. */
interface Block {
  readonly language: string;
  /**
   * `each`: every line is typed into a terminal of its own; `killed`: the first one is killed
   * before; of a file: its name.
   */
  readonly what: string;
  readonly text: string;
}

function blocksOf(page: string): Block[] {
  return [...Deno.readTextFileSync(TREE + page).matchAll(/^```(\S+) ?(.*)\n([^]*?)^```$/gm)]
    .map(([, language = "", what = "", text = ""]) => ({ language, what, text }));
}

/** Pages whose blocks are typed, each with what it needs that not every machine has. */
const PAGES: Readonly<Record<string, readonly string[]>> = {
  "README.md": [],
  "docs/services.md": ["python3", "node", "jq"],
};

/** The page has addresses that people type: those of a network of the test's own. */
const NETWORK = Namespace.make(["10.7.0.1", "10.7.0.2"]);
const isIgnored = NETWORK === undefined && Deno.env.get("CI") !== "true";
globalThis.addEventListener("unload", () => NETWORK?.[Symbol.dispose]());

for (const [page, needs] of Object.entries(PAGES)) {
  const missing = needs.filter((program) => !isThere(program));
  const why = missing.length === 0 ? "" : ` (ignored: there is no ${missing.join(", ")} here)`;
  Deno.test({
    name: `a new user does what ${page} says, and sees what it shows${why}`,
    ignore: isIgnored || missing.length > 0,
    async fn() {
      await inFolder(async (folder) => {
        await Deno.symlink(`${TREE}scripts`, `${folder}/scripts`);
        await using user = new User(folder);
        for (const { language, what, text } of blocksOf(page)) {
          if (what === "killed") user.kills();
          if (what.includes(".")) await Deno.writeTextFile(`${folder}/${what}`, text);
          else if (language === "console") await user.reads(text);
          else if (language === "sh") {
            assertEquals(what, "each", "a command without output stands in a terminal of its own");
            for (const line of text.trim().split("\n")) await user.starts(line);
          }
        }
      });
    },
  });
}

/** Somebody who types what the page says. */
class User implements AsyncDisposable {
  readonly #folder: string;
  readonly #started: { readonly child: Deno.ChildProcess; readonly done: Promise<unknown> }[] = [];

  constructor(folder: string) {
    this.#folder = folder;
    const deno = `exec ${Deno.execPath()}`;
    assert(MUSTER !== undefined, "the README says what muster stands for");
    this.#install("muster", `${deno} ${MUSTER} ${TREE}main.ts "$@"`);
    // Without a network it is the Deno that is here; `.ci/run` uses the real one.
    this.#install("npx", `shift 2; cd ${TREE}; ${deno} "$@"`);
  }

  #install(name: string, script: string): void {
    Deno.writeTextFileSync(`${this.#folder}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  /** Types a line into a new terminal, and waits until it says that it is ready. */
  async starts(line: string): Promise<void> {
    // Each of the two machines has such a folder.
    const own = `${this.#folder}/${this.#started.length}`;
    const first = `${this.#folder}/${this.#started.length - 1}/join.token`;
    const typed = line.replace("/var/lib/muster", own).replace("@join.token", `@${first}`);
    const child = this.#command(typed, "piped").spawn();
    const ready = Promise.withResolvers<void>();
    let said = "";
    const read = async (stream: ReadableStream<Uint8Array<ArrayBuffer>>) => {
      for await (const chunk of stream.pipeThrough(new TextDecoderStream())) {
        said += chunk;
        if (/^ready /m.test(said)) ready.resolve();
      }
    };
    const done = Promise.all([read(child.stdout), read(child.stderr), child.status])
      .then(() => ready.reject(new Error(`${typed} ended:\n${said}`)));
    this.#started.push({ child, done });
    await ready.promise;
  }

  /** Kills what was started first. */
  kills(): void {
    this.#started[0]?.child.kill("SIGKILL");
  }

  /** The process that the page has another number for: the first worker that is ready. */
  async #workerPid(): Promise<string> {
    const { stdout } = await this.#command("muster ps --json", "piped").output();
    const { programs } = JSON.parse(new TextDecoder().decode(stdout));
    return String(programs[0].workers[0].pid);
  }

  /** Types each command, until it says what the page shows. */
  async reads(text: string): Promise<void> {
    for (const [, command = "", shown = ""] of text.matchAll(/^\$ (.*)\n((?:(?!\$ ).*\n)*)/gm)) {
      // "Kill the first one", says the page before this.
      if (command.startsWith("muster why master")) this.kills();
      const typed = /^kill -9 \d+$/.test(command)
        ? `bash -c "kill -9 ${await this.#workerPid()}"`
        : command;
      const giveUpAt = performance.now() + PATIENCE_MS;
      while (true) {
        const said = await this.#onTerminal(typed);
        if (shapeOf(shown).test(said)) break;
        assert(performance.now() < giveUpAt, `${command}\nsaid\n${said}\nand not\n${shown}`);
        await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
      }
    }
  }

  /** What a terminal shows of a command. */
  async #onTerminal(line: string): Promise<string> {
    const typed = `stty cols 150; ${line}`.replaceAll("'", String.raw`'\''`);
    const { stdout } = await this.#command(`script -qec '${typed}' /dev/null`, "piped").output();
    return new TextDecoder().decode(stdout);
  }

  #command(line: string, output: "piped"): Deno.Command {
    const [program = "", ...args] = NETWORK?.command(["bash", "-c", `exec ${line}`]) ?? [];
    return new Deno.Command(program, {
      args,
      cwd: this.#folder,
      env: { PATH: `${this.#folder}:${Deno.env.get("PATH")}`, NO_COLOR: "1" },
      stdin: "null",
      stdout: output,
      stderr: output,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#started) killProcess(child);
    await Promise.all(this.#started.map(({ done }) => done.catch(() => {})));
  }
}

/** The same text, whatever its numbers, dates and distances are; three dots are any lines. */
function shapeOf(shown: string): RegExp {
  const lines = shown.trimEnd().split("\n").map((line) =>
    line === "..." ? "[^]*" : line.trim().replace(/[.*+?^${}()|[\]\\]/g, "\\$&")
      .replace(/\d+(?:\\\.\d+)*/g, "[\\d.]+").replace(/\s+/g, "\\s+")
  );
  return new RegExp(lines.join("\\s+"));
}
