import { rmSync } from "node:fs";
import { assert } from "@std/assert";
import CONFIG from "../../deno.json" with { type: "json" };
import PACKAGE from "../../package.json" with { type: "json" };
import { killProcess } from "../support/kill_process.ts";
import { MAIN, SOURCE_MAIN } from "../support/main_module.ts";
import type { Namespace } from "../support/namespace.ts";
import { ownState } from "../support/own_state.ts";
import { type Example, outputPattern } from "../support/manual_examples.ts";

/** The root of the repository. */
export const ROOT = new URL("../../", import.meta.url).pathname;
/** How long one command may take to behave as shown, on a busy machine. */
const DEADLINE_MS = 60_000;
const FIRST_RETRY_MS = 200;
const CACHES = Deno.env.get("XDG_CACHE_HOME") ?? `${Deno.env.get("HOME")}/.cache`;

/**
 * On a busy machine a node can miss the two seconds that the CLI allows for a handshake. The
 * command has then sent no request, so scripts may repeat it.
 */
const RETRY_HANDSHAKES = `muster() {
  local errors code try
  errors=$(mktemp)
  for try in 1 2 3; do
    code=0
    command muster "$@" 2>"$errors" || code=$?
    cat "$errors" >&2
    [ "$code" = 3 ] && grep -qE 'No member answers.*(for|within) [0-9]+ ms' "$errors" || break
  done
  rm "$errors"
  return "$code"
}
`;

/** The `deno.json` that the manual shows, plus the zod of the page on contracts. */
function projectConfig(): { imports: Record<string, string> } {
  const page = Deno.readTextFileSync(`${ROOT}docs/getting-started.md`);
  const shown = /^## Import the library$[^]*?^```json\n([^]*?)^```$/m.exec(page)?.[1];
  assert(shown !== undefined, "docs/getting-started.md shows no import map");
  const { imports } = JSON.parse(shown.replaceAll("../muster/", ROOT));
  return { imports: { ...imports, zod: CONFIG.imports.zod } };
}

/**
 * Our lock file, as that project's. Unless it names the project's dependencies and its link to the
 * clone, Deno resolves the npm packages again, which needs a registry.
 */
function projectLock(): object {
  const optionalDependencies = Object.entries(PACKAGE.optionalDependencies)
    .map(([name, version]) => `npm:${name}@${version}`);
  const links = { [`npm:${PACKAGE.name}@${PACKAGE.version}`]: { optionalDependencies } };
  const workspace = { dependencies: [CONFIG.imports.zod], links };
  return { ...JSON.parse(Deno.readTextFileSync(`${ROOT}deno.lock`)), workspace };
}

/** A directory and a private network in which the examples of one page run. */
export class Sandbox implements AsyncDisposable {
  readonly #directory: string;
  readonly #network: Namespace;
  readonly #env: Record<string, string>;
  readonly #background: { child: Deno.ChildProcess; done: Promise<unknown> }[] = [];

  constructor(directory: string, network: Namespace) {
    this.#directory = directory;
    this.#network = network;
    this.#env = {
      PATH: `${directory}/.bin:${Deno.env.get("PATH")}`,
      XDG_CONFIG_HOME: `${directory}/.config`,
      ...ownState(directory),
      XDG_CACHE_HOME: `${directory}/.cache`,
      // These would follow `XDG_CACHE_HOME`, and start empty on a network without a registry.
      DENO_DIR: Deno.env.get("DENO_DIR") ?? `${CACHES}/deno`,
      GOCACHE: Deno.env.get("GOCACHE") ?? `${CACHES}/go-build`,
      NO_COLOR: "1",
      no_proxy: "*",
    };
    Deno.symlinkSync(`${ROOT}scripts`, `${directory}/scripts`);
    Deno.writeTextFileSync(`${directory}/deno.json`, JSON.stringify(projectConfig()));
    Deno.writeTextFileSync(`${directory}/deno.lock`, JSON.stringify(projectLock()));
    const deno = `exec ${Deno.execPath()}`;
    const cache = this.#env["DENO_DIR"];
    // These stand in for a binary under `/usr`, which isolated programs can run.
    const installed = [`${directory}/.bin`, Deno.execPath(), MAIN.replace(/[^/]*$/, ""), cache];
    const programs = {
      // The tests' bundle lacks the templates of `init`, which packaging adds.
      muster: `[ "$1" = init ] && ${deno} run -A ${SOURCE_MAIN} "$@"
        case " $* " in *" --deploys "*10.7.0.*|*10.7.0.*" --deploys "*)
          set -- "$@" --isolate-path ${installed.join()};; esac
        DENO_DIR=${cache} ${deno} run -A ${MAIN} "$@"`,
      deno: `case " $* " in *" main.ts "*) cd ${ROOT};; esac; ${deno} "$@"`,
      // There is no registry in the sandbox; `.ci/run` uses the real `npx -y deno@VERSION`.
      npx: `shift 2; exec deno "$@"`,
      await_exit: `for pid; do tail --pid="$pid" -s 0.05 -f /dev/null; done`,
    };
    Deno.mkdirSync(`${directory}/.bin`);
    for (const [name, script] of Object.entries(programs)) {
      Deno.writeTextFileSync(`${directory}/.bin/${name}`, `#!/bin/sh\n${script}\n`, {
        mode: 0o755,
      });
    }
  }

  /** Runs one example, and throws if it does not behave as the page says. */
  async run({ kind, text, path }: Example): Promise<void> {
    if (kind === "file") return await Deno.writeTextFile(`${this.#directory}/${path}`, text);
    if (kind === "typescript") {
      await Deno.writeTextFile(`${this.#directory}/example.ts`, text);
      return await this.#succeed("deno run -A example.ts");
    }
    const commands = text.replaceAll("\\\n", "").replace(
      /\/var\/lib\/muster(?=.*# on (\w+)|)/g,
      (_, host = "local") => `${this.#directory}/${host}`,
    );
    if (kind === "script") return await this.#succeed(commands);
    if (kind === "background") {
      for (const line of commands.trim().split("\n")) await this.#start(line);
      return;
    }
    const dialogue = [...commands.matchAll(/^\$ (.*)\n((?:(?!\$ ).*\n)*)/gm)];
    assert(dialogue.length > 0, "a console block needs a line that starts with $");
    for (const [, command = "", shown = ""] of dialogue) {
      if (shown.trim() === "") await this.#succeed(command);
      else await this.#expect(command, shown);
    }
  }

  /** Stops the long-running commands gracefully, except for the first `kept`, and drops their state. */
  async stopAllBut(kept: number): Promise<void> {
    for (const { child, done } of this.#background.splice(kept)) {
      child.kill("SIGTERM");
      await done;
    }
    rmSync(this.#env["XDG_STATE_HOME"] as string, { recursive: true, force: true });
  }

  /** Starts a long-running command and waits until it prints the word `ready`. */
  async #start(line: string): Promise<void> {
    const child = this.#command(["bash", "-c", `exec ${line}`]).spawn();
    const ready = Promise.withResolvers<void>();
    let output = "";
    const read = async (stream: ReadableStream<Uint8Array<ArrayBuffer>>) => {
      for await (const chunk of stream.pipeThrough(new TextDecoderStream())) {
        output += chunk;
        if ((line.startsWith("muster") ? /^ready /m : /\bready\b/i).test(output)) ready.resolve();
      }
    };
    const fail = () => ready.reject(new Error(`${line}\nnever became ready:\n${output}`));
    const done = Promise.all([read(child.stdout), read(child.stderr), child.status]).then(fail);
    this.#env[`PID${this.#background.push({ child, done })}`] = String(child.pid);
    const timer = setTimeout(fail, DEADLINE_MS);
    await ready.promise.finally(() => clearTimeout(timer));
  }

  async #succeed(script: string): Promise<void> {
    const argv = ["bash", "-eo", "pipefail", "-c", RETRY_HANDSHAKES + script];
    const { code, output } = await this.#finish(argv);
    assert(code === 0, `${script}\nexited with ${code}:\n${output}`);
  }

  /** Repeats a command on a terminal until its output matches: clusters take time to converge. */
  async #expect(command: string, shown: string): Promise<void> {
    const deadline = performance.now() + DEADLINE_MS;
    const onTerminal = ["script", "-qec", `stty cols 150; ${command}`, "/dev/null"];
    for (let waitMs = FIRST_RETRY_MS;; waitMs *= 1.5) {
      const { output } = await this.#finish(onTerminal);
      if (outputPattern(shown).test(output)) return;
      assert(
        performance.now() + waitMs < deadline,
        `${command}\nprinted\n${output}\ninstead of\n${shown}`,
      );
      await new Promise((resolve) => setTimeout(resolve, waitMs));
    }
  }

  async #finish(argv: string[]): Promise<{ code: number; output: string }> {
    const limited = ["timeout", "-s", "KILL", String(DEADLINE_MS / 1000), ...argv];
    const { code, stdout, stderr } = await this.#command(limited).output();
    return { code, output: new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr) };
  }

  #command(argv: string[]): Deno.Command {
    const [program = "", ...args] = this.#network.command(argv);
    const streams = { stdin: "null", stdout: "piped", stderr: "piped" } as const;
    return new Deno.Command(program, { args, cwd: this.#directory, env: this.#env, ...streams });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#background) killProcess(child);
    await Promise.all(this.#background.map(({ done }) => done));
  }
}
