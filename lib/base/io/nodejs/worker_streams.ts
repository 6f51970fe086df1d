import { Buffer } from "node:buffer";
import process from "node:process";
import { ClusterError, encodeJson, FRAME_BYTES, type Message } from "../../core/mod.ts";
import { IS_DENO } from "../runtime.ts";

/** Milliseconds that a worker gets to clean up once its input has ended. */
const EXIT_MS = 500;

/** A worker's standard input and output, as JSON Lines. Whatever else it prints goes to stderr. */
export class WorkerStreams {
  readonly #write: (text: string) => void;
  #unwritten = "";

  /**
   * Takes over the standard streams.
   *
   * @throws {TypeError} when something else reads the standard input.
   */
  constructor() {
    const { stdin, stdout, stderr } = process;
    if (stdin.listenerCount("data") > 0) {
      throw new TypeError("The standard input is in use: call serve() once, with all handlers");
    }
    if (stdin.isTTY) console.error("This is a worker: run it with muster serve NAME -- CMD");
    this.#write = stdout.write.bind(stdout);
    stdout.write = stderr.write.bind(stderr);
    // Deno's console bypasses process.stdout.
    if (IS_DENO) console.log = console.info = console.debug = console.error;
    // A write fails only when the node is gone, and then the input ends too.
    stdout.on("error", () => {});
  }

  /**
   * Queues a message. The messages of one turn share a write.
   *
   * @throws {ClusterError} `TOO_LARGE`.
   */
  send(message: Message): void {
    const line = encodeJson(message);
    const bytes = Buffer.byteLength(line);
    if (bytes > FRAME_BYTES) {
      throw new ClusterError(
        "TOO_LARGE",
        `The message has ${bytes} bytes; the limit is ${FRAME_BYTES}`,
      );
    }
    if (this.#unwritten === "") queueMicrotask(() => this.#flush());
    this.#unwritten += `${line}\n`;
  }

  /** Delivers messages until the input ends. The process then exits, so that no orphan remains. */
  async read(receive: (message: Message) => void): Promise<void> {
    let rest = "";
    await new Promise((resolve, reject) => {
      process.stdin.setEncoding("utf8").on("end", resolve).on("error", reject);
      process.stdin.on("data", (text: string) => {
        const lines = text.split("\n");
        lines[0] = rest + lines[0];
        rest = lines.pop() ?? "";
        for (const line of lines) if (line !== "") receive(JSON.parse(line));
      });
    });
    setTimeout(() => process.exit(), EXIT_MS).unref();
  }

  #flush(): void {
    this.#write(this.#unwritten);
    this.#unwritten = "";
  }
}
