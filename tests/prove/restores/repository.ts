import { createCheapRepository } from "../../support/cheap_repository.ts";
import { outputOf } from "../../support/output_of.ts";
import { answer } from "../backups/rest_server.ts";
import { CLIENT_HOST } from "../support/network_lab.ts";

const PASSWORD = "only-for-this-proof";

/** The requests that the server refuses under each fault, and its status code. */
const FAULTS = {
  // Locks still fit, so restic fails in the middle of its work.
  "full": { refuses: /^POST \/(?!locks)/, status: 507 },
  "append-only": { refuses: /^DELETE \/(?!locks)/, status: 403 },
};

/** A restic repository behind a REST server on the lab's own host, with faults to inject. */
export class Repository implements AsyncDisposable {
  fault: keyof typeof FAULTS | undefined;
  /** How many requests the faults have refused. */
  refusals = 0;
  /** Each accepted write or deletion except of locks, as `CLIENT METHOD PATH`. */
  readonly changes: string[] = [];
  readonly #directory = Deno.makeTempDirSync({ prefix: "muster-repository-" });
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  constructor() {
    createCheapRepository(this.#directory, PASSWORD);
    this.#server = Deno.serve(
      { hostname: CLIENT_HOST, port: 0, onListen() {} },
      (request, { remoteAddr }) => this.#answer(request, remoteAddr.hostname),
    );
    // A graceful shutdown would wait forever for the requests of hosts that lost power.
    this.#server.unref();
  }

  get port(): number {
    return this.#server.addr.port;
  }

  /** Gives a command the password, and the address as its last argument. */
  command(words: string): string {
    return `env RESTIC_PASSWORD=${PASSWORD} ${words} rest:http://${CLIENT_HOST}:${this.port}/`;
  }

  /** Runs restic as an operator would, without Muster. */
  restic(words: string): Promise<string> {
    return outputOf(this.command(`restic --no-cache ${words} --repo`).split(" "), "/");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return Deno.remove(this.#directory, { recursive: true });
  }

  async #answer(request: Request, client: string): Promise<Response> {
    const line = `${request.method} ${new URL(request.url).pathname}`;
    const fault = this.fault && FAULTS[this.fault];
    if (fault?.refuses.test(line)) {
      this.refusals++;
      await request.bytes();
      return new Response(null, { status: fault.status });
    }
    if (/^(POST|DELETE) \/(?!locks)/.test(line)) this.changes.push(`${client} ${line}`);
    return await answer(this.#directory, request);
  }
}
