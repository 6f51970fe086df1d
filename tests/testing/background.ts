import { fileURLToPath } from "node:url";
import { eventually } from "../support/eventually.ts";

/** Runs this checkout as the `muster` command. */
export const MUSTER = fileURLToPath(new URL("../../scripts/bin/muster", import.meta.url));

/** Keeps Go from contacting its proxy and its checksum database. */
export const GO_OFFLINE = { GOPROXY: "off", GOSUMDB: "off", GOFLAGS: "" };

/** Milliseconds to wait for output: a compiler may have to run first, on a busy machine. */
const PATIENCE_MS = 180_000;

/** A process in a group of its own, whose output a test waits for. Disposing of it sends Ctrl-C. */
export class Background implements AsyncDisposable {
  readonly pid: number;
  readonly #ended: Promise<unknown>;
  #hasEnded = false;
  #output = "";

  constructor(
    [program = "", ...args]: readonly string[],
    cwd: string,
    env: Record<string, string>,
  ) {
    const streams = { stdin: "null", stdout: "piped", stderr: "piped" } as const;
    const child = new Deno.Command(program, { args, cwd, env, ...streams, detached: true }).spawn();
    this.pid = child.pid;
    const reading = [child.stdout, child.stderr].map(async (stream) => {
      for await (const text of stream.pipeThrough(new TextDecoderStream())) this.#output += text;
    });
    this.#ended = Promise.all([child.status, ...reading]).then(() => this.#hasEnded = true);
  }

  /** Waits until the output matches; fails with the output if the process ends first. */
  async printed(pattern: RegExp): Promise<RegExpExecArray> {
    const isOver = () => this.#hasEnded || pattern.test(this.#output);
    await eventually("output", isOver, [], PATIENCE_MS).catch(() => {});
    const match = pattern.exec(this.#output);
    if (match === null) throw new Error(`Expected ${pattern} in:\n${this.#output}`);
    return match;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      Deno.kill(-this.pid, "SIGINT");
    } catch {
      // It has ended already.
    }
    await this.#ended;
  }
}
