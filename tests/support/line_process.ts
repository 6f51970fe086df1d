import { TextLineStream } from "@std/streams/text-line-stream";
import { killProcess } from "./kill_process.ts";

/** A program in a process of its own, whose lines are read one by one. */
export class Process implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #lines: ReadableStreamDefaultReader<string>;
  readonly #stdin: WritableStreamDefaultWriter<Uint8Array>;
  readonly #command: string;

  /**
   * @param args what follows `deno run --allow-net`, or another program.
   * @param root the tree whose programs run. Default: this one.
   */
  constructor(
    args: readonly string[] | { command: readonly string[]; env: Record<string, string> },
    root: URL = new URL("../../", import.meta.url),
  ) {
    const { command, env } = "command" in args ? args : {
      command: [Deno.execPath(), "run", "--allow-net", "--no-prompt", ...args],
      env: { NO_COLOR: "1" },
    };
    this.#command = command.join(" ");
    this.#child = new Deno.Command(command[0] as string, {
      args: command.slice(1),
      cwd: root,
      env,
      stdin: "piped",
      stdout: "piped",
      stderr: "inherit",
    }).spawn();
    this.#stdin = this.#child.stdin.getWriter();
    this.#lines = this.#child.stdout.pipeThrough(new TextDecoderStream())
      .pipeThrough(new TextLineStream()).getReader();
  }

  /** The number by which the system knows the process. */
  get pid(): number {
    return this.#child.pid;
  }

  /**
   * Reads lines until one has the shape.
   *
   * @throws {Error} when the process ends first.
   */
  async lineLike(shape: RegExp): Promise<string> {
    while (true) {
      const { value, done } = await this.#lines.read();
      if (done) throw new Error(`"${this.#command}" ended before it printed ${shape}`);
      if (shape.test(value)) return value;
    }
  }

  /** Writes a line to the program's stdin. */
  async write(line: string): Promise<void> {
    await this.#stdin.write(new TextEncoder().encode(`${line}\n`));
  }

  /** Writes a request as a line of JSON, and returns the next JSON object that it prints. */
  async ask<Reply>(request: object): Promise<Reply> {
    await this.write(JSON.stringify(request));
    return JSON.parse(await this.lineLike(/^\{/));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    killProcess(this.#child);
    await this.#child.status;
    await this.#lines.cancel();
    await this.#stdin.abort().catch(() => {});
  }
}
