import { Process } from "../../tests/support/line_process.ts";
import type { Request, Sample } from "./measure.ts";

/** Two processes that call each other in one way: a server and its only client. */
export class Contender implements AsyncDisposable {
  /** What the table calls it. */
  readonly name: string;
  readonly #server: Process;
  readonly #client: Process;

  private constructor(name: string, server: Process, client: Process) {
    this.name = name;
    this.#server = server;
    this.#client = client;
  }

  /**
   * Starts both processes of a script that has the roles `server` and `client`.
   *
   * @param role of the server, whose line `ready` has what the client is given. Default: `server`.
   * @param root the tree whose programs run. Default: this one.
   */
  static async start(
    name: string,
    script: string,
    role = "server",
    root?: URL,
  ): Promise<Contender> {
    const server = new Process([script, role], root);
    const [, ...given] = (await server.lineLike(/^ready /)).trim().split(" ");
    return new Contender(name, server, new Process([script, "client", ...given], root));
  }

  /** Has the client measure, and waits for what came of it. */
  measure(request: Request): Promise<Sample> {
    return this.#client.ask(request);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client[Symbol.asyncDispose]();
    await this.#server[Symbol.asyncDispose]();
  }
}
